//! Settings of the plugin in the cluster file.

use arcus_kubernetes::objects::Volumes;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

impl Config {
    /// The settings of volumes.
    pub fn volumes(&self) -> Volumes<'_> {
        Volumes {
            directory: &self.shared_directory,
            sizes: &self.volumes,
        }
    }
}
