//! Errors that the cluster file alone shows: in the plugin's section, and in the offers of other plugins.

use crate::config::{AcceptArgvSecret, Config, Install, member};
use arcus_sdk::prelude::*;
use std::net::IpAddr;

/// Errors in the plugin's section.
pub fn in_file(cluster: &Cluster<Config>) -> Vec<Problem> {
    let config = &cluster.config;
    let mut found = Vec::new();
    if config.grctl.url.is_some() && config.grctl.sha256.is_none() {
        found.push(
            problem("rainbond.grctl-digest", "an installer from a url needs its sha256")
                .at("/grctl/url")
                .help("write grctl.sha256: the digest that the publisher names, or that of a copy you trust"),
        );
    }
    if let Some(eip) = &config.eip
        && eip.parse::<IpAddr>().is_err()
    {
        found.push(
            problem(
                "rainbond.eip",
                format!("eip is {eip}, which is not an IP address"),
            )
            .at("/eip")
            .help("write the address without a prefix length"),
        );
    }
    let first = match &config.init_node {
        Some(name) => match cluster.node(name) {
            None => {
                found.push(
                    problem(
                        "rainbond.init-node",
                        format!("init-node is {name}, but the cluster has no such node"),
                    )
                    .at("/init-node"),
                );
                None
            }
            Some(node) if !member::is_manager(node) => {
                let message = format!("init-node is {name}, which does not have the role manage");
                found.push(
                    problem("rainbond.init-node", message)
                        .at("/init-node")
                        .help("write the name of a node with the role manage"),
                );
                None
            }
            Some(node) => Some(node),
        },
        None => member::managers(cluster).first().copied(),
    };
    for node in &cluster.nodes {
        let roles = member::roles(cluster, node);
        // The first node is installed by `init`, which accepts more combinations of roles.
        let is_first = first.is_some_and(|first| first.name == node.name);
        if let Some(why) = config.version.cannot_add(&roles).filter(|_| !is_first) {
            found.push(
                problem("rainbond.roles", format!("{}: {why}", node.name))
                    .on(node)
                    .help("give each of these roles to a machine of its own"),
            );
        }
    }
    found.extend(in_database(config));
    if let Some(bundle) = &config.bundle
        && config.install != Install::Offline
    {
        let message = format!(
            "the bundle {} is for an offline installation, but this one is online",
            bundle.path
        );
        found.push(
            problem("rainbond.bundle-online", message)
                .at("/bundle")
                .help("write install: offline, or delete the bundle"),
        );
    }
    found
}

fn in_database(config: &Config) -> Vec<Problem> {
    if config.database.is_none() {
        return match config.accept_argv_secret {
            Some(_) => vec![
                problem(
                    "rainbond.argv-secret",
                    "accept-argv-secret has no effect without an external database",
                )
                .at("/accept-argv-secret")
                .help("delete accept-argv-secret"),
            ],
            None => Vec::new(),
        };
    }
    let mut found = Vec::new();
    if !config.version.takes_external_database() {
        let message = format!(
            "Rainbond {} cannot use an external database",
            config.version
        );
        found.push(
            problem("rainbond.database-version", message)
                .at("/database")
                .help("use version \"5.1\", or delete the database"),
        );
    }
    if config.accept_argv_secret != Some(AcceptArgvSecret::Exdb) {
        let message = "the installer gets the database password as an argument: all users of the first manager can read it while the installer runs, and it stays in global.sh and in the arguments of services";
        found.push(
            problem("rainbond.argv-secret", message)
                .at("/database")
                .help("to accept this, write accept-argv-secret: exdb beside it; use a database user for this cluster only"),
        );
    }
    found
}

/// Offers of other plugins that this version of Rainbond cannot use.
pub fn in_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
    let Some(network) = &cluster.offers.network else {
        return Vec::new();
    };
    match network.kind.as_str() {
        "calico" | "flannel" if network.by_platform => Vec::new(),
        kind if network.by_platform => vec![
            problem("rainbond.network", format!("the installer does not support the network {kind}: it would install calico without an error"))
                .help("use calico or flannel"),
        ],
        kind => vec![
            problem("rainbond.network", format!("the installer always installs a pod network, and {kind} cannot run beside it"))
                .help("use calico or flannel"),
        ],
    }
}
