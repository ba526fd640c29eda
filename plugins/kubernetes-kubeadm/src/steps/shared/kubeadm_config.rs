//! The configuration of kubeadm: for the first control plane, for invitations to new nodes, and for these nodes.

use crate::config::layout::{self, Endpoint, PORT};
use crate::config::version::Version;
use crate::config::{Config, ENCRYPTION, arguments, paths, requirements};
use crate::facts::installed::Installed;
use crate::facts::node_report::NodeReport;
use arcus_kubernetes::yaml;
use arcus_sdk::prelude::*;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// Public part of the token that new nodes join with. Its Secret in the cluster has this name.
pub const TOKEN_ID: &str = "arcus0";
/// How long the token is valid. kubeadm itself limits the uploaded certificates to two hours.
const TOKEN_TTL: &str = "2h0m0s";

/// Preflight errors that an interrupted `kubeadm init` causes for the next one, which then continues.
const LEFT_BY_INIT: [&str; 11] = [
    "DirAvailable--var-lib-etcd",
    "FileAvailable--etc-kubernetes-manifests-etcd.yaml",
    "FileAvailable--etc-kubernetes-manifests-kube-apiserver.yaml",
    "FileAvailable--etc-kubernetes-manifests-kube-controller-manager.yaml",
    "FileAvailable--etc-kubernetes-manifests-kube-scheduler.yaml",
    "Port-10250",
    "Port-10257",
    "Port-10259",
    "Port-2379",
    "Port-2380",
    "Port-6443",
];

/// For `kubeadm init`. `continues`: an earlier run was interrupted.
pub fn init(
    cluster: &Cluster<Config>,
    version: Version,
    endpoint: Endpoint<'_>,
    continues: bool,
    report: &NodeReport,
) -> Vec<Piece> {
    let left: &[&str] = if continues {
        &LEFT_BY_INIT
    } else {
        harmless(report)
    };
    let config = &cluster.config;
    let mut documents = vec![
        init_configuration(cluster, version, endpoint.first, left),
        cluster_configuration(cluster, version, endpoint),
        component(
            "kubelet.config.k8s.io/v1beta1",
            "KubeletConfiguration",
            json!({ "cgroupDriver": config.cgroup_driver.word() }),
            &config.kubelet_fields(),
        ),
    ];
    if !config.kube_proxy.is_empty() {
        documents.push(component(
            "kubeproxy.config.k8s.io/v1alpha1",
            "KubeProxyConfiguration",
            json!({}),
            &config.kube_proxy,
        ));
    }
    pieces(&documents)
}

/// For `kubeadm config images pull`, in the format of the version `kubeadm`.
pub fn images(
    cluster: &Cluster<Config>,
    kubeadm: Version,
    wanted: Version,
    endpoint: Endpoint<'_>,
    node: &Node,
) -> Vec<Piece> {
    let mut settings = cluster_configuration(cluster, kubeadm, endpoint);
    settings["kubernetesVersion"] = format!("v{wanted}").into();
    pieces(&[init_configuration(cluster, kubeadm, node, &[]), settings])
}

/// For the phases of `kubeadm init` that let new nodes join: the token, and the certificates for control planes.
pub fn invitation(
    cluster: &Cluster<Config>,
    version: Version,
    endpoint: Endpoint<'_>,
    node: &Node,
) -> Vec<Piece> {
    let mut init = init_configuration(cluster, version, node, &[]);
    init["bootstrapTokens"] = json!([{
        "token": token(),
        "ttl": TOKEN_TTL,
        "description": "Arcus adds nodes with it",
    }]);
    init["certificateKey"] = yaml::secret("certificate-key");
    pieces(&[init, cluster_configuration(cluster, version, endpoint)])
}

/// For the phases of `kubeadm init` that change the address of the API in an existing cluster.
pub fn changed_endpoint(
    cluster: &Cluster<Config>,
    old: &Installed,
    endpoint: Endpoint<'_>,
    node: &Node,
) -> String {
    // Clients can still use the old address.
    let names = cluster.config.names.iter().map(String::as_str);
    let names = names.chain([layout::host_of(&old.endpoint)]);
    let names: Vec<&str> = names.filter(|name| !name.is_empty()).collect();
    stored(old, node, &old.with_endpoint(&endpoint.authority(), &names))
}

