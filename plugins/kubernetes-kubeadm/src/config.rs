//! Settings of the plugin in the cluster file.

pub mod arguments;
pub mod containerd_config;
pub mod downloads;
pub mod layout;
pub mod names;
pub mod package_source;
pub mod paths;
pub mod requirements;
pub mod version;

use crate::config::arguments::Program;
use crate::config::version::Version;
use arcus_kubernetes::objects::Volumes;
use arcus_kubernetes::registry::{Access, Registries};
use arcus_sdk::contract::inputs::Proxy;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// Where `region: china` gets the images of Kubernetes.
pub const CHINA: &str = "registry.aliyuncs.com/google_containers";
/// The argument of the API server that names the key for Secrets.
pub const ENCRYPTION: &str = "encryption-provider-config";

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings! { registries: Registries }

impl Config {
    pub(crate) fn is_hardened(&self) -> bool {
        self.hardening == Some(Hardening::Cis)
    }

    /// Whether Arcus gives the kubelets serving certificates. The operator's own field wins.
    pub(crate) fn has_serving_certificates(&self) -> bool {
        (self.is_hardened() || self.metrics)
            && self.kubelet.get(arguments::SERVER_TLS_BOOTSTRAP) != Some(&false.into())
    }

    /// `kubelet`, with the fields that other settings need.
    pub(crate) fn kubelet_fields(&self) -> Map<String, Value> {
        let mut fields = self.kubelet.clone();
        if self.has_serving_certificates() {
            fields.insert(arguments::SERVER_TLS_BOOTSTRAP.into(), true.into());
        }
        fields
    }

    /// `api-server`, with the arguments that other settings need. Those of the operator win.
    pub(crate) fn api_arguments(&self) -> BTreeMap<String, String> {
        let hardened = (arguments::HARDENED_API_SERVER.into_iter()).filter(|_| self.is_hardened());
        let authority =
            (self.has_serving_certificates()).then_some((arguments::KUBELET_AUTHORITY, paths::CA));
        let own = (hardened.chain(authority)).map(|(name, value)| (name.into(), value.into()));
        let files = self.api_files().map(|(name, path)| (name.clone(), path));
        own.chain(files).chain(self.api_server.clone()).collect()
    }

    /// Each argument of `api-server-files` with its path on the nodes. Another content has another path, so the API
    /// server restarts with it, and can return to the old one.
    pub(crate) fn api_files(&self) -> impl Iterator<Item = (&String, String)> {
        self.api_server_files.iter().map(|(name, digest)| {
            let short =
                String::from_iter(digest.chars().filter(char::is_ascii_alphanumeric).take(16));
            (name, format!("{}/{name}.{short}", arguments::API_FILES))
        })
    }

    /// The operator's arguments for the other programs of a control plane.
    pub(crate) fn programs(&self) -> [(&'static Program, &BTreeMap<String, String>); 3] {
        let [etcd, manager, scheduler] = &arguments::PROGRAMS;
        [
            (etcd, &self.etcd),
            (manager, &self.controller_manager),
            (scheduler, &self.scheduler),
        ]
    }

    /// Whether a new cluster gets the key of Arcus for its Secrets. The operator's own configuration wins.
    pub(crate) fn wants_key(&self) -> bool {
        !self.api_server.contains_key(ENCRYPTION)
    }

    /// The repository of Kubernetes' own images.
    pub fn image_repository(&self) -> &str {
        self.image_repository
            .as_deref()
            .unwrap_or(match self.region {
                Some(Region::China) => CHINA,
                None => "registry.k8s.io",
            })
    }

    /// URLs of mirrors, by registry. Those of the operator win over those of the region.
    pub fn mirrors(&self) -> BTreeMap<String, Vec<String>> {
        let mut mirrors = self.mirrors.clone();
        if self.region == Some(Region::China) && !mirrors.contains_key("_default") {
            for name in ["docker", "ghcr", "quay"] {
                let public = || vec![format!("https://{name}.m.daocloud.io")];
                mirrors.entry(format!("{name}.io")).or_insert_with(public);
            }
        }
        mirrors
    }

    /// How containerd reaches registries.
    pub(crate) fn access<'a>(&'a self, proxy: Option<&'a Proxy>) -> Access<'a> {
        Access {
            registries: &self.registries,
            private: self.private_registry.as_deref(),
            proxy,
            is_rke2: false,
        }
    }

    pub(crate) fn has_logins(&self) -> bool {
        self.registries.values().any(|it| it.login.is_some())
    }

    /// `None`: the cluster file names no patch release.
    pub(crate) fn exact_version(&self) -> Option<Version> {
        let package = self.package_version.as_deref();
        Version::parse(&self.version).or_else(|| Version::parse(package?.rsplit(':').next()?))
    }

    /// Whether this release is the version of the cluster file.
    pub(crate) fn accepts(&self, release: Version) -> bool {
        match self.exact_version() {
            Some(exact) => exact == release,
            None => self.version == format!("1.{}", release.minor),
        }
    }

    /// The version of the packages. Without the setting, each node finds the revision.
    pub(crate) fn packages(&self, version: Version) -> String {
        let any = || format!("{version}-*");
        self.package_version.clone().unwrap_or_else(any)
    }

    /// The settings of volumes.
    pub fn volumes(&self) -> Volumes<'_> {
        Volumes {
            directory: &self.shared_directory,
            sizes: &self.volumes,
        }
    }
}
