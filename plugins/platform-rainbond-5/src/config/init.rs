//! The arguments of `grctl init`, which installs the first node.

use crate::config::addresses::Addresses;
use crate::config::{Config, console, member, paths};
use arcus_sdk::prelude::*;

/// The whole command line. `Err`: the installer does not support this cluster.
pub fn argv(cluster: &Cluster<Config>, node: &Node) -> Result<Vec<String>, Problem> {
    let config = &cluster.config;
    let program = if config.database.is_some() {
        paths::WITH_DATABASE
    } else {
        paths::INSTALLER
    };
    let mut argv: Vec<String> = vec![program.into(), "init".into()];
    let mut add = |flag: &str, value: &str| argv.extend([flag.to_owned(), value.to_owned()]);
    add(
        "--role",
        &config.version.init_roles(&member::roles(cluster, node)),
    );
    add("--rainbond-version", config.version.word());
    add("--install-type", config.install.word());
    add("--iip", &node.address);
    if let Some(eip) = &config.eip {
        add("--eip", eip);
    }
    if let Some(addresses) = Addresses::of(cluster) {
        add("--vip", addresses.managers);
    }
    add("--domain", &domain(cluster, node));
    if let Some(network) = &cluster.offers.network {
        // The installer turns any other network into calico without an error.
        match network.kind.as_str() {
            kind @ ("calico" | "flannel") => add("--network", kind),
            kind => {
                return Err(problem(
                    "rainbond.network",
                    format!("the installer does not support the network {kind}"),
                ));
            }
        }
        add("--pod-cidr", &network.pods);
    }
    if !config.installer_checks {
        add("--enable-check", "disable");
    }
    if let Some((_, offer)) = cluster.offers.storage.first() {
        argv.extend(config.version.storage_args(paths::SHARED, offer));
    }
    if let Some(external) = &config.database {
        argv.extend(console::arguments(external));
    }
    Ok(argv)
}

/// The default domain of applications. Without this argument the installer asks a server of its vendor for one, and stops half-way if
/// that server does not answer. Public name servers resolve every name below `ADDRESS.nip.io` to that address.
pub fn domain(cluster: &Cluster<Config>, first: &Node) -> String {
    let config = &cluster.config;
    let address = Addresses::of(cluster)
        .map(|addresses| addresses.gateways)
        .or(config.eip.as_deref())
        .unwrap_or(&first.address);
    match &config.domain {
        Some(domain) => domain.clone(),
        None => format!("{address}.nip.io"),
    }
}
