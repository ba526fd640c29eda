//! Settings of the plugin in the cluster file.

/// Settings of the plugin in the cluster file. `manifest.toml` describes them.
#[derive(Debug, serde::Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Config {
    /// `6`, or the version of the chart. The schema refuses others, with the name of the plugin for version 5.
    pub version: Option<String>,
    /// Others have installed Rainbond. Arcus changes only its address and nodes.
    #[serde(default)]
    pub existing: bool,
    /// None: Rainbond's own database, in the cluster.
    pub database: Option<Database>,
    /// None: Rainbond's own registry, in the cluster.
    pub registry: Option<Registry>,
    /// None: generated, unless the nodes have the derived one.
    pub hub_password: Option<HubPassword>,
    #[serde(default)]
    pub admin: Admin,
    /// None: no, but a running operator is not restarted for it.
    pub vendor_reports: Option<bool>,
    /// Where Rainbond's own images come from.
    #[serde(default = "default_images")]
    pub images: String,
    /// None: Arcus creates one, whose volumes are in the shared directory.
    pub storage_class: Option<String>,
    #[serde(default = "default_shared_directory")]
    pub shared_directory: String,
    #[serde(default = "default_drill_image")]
    pub drill_image: String,
}

impl Config {
    /// Whether Arcus provides Rainbond's volumes, in the shared directory.
    pub fn has_volumes(&self) -> bool {
        self.storage_class.is_none() && !self.existing
    }

    /// Whether Arcus installs Rainbond's own registry, and so chooses its password.
    pub fn has_hub(&self) -> bool {
        self.registry.is_none() && !self.existing
    }
}

/// Where the password of Rainbond's own registry comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HubPassword {
    /// The host generates a secret.
    Generated,
    /// It follows from the id of the cluster.
    Derived,
}

/// The administrator of the console.
#[derive(Debug, serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Admin {
    pub user: String,
    pub password: AdminPassword,
}

impl Default for Admin {
    fn default() -> Self {
        Admin {
            user: "admin".into(),
            password: AdminPassword::Generated,
        }
    }
}

/// Where the administrator's password comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AdminPassword {
    Generated,
    /// It is the operator's secret `admin-password`.
    Given,
}

/// An external MySQL.
#[derive(Debug, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Database {
    pub host: String,
    #[serde(default = "default_port")]
    pub port: u16,
    pub user: String,
}

/// An external registry for the images of applications.
#[derive(Debug, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Registry {
    /// Its name, with a port if needed.
    pub host: String,
    pub namespace: String,
    pub user: String,
}

fn default_images() -> String {
    "registry.cn-hangzhou.aliyuncs.com/goodrain".into()
}
fn default_shared_directory() -> String {
    "/srv/shared".into()
}
fn default_drill_image() -> String {
    "busybox".into()
}
fn default_port() -> u16 {
    3306
}
