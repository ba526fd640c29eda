//! Simulated nodes: bare machines with Debian that answer all probes.

use arcus_conform::absent;
use arcus_contract::facts::{
    Answer, Clock, Fact, Hardware, Mounted, NetworkInterface, Os, Probe, Reachability, Request,
};
use arcus_contract::inputs::{
    GatewayOffer, Input, NetworkOffer, Offers, RequirementSet, SharedDirectory, StorageOffer,
};
use arcus_contract::types::{Node, Problem};
use arcus_plugin::Asker;
use async_trait::async_trait;

/// Three managers, three storage nodes, and compute nodes.
pub fn nodes(count: usize) -> Vec<Node> {
    let node = |number: usize| {
        let (name, roles) = match number {
            0..3 => (format!("manage{number}"), &["manage", "gateway"][..]),
            3..6 => (format!("storage{number}"), &["storage"][..]),
            _ => (format!("compute{number}"), &["compute"][..]),
        };
        Node {
            name,
            address: address(number),
            roles: roles.iter().map(ToString::to_string).collect(),
            labels: vec![],
        }
    };
    (0..count).map(node).collect()
}

/// The address of the node with this number, in 10.99.0.0/16.
pub fn address(number: usize) -> String {
    let number = number + 11;
    format!("10.99.{}.{}", number / 250, number % 250 + 1)
}

/// The input of a plugin.
pub fn input(count: usize, config: &str) -> Input {
    let nodes = nodes(count);
    let sharing = nodes
        .iter()
        .filter(|node| !node.has_role("storage"))
        .map(|node| node.name.clone())
        .collect();
    Input {
        cluster_id: "6b0d6a51-3a3f-4f0e-9a55-2f7d1c1e8a10".into(),
        cluster: "figures".into(),
        config: config.into(),
        artifacts: vec![],
        fast_failover: false,
        preparation: Default::default(),
        lock_nodes: nodes.iter().take(3).map(|node| node.name.clone()).collect(),
        requirements: RequirementSet {
            shared: Some(SharedDirectory {
                path: "/grdata".into(),
                nodes: sharing,
                attach: true,
                users: vec![],
            }),
            ..RequirementSet::default()
        },
        offers: Offers {
            fence: None,
            agent: None,
            disks: vec![],
            storage: vec![(
                "glusterfs".into(),
                StorageOffer {
                    servers: vec![],
                    source: format!("{}:/data", address(3)),
                    fstype: "glusterfs".into(),
                    options: vec!["log-level=WARNING".into()],
                    local: vec![],
                },
            )],
            network: Some(NetworkOffer {
                kind: "calico".into(),
                pods: "10.244.0.0/16".into(),
                by_platform: true,
            }),
            gateway: Some(GatewayOffer {
                address: "10.99.200.200".into(),
                nodes: vec![],
                control_plane: None,
            }),
            kubernetes: None,
        },
        nodes,
    }
}

/// The answer of a bare machine.
pub fn answer(node: &str, probe: &Probe) -> Answer {
    let text = |text: &str| text.to_owned();
    Ok(match probe {
        Probe::Os => Fact::Os(Os {
            id: text("debian"),
            version: text("12"),
            like: vec![],
            kernel: text("6.1.0-28-amd64"),
            arch: text("x86_64"),
            hostname: node.to_owned(),
            machine_id: format!("{node:0>32}"),
            boot_id: format!("{node:0>36}"),
        }),
        Probe::Hardware => Fact::Hardware(Hardware {
            cpus: 8,
            memory_bytes: 32 << 30,
        }),
        Probe::Mounts => Fact::Mounts(vec![
            mounted("/dev/sda1", "/", "ext4"),
            mounted("/dev/sdb1", "/data", "xfs"),
        ]),
        Probe::Interfaces => {
            let number = node
                .trim_start_matches(|c: char| c.is_ascii_lowercase())
                .parse()
                .unwrap_or(0);
            let addresses = vec![format!("{}/16", address(number))];
            Fact::Interfaces(vec![NetworkInterface {
                name: text("eth0"),
                up: true,
                mtu: 1500,
                mac: text("02:00:00:00:00:01"),
                addresses,
            }])
        }
        Probe::Clock => Fact::Clock(Clock {
            offset_ms: 1,
            error_ms: 1,
            synchronised: true,
        }),
        Probe::KernelModule(_) => Fact::KernelModule(true),
        Probe::Sysctl(_) => Fact::Sysctl(Some(text("0"))),
        Probe::Reach((_, 22)) => Fact::Reach(Reachability::Open),
        _ => return absent(probe).ok_or_else(|| missing(node, probe.word())),
    })
}

fn mounted(source: &str, target: &str, fstype: &str) -> Mounted {
    let (size_bytes, free_bytes) = (100 << 30, 90 << 30);
    Mounted {
        source: source.into(),
        target: target.into(),
        fstype: fstype.into(),
        options: vec!["rw".into()],
        size_bytes,
        free_bytes,
        live: true,
        fstab: Some(vec!["defaults".into()]),
        boot_file: None,
    }
}

/// The error of a query whose program is not installed.
pub fn missing(node: &str, what: &str) -> Problem {
    Problem {
        code: "query.missing".into(),
        message: format!("{what} is not installed"),
        node: Some(node.into()),
        ..Problem::default()
    }
}

/// Answers for all nodes.
pub struct Everybody;

impl Everybody {
    pub fn answers(requests: &[Request]) -> Vec<Answer> {
        requests
            .iter()
            .map(|request| answer(&request.node, &request.probe))
            .collect()
    }
}

#[async_trait]
impl Asker for Everybody {
    async fn ask(&self, _: &str, requests: Vec<Request>) -> Vec<Answer> {
        Self::answers(&requests)
    }
}
