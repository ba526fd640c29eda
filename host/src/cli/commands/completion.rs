//! `arcus completion`: prints a script that lets a shell complete arguments. The script calls `arcus` for the values.

use std::io::Write as _;

use arcus_engine::{Error, Kind};
use clap_complete::Shell;
use clap_complete::env::Shells;

/// Environment variable that the script sets to get values from `arcus`.
pub const VARIABLE: &str = "COMPLETE";

pub fn run(shell: Shell) -> Result<(), Error> {
    let mut script = Vec::new();
    let name = shell.to_string();
    Shells::builtins()
        .completer(&name)
        .ok_or(std::io::ErrorKind::Unsupported.into())
        .and_then(|shell| {
            shell.write_registration(VARIABLE, "arcus", "arcus", "arcus", &mut script)
        })
        .map_err(|error: std::io::Error| {
            let message = format!("no completions for {name}: {error}");
            Error::new(Kind::Input, "completion.unsupported", message)
        })?;
    // An error is not reported: the reader may have closed the pipe.
    let _ = std::io::stdout().write_all(&script);
    Ok(())
}
