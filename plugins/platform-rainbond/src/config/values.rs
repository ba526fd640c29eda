//! Settings of Rainbond's Helm chart.

use crate::config::{Config, Database, Registry, hub, layout, paths, provisioner};
use arcus_kubernetes::yaml;
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;
use serde_json::{Value, json};

/// Variables that end the console's reports to the vendor. The second has no switch, so its address leads nowhere.
pub const NO_REPORTS: [(&str, &str); 2] = [
    ("RAINBOND_TELEMETRY_DISABLED", "true"),
    ("FIRST_DEPLOY_REPORT_URL", "http://127.0.0.1:1/"),
];

/// Name of MinIO's password in the manifest.
pub const MINIO_SECRET: &str = "minio-password";

/// The file with these settings.
/// `keeps_variables`: the console has variables of others, which a list in this file would replace.
pub fn file(cluster: &Cluster<Config>, keeps_variables: bool) -> FileSpec {
    let mut variables = vec![json!({ "name": "ARCUS_SETTINGS", "value": id(cluster) })];
    variables.extend(operator_variables(&cluster.config));
    let mut values = json!({ "Cluster": own(cluster), "operator": { "env": variables } });
    if !keeps_variables {
        let variables = NO_REPORTS.iter().filter(|_| !cluster.config.reports());
        let variables = variables.map(|(name, value)| json!({ "name": name, "value": value }));
        values["Component"]["rbd_app_ui"]["env"] = variables.collect();
    }
    let content = yaml::pieces(&values);
    arcus_sdk::file(paths::VALUES).content(content).mode(0o600)
}

/// The operator updates all components only when it starts. This variable restarts it after each change.
pub fn id(cluster: &Cluster<Config>) -> String {
    let all = json!([own(cluster), operator_variables(&cluster.config)]);
    cluster.stable_uuid(&yaml::document(&all))
}

/// The nodes of the gateway, as Rainbond's settings have them.
pub fn gateways(cluster: &Cluster<Config>) -> Value {
    let address = layout::address(cluster);
    // The operator places gateways by their names only. It lets all nodes find the registry at the first `internalIP`.
    let gateway =
        |node: &Node| json!({ "name": node.name, "internalIP": address, "externalIP": address });
    layout::gateways(cluster).into_iter().map(gateway).collect()
}

/// The nodes that build applications, likewise.
pub fn builders(cluster: &Cluster<Config>) -> Value {
    let builder = |node: &Node| json!({ "name": node.name });
    layout::builders(cluster).into_iter().map(builder).collect()
}

/// The values below `Cluster`.
fn own(cluster: &Cluster<Config>) -> Value {
    let config = &cluster.config;
    let mut own = json!({
        "gatewayIngressIPs": layout::address(cluster),
        "nodesForGateway": gateways(cluster),
        "nodesForChaos": builders(cluster),
        "rainbondImageRepository": config.images,
        "replicas": replicas(cluster),
    });
    // Helm keeps the values of its last run. So what is not used must be off.
    let off = || json!({ "enable": false });
    for (key, name) in [("regionDatabase", "region"), ("uiDatabase", "console")] {
        let used = config.database.as_ref();
        own[key] = used.map_or_else(off, |used| database(used, name));
    }
    // The operator reads `RBD_HUB_PASSWORD` only once. This also changes the password of a registry that runs.
    let hub = json!({
        "enable": true,
        "domain": hub::REGISTRY,
        "namespace": "",
        "username": hub::USER,
        "password": yaml::secret(hub::SECRET),
    });
    own["imageHub"] = config.registry.as_ref().map_or(hub, registry);
    own
}

/// The passwords are values, and no references to a Secret, so that a new one restarts the operator.
fn operator_variables(config: &Config) -> Vec<Value> {
    let class = config.storage_class.as_deref();
    let registry = match config.registry {
        Some(_) => "registry-password",
        None => hub::SECRET,
    };
    let mut variables = vec![
        json!({ "name": "DEPLOY_VERSION", "value": "helm" }),
        json!({ "name": "STORAGE_CLASS_NAME", "value": class.unwrap_or(provisioner::CLASS) }),
        json!({ "name": "RBD_HUB_PASSWORD", "value": yaml::secret(registry) }),
        json!({ "name": "RBD_MINIO_ROOT_PASSWORD", "value": yaml::secret(MINIO_SECRET) }),
    ];
    if !config.reports() {
        variables.push(json!({ "name": "DISABLE_LOG", "value": "true" }));
    }
    variables
}

/// Copies of the components that can have several. The registry's copies need the same volume on two nodes.
/// This number does not apply to gateways: the operator starts one for each gateway node.
pub fn replicas(cluster: &Cluster<Config>) -> usize {
    match cluster.config.storage_class {
        None => layout::gateways(cluster).len().min(2),
        Some(_) => 1,
    }
}

fn registry(registry: &Registry) -> Value {
    json!({
        "enable": true,
        "domain": registry.host,
        "namespace": registry.namespace,
        "username": registry.user,
        "password": yaml::secret("registry-password"),
    })
}

fn database(database: &Database, name: &str) -> Value {
    json!({
        "enable": true,
        "host": database.host,
        "port": database.port,
        "name": name,
        "username": database.user,
        "password": yaml::secret("database-password"),
    })
}
