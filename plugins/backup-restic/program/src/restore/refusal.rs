//! The error that a plan shows with its own code.

use std::fmt;

use anyhow::Error;
use arcus_contract::types::Problem;

/// Why a request cannot work.
#[derive(Debug)]
pub struct Refused(pub Problem);

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.message)?;
        self.0.help.iter().try_for_each(|it| write!(f, "; {it}"))
    }
}

impl std::error::Error for Refused {}

pub fn refusal(code: &str, message: impl Into<String>, help: impl Into<String>) -> Error {
    Refused(Problem::new(code, message).help(help)).into()
}
