//! What Rainbond 5 needs from machines and from other plugins. Sizes are those of its installation guide.

use crate::config::{Config, member, paths};
use arcus_sdk::prelude::*;

/// Units that use the shared directory on managers. `node` comes first: it starts the others again if they are stopped.
const ON_MANAGERS: [&str; 9] = [
    "node.service",
    "rbd-repo.service",
    "rbd-hub.service",
    "rbd-app-ui.service",
    "rbd-gateway.service",
    "rbd-eventlog.service",
    "rbd-worker.service",
    "rbd-chaos.service",
    "rbd-api.service",
];
/// The same on compute nodes: the applications.
const ON_COMPUTE_NODES: [&str; 3] = ["node.service", "kubelet.service", "docker.service"];

/// The systems that the installer accepts.
const SYSTEMS: [&str; 4] = ["centos", "rhel", "debian", "ubuntu"];

/// All requirements.
pub fn all(cluster: &Cluster<Config>) -> RequirementSet {
    let members: Vec<String> = member::all(cluster)
        .into_iter()
        .map(|node| node.name.clone())
        .collect();
    let users = |role: &str, units: &[&str]| {
        let unit = |unit: &&str| (role.to_owned(), (*unit).to_owned());
        units.iter().map(unit).collect::<Vec<_>>()
    };
    let mut shared_users = users("manage", &ON_MANAGERS);
    shared_users.extend(users("compute", &ON_COMPUTE_NODES));
    RequirementSet {
        counts: vec![
            NodeCount {
                role: "manage".into(),
                minimum: 1,
                recommended: 3,
                maximum: None,
                odd: true,
                reason: "without another manager, the loss of one stops the platform".into(),
            },
            NodeCount {
                role: "compute".into(),
                minimum: 2,
                recommended: 2,
                maximum: Some(100),
                odd: false,
                reason: "applications move to another node when one is lost".into(),
            },
        ],
        machines: machines(),
        ranges: vec![
            fixed_range("11.0.0.0/12", "Rainbond's services"),
            fixed_range("172.30.0.0/16", "docker"),
        ],
        shared: Some(SharedDirectory {
            path: paths::SHARED.into(),
            nodes: members.clone(),
            attach: true,
            users: shared_users,
        }),
        pods: Some(PodNodes {
            nodes: members,
            cni_directory: paths::CNI.into(),
            cni_programs: paths::PROGRAMS.into(),
        }),
        health: vec![
            health(
                "gateway",
                AddressPurpose::Users,
                "http://127.0.0.1:10254/healthz",
                "rbd-gateway.service",
            ),
            health(
                "manage",
                AddressPurpose::ControlPlane,
                "http://127.0.0.1:8888/v2/health",
                "rbd-api.service",
            ),
        ],
        registries: vec![],
    }
}

fn machines() -> Vec<arcus_sdk::contract::inputs::Machine> {
    let disk = |path: &str, gb, kind| Disk {
        path: path.into(),
        gb,
        kind,
        nodes: vec![],
    };
    let connection = |port, service: &str| Connection {
        to: "manage".into(),
        port,
        service: service.into(),
        running: false,
    };
    let machine = |role: &str, cpus, memory_gib| arcus_sdk::contract::inputs::Machine {
        role: role.into(),
        installed_unit: Some("node.service".into()),
        cpus,
        memory_gib,
        architectures: vec!["x86_64".into()],
        systems: SYSTEMS.map(str::to_owned).to_vec(),
        disks: vec![],
        ports: vec![],
        connections: vec![connection(2379, "etcd"), connection(6443, "Kubernetes")],
    };
    vec![
        arcus_sdk::contract::inputs::Machine {
            disks: vec![
                disk("/", 40, DiskKind::Any),
                disk("/var/lib/docker", 100, DiskKind::Local),
                disk("/opt/rainbond", 50, DiskKind::Local),
                disk("/cache", 50, DiskKind::Any),
            ],
            // The installer checks all but the last two on the first manager.
            ports: vec![53, 80, 443, 3306, 6060, 7070, 8443, 8888, 9999, 2379, 2380],
            connections: vec![connection(2379, "etcd"), connection(2380, "etcd")],
            ..machine("manage", 16, 32)
        },
        arcus_sdk::contract::inputs::Machine {
            disks: vec![
                disk("/", 40, DiskKind::Any),
                disk("/var/lib/docker", 100, DiskKind::Local),
                disk("/grlocaldata", 100, DiskKind::Any),
            ],
            ports: vec![53, 2379, 10250],
            ..machine("compute", 16, 64)
        },
        arcus_sdk::contract::inputs::Machine {
            ports: vec![53, 80, 443],
            ..machine("gateway", 4, 8)
        },
    ]
}

/// A range that the installer sets and nobody can change.
fn fixed_range(range: &str, purpose: &str) -> AddressRange {
    AddressRange {
        range: range.into(),
        purpose: purpose.into(),
        pointer: None,
    }
}

fn health(role: &str, purpose: AddressPurpose, url: &str, unit: &str) -> HealthCheck {
    HealthCheck {
        role: role.into(),
        purpose,
        url: url.into(),
        unit: Some(unit.into()),
    }
}
