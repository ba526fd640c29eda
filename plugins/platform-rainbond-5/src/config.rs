//! The plugin's section of the cluster file.

use crate::version::Version;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings! { version: Version, database.port: u16 }
