//! The settings that the plugin writes, as lines `KEY=VALUE`.

use std::collections::BTreeMap;

use anyhow::{Context, Result};

use crate::compat;
use crate::model::SETTLED_S;
use crate::model::applications::Layout;
use crate::model::retention::Policy;
use crate::model::schedule::Schedule;

/// An empty text stands for none. Times are in seconds.
#[derive(Clone)]
pub struct Settings {
    pub repository: String,
    pub user: String,
    pub s3_region: String,
    pub s3_lookup: &'static str,
    pub sftp_port: String,
    /// The host name of all snapshots.
    pub cluster: String,
    /// Only control planes have it.
    pub node: String,
    pub kubeconfig: String,
    pub saves_kubernetes: bool,
    pub saves_volumes: bool,
    pub layout: Layout,
    /// The shared directory must be a mount point.
    pub is_mounted: bool,
    /// The place for disks, which has the same layout as the shared directory.
    pub disks: String,
    /// `PROGRAM export NAME` prints the files of a disk, and `PROGRAM read` keeps volumes at one moment.
    pub disk_reader: String,
    pub policy: Policy,
    pub schedule: Schedule,
    /// For all hooks of one namespace.
    pub hook_time: i64,
    /// After this time, a run writes a list of what it has saved so far.
    pub progress_interval: i64,
    /// restic may make no progress for this long.
    pub patience: i64,
    /// A folder has a stamp when it has not changed for this long.
    pub settled: i64,
}

impl Settings {
    pub fn parse(text: &str) -> Result<Self> {
        let lines = compat::SETTINGS.lines().chain(text.lines());
        let values = BTreeMap::from_iter(lines.filter_map(|it| it.split_once('=')));
        let text = |key: &str| values.get(key).copied().unwrap_or_default();
        let number = |key: &str| {
            let found = text(key).parse::<std::num::NonZeroU32>();
            (found.map(|it| i64::from(it.get()))).with_context(|| {
                format!("the setting `{key}` is no positive number; run `arcus apply`")
            })
        };
        let sources = text("sources")
            .split(' ')
            .filter_map(|it| it.split_once('='));
        Ok(Self {
            repository: text("repository").into(),
            user: text("user").into(),
            s3_region: text("s3-region").into(),
            s3_lookup: match (text("s3-path-style"), text("s3-region")) {
                ("yes", _) => "path",
                (_, "") => "auto",
                _ => "dns",
            },
            sftp_port: text("sftp-port").into(),
            cluster: text("cluster").into(),
            node: text("node").into(),
            kubeconfig: text("kubeconfig").into(),
            saves_kubernetes: text("kinds").contains("kubernetes"),
            saves_volumes: text("kinds").contains("volumes"),
            layout: Layout {
                shared: text("shared").into(),
                folders: text("folders").split(' ').map(String::from).collect(),
                disk_folder: text("disk-folder").into(),
                sources: sources
                    .map(|(start, folder)| (start.into(), folder.into()))
                    .collect(),
            },
            is_mounted: text("mounted") != "no",
            disks: text("disks").into(),
            disk_reader: text("disk-reader").into(),
            policy: Policy {
                days: number("keep-days")?,
                at_least: number("keep-at-least")?.try_into()?,
                weeks: text("keep-weekly").parse().unwrap_or(0),
                months: text("keep-monthly").parse().unwrap_or(0),
            },
            schedule: Schedule {
                interval: number("every-hours")? * 3600,
                start: text("start-hour-utc").parse().ok().map(|it: i64| it * 3600),
            },
            // Only tests write the settings in seconds.
            hook_time: number("hook-seconds").unwrap_or(number("hook-minutes")? * 60),
            progress_interval: text("progress-seconds").parse().unwrap_or(600),
            settled: text("settled-seconds").parse().unwrap_or(SETTLED_S),
            patience: number("patience-seconds").unwrap_or(600),
        })
    }
}
