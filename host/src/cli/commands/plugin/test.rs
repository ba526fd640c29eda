//! `arcus plugin test`: runs a component on a simulated cluster, in the sandbox that `apply` uses.

use std::path::Path;

use arcus_conform::{Description, Outcome, Trial, Trials};
use arcus_engine::{Error, Kind};

use super::source;
use crate::cli::Context;
use crate::cli::args::PluginTest;
use crate::cli::console::count;
use crate::cli::output;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Maximum number of lines that explain a failed test.
const MAX_LINES: usize = 30;

pub fn run(context: &Context, args: &PluginTest) -> Result<(), Error> {
    let file = source::file(&args.component)?;
    let bytes = source::read_file(&file)?;
    let description = args.world.as_deref().map(describe).transpose()?;
    let origin = file.display().to_string();
    let trials = Trials::new(&origin, &bytes, description, args.seeds)?;
    let missing = trials.missing_settings();
    if !missing.is_empty() {
        let message = format!(
            "the fake cluster lacks settings that the plugin requires:\n[config]\n{}",
            missing.join("\n")
        );
        let help = "write these lines, with values, into a file, and give it with `--world FILE`";
        return Err(Error::new(Kind::Input, "plugin.world", message).help(help));
    }
    // A failed test panics. This is not a bug in Arcus, so the panic hook must not report it as one.
    let hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(|_| ()));
    if args.plan {
        let planned = trials.first_plan();
        std::panic::set_hook(hook);
        let (plugin, desired) = planned.map_err(|why| {
            let help = "without `--plan`, the tests say more";
            Error::new(Kind::Verification, "plugin.not-conforming", why).help(help)
        })?;
        let preview = arcus_engine::preview_of("test", &plugin, &desired);
        context.console.report_all(&preview);
        context
            .console
            .data(output::plan::plan(&preview, false, context.out()));
        return Ok(());
    }
    let all = trials.run(|trial| show(context, trial));
    std::panic::set_hook(hook);
    let console = &context.console;
    console.report("trials", &all);
    let failed = all
        .iter()
        .filter(|trial| matches!(trial.outcome, Outcome::Failed(_)))
        .count();
    let skipped = all
        .iter()
        .filter(|trial| matches!(trial.outcome, Outcome::Skipped(_)))
        .count();
    console.data(safe!(
        "{}, {} failed, {} skipped",
        count(all.len(), "test", "tests"),
        failed,
        skipped
    ));
    if failed > 0 {
        let message = format!("{failed} of {} tests failed", all.len());
        return Err(Error::new(Kind::Verification, "plugin.not-conforming", message).help(
            "the output above shows the reasons; `arcus_sdk::properties!` runs the same tests natively",
        ));
    }
    // The skipped apply may have failed because of a fault in the plugin.
    if skipped > 0 {
        let message = format!("{skipped} of {} tests could not run", all.len());
        return Err(Error::new(Kind::Verification, "plugin.tests-skipped", message).help(
            "describe the machines and the plugin's commands with `--world FILE`; see docs/writing-plugins/plugin-test.md",
        ));
    }
    Ok(())
}

fn describe(path: &Path) -> Result<Description, Error> {
    let shown = path.display().to_string();
    let text = std::fs::read(path)
        .map(arcus_plan::text::decode)
        .map_err(|error| {
            Error::new(
                Kind::Input,
                "plugin.world",
                format!("cannot read {shown}: {error}"),
            )
            .help("--world needs a TOML file; see docs/writing-plugins/plugin-test.md")
        })?;
    Description::parse(&text).map_err(|error| {
        Error::new(Kind::Input, "plugin.world", format!("{shown}: {error}"))
            .help("see docs/writing-plugins/plugin-test.md")
    })
}

fn show(context: &Context, trial: &Trial) {
    let console = &context.console;
    let paint = console.terminal().out;
    match &trial.outcome {
        Outcome::Passed => console.data(safe!("{}      {}", paint.green("ok"), trial.name)),
        Outcome::Skipped(why) => console.data(safe!(
            "{} {}: {}",
            paint.yellow("skipped"),
            trial.name,
            Untrusted::line(why)
        )),
        Outcome::Failed(why) => {
            console.data(safe!("{}  {}", paint.red("FAILED"), trial.name));
            for line in Untrusted::lines(why, MAX_LINES) {
                console.data(safe!("        {}", line));
            }
        }
    }
}
