//! What RKE2 needs from machines and from other plugins, and mistakes in the cluster file.

use crate::config::Config;
use crate::release::Release;
use crate::settings::SUPERVISOR;
use arcus_kubernetes::layout::{self, CONTROL_PLANE, PORT, WORKER};
use arcus_kubernetes::objects;
use arcus_kubernetes::requirements::{self, connection, counts, health, range};
use arcus_sdk::net;
use arcus_sdk::prelude::*;

const ONLY_ONCE: &str =
    "RKE2 would reset etcd at each start; run `rke2 server` with this option by hand";
const ONLY_ETCD: &str = "remove it: Arcus keeps the objects of Kubernetes in etcd, on each server";

/// Fields of `config.yaml` that Arcus sets, or with which a server would leave its data, and what to do instead.
const OWN: [(&str, &str); 14] = [
    ("cluster-cidr", "write `pods` instead"),
    ("cluster-reset", ONLY_ONCE),
    ("cluster-reset-restore-path", ONLY_ONCE),
    ("cni", "write `cni` beside `settings` instead"),
    ("data-dir", "mount a disk on /var/lib/rancher instead"),
    ("datastore-endpoint", ONLY_ETCD),
    ("disable-etcd", ONLY_ETCD),
    ("node-ip", "Arcus uses the address of the node"),
    ("node-name", "Arcus uses the name of the node"),
    ("server", "Arcus uses the address of the gateway plugin"),
    ("service-cidr", "write `services` instead"),
    ("tls-san", "write `names` instead"),
    ("token", "RKE2 generates it"),
    ("token-file", "RKE2 generates the token"),
];

/// All requirements, or all mistakes in the settings.
pub fn all(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
    let mistakes = mistakes(cluster);
    if !mistakes.is_empty() {
        return Err(mistakes);
    }
    let config = &cluster.config;
    // Without a login, the API answers 401. The supervisor has a page for health checks.
    let url = format!("https://127.0.0.1:{SUPERVISOR}/ping");
    let nodes = layout::all(cluster).into_iter();
    Ok(RequirementSet {
        counts: counts(),
        machines: machines(),
        ranges: vec![
            range(&config.services, "services"),
            range(&config.pods, "pods"),
        ],
        shared: config.volumes().shared(cluster),
        pods: Some(PodNodes {
            nodes: nodes.map(|node| node.name.clone()).collect(),
            cni_directory: "/etc/cni/net.d".into(),
            cni_programs: "/opt/cni/bin".into(),
        }),
        health: health(cluster, &url, true),
        registries: vec![],
    })
}

fn machines() -> Vec<Machine> {
    let machine = |role: &str, unit: &str, ports: &[u16]| Machine {
        role: role.into(),
        installed_unit: Some(unit.into()),
        cpus: 2,
        memory_gib: 4,
        architectures: vec!["x86_64".into(), "aarch64".into()],
        systems: vec![],
        disks: vec![Disk {
            path: "/var/lib/rancher".into(),
            gb: 40,
            kind: DiskKind::Local,
            nodes: vec![],
        }],
        ports: ports.into(),
        connections: vec![
            connection(PORT, "Kubernetes' API"),
            connection(SUPERVISOR, "RKE2"),
        ],
    };
    let mut server = machine(
        CONTROL_PLANE,
        "rke2-server.service",
        &[PORT, SUPERVISOR, 2379, 2380, 2381, 10250],
    );
    server
        .connections
        .extend([connection(2379, "etcd"), connection(2380, "etcd")]);
    vec![server, machine(WORKER, "rke2-agent.service", &[10250])]
}

/// Mistakes that the settings show.
fn mistakes(cluster: &Cluster<Config>) -> Vec<Problem> {
    let config = &cluster.config;
    let mut found: Vec<Problem> = Release::supported(&config.version)
        .err()
        .into_iter()
        .collect();
    let version = config.version.replace('+', "~");
    if let Some(package) = &config.package_version
        && !package.starts_with(&format!("{version}-"))
    {
        let message = format!("{package} is not a package of RKE2 {}", config.version);
        found.push(
            problem("kubernetes.package-version", message)
                .at("/package-version")
                .help(format!("write it like {version}-0.el9")),
        );
    }
    found.extend(net::network(&config.services, "/services").err());
    found.extend(net::network(&config.pods, "/pods").err());
    for (key, help) in OWN {
        if config.settings.contains_key(key) {
            let message = format!("`settings` cannot have `{key}`");
            found.push(
                problem("kubernetes.settings", message)
                    .at(format!("/settings/{key}"))
                    .help(help),
            );
        }
    }
    found.extend(objects::wrong_labels(cluster));
    found
}

/// Offers of other plugins that RKE2 cannot use.
pub fn mistakes_in_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
    let mut found = requirements::mistakes_in_offers(cluster, cluster.config.volumes());
    if cluster.offers.network.is_some() {
        found.push(
            problem(
                "kubernetes.network",
                "RKE2 installs the pod network, so there can be no other",
            )
            .help(
                "remove the section `network`, and select one with `cni` in the settings of RKE2",
            ),
        );
    }
    found
}
