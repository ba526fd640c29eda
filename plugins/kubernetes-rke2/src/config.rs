//! Settings of the plugin in the cluster file.

use arcus_kubernetes::objects::Volumes;
use arcus_kubernetes::registry::{Access, Registries};

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings! { registries: Registries }

impl Config {
    /// How containerd reaches registries.
    pub(crate) fn access(&self) -> Access<'_> {
        Access {
            registries: &self.registries,
            private: self.private_registry.as_deref(),
            proxy: None,
            is_rke2: true,
        }
    }

    /// The settings of volumes.
    pub fn volumes(&self) -> Volumes<'_> {
        Volumes {
            directory: &self.shared_directory,
            sizes: &self.volumes,
        }
    }
}
