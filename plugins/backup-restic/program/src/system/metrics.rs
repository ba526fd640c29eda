//! Writes the metrics for Prometheus. The agent serves this file.

use std::fmt::Write as _;
use std::path::Path;

use anyhow::Result;

use super::{notes, restic};
use crate::model::report;
use crate::settings::Settings;

pub const FILE: &str = "/run/arcus-metrics/backup.prom";
/// As in the plugin's check.
const GRACE: i64 = 3 * 3600;

pub fn write(settings: &Settings) -> Result<()> {
    let catalog = restic::noted_catalog();
    let volumes = report::summaries(&catalog)
        .into_iter()
        .rfind(|it| it.backup.time <= catalog.limit());
    let (oldest, took) = volumes.map_or((0, 0), |it| (it.oldest.map_or(0, |it| it.time), it.took));
    let of_kinds = |kubernetes: i64, volumes: i64| {
        [
            settings
                .saves_kubernetes
                .then_some((r#"{kind="kubernetes"}"#, kubernetes)),
            settings
                .saves_volumes
                .then_some((r#"{kind="volumes"}"#, volumes)),
        ]
    };
    let flag = |value: Option<bool>| [value.map(|it| ("", i64::from(it))), None];
    let (late, mut text) = (settings.schedule.interval + GRACE, String::new());
    for (name, help, values) in [
        (
            "arcus_backup_time_seconds",
            "Time of the last backup; for volumes, of the oldest one in it. 0: there is none.",
            of_kinds(catalog.last_of_kubernetes().map_or(0, |it| it.time), oldest),
        ),
        (
            "arcus_backup_late_seconds",
            "Age from which the last backup is late.",
            of_kinds(late, late + took),
        ),
        (
            "arcus_backup_run_succeeded",
            "1 if the last run on this node had no error.",
            flag(Some(notes::read("error").is_none())),
        ),
        (
            "arcus_backup_check_succeeded",
            "1 if the repository has passed its last check on this node.",
            flag(notes::read("checked").map(|it| it.starts_with("passed"))),
        ),
    ] {
        writeln!(text, "# HELP {name} {help}")?;
        for (labels, value) in values.into_iter().flatten() {
            writeln!(text, "{name}{labels} {value}")?;
        }
    }
    notes::create_folder(Path::new("/run/arcus-metrics"), 0o755)?;
    notes::write_with_mode(Path::new(FILE), text.as_bytes(), 0o644)
}
