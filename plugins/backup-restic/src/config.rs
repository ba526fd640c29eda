//! The settings, and the files on the nodes.

pub const PROGRAM: &str = "/usr/local/sbin/arcus-backup";
pub const FOLDER: &str = "/var/lib/arcus-backup";
pub const WANTED: &str = "/var/lib/arcus-backup/wanted";
/// The files that the program writes.
pub const NOTES: &str = "/var/lib/arcus-backup/notes";

/// Time limit in seconds for a backup or a restore.
pub const TRANSFER_S: u32 = 24 * 3600;

pub const EARLIER: &str = "the repository has the backups of an earlier cluster; to get its data, run `arcus reset` and `arcus restore`; to let new backups replace them, run `arcus apply --accept adopt:backups`";

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();
