//! What Kubernetes needs from machines and from other plugins, and mistakes in the cluster file.

use crate::config::layout::{self, CONTROL_PLANE, PORT, WORKER};
use crate::config::version::Version;
use crate::config::{Config, arguments, paths};
use arcus_kubernetes::objects;
use arcus_kubernetes::requirements::{self, connection, counts, health, range};
use arcus_sdk::net;
use arcus_sdk::prelude::*;
use serde_json::{Value, json};

/// All requirements, or all mistakes in the settings.
pub fn all(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
    let mistakes = mistakes(cluster);
    if !mistakes.is_empty() {
        return Err(mistakes);
    }
    let config = &cluster.config;
    let names: Vec<String> = layout::all(cluster)
        .into_iter()
        .map(|node| node.name.clone())
        .collect();
    let mut ranges = vec![range(&config.services, "services")];
    ranges.extend(config.pods.as_ref().map(|pods| range(pods, "pods")));
    Ok(RequirementSet {
        counts: counts(),
        machines: machines(),
        ranges,
        shared: config.volumes().shared(cluster),
        pods: Some(PodNodes {
            nodes: names,
            cni_directory: paths::CNI.into(),
            cni_programs: config.cni_programs.clone(),
        }),
        health: health(
            cluster,
            &format!("https://127.0.0.1:{PORT}/readyz"),
            !config.skip_phases.iter().any(|it| it == "addon/kube-proxy"),
        ),
        registries: vec![],
    })
}

fn machines() -> Vec<Machine> {
    let disk = |path: &str, gb| Disk {
        path: path.into(),
        gb,
        kind: DiskKind::Local,
        nodes: vec![],
    };
    let machine = |role: &str, cpus| Machine {
        role: role.into(),
        installed_unit: Some("kubelet.service".into()),
        cpus,
        memory_gib: 2,
        architectures: vec![],
        systems: vec![],
        disks: vec![disk("/var/lib/containerd", 20)],
        ports: vec![10250],
        connections: vec![connection(PORT, "Kubernetes' API")],
    };
    vec![
        Machine {
            disks: vec![disk("/var/lib/containerd", 20), disk("/var/lib/etcd", 10)],
            ports: vec![PORT, 2379, 2380, 10250, 10257, 10259],
            connections: vec![
                connection(PORT, "Kubernetes' API"),
                connection(2379, "etcd"),
                connection(2380, "etcd"),
            ],
            ..machine(CONTROL_PLANE, 2)
        },
        machine(WORKER, 1),
    ]
}

/// Mistakes that the settings show.
fn mistakes(cluster: &Cluster<Config>) -> Vec<Problem> {
    let config = &cluster.config;
    let mut found: Vec<Problem> = Version::supported(&config.version)
        .err()
        .into_iter()
        .collect();
    found.extend(arguments::mistakes(cluster));
    if let Some(packages) = &config.package_version
        && !is_package_of(packages, &config.version)
    {
        let message = format!(
            "{packages} is not a package of Kubernetes {}",
            config.version
        );
        found.push(
            problem("kubernetes.package-version", message)
                .at("/package-version")
                .help("write the version that the package manager shows, such as 1.34.3-1.1"),
        );
    }
    if (config.artifacts || config.image_bundle) && config.exact_version().is_none() {
        let message = format!(
            "{} does not say which release your files have",
            config.version
        );
        let help = format!("write the whole version, such as {}.1", config.version);
        found.push(
            problem("kubernetes.version", message)
                .at("/version")
                .help(help),
        );
    }
    found.extend(net::network(&config.services, "/services").err());
    if let Some(pods) = &config.pods {
        found.extend(net::network(pods, "/pods").err());
    }
    for (name, taints) in &config.taints {
        let pointer = format!("/taints/{name}");
        match cluster.node(name) {
            Some(node) if node.has_role(WORKER) => {}
            _ => found.push(
                problem("kubernetes.taint", format!("{name} is no worker"))
                    .at(&pointer)
                    .help("write the name of a node with the role `worker`; kubeadm sets the taints of the others"),
            ),
        }
        for taint in taints.iter().filter(|taint| parse_taint(taint).is_none()) {
            found.push(
                problem("kubernetes.taint", format!("{taint} is not a taint"))
                    .at(&pointer)
                    .help("write it like `dedicated=database:NoSchedule`"),
            );
        }
    }
    found.extend(objects::wrong_labels(cluster));
    found
}

/// Whether a package such as `1.34.3-1.1` has this version. Some begin with another number, such as `0:`.
fn is_package_of(package: &str, version: &str) -> bool {
    let own = package.split_once(':').map_or(package, |(_, own)| own);
    let rest = own.strip_prefix(version);
    rest.is_some_and(|rest| !rest.starts_with(|c: char| c.is_ascii_digit()))
}

/// Offers of other plugins that Kubernetes cannot use.
pub fn mistakes_in_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
    let config = &cluster.config;
    let mut found = Vec::new();
    if let Some(network) = &cluster.offers.network {
        if network.by_platform {
            let message = format!(
                "the network `{}` is installed by a platform, not by Kubernetes",
                network.kind
            );
            found.push(problem("kubernetes.network", message).help(
                "write `network: { use: routes }`; or remove `network`, and install another one with `kubectl` after the first apply",
            ));
        }
        if config.pods.is_some() {
            found.push(
                problem(
                    "kubernetes.pods",
                    "the network plugin sets the range of the pods",
                )
                .at("/pods")
                .help("remove this line, and set the range in the section `network`"),
            );
        }
    }
    found.extend(requirements::mistakes_in_offers(cluster, config.volumes()));
    found
}

/// A taint, written as `key=value:Effect` or `key:Effect`.
pub fn parse_taint(taint: &str) -> Option<Value> {
    let (name, effect) = taint.rsplit_once(':')?;
    Some(match name.split_once('=') {
        Some((key, value)) => json!({ "key": key, "value": value, "effect": effect }),
        None => json!({ "key": name, "effect": effect }),
    })
}

pub fn metrics_mistake(config: &Config) -> Option<Problem> {
    (config.metrics && !config.has_serving_certificates()).then(|| {
        let message = "metrics-server needs serving certificates for the kubelets";
        let help = format!(
            "remove `{}: false` from `kubelet`, or remove this line",
            arguments::SERVER_TLS_BOOTSTRAP
        );
        problem("kubernetes.metrics-certificates", message)
            .at("/metrics")
            .help(help)
    })
}
