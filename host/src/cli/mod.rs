//! The command line: the only code of the product that prints, prompts, exits, or reads the environment.
//!
//! ```text
//! args, environment ─▶ commands ─▶ session (engine, login, progress) ─▶ output (reports to safe text) ─▶ console
//! ```
//!
//! Untrusted text reaches the console only as [`untrusted::Untrusted`]; the type [`safe::Safe`] enforces it.

mod accepted;
mod archive;
mod args;
mod bindings;
mod commands;
mod complete;
mod console;
mod environment;
mod exit;
mod folder;
mod interrupt;
mod login;
#[cfg(test)]
mod manual;
mod output;
mod paint;
mod policy;
mod progress;
mod prompts;
mod registries;
mod safe;
mod saved;
mod session;
mod ssh;
mod tips;
mod trust;
mod untrusted;
mod write;

use std::process::ExitCode;

use arcus_engine::{Error, Kind};
use clap::FromArgMatches as _;
use clap::error::ErrorKind;

use args::{Cli, Format, Global};
use console::{Console, LogWriter, Terminal};
use environment::Environment;
use output::View;
use output::error::JsonError;
use paint::Paint;
use safe::Safe;
use untrusted::Untrusted;

/// Input of every command.
#[derive(Clone)]
pub struct Context {
    pub console: Console,
    pub environment: Environment,
    pub global: Global,
}

impl Context {
    pub fn out(&self) -> View {
        let terminal = self.console.terminal();
        self.view(terminal.out, terminal.wrap_out)
    }

    pub fn err(&self) -> View {
        let terminal = self.console.terminal();
        self.view(terminal.err, terminal.wrap_err)
    }

    fn view(&self, paint: Paint, wrap: bool) -> View {
        View {
            paint,
            width: self.console.terminal().width,
            wrap,
            details: self.global.verbose > 0,
        }
    }
}

/// Parses the arguments, runs the command and returns its exit code.
pub fn main() -> ExitCode {
    clap_complete::CompleteEnv::with_factory(args::command)
        .var(commands::completion::VARIABLE)
        .complete();
    let environment = Environment::read();
    let matches = args::command().try_get_matches();
    let mut cli = match matches.and_then(|matches| Cli::from_arg_matches(&matches)) {
        Ok(cli) => cli,
        Err(error) => return misuse(&tips::improve(error), &environment),
    };
    if cli.global.json {
        cli.global.output = Format::Json;
    }
    let console = Console::new(
        cli.global.output,
        cli.global.quiet,
        Terminal::of(cli.global.color, &environment),
    );
    on_panic(&console);
    trace(&cli.global, &environment, &console);
    let context = Context {
        console: console.clone(),
        environment,
        global: cli.global,
    };
    if let Err(error) = commands::run(&context, cli.command) {
        tell(&context.console, &error);
    }
    console.finish();
    ExitCode::from(console.causes().code())
}

/// Prints an error and records it for the exit code.
pub fn tell(console: &Console, error: &Error) {
    console.cause(error.kind);
    console.report("error", &JsonError::of(error));
    console.say(output::error::error(
        error,
        console.terminal().err,
        console.terminal(),
    ));
}

/// Handles invalid arguments, `--help` and `--version`, which clap all returns as errors.
fn misuse(error: &clap::Error, environment: &Environment) -> ExitCode {
    let wanted = matches!(
        error.kind(),
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion
    );
    let console = Console::new(
        Format::guess(std::env::args_os()),
        false,
        Terminal::of(args::Colour::Auto, environment),
    );
    let paint = if wanted {
        console.terminal().out
    } else {
        console.terminal().err
    };
    if wanted || error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        let help = error.render();
        // Safe: clap renders only the definitions in `args`.
        let help = Safe::vouched(if paint.is_on() {
            help.ansi().to_string()
        } else {
            help.to_string()
        });
        if wanted {
            Console::new(Format::Text, false, console.terminal()).data(help);
            return ExitCode::SUCCESS;
        }
        console.say(help);
    } else {
        // The message quotes arguments, which are untrusted text.
        for line in Untrusted::lines(error.render().to_string().trim_end(), 40) {
            console.say(line);
        }
    }
    let message = error.render().to_string();
    let usage = Error::new(
        Kind::Input,
        "cli.usage",
        message
            .lines()
            .next()
            .unwrap_or_default()
            .trim_start_matches("error: "),
    )
    .help("arcus --help");
    console.cause(Kind::Input);
    console.report("error", &JsonError::of(&usage));
    console.finish();
    ExitCode::from(console.causes().code())
}

/// Writes logs of Arcus and its libraries to stderr, if `ARCUS_LOG` or `-v` requests them.
fn trace(global: &Global, environment: &Environment, console: &Console) {
    let asked = match global.verbose {
        0 => None,
        // `-v` adds details to reports. It shows only warnings from the logs.
        1 => Some("warn"),
        2 => Some(
            "arcus=debug,arcus_engine=debug,arcus_node=debug,arcus_plugin=debug,arcus_cluster=debug,warn",
        ),
        _ => Some(
            "arcus=trace,arcus_engine=trace,arcus_node=trace,arcus_plugin=trace,russh=debug,info",
        ),
    };
    let Some(filter) = environment.text("ARCUS_LOG").or(asked) else {
        return;
    };
    let Ok(filter) = tracing_subscriber::EnvFilter::try_new(filter) else {
        console.say(crate::safe!(
            "ignored ARCUS_LOG: expected a filter, e.g. `arcus_node=debug`"
        ));
        return;
    };
    let console = console.clone();
    let _ = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(false)
        .with_writer(move || LogWriter::new(console.clone()))
        .try_init();
}

/// Prints panics as escaped text: their messages may contain untrusted text.
fn on_panic(console: &Console) {
    let console = console.clone();
    std::panic::set_hook(Box::new(move |panic| {
        let message = panic.payload_as_str().unwrap_or("no message");
        let place = panic
            .location()
            .map(ToString::to_string)
            .unwrap_or_default();
        console.say(crate::safe!(
            "internal error in arcus ({}): {}",
            Untrusted::word(&place),
            Untrusted::line(message)
        ));
    }));
}
