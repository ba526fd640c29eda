//! Reads the age of the last snapshot of etcd.

use arcus_sdk::prelude::*;

pub const DAY_S: u64 = 86_400;
/// A snapshot that is older, in days, gives a warning.
pub const OLD_SNAPSHOT_DAYS: u64 = 30;

/// The node's time, and that of its snapshot of etcd, in seconds since 1970.
pub fn times(output: &Output) -> (Option<u64>, Option<u64>) {
    let text = output.text();
    let mut times = text
        .lines()
        .filter_map(|line| line.trim().parse::<u64>().ok());
    (times.next(), times.next())
}

/// The age in days of the snapshot with these [`times`].
pub fn days(output: &Output) -> Option<u64> {
    let (now, saved) = times(output);
    Some(now?.saturating_sub(saved?) / DAY_S)
}

/// Whether a control plane has no snapshot of etcd, or only an old one.
pub fn lacks_snapshot(output: &Output) -> bool {
    days(output).is_none_or(|days| days >= OLD_SNAPSHOT_DAYS)
}
