//! `arcus drill`: injects a fault, measures the outage, and restores.

use arcus_engine::{DrillOptions, Error, Kind, PowerHook};

use crate::cli::args::Drill;
use crate::cli::session::ClusterSession;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, output, prompts};
use crate::safe;

/// Argument that only restores after an interrupted drill.
const RESTORE: &str = "restore";
/// Argument that selects all drills.
const ALL: &str = "all";

pub async fn run(context: &Context, args: &Drill) -> Result<(), Error> {
    prompts::check_accepted(&args.accept, |word| word == "outage", "--accept outage")?;
    if args.what.len() > 1 && args.what.iter().any(|word| word == RESTORE) {
        return Err(Error::new(
            Kind::Input,
            "cli.drill",
            "`restore` cannot be combined with drills",
        )
        .help("run `arcus drill restore` first, then the drills"));
    }
    let power_hook = args.power_hook.as_deref().map(split).transpose()?;
    let power_hook = power_hook.map(|argv| PowerHook {
        argv,
        environment: context.environment.for_hooks(),
    });
    let session = ClusterSession::open(context).await?;
    let result = match args.what.as_slice() {
        [word] if word == RESTORE => restore(context, power_hook.as_ref(), &session).await,
        _ => drill(context, args, power_hook, &session).await,
    };
    session.end(context).await;
    if session.is_stopped() {
        context.console.cause(Kind::Interrupted);
    }
    result
}

async fn restore(
    context: &Context,
    power_hook: Option<&PowerHook>,
    session: &ClusterSession,
) -> Result<(), Error> {
    let console = &context.console;
    let restored = session.engine.restore_drills(power_hook).await;
    session.pause();
    let restored = restored?;
    console.report("restored", &restored);
    if restored.is_empty() {
        console.data(safe!("nothing to restore"));
    } else {
        console.changed();
    }
    for fault in &restored {
        console.data(safe!("restored: {}", Untrusted::line(fault)));
    }
    Ok(())
}

async fn drill(
    context: &Context,
    args: &Drill,
    power_hook: Option<PowerHook>,
    session: &ClusterSession,
) -> Result<(), Error> {
    let console = &context.console;
    if args.accept.is_empty() {
        session.pause();
        let power = if power_hook.is_some() {
            " Some nodes lose power."
        } else {
            ""
        };
        let what = safe!(
            "Each drill injects a fault, measures the outage and restores the node.{} Users may be disconnected for a moment.",
            power
        );
        let instead = "--accept outage --yes";
        prompts::by_name(console, &session.cluster.name, what, instead)?;
        session.resume();
    } else if !args.yes {
        session.pause();
        prompts::yes(console, safe!("Start the drills? [y/N]"), "--yes")?;
        session.resume();
    }
    let only = if args.what.iter().any(|word| word == ALL) {
        vec![]
    } else {
        args.what.clone()
    };
    let options = DrillOptions {
        only,
        power_hook,
        accept: vec!["outage".into()],
        vantage: args.vantage.clone(),
    };
    let report = session.engine.drill(&options).await;
    session.pause();
    let report = report?;
    console.changed();
    console.report_all(&report);
    console.data(output::drill::drills(&report, console.terminal().out));
    if !report.passed() {
        console.cause(Kind::Verification);
    }
    Ok(())
}

/// Splits the command of `--power-hook` into arguments. No shell runs it.
fn split(command: &str) -> Result<Vec<String>, Error> {
    match shlex::split(command) {
        Some(argv) if !argv.is_empty() => Ok(argv),
        _ => Err(Error::new(
            Kind::Input,
            "cli.power-hook",
            "--power-hook names no program, or has an unclosed quote",
        )
        .help("e.g. --power-hook '/usr/local/bin/ipmi --quiet'")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hook_is_not_a_shell_command() {
        assert_eq!(
            split("/opt/pdu --host 'my pdu' ; rm -rf $HOME").unwrap(),
            ["/opt/pdu", "--host", "my pdu", ";", "rm", "-rf", "$HOME"]
        );
        assert!(split("").is_err() && split("'x").is_err());
    }
}
