//! The structure of the cluster file. serde reads these types, and the JSON schema is derived from them.
//!
//! So the doc comments here are shown to operators, by editors and in error messages. `x-expected` and `x-code` are the
//! expected value and the code in an error message; see [`arcus_plan::schema`].

use std::collections::BTreeMap;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde_json::Value;

/// Newest version of the format of the cluster file.
pub const FORMAT: u32 = 1;
/// Key under `storage` with the name of the old storage.
pub const MIGRATING_FROM: &str = "migrating-from";
/// Key under `storage` with the settings of the migration.
pub const MIGRATION: &str = "migration";

/// A cluster: its machines, and the plugins that install it.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "cluster.yaml of Arcus")]
pub struct Document {
    /// Version of this file's format; default: 1.
    #[schemars(range(min = 1, max = FORMAT))]
    #[expect(dead_code, reason = "it is checked before the file is converted")]
    pub format: Option<u32>,
    /// Name and id of the cluster.
    pub cluster: Identity,
    /// Has no effect: the safe defaults always apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "year")]
    pub defaults: Option<u32>,
    /// SSH settings for all nodes. A node can override them.
    #[serde(default)]
    pub ssh: SshDefaults,
    /// Machines of the cluster.
    #[schemars(length(min = 1))]
    pub nodes: Vec<NodeEntry>,
    /// `fast`: applications of a lost node run elsewhere within seconds, not minutes. Needs Kubernetes.
    #[serde(default)]
    pub failover: Failover,
    /// What Arcus prepares on every machine: `firewall: true`, `time-sync: true`, `proxy: URL`.
    pub machines: Option<BTreeMap<String, Value>>,
    /// Plugin for the shared storage.
    pub storage: Option<Section>,
    /// Plugin for the virtual IP address (VIP).
    pub gateway: Option<Section>,
    /// Plugin for Kubernetes, if the platform does not bring its own.
    pub kubernetes: Option<Section>,
    /// Plugin for the container network.
    pub network: Option<Section>,
    /// Plugin that brings HTTP requests to applications.
    pub ingress: Option<Section>,
    /// What the agent gives to applications on Kubernetes: `volumes: true`, `load-balancer: true`.
    pub agent: Option<BTreeMap<String, Value>>,
    /// Plugin for the platform.
    pub platform: Option<Section>,
    /// Helm charts and manifests, in the order of their installation.
    pub addons: Option<Vec<BTreeMap<String, Value>>>,
    /// Plugin that saves Kubernetes and the files of volumes outside the cluster.
    pub backup: Option<Section>,
    /// Settings of `arcus preflight`.
    #[serde(default)]
    pub preflight: Preflight,
    /// Plugins that are not built in: their names, and the paths of their components in this file's folder.
    #[serde(default)]
    #[schemars(extend("propertyNames" = {"pattern": PLUGIN_NAME, "x-expected": "the name of a plugin (such as `storage-moosefs`)", "x-code": "bad-name", "x-name": true}))]
    pub plugins: BTreeMap<String, String>,
}

/// It has no `type`, so that the error for every wrong value lists the years.
fn year(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "enum": [2027] })
}

// Patterns, each with its description in error messages.
const LABEL: &str = "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$";
const NODE_NAME: &str = r"^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$";
const PLUGIN_NAME: &str = "^(storage|gateway|kubernetes|network|ingress|backup|platform|preflight|migrate)-[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$";
const HOST: &str = r"^([0-9A-Za-z]([0-9A-Za-z_-]*[0-9A-Za-z])?(\.[0-9A-Za-z]([0-9A-Za-z_-]*[0-9A-Za-z])?)*\.?|[0-9a-fA-F:.]*:[0-9a-fA-F:.]*)$";
const USER: &str = r"^[a-zA-Z_][a-zA-Z0-9_.-]{0,31}$";
const UUID: &str = "^[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}$";
const LABEL_EXPECTED: &str =
    "a name of 1 to 63 lower-case letters, digits and `-`, with a letter or digit at both ends";
const NODE_NAME_EXPECTED: &str = "a name of 1 to 63 lower-case letters, digits, `-` and `.`, with a letter or digit at both ends";
const HOST_EXPECTED: &str = "an IP address or a host name";
const USER_EXPECTED: &str = "the name of a user, such as `root`";
const UUID_EXPECTED: &str = "a UUID, such as `4f1c2f0e-7d3a-4c56-9b1e-2a8f0c6d5e41`";

#[derive(Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub enum Failover {
    #[default]
    Default,
    Fast,
}

