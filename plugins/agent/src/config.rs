//! Settings of the plugin in the cluster file, what it requires, and what it refuses.

use crate::{settings, units};
use arcus_kubernetes::addon;
use arcus_kubernetes::layout::{self, CONTROL_PLANE, WORKER};
use arcus_sdk::prelude::*;

pub const CONTROLLER_PORT: u16 = 9471;
pub const NODE_PORT: u16 = 9472;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

pub fn requirements(cluster: &Cluster<Config>) -> RequirementSet {
    let machine = |role: &str, ports: &[u16]| Machine {
        role: role.into(),
        installed_unit: Some(units::AGENT.into()),
        ports: ports.to_vec(),
        ..Machine::default()
    };
    let users = [CONTROL_PLANE, WORKER].map(|role| (role.to_owned(), units::VOLUMES.to_owned()));
    RequirementSet {
        machines: vec![
            machine(CONTROL_PLANE, &[CONTROLLER_PORT, NODE_PORT]),
            machine(WORKER, &[NODE_PORT]),
        ],
        shared: cluster.config.volumes.then(|| SharedDirectory {
            path: cluster.config.shared_directory.clone(),
            nodes: layout::all(cluster)
                .iter()
                .map(|it| it.name.clone())
                .collect(),
            attach: true,
            users: users.to_vec(),
        }),
        health: vec![HealthCheck {
            role: "gateway".into(),
            purpose: AddressPurpose::Applications,
            url: format!("http://127.0.0.1:{NODE_PORT}/healthz"),
            unit: None,
        }],
        ..RequirementSet::default()
    }
}

/// What the other sections lack.
pub fn mistakes_in_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
    let what = match cluster.fast_failover {
        true => "`failover: fast`",
        false => "the agent",
    };
    let offer = match addon::offer(cluster, what) {
        Ok(offer) => offer,
        Err(problem) => return vec![problem],
    };
    let mut found = Vec::new();
    if addon::lacks_policies(offer) {
        let message = format!(
            "{what} needs Kubernetes 1.30 or later, not {}",
            offer.version
        );
        let help = "upgrade first, without `failover` and `agent` in the cluster file";
        found.push(problem("agent.kubernetes-version", message).help(help));
    }
    let is_outside = layout::has_load_balancer(cluster);
    if is_outside && !cluster.config.addresses.is_empty() {
        let message = "the agent cannot add addresses to your load balancer";
        let help =
            "remove this line, and let the load balancer forward to Services of type NodePort";
        found.push(
            problem("agent.outside-balancer", message)
                .at("/addresses")
                .help(help),
        );
    }
    if cluster.config.volumes && cluster.offers.storage.is_empty() {
        let message = "volumes need a shared directory, and the cluster file has no storage";
        let help =
            "add a section `storage`, such as `storage: { use: glusterfs, glusterfs: { … } }`";
        found.push(
            problem("agent.no-storage", message)
                .at("/volumes")
                .help(help),
        );
    }
    if cluster.config.load_balancer && !is_outside && settings::load_balancer(cluster).is_none() {
        let message = "Services need a virtual address, and the cluster file has none";
        let help =
            "add `gateway: { use: keepalived, keepalived: { vip: ADDRESS } }` with a free address";
        found.push(
            problem("agent.no-address", message)
                .at("/load-balancer")
                .help(help),
        );
    }
    let config = &cluster.config;
    for (key, is_set, needed, has_it) in [
        ("disks", config.disks, "volumes", config.volumes),
        (
            "addresses",
            !config.addresses.is_empty(),
            "load-balancer",
            config.load_balancer,
        ),
    ] {
        if is_set && !has_it {
            let help = format!("add `{needed}: true`, or remove this line");
            found.push(
                problem("agent.needs-setting", format!("`{key}` needs `{needed}`"))
                    .at(format!("/{key}"))
                    .help(help),
            );
        }
    }
    found.extend(crate::addresses::mistake(cluster));
    found
}
