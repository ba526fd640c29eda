//! Decides what is saved, kept and restored. These functions neither read nor write. Times are seconds since 1970.

pub mod applications;
pub mod catalog;
pub mod choice;
pub mod next_list;
pub mod objects;
pub mod report;
pub mod retention;
pub mod schedule;
pub mod snapshot;

pub const DAY: i64 = 86_400;
/// The kernel changes no time while a program writes to a mapped page that is dirty, and clients hold writes back.
/// Both end within so many seconds.
pub const SETTLED_S: i64 = 60;
/// The path of all files of the shared directory that are in no volume.
pub const REST: &str = ".";
/// A list names a dump like a volume, as `dump/NAMESPACE/POD`.
pub const DUMPS: &str = "dump/";
/// The end of the tag `run` of a snapshot that was read from a clone.
pub const CLONED: &str = "-clone";

/// In UTC: `2026-05-01 10:00:00`.
pub fn date(seconds: i64) -> String {
    let time = jiff::Timestamp::from_second(seconds).unwrap_or_default();
    time.strftime("%F %T").to_string()
}

/// Whether a name can be part of a path or a tag without quoting.
pub fn is_plain(name: &str) -> bool {
    name.starts_with(|it: char| it.is_ascii_alphanumeric())
        && name
            .bytes()
            .all(|it| it.is_ascii_alphanumeric() || b"._-".contains(&it))
}
