//! A valid cluster file that the tests change.

use std::collections::{BTreeMap, BTreeSet};

use arcus_cluster::{Cluster, Configured, Diagnostic, File};
use arcus_contract::inputs::{
    AddressPurpose, AddressRange, HealthCheck, NodeCount, RequirementSet,
};
use arcus_plan::manifest::{Manifest, Role};

/// Three managers, two compute nodes, three storage nodes, and a plugin for each concern.
pub const VALID: &str = "\
cluster:
  name: demo
  id: 4f1c2f0e-7d3a-4c56-9b1e-2a8f0c6d5e41
nodes:
  - { name: manage01, address: 10.99.0.11, roles: [manage, gateway] }
  - { name: manage02, address: 10.99.0.12, roles: [manage, gateway] }
  - { name: manage03, address: 10.99.0.13, roles: [manage, gateway] }
  - { name: compute01, address: 10.99.0.21, roles: [compute] }
  - { name: compute02, address: 10.99.0.22, roles: [compute] }
  - { name: storage01, address: 10.99.0.31, roles: [storage] }
  - { name: storage02, address: 10.99.0.32, roles: [storage] }
  - { name: storage03, address: 10.99.0.33, roles: [storage] }
storage: { use: glusterfs, glusterfs: { volume: data, brick: /data/brick, arbiter: storage03 } }
network: { use: calico, calico: { pods: 10.244.0.0/16 } }
gateway: { use: keepalived, keepalived: { vip: 10.99.0.100/24 } }
platform: { use: rainbond-5, rainbond-5: { version: 5.10 } }
";

const GATEWAY: &str = "
name = 'gateway-keepalived'
version = '1.0.0'
concern = 'gateway'
contract = '0.5'
summary = 'Has a marked setting.'
schema.properties.vip.x-address = true
";

/// The valid file after these replacements. The text of each must exist.
pub fn edited(edits: &[(&str, &str)]) -> String {
    let mut text = VALID.to_owned();
    for (from, to) in edits {
        assert!(text.contains(from), "{from:?} is not in the valid file");
        text = text.replace(from, to);
    }
    text
}

/// All findings about a text.
pub fn findings(text: &str) -> Vec<Diagnostic> {
    match File::parse("cluster.yaml", text).and_then(|file| checked(&file)) {
        Ok(cluster) => cluster.notes,
        Err(found) => found,
    }
}

/// The codes of findings.
pub fn codes(found: &[Diagnostic]) -> Vec<&str> {
    found.iter().map(|one| one.code.as_str()).collect()
}

/// The model of a valid text.
pub fn cluster(text: &str) -> Cluster {
    File::parse("cluster.yaml", text)
        .and_then(|file| checked(&file))
        .unwrap_or_else(|found| {
            panic!(
                "{}",
                found
                    .iter()
                    .map(ToString::to_string)
                    .collect::<Vec<_>>()
                    .join("\n")
            )
        })
}

/// Checks a file with the roles and requirements of plugins, as the host does.
pub fn checked(file: &File) -> Result<Cluster, Vec<Diagnostic>> {
    let mut cluster = file.cluster()?;
    let manifest = Manifest::from_toml(GATEWAY).unwrap();
    if let Some(used) = cluster.gateway.clone() {
        let gateway = Configured {
            manifest: &manifest,
            pointer: &used.pointer,
            config: file.config(&used.pointer, &manifest.schema)?,
        };
        file.check_marks(&mut cluster, &[gateway])?;
    }
    let unused = match uses(&cluster, "network-midonet") {
        true => BTreeSet::new(),
        false => BTreeSet::from(["network".to_owned()]),
    };
    file.assign_roles(&mut cluster, &roles(), &unused)?;
    let requirements = requirements(&cluster);
    file.check_requirements(&mut cluster, &requirements)?;
    Ok(cluster)
}

fn uses(cluster: &Cluster, plugin: &str) -> bool {
    cluster.uses().any(|used| used.plugin == plugin)
}

/// Roles like those of Kubernetes, Rainbond, GlusterFS and MidoNet.
fn roles() -> BTreeMap<String, Role> {
    let names = [
        "compute",
        "control-plane",
        "gateway",
        "manage",
        "network",
        "storage",
        "worker",
    ];
    let roles = names.map(|name| {
        let role = Role {
            summary: "Does its part".into(),
            stores_lock: ["control-plane", "manage"].contains(&name),
            fallback: (name == "gateway").then(|| "manage".into()),
        };
        (name.to_owned(), role)
    });
    roles.into()
}

/// Requirements like those of the plugins that the file uses.
fn requirements(cluster: &Cluster) -> RequirementSet {
    let mut all = RequirementSet::default();
    let count = |role: &str, minimum, recommended, reason: &str| NodeCount {
        role: role.into(),
        minimum,
        recommended,
        maximum: None,
        odd: false,
        reason: reason.into(),
    };
    if uses(cluster, "storage-glusterfs") {
        let reason = "each file is stored on two nodes, and a third one prevents split-brain";
        all.counts.push(count("storage", 2, 3, reason));
    }
    if uses(cluster, "network-midonet") {
        let reason = "applications are reached through these nodes";
        all.counts.push(count("network", 1, 2, reason));
    }
    if let Some(network) = &cluster.network
        && let Some(range) = network.config.get("pods").and_then(|pods| pods.as_str())
    {
        all.ranges.push(AddressRange {
            range: range.into(),
            purpose: "pods".into(),
            pointer: Some(format!("{}/pods", network.pointer)),
        });
    }
    if uses(cluster, "platform-rainbond-5") {
        all.counts.push(NodeCount {
            odd: true,
            ..count(
                "manage",
                1,
                3,
                "the loss of the only manager stops the platform",
            )
        });
        all.counts.push(NodeCount {
            maximum: Some(100),
            ..count(
                "compute",
                2,
                2,
                "applications move to another node when one is lost",
            )
        });
        for (range, purpose) in [("11.0.0.0/12", "services"), ("172.30.0.0/16", "docker")] {
            all.ranges.push(AddressRange {
                range: range.into(),
                purpose: purpose.into(),
                pointer: None,
            });
        }
        all.health.push(HealthCheck {
            role: "gateway".into(),
            purpose: AddressPurpose::Users,
            url: "http://127.0.0.1:10254/healthz".into(),
            unit: None,
        });
    }
    all
}
