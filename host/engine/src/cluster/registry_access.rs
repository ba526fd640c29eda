//! The authority and login that the cluster file gives a registry, so that a bundle gets images as the nodes would.

use arcus_contract::secret_name;
use arcus_plan::manifest::{Concern, Login};
use arcus_plan::marks::{self, FileContent, Mark};
use serde_json::Value;

use crate::cluster::site::Site;

/// What one registry or mirror needs.
#[derive(Debug, Default)]
pub struct RegistryAccess {
    /// Certificates in PEM format.
    pub authority: Option<Vec<u8>>,
    /// The plugin whose secret has the password, and the login.
    pub login: Option<(String, Login)>,
}

/// The marked certificates and login that the section `kubernetes` has directly below the key `host`.
pub fn find(site: &Site, host: &str) -> RegistryAccess {
    let mut instances = site.plugins.instances.iter();
    let Some(instance) = instances.find(|it| it.plugin.manifest().concern == Concern::Kubernetes)
    else {
        return RegistryAccess::default();
    };
    let manifest = instance.plugin.manifest();
    let is_its = |pointer: &str| pointer.rsplit('/').nth(1) == Some(host);
    let mut files = manifest.files.iter();
    let file = files.find(|it| it.content == FileContent::Certificates && is_its(&it.pointer));
    let config: Value = serde_json::from_str(&instance.input.config).unwrap_or_default();
    let login = (marks::find(manifest, &config).into_iter())
        .filter(|(mark, it)| *mark == Mark::Secrets && is_its(&it.pointer))
        .find_map(|(_, it)| {
            Some(Login {
                user: it.value["user"].as_str()?.to_owned(),
                secret: secret_name(it.value["password"].as_str()?)?.to_owned(),
            })
        });
    RegistryAccess {
        authority: file.and_then(|it| site.store.artifacts.content(&it.artifact)),
        login: login.map(|it| (manifest.name.clone(), it)),
    }
}