/// Name and id of the cluster.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Identity {
    /// Name of the cluster.
    #[schemars(extend("pattern" = LABEL, "x-expected" = LABEL_EXPECTED, "x-code" = "bad-name", "x-name" = true))]
    pub name: String,
    /// Identifies the cluster's state on the nodes. `arcus init` creates it. Never change it.
    #[schemars(extend("pattern" = UUID, "x-expected" = UUID_EXPECTED, "x-code" = "bad-id"))]
    pub id: String,
}

/// SSH settings for all nodes. A node can override them.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SshDefaults {
    /// Login name; default: that of your SSH configuration, else `root`. Other users need sudo.
    #[schemars(extend("pattern" = USER, "x-expected" = USER_EXPECTED))]
    pub user: Option<String>,
    /// Port of the SSH server; default: that of your SSH configuration, else 22.
    #[schemars(range(min = 1))]
    pub port: Option<u16>,
    /// Jump host for all other nodes: a name in `nodes` or `ssh.hosts`. Default: `ProxyJump` in your SSH configuration.
    #[schemars(extend("x-name" = true))]
    pub bastion: Option<String>,
    /// Jump hosts that are not nodes.
    #[serde(default)]
    #[schemars(extend("propertyNames" = {"pattern": LABEL, "x-expected": LABEL_EXPECTED, "x-code": "bad-name", "x-name": true}))]
    pub hosts: BTreeMap<String, HostEntry>,
}

/// A jump host that is not a node.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HostEntry {
    /// IP address or host name.
    #[schemars(extend("pattern" = HOST, "x-expected" = HOST_EXPECTED, "x-code" = "bad-address"))]
    pub address: String,
    /// Port of the SSH server; default `ssh.port`.
    #[schemars(range(min = 1))]
    pub port: Option<u16>,
    /// Login name; default `ssh.user`.
    #[schemars(extend("pattern" = USER, "x-expected" = USER_EXPECTED))]
    pub user: Option<String>,
}

/// A machine of the cluster.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeEntry {
    /// Name of the node in this file and in messages.
    #[schemars(length(max = 63), extend("pattern" = NODE_NAME, "x-expected" = NODE_NAME_EXPECTED, "x-code" = "bad-name", "x-name" = true))]
    pub name: String,
    /// IP address that the other nodes connect to.
    // A rule checks its format, because it can explain more than a pattern.
    pub address: String,
    /// What the node is for: roles that the plugins declare.
    #[schemars(length(min = 1), extend("uniqueItems" = true, "items" = {"type": "string", "pattern": LABEL, "x-expected": "the name of a role", "x-code": "unknown-role", "x-name": true}))]
    pub roles: Vec<String>,
    /// SSH settings of this node, if they differ from the defaults.
    #[serde(default)]
    pub ssh: NodeSsh,
    /// Labels for your own use and for plugins.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
}

/// SSH settings of one node.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeSsh {
    /// IP address or host name; default: the node's `address`.
    #[schemars(extend("pattern" = HOST, "x-expected" = HOST_EXPECTED, "x-code" = "bad-address"))]
    pub address: Option<String>,
    /// Port of the SSH server.
    #[schemars(range(min = 1))]
    pub port: Option<u16>,
    /// Login name.
    #[schemars(extend("pattern" = USER, "x-expected" = USER_EXPECTED))]
    pub user: Option<String>,
}

/// Settings of `arcus preflight`.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Preflight {
    /// Names of requirements that are not enforced. Every plan lists them.
    #[serde(default)]
    #[schemars(extend("uniqueItems" = true, "items" = {"type": "string", "x-name": true}))]
    pub relax: Vec<String>,
}

/// `{ use: NAME, NAME: { … } }`. The valid keys depend on `use`, so a rule checks them.
#[derive(Debug, Deserialize)]
pub struct Section {
    #[serde(rename = "use")]
    pub name: String,
    #[serde(flatten)]
    pub rest: BTreeMap<String, Value>,
}

impl JsonSchema for Section {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Section".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "The plugin to use, and its settings under its name.",
            "type": "object",
            "required": ["use"],
            "properties": {
                "use": {
                    "description": "Short name of the plugin: `glusterfs` under `storage` selects `storage-glusterfs`.",
                    "type": "string",
                    "pattern": LABEL,
                    "x-expected": "the name of a plugin, such as `glusterfs`",
                    "x-code": "bad-name",
                    "x-name": true,
                },
                "migrating-from": {
                    "description": "Only under `storage`: the storage that has the data now. `arcus migrate start` moves the data.",
                    "type": "string",
                    "pattern": LABEL,
                    "x-expected": "the name of a plugin, such as `nfs`",
                    "x-code": "bad-name",
                    "x-name": true,
                },
            },
            "additionalProperties": { "type": ["object", "null"], "description": "Settings of the plugin with this name." },
        })
    }
}
