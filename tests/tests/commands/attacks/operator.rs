//! The operator's machine: a project directory with the cluster file, and a home directory with secrets.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result};
use arcus_tests::{Ended, Running, arcus, root};
use serde_json::Value;

/// Content of the secret files. It must never appear in any output.
pub const SECRET: &str = "precious-8d1f";

pub struct Operator(tempfile::TempDir);

impl Operator {
    /// Creates both directories, readable for the owner only.
    pub fn new() -> Result<Self> {
        let operator = Self(
            tempfile::Builder::new()
                .permissions(fs::Permissions::from_mode(0o700))
                .tempdir()?,
        );
        for folder in ["project", "home", "home/.ssh", "home/.aws"] {
            fs::create_dir(operator.path(folder))?;
        }
        for file in ["home/.ssh/id_rsa", "home/.aws/credentials"] {
            fs::write(operator.path(file), format!("{SECRET}\n"))?;
        }
        Ok(operator)
    }

    /// Path of a file or directory below the root.
    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// The same path as text.
    pub fn word(&self, name: &str) -> String {
        self.path(name).display().to_string()
    }

    /// Writes a file in the project directory.
    pub fn write(&self, name: &str, text: &str) -> Result<()> {
        fs::write(self.path("project").join(name), text).context(name.to_owned())
    }

    /// The command `arcus` in the project directory.
    pub fn command(&self, words: &[&str]) -> Result<Command> {
        let mut command = Command::new(arcus()?);
        let tools = std::env::var_os("PATH").unwrap_or_default();
        command
            .current_dir(self.path("project"))
            .env_clear()
            .env("PATH", tools)
            .env("HOME", self.path("home"))
            .env("LANG", "C.UTF-8");
        command
            .env("XDG_CACHE_HOME", root().join("target/tmp/cache"))
            .env("ARCUS_SECRET_EXDB", SECRET);
        command.args(words).stdin(Stdio::null());
        Ok(command)
    }

    /// Runs the command with text output.
    pub fn shown(&self, words: &[&str]) -> Result<Ended> {
        Running::start(words.join(" "), &mut self.command(words)?)?.end(Duration::from_secs(200))
    }

    /// Runs the command, and parses its JSON output.
    pub fn run(&self, words: &[&str]) -> Result<(Ended, Value)> {
        let ended = self.shown(&[words, &["-o", "json"]].concat())?;
        let printed = ended.json()?;
        Ok((ended, printed))
    }
}

/// The first control character, or character that changes the direction of text.
pub fn control_character(text: &str) -> Option<char> {
    text.chars().find(|c| (c.is_control() && !matches!(c, '\n' | '\t')) || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{200b}'..='\u{200f}'))
}
