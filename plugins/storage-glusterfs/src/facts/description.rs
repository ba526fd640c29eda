//! What a node has stored about the volumes. All members of a pool must have the same.

use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

#[derive(Debug, Default)]
pub struct Description {
    /// Version, checksum and name of each volume.
    volumes: BTreeSet<String>,
    /// Grows with each change of a volume.
    pub changes: u64,
    /// A volume has switched the NFS server of GlusterFS off, or on. Version 11 knows neither.
    pub has_unused_nfs: bool,
    pub has_used_nfs: bool,
    /// The node's archive for other nodes is up to date.
    pub is_packed: bool,
}

pub fn ask() -> Ask<Output> {
    probe::query("description", [])
}

impl Description {
    pub fn ask() -> Asks<Observed<Self>> {
        ask().convert(|it| it.map(|it| Self::of(&it)))
    }

    pub fn of(output: &Output) -> Self {
        let text = output.text();
        let has = |word: &str| text.lines().any(|it| it == word);
        let volumes = text.lines().filter_map(|it| it.strip_prefix("volume "));
        let versions = volumes
            .clone()
            .filter_map(|it| it.split(' ').next()?.parse::<u32>().ok());
        Self {
            changes: versions.map(u64::from).sum(),
            volumes: volumes.map(String::from).collect(),
            has_unused_nfs: has("unused-nfs"),
            has_used_nfs: has("used-nfs"),
            is_packed: has("packed"),
        }
    }

    /// Whether it has all volumes of the other one, in the same form.
    pub fn covers(&self, other: &Self) -> bool {
        self.volumes.is_superset(&other.volumes)
    }
}