/// For phases of `kubeadm init` on this node, with changed settings of an existing cluster.
pub fn stored(old: &Installed, node: &Node, settings: &str) -> String {
    let init = json!({
        "apiVersion": old.format(),
        "kind": "InitConfiguration",
        "localAPIEndpoint": { "advertiseAddress": node.address, "bindPort": PORT },
        "nodeRegistration": { "name": node.name, "criSocket": paths::SOCKET },
    });
    format!("{}---\n{settings}", yaml::document(&init))
}

/// For `kubeadm join`.
pub fn join(
    cluster: &Cluster<Config>,
    version: Version,
    node: &Node,
    report: &NodeReport,
    more_taints: &[String],
) -> Vec<Piece> {
    let mut join = json!({
        "apiVersion": version.config(),
        "kind": "JoinConfiguration",
        "discovery": {
            "file": { "kubeConfigPath": paths::DISCOVERY },
            "tlsBootstrapToken": token(),
        },
        "nodeRegistration": registration(cluster, version, node, harmless(report)),
    });
    if !more_taints.is_empty() {
        let taints = &mut join["nodeRegistration"]["taints"];
        let default =
            json!({ "key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule" });
        let mut all = taints.as_array().cloned().unwrap_or(vec![default]);
        for taint in more_taints
            .iter()
            .filter_map(|it| requirements::parse_taint(it))
        {
            // The API refuses two with the same key and effect.
            if all
                .iter()
                .all(|it| (&it["key"], &it["effect"]) != (&taint["key"], &taint["effect"]))
            {
                all.push(taint);
            }
        }
        *taints = all.into();
    }
    if layout::is_control_plane(node) {
        join["controlPlane"] = json!({
            "certificateKey": yaml::secret("certificate-key"),
            "localAPIEndpoint": { "advertiseAddress": node.address, "bindPort": PORT },
        });
    }
    pieces(&[join])
}

/// kubeadm refuses a folder for etcd that is not empty, but a disk of its own always has `lost+found`.
fn harmless(report: &NodeReport) -> &'static [&'static str] {
    &LEFT_BY_INIT[..usize::from(report.etcd_files.has("lost+found") == Ok(true))]
}

/// A kubeconfig with the token for new nodes.
pub fn bootstrap(endpoint: Endpoint<'_>) -> Vec<Piece> {
    let server = format!("https://{}", endpoint.authority());
    yaml::pieces(&json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{ "name": "own", "cluster": { "server": server, "certificate-authority": paths::CA } }],
        "users": [{ "name": "own", "user": { "token": token() } }],
        "contexts": [{ "name": "own", "context": { "cluster": "own", "user": "own" } }],
        "current-context": "own",
    }))
}

/// A kubeconfig without a user: new nodes trust the API that has a certificate of this authority.
pub fn discovery(endpoint: Endpoint<'_>) -> String {
    yaml::document(&json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{
            "name": "",
            "cluster": {
                "server": format!("https://{}", endpoint.authority()),
                "certificate-authority": paths::DISCOVERY_CA,
            },
        }],
    }))
}

fn init_configuration(
    cluster: &Cluster<Config>,
    version: Version,
    node: &Node,
    left: &[&str],
) -> Value {
    json!({
        "apiVersion": version.config(),
        "kind": "InitConfiguration",
        "localAPIEndpoint": { "advertiseAddress": node.address, "bindPort": PORT },
        "nodeRegistration": registration(cluster, version, node, left),
    })
}

