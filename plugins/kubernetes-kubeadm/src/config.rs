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

use crate::config::version::Version;
use arcus_kubernetes::objects::Volumes;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// Where `region: china` gets the images of Kubernetes.
pub const CHINA: &str = "registry.aliyuncs.com/google_containers";
/// The argument of the API server that names the key for Secrets.
pub const ENCRYPTION: &str = "encryption-provider-config";

/// Settings of the plugin in the cluster file. `manifest.toml` describes them.
#[derive(Debug, serde::Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Config {
    pub version: String,
    /// Version of the packages `kubeadm`, `kubelet` and `kubectl`, as the package manager writes it.
    pub package_version: Option<String>,
    /// The operator provides the programs as files.
    #[serde(default)]
    pub artifacts: bool,
    /// The operator provides the container images as a file.
    #[serde(default)]
    pub image_bundle: bool,
    pub region: Option<Region>,
    image_repository: Option<String>,
    /// URLs of mirrors, by registry.
    #[serde(default)]
    mirrors: BTreeMap<String, Vec<String>>,
    /// Host of the registry that needs the login in the secret `registry-login`.
    pub private_registry: Option<String>,
    #[serde(default = "default_services")]
    pub services: String,
    /// Only without a network plugin.
    pub pods: Option<String>,
    #[serde(default = "default_domain")]
    pub domain: String,
    /// Further names and addresses in the certificate of the API.
    #[serde(default)]
    pub names: Vec<String>,
    #[serde(default = "default_programs")]
    pub cni_programs: String,
    #[serde(default)]
    pub cgroup_driver: CgroupDriver,
    /// Taints by node, as `key=value:Effect`.
    #[serde(default)]
    pub taints: BTreeMap<String, Vec<String>>,
    #[serde(default = "default_shared_directory")]
    pub shared_directory: String,
    /// Sizes of volumes in the shared directory, by name.
    #[serde(default)]
    pub volumes: BTreeMap<String, String>,
    /// Container image of the test application of drills.
    #[serde(default = "default_drill_image")]
    pub drill_image: String,
    /// Phases that `kubeadm init` skips.
    #[serde(default)]
    pub skip_phases: Vec<String>,
    #[serde(default)]
    pub ignore_preflight_errors: Vec<String>,
    hardening: Option<Hardening>,
    #[serde(default)]
    pub metrics: bool,
    /// Arguments of the API server.
    #[serde(default)]
    pub api_server: BTreeMap<String, String>,
    /// Fields of `KubeletConfiguration`.
    #[serde(default)]
    pub kubelet: Map<String, Value>,
    /// Fields of `KubeProxyConfiguration`.
    #[serde(default)]
    pub kube_proxy: Map<String, Value>,
}

/// Where the nodes are, if public servers are slow or unreachable from there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Region {
    China,
}

/// The benchmark whose checks the cluster passes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Hardening {
    Cis,
    None,
}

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
        own.chain(self.api_server.clone()).collect()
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

/// What manages the limits of containers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CgroupDriver {
    #[default]
    Systemd,
    Cgroupfs,
}

impl CgroupDriver {
    /// Its name in the kubelet's configuration.
    pub fn word(self) -> &'static str {
        match self {
            CgroupDriver::Systemd => "systemd",
            CgroupDriver::Cgroupfs => "cgroupfs",
        }
    }
}

fn default_services() -> String {
    "10.96.0.0/16".into()
}
fn default_domain() -> String {
    "cluster.local".into()
}
fn default_programs() -> String {
    "/opt/cni/bin".into()
}
fn default_drill_image() -> String {
    "busybox".into()
}
fn default_shared_directory() -> String {
    "/srv/shared".into()
}
