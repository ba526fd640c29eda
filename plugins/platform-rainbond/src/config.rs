//! Settings of the plugin in the cluster file.

pub mod database;
pub mod gate;
pub mod hub;
pub mod layout;
pub mod paths;
pub mod policy;
pub mod private_ports;
pub mod program;
pub mod provisioner;
pub mod requirements;
pub mod values;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings! { database.port: u16 }

impl Config {
    /// Whether Arcus provides Rainbond's volumes, in the shared directory.
    pub fn has_volumes(&self) -> bool {
        self.storage_class.is_none() && !self.existing
    }

    /// Whether Rainbond may send reports to its vendor.
    pub fn reports(&self) -> bool {
        self.vendor_reports == Some(true)
    }

    /// Whether Arcus installs Rainbond's own registry, and so chooses its password.
    pub fn has_hub(&self) -> bool {
        self.registry.is_none() && !self.existing
    }
}
