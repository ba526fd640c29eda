//! The plugin's section of the cluster file.

pub mod addresses;
pub mod console;
pub mod init;
pub mod member;
pub mod mistakes;
pub mod openings;
pub mod paths;
pub mod requirements;
pub mod role;
pub mod version;

use crate::config::version::Version;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings! { version: Version, database.port: u16 }
