//! The error type for files that are not usable as plugins.

use std::fmt::Display;

use miette::Diagnostic;

/// Why a plugin file is refused. Does not contain the file's path; the caller adds it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ComponentError {
    /// Stable error code, for example `plugin.imports-wasi`.
    pub code: &'static str,
    /// What is wrong, in one sentence. Can contain untrusted text of the file.
    pub message: String,
    /// What to do next.
    pub help: String,
}

impl ComponentError {
    pub fn new(code: &'static str, message: impl Into<String>, help: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
            help: help.into(),
        }
    }

    /// A fault for a damaged file.
    pub(crate) fn damaged(message: impl Into<String>) -> Self {
        Self::new(
            "plugin.damaged",
            message,
            "the file is truncated or changed: download it again and compare its SHA-256 with the published one",
        )
    }
}

impl Diagnostic for ComponentError {
    fn code<'a>(&'a self) -> Option<Box<dyn Display + 'a>> {
        Some(Box::new(self.code))
    }

    fn help<'a>(&'a self) -> Option<Box<dyn Display + 'a>> {
        Some(Box::new(&self.help))
    }
}
