//! The files that RKE2 reads when it starts: its settings, and the registries of container images.

use crate::config::Config;
use crate::paths;
use arcus_kubernetes::layout::{self, Endpoint, host};
use arcus_kubernetes::registry::{LOGIN, Registries, authority, authority_path, server};
use arcus_kubernetes::yaml;
use arcus_sdk::prelude::*;
use serde_json::{Map, Value, json};

/// Port on which servers accept new nodes.
pub const SUPERVISOR: u16 = 9345;
const HEADER: &str = "# Written by Arcus. It overwrites manual changes.\n";
/// Keeps applications away from servers without the role `worker`.
const TAINT: &str = "CriticalAddonsOnly=true:NoExecute";

/// The settings of one node.
pub fn of(cluster: &Cluster<Config>, endpoint: Endpoint<'_>, node: &Node) -> Map<String, Value> {
    let config = &cluster.config;
    let mut all = Map::new();
    let mut set = |key: &str, value: Value| {
        all.insert(key.into(), value);
    };
    set("node-name", json!(node.name));
    set("node-ip", json!(node.address));
    if layout::is_control_plane(node) {
        let names: Vec<&str> = std::iter::once(endpoint.address)
            .chain(config.names.iter().map(String::as_str))
            .collect();
        // `+` keeps the names in the operator's own file.
        set("tls-san+", json!(names));
        set("cluster-cidr", json!(config.pods));
        set("service-cidr", json!(config.services));
        set("cni", json!(config.cni.word()));
        // Platforms need ports 80 and 443.
        set("ingress-controller", json!("none"));
        if !node.has_role(layout::WORKER) {
            set("node-taint", json!([TAINT]));
        }
    }
    for (key, value) in &config.settings {
        set(key, value.clone());
    }
    all
}

/// The settings file. `joins`: the node takes part in a cluster that exists.
pub fn text(cluster: &Cluster<Config>, endpoint: Endpoint<'_>, node: &Node, joins: bool) -> String {
    let mut all = of(cluster, endpoint, node);
    if joins {
        let url = format!("https://{}:{SUPERVISOR}", host(endpoint.address));
        all.insert("server".into(), json!(url));
        all.insert("token-file".into(), json!(paths::TOKEN));
    }
    HEADER.to_owned() + &yaml::document(&Value::Object(all))
}

/// Whether a settings file lets its node join a cluster.
pub fn has_server(text: &str) -> bool {
    text.lines().any(|line| line.starts_with("server: "))
}

/// `registries.yaml`: the private registry and the mirrors of the operator, and the registries of the platform. `None`:
/// there are none.
pub fn registries(cluster: &Cluster<Config>) -> Option<Vec<Piece>> {
    let (mut mirrors, mut logins) = (Map::new(), Map::new());
    for registry in &cluster.requirements.registries {
        mirrors.insert(registry.name.clone(), json!({ "endpoint": registry.urls }));
        let mut access = Map::new();
        if let Some((username, password)) = &registry.login {
            let password = registry
                .secret()
                .map_or_else(|| json!(password), yaml::secret);
            let login = json!({ "username": username, "password": password });
            access.insert("auth".into(), login);
        }
        if !registry.verify_certificate {
            access.insert("tls".into(), json!({ "insecure_skip_verify": true }));
        }
        if access.is_empty() {
            continue;
        }
        // RKE2 looks for them under the host in the URL.
        let hosts = registry.urls.iter().map(|url| authority(url));
        for host in hosts.chain([registry.name.as_str()]) {
            logins.insert(host.into(), Value::Object(access.clone()));
        }
    }
    if let Some(name) = &cluster.config.private_registry {
        let login = json!({ "auth": { "auth": yaml::secret(LOGIN) } });
        logins.insert(name.clone(), login);
    }
    add_access(&cluster.config.registries, &mut logins);
    for (registry, urls) in &cluster.config.mirrors {
        let name = if registry == "_default" {
            "*"
        } else {
            registry
        };
        mirrors.insert(name.into(), json!({ "endpoint": urls }));
    }
    let mut all = Map::new();
    for (key, part) in [("configs", logins), ("mirrors", mirrors)] {
        if !part.is_empty() {
            all.insert(key.into(), Value::Object(part));
        }
    }
    (!all.is_empty()).then(|| [text![HEADER], yaml::pieces(&Value::Object(all))].concat())
}

/// Adds the operator's logins and authorities to the section `configs`.
fn add_access(registries: &Registries, configs: &mut Map<String, Value>) {
    for (name, entry) in registries {
        // They differ only for Docker Hub. containerd looks for a login under the second.
        for host in [name.as_str(), server(name)] {
            let access = configs.entry(host).or_insert_with(|| json!({}));
            if let Some(login) = &entry.login {
                let auth = yaml::base64_secret(&format!("{}:", login.user), login.secret());
                access["auth"] = json!({ "auth": auth });
            }
            if entry.authority.is_some() {
                access["tls"] = json!({ "ca_file": authority_path(paths::AUTHORITIES, name) });
            }
        }
    }
}
