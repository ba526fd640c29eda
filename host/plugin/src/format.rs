//! The version of the format of lock files, approvals and policies.

use serde::de::DeserializeOwned;

/// The key with the version. A file without it has version 1.
pub(crate) const KEY: &str = "format";

/// The version that this build reads and writes.
pub(crate) const FORMAT: i64 = 1;

/// Why a file cannot be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unreadable {
    #[error("a newer Arcus wrote it in format {0}; this one reads format {FORMAT}")]
    Newer(i64),
    #[error("{0}")]
    Invalid(String),
}

/// Checks the value of [`KEY`]: None if there is no such key, `Some(None)` if it is not a number. Call it before the
/// other keys are read, because a newer format can have any keys.
pub(crate) fn check(format: Option<Option<i64>>) -> Result<(), Unreadable> {
    match format {
        None | Some(Some(1..=FORMAT)) => Ok(()),
        Some(Some(newer)) if newer > FORMAT => Err(Unreadable::Newer(newer)),
        Some(_) => Err(Unreadable::Invalid(format!(
            "`{KEY}` must be a number from 1 up"
        ))),
    }
}

/// Reads a TOML file. `upgrade` gives the keys of earlier releases today's names.
pub(crate) fn from_toml<T: DeserializeOwned>(
    text: &str,
    upgrade: fn(&mut toml::Table),
) -> Result<T, Unreadable> {
    let mut document: toml::Table = toml::from_str(text).map_err(|error| {
        let before = error.span().and_then(|it| text.get(..it.start));
        let line = before.unwrap_or_default().matches('\n').count() + 1;
        Unreadable::Invalid(format!("line {line}: {}", error.message()))
    })?;
    check(document.remove(KEY).map(|format| format.as_integer()))?;
    upgrade(&mut document);
    (document.try_into())
        .map_err(|it: toml::de::Error| Unreadable::Invalid(it.message().to_owned()))
}
