//! `arcus help`: shows the help of a command, or the options of all commands.

use arcus_engine::{Error, Kind};

use crate::cli::Context;
use crate::cli::args::{command, common_options};
use crate::cli::safe::Safe;

/// Prints the help of a topic, e.g. `plugin add` or `options`.
pub fn run(context: &Context, topic: &[String]) -> Result<(), Error> {
    let mut found = match topic {
        [only] if only == "options" => common_options(),
        _ => {
            let mut found = command();
            found.build();
            for word in topic {
                found = found.find_subcommand(word).cloned().ok_or_else(|| {
                    let message = format!("there is no command `{}`", topic.join(" "));
                    Error::new(Kind::Input, "cli.usage", message).help("arcus help")
                })?;
            }
            found
        }
    };
    let help = found.render_help();
    // Safe: clap renders only the definitions in `args`.
    context
        .console
        .data(Safe::vouched(if context.console.terminal().out.is_on() {
            help.ansi().to_string()
        } else {
            help.to_string()
        }));
    Ok(())
}
