//! What Rainbond needs from machines and from other plugins, and mistakes in the cluster file.

use crate::config::layout::{self, BUILD, GATEWAY, Kubernetes};
use crate::config::{Config, hub};
use arcus_sdk::prelude::*;

/// Ports of Rainbond's gateway, from `controllers/handler/apigateway.go` of its operator.
pub const PORTS: [u16; 11] = [
    80, 443, 6060, 7070, 7080, 8099, 8443, 8889, 9009, 9180, 12379,
];
/// Oldest minor version of Kubernetes that Rainbond 6 supports, from its documentation: the official chart 6.9.3 has no
/// `kubeVersion`. If a chart has one, Helm checks it before it installs anything.
const OLDEST: u32 = 24;

/// All requirements.
pub fn all(cluster: &Cluster<Config>) -> RequirementSet {
    let count = |role: &str, reason: &str| NodeCount {
        role: role.into(),
        minimum: 1,
        recommended: 2,
        maximum: None,
        odd: false,
        reason: reason.into(),
    };
    let config = &cluster.config;
    let nodes = layout::all(cluster).into_iter();
    RequirementSet {
        counts: vec![
            count(
                GATEWAY,
                "without another gateway, the loss of one cuts off all users",
            ),
            count(
                BUILD,
                "without another build node, the loss of one stops all builds",
            ),
        ],
        machines: machines(),
        shared: config.has_volumes().then(|| SharedDirectory {
            path: config.shared_directory.clone(),
            nodes: nodes.map(|node| node.name.clone()).collect(),
            attach: true,
            users: vec![],
        }),
        health: vec![
            HealthCheck {
                role: GATEWAY.into(),
                purpose: AddressPurpose::Users,
                // This is the ingress controller.
                url: "http://127.0.0.1:7080/healthz".into(),
                unit: None,
            },
            HealthCheck {
                role: GATEWAY.into(),
                purpose: AddressPurpose::Applications,
                // The proxy has no page that answers with 2xx.
                url: "tcp://127.0.0.1:80/".into(),
                unit: None,
            },
        ],
        // Others have told containerd about the registry that they have installed.
        registries: config.has_hub().then(hub::registry).into_iter().collect(),
        ..RequirementSet::default()
    }
}

/// Half of the sizes that Rainbond recommends.
fn machines() -> Vec<Machine> {
    let machine = |role: &str| Machine {
        role: role.into(),
        installed_unit: Some("kubelet.service".into()),
        cpus: 4,
        memory_gib: 8,
        architectures: vec![],
        systems: vec![],
        disks: vec![],
        ports: vec![],
        connections: vec![],
    };
    vec![
        Machine {
            ports: PORTS.to_vec(),
            ..machine(GATEWAY)
        },
        Machine {
            disks: vec![Disk {
                path: "/opt/rainbond".into(),
                gb: 40,
                kind: DiskKind::Local,
                nodes: vec![],
            }],
            ..machine(BUILD)
        },
    ]
}

/// Offers of other plugins that Rainbond cannot use.
pub fn mistakes_in_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
    let mut found: Vec<Problem> = Kubernetes::of(cluster).err().into_iter().collect();
    if let Some(kubernetes) = &cluster.offers.kubernetes
        && minor(&kubernetes.version).is_some_and(|minor| minor < OLDEST)
    {
        let message = format!(
            "Rainbond 6 does not support Kubernetes {}",
            kubernetes.version
        );
        found.push(
            problem("rainbond.kubernetes-version", message)
                .help(format!("use Kubernetes 1.{OLDEST} or later")),
        );
    }
    let address = layout::address(cluster);
    if !address.is_empty() && address.parse::<std::net::IpAddr>().is_err() {
        let message =
            format!("Rainbond needs an IP address for its gateways, and {address} is a name");
        let help = "write the IP address of the load balancer in the section `gateway`";
        found.push(problem("rainbond.gateway-name", message).help(help));
    }
    let outside = [GATEWAY, BUILD].iter().flat_map(|role| {
        let nodes = cluster.role(role).into_iter();
        nodes
            .filter(|node| !layout::runs_pods(node))
            .map(move |node| (role, node))
    });
    for (role, node) in outside {
        let message = format!(
            "{} has the role `{role}`, but it is no node of Kubernetes",
            node.name
        );
        found.push(
            problem("rainbond.no-pods", message)
                .on(node)
                .help("give it the role `worker`, too"),
        );
    }
    if cluster.config.has_volumes() && cluster.offers.storage.is_empty() {
        let message =
            "Rainbond needs volumes that work on all nodes, and the cluster file has no storage";
        found.push(problem("rainbond.no-storage", message).help(
            "add a section `storage`, such as `storage: { use: glusterfs, glusterfs: { … } }`; or set `storage-class` to a class of your Kubernetes",
        ));
    }
    found
}

fn minor(version: &str) -> Option<u32> {
    version.split('.').nth(1)?.parse().ok()
}
