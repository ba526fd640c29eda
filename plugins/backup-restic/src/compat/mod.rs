//! What clusters without the binary of the program still run.

/// The program of release 5. It never changes.
pub const SCRIPT: &str = include_str!("arcus-backup.sh");

pub const RISKS: &str = "this node runs the script of release 5, which can lose the dump of a stopped pod, accept half a dump, stop at a stale lock or a full repository, and ignores `arcus/backup`";
