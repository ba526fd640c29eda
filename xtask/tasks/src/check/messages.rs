//! Checks that Arcus prints the messages in the last column of `docs/getting-started/machines-in-use.md`.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

const PAGE: &str = "docs/getting-started/machines-in-use.md";

/// Returns one line for each part of a message that is not in the source.
pub fn check(root: &Path) -> Result<Vec<String>> {
    let page = fs::read_to_string(root.join(PAGE)).context(PAGE)?;
    let mut findings = Vec::new();
    for part in page.lines().filter_map(last_cell).flat_map(parts) {
        let status = Command::new("git")
            .args(["grep", "-qF", "-e", part, "--"])
            .args(["host", "plugins", "sdk", ":!*/tests/*"])
            .current_dir(root)
            .status()
            .context("cannot run git")?;
        if !status.success() {
            findings.push(format!("{PAGE}: no source file has the message {part:?}"));
        }
    }
    Ok(findings)
}

/// The last cell of a row in a table.
fn last_cell(line: &str) -> Option<&str> {
    let row = line.strip_prefix("| ")?.strip_suffix(" |")?;
    Some(row.rsplit_once(" | ")?.1)
}

/// The fixed parts of the messages in a cell. Placeholders are in capitals.
fn parts(cell: &str) -> impl Iterator<Item = &str> {
    let quotes = if cell.contains("``") { "``" } else { "`" };
    cell.split(quotes)
        .skip(1)
        .step_by(2)
        .flat_map(|message| message.trim().split(|c: char| c.is_ascii_uppercase()))
        .filter(|part| !part.trim().is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_separate_the_parts_of_a_message() {
        for (row, found) in [
            ("| a | b | none |", ""),
            ("| `a` | `b` | `FILE on NODE is c` |", " on + is c"),
            ("| a | b | ``write `x` `` |", "write `x`"),
        ] {
            let cell = last_cell(row).unwrap();
            assert_eq!(parts(cell).collect::<Vec<_>>().join("+"), found, "{row}");
        }
        assert_eq!(last_cell("|---|---|"), None);
    }
}
