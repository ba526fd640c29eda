//! The files on the nodes.

pub const PROGRAM: &str = "/usr/local/sbin/arcus-backup";
pub const FOLDER: &str = "/var/lib/arcus-backup";
pub const WANTED: &str = "/var/lib/arcus-backup/wanted";
/// The files that the program writes.
pub const NOTES: &str = "/var/lib/arcus-backup/notes";
