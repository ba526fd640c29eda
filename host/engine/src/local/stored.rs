//! Reads stored files, and checks the version of their format first.
//!
//! The version is the number in the key `format`. A file without it has the oldest format.

use cap_std::fs::Dir;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::model::error::{Error, Kind};

/// The version of files that state none.
pub fn oldest() -> u32 {
    1
}

/// Why a stored file cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unreadable {
    #[error("it has format {found}, and this Arcus reads formats up to {known}")]
    Newer { found: u64, known: u32 },
    #[error("{0}")]
    Damaged(String),
}

impl From<std::io::Error> for Unreadable {
    fn from(error: std::io::Error) -> Self {
        Self::Damaged(error.to_string())
    }
}

impl From<serde_json::Error> for Unreadable {
    fn from(error: serde_json::Error) -> Self {
        Self::Damaged(error.to_string())
    }
}

impl Unreadable {
    /// The error for the file `name` in `.arcus`. `loss`: what is lost without this file.
    pub(crate) fn error(&self, name: &str, loss: &str) -> Error {
        let (code, help) = match self {
            Self::Newer { .. } => ("state.newer", NEWER_HELP.to_owned()),
            Self::Damaged(_) => (
                "state.unreadable",
                format!("restore the file from a backup, or move it out of .arcus; then {loss}"),
            ),
        };
        let message = format!("cannot read .arcus/{name}: {self}");
        Error::new(Kind::Input, code, message).help(help)
    }
}

/// What to do about a file of a newer format.
pub const NEWER_HELP: &str = "a newer Arcus wrote it: install that version, or a later one";

/// Fails if the value has a format after `known`.
pub(crate) fn check_version(value: &Value, known: u32) -> Result<(), Unreadable> {
    let Some(format) = value.get("format") else {
        return Ok(());
    };
    match format.as_u64() {
        Some(found) if found > u64::from(known) => Err(Unreadable::Newer { found, known }),
        Some(1..) => Ok(()),
        _ => Err(Unreadable::Damaged("`format` is not a version".into())),
    }
}

/// Parses a JSON file whose newest format is `known`.
///
/// # Errors
/// If it is newer or damaged.
pub fn parse<T: DeserializeOwned>(bytes: &[u8], known: u32) -> Result<T, Unreadable> {
    let value = serde_json::from_slice(bytes)?;
    check_version(&value, known)?;
    Ok(serde_json::from_value(value)?)
}

/// Parses a file with one JSON object on each line, and converts each with `read`. Leaves out what an interrupted write
/// left of a line.
pub(crate) fn parse_lines<T>(
    bytes: &[u8],
    known: u32,
    read: impl Fn(Value) -> serde_json::Result<T>,
) -> Result<Vec<T>, Unreadable> {
    let mut all = Vec::new();
    for (index, line) in bytes.split_inclusive(|byte| *byte == b'\n').enumerate() {
        let damaged = |why: &str| Unreadable::Damaged(format!("line {}: {why}", index + 1));
        // After a power failure, the unwritten end of a file can consist of zeros.
        let may_be_cut = matches!(line.first(), Some(b'{' | 0));
        let value = match serde_json::from_slice(line) {
            Ok(value) => value,
            Err(_) if may_be_cut && !line.ends_with(b"\n") => break,
            Err(_) => appended(line)
                .filter(|_| may_be_cut)
                .ok_or_else(|| damaged("it is not JSON"))?,
        };
        check_version(&value, known)?;
        all.push(read(value).map_err(|error| damaged(&error.to_string()))?);
    }
    Ok(all)
}

/// The complete object that a later write appended to a cut line.
fn appended(line: &[u8]) -> Option<Value> {
    let mut starts = (1..line.len()).filter(|at| line[*at..].starts_with(b"{\""));
    starts.find_map(|at| serde_json::from_slice(&line[at..]).ok())
}

/// The content of a file in `.arcus`. `None`: it does not exist.
pub(crate) fn content(state: &Dir, name: &str) -> Result<Option<Vec<u8>>, Unreadable> {
    match state.metadata(name) {
        // Opening a pipe could block.
        Ok(meta) if !meta.is_file() => Err(Unreadable::Damaged("it is not a regular file".into())),
        Ok(_) => Ok(Some(state.read(name)?)),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbers(bytes: &[u8]) -> Result<Vec<u64>, String> {
        let number = |line: Value| serde_json::from_value(line["n"].clone());
        parse_lines(bytes, 2, number).map_err(|why| why.to_string())
    }

    #[test]
    fn a_file_opens_wherever_it_was_cut_and_also_after_the_next_write() {
        let first = "{\"n\":1}\n".as_bytes();
        let second = r#"{"format":2,"inner":{"n":7},"text":"节点","n":2}"#.as_bytes();
        for length in 0..second.len() {
            let cut = [first, &second[..length]].concat();
            assert_eq!(numbers(&cut), Ok(vec![1]), "{length}");
            let continued = [&cut[..], b"{\"n\":3}\n"].concat();
            assert_eq!(numbers(&continued), Ok(vec![1, 3]), "{length}");
        }
        assert_eq!(numbers(b"{\"n\":1}\n\0\0\0"), Ok(vec![1]));
    }

    #[test]
    fn newer_and_damaged_lines_are_errors_also_at_the_end() {
        for (text, why) in [
            ("{\"format\":3}\n", "it has format 3"),
            ("{\"format\":\"2\",\"n\":1}\n", "`format` is not a version"),
            ("{\"format\":0,\"n\":1}\n", "`format` is not a version"),
            ("{\"n\":1}\n{\"n\n", "line 2: it is not JSON"),
            ("{\"n\":1}\n{\"other\":1}", "line 2: invalid type"),
            ("text", "line 1: it is not JSON"),
        ] {
            let error = numbers(text.as_bytes()).unwrap_err();
            assert!(error.starts_with(why), "{text}: {error}");
        }
    }
}
