//! Collects the notes of a node for the plugin.

use std::path::Path;

use anyhow::Result;
use arcus_backup_types::{Outcome, Status};
use serde_json::Value;

use super::connect::SETTINGS_FILES;
use super::notes::{self, NOTES, RESTORING, WANTED, WORKING};
use super::{kubernetes, restic};
use crate::model::report;

pub fn read() -> Result<Status> {
    let first = |name: &str| notes::lines(name).into_iter().next();
    let settings = notes::lines("working/settings");
    let setting = |start: &str| {
        let value = settings.iter().find_map(|it| it.strip_prefix(start))?;
        (!value.is_empty()).then(|| value.to_owned())
    };
    let content = |folder: &str, name| std::fs::read(Path::new(folder).join(name)).ok();
    let is_connected = !settings.is_empty()
        && notes::path("snapshots").exists()
        && (SETTINGS_FILES.iter()).all(|it| content(WANTED, it) == content(WORKING, it));
    let outcomes = notes::entries(NOTES, "files-")?;
    let outcomes = outcomes.iter().flat_map(notes::lines);
    Ok(Status {
        listing: is_connected.then(|| report::listing(&restic::noted_catalog())),
        repository: setting("repository="),
        shared: setting("shared="),
        is_earlier: notes::read("earlier").is_some(),
        are_files_saved: kubernetes::are_files_saved(),
        checked: first("checked")
            .map(|it| (it.strip_prefix("failed ")).map_or(Ok(()), |said| Err(said.into()))),
        lost_acls: notes::lines("lost-acls").into_iter().collect(),
        error: first("error"),
        restoring: first(&format!("{RESTORING}/backups"))
            .map(|it| it.split(' ').map(String::from).collect()),
        outcomes: outcomes.filter_map(|it| outcome(&it)).collect(),
    })
}

/// Notes the end of a restore of all volumes.
pub fn note_outcomes(backup: &str, all: &[(Outcome, String)]) -> Result<()> {
    let mut lines = Vec::new();
    for (outcome, text) in all {
        let word = serde_json::to_value(outcome)?;
        lines.push(format!("{} {text}", word.as_str().unwrap_or_default()));
    }
    notes::write_lines(format!("files-{backup}"), lines)
}

fn outcome(line: &str) -> Option<(Outcome, String)> {
    let (word, text) = line.split_once(' ')?;
    Some((serde_json::from_value(Value::from(word)).ok()?, text.into()))
}