fn cluster_configuration(
    cluster: &Cluster<Config>,
    version: Version,
    endpoint: Endpoint<'_>,
) -> Value {
    let config = &cluster.config;
    let mut value = json!({
        "apiVersion": version.config(),
        "kind": "ClusterConfiguration",
        "clusterName": cluster.name,
        "kubernetesVersion": format!("v{version}"),
        "controlPlaneEndpoint": endpoint.authority(),
        "imageRepository": config.image_repository(),
        "networking": {
            "dnsDomain": config.domain,
            "podSubnet": layout::pods(cluster),
            "serviceSubnet": config.services,
        },
    });
    let mut server = Map::new();
    if !config.names.is_empty() {
        server.insert("certSANs".into(), json!(config.names));
    }
    let key = config
        .wants_key()
        .then(|| (ENCRYPTION.into(), paths::KEY.into()));
    server.insert(
        "extraArgs".into(),
        arguments(version, key.into_iter().chain(config.api_arguments())),
    );
    let audit = arguments::audit_volumes()
        .into_iter()
        .filter(|_| config.is_hardened());
    let files = config.api_files().next().map(|_| arguments::files_volume());
    let volumes = Vec::from_iter(audit.chain(files));
    if !volumes.is_empty() {
        server.insert("extraVolumes".into(), volumes.into());
    }
    value["apiServer"] = Value::Object(server);
    let election = (arguments::ELECTION.into_iter()).filter(|_| cluster.fast_failover);
    let own = election.chain(config.is_hardened().then_some(arguments::PROFILING));
    let own = Vec::from_iter(own.map(|(name, value)| (name.to_owned(), value.to_owned())));
    for (program, given) in config.programs() {
        let mut all = Vec::from_iter(own.iter().filter(|_| program.is_component()).cloned());
        all.retain(|it| !given.contains_key(&it.0));
        all.extend(given.clone());
        if !all.is_empty() {
            program.section(&mut value)["extraArgs"] = arguments(version, all);
        }
    }
    let is_official = config.image_repository() == "registry.k8s.io";
    if let Some(repository) = version.coredns().filter(|_| is_official) {
        value["dns"] = json!({ "imageRepository": repository });
    }
    value
}

/// How kubeadm registers a node.
fn registration(cluster: &Cluster<Config>, version: Version, node: &Node, left: &[&str]) -> Value {
    let config = &cluster.config;
    // The kubelet would follow a new host name, and could choose the virtual address.
    let arguments_of_kubelet = [
        ("hostname-override".to_owned(), node.name.clone()),
        ("node-ip".to_owned(), node.address.clone()),
    ];
    let mut value = json!({
        "name": node.name,
        "criSocket": paths::SOCKET,
        "kubeletExtraArgs": arguments(version, arguments_of_kubelet),
    });
    // Without this field, kubeadm keeps applications away from control planes.
    if node.has_role(layout::WORKER) {
        let taints = config.taints.get(&node.name);
        let taints = taints
            .into_iter()
            .flatten()
            .filter_map(|taint| requirements::parse_taint(taint));
        value["taints"] = taints.collect();
    }
    let own = config.ignore_preflight_errors.iter().map(String::as_str);
    let mut ignored: Vec<&str> = own.chain(left.iter().copied()).collect();
    ignored.sort_unstable();
    ignored.dedup();
    // kubeadm accepts `all` only as an argument, and then no other names.
    if !ignored.is_empty() && !ignores_all(config) {
        value["ignorePreflightErrors"] = json!(ignored);
    }
    value
}

/// Whether the operator wants to ignore all preflight errors.
pub fn ignores_all(config: &Config) -> bool {
    config
        .ignore_preflight_errors
        .iter()
        .any(|name| name == "all")
}

/// Whether kubeadm accepts any kernel.
pub fn ignores_system(config: &Config) -> bool {
    let mut names = config.ignore_preflight_errors.iter();
    names.any(|name| name == "all" || name.eq_ignore_ascii_case("SystemVerification"))
}

/// Arguments of a program of Kubernetes.
fn arguments(version: Version, all: impl IntoIterator<Item = (String, String)>) -> Value {
    match version.lists_arguments() {
        true => all
            .into_iter()
            .map(|(name, value)| json!({ "name": name, "value": value }))
            .collect(),
        false => json!(BTreeMap::from_iter(all)),
    }
}

/// The configuration of a component, with the operator's fields.
fn component(version: &str, kind: &str, mut own: Value, fields: &Map<String, Value>) -> Value {
    own["apiVersion"] = json!(version);
    own["kind"] = json!(kind);
    for (name, value) in fields {
        own[name] = value.clone();
    }
    own
}

/// The token with which nodes join.
fn token() -> Value {
    yaml::secret_after(&format!("{TOKEN_ID}."), "join-token")
}

/// The content of a file with these documents.
fn pieces(documents: &[Value]) -> Vec<Piece> {
    let documents: Vec<Vec<Piece>> = documents.iter().map(yaml::pieces).collect();
    documents.join(&Piece::Text("---\n".into()))
}
