//! `goodrain.me`, Rainbond's own registry, in `/etc/hosts` of every node. Rainbond's operator adds a line with the address of
//! one gateway, and never corrects it.

use crate::config::{Config, layout, paths};
use arcus_kubernetes::api;
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Finding};

/// Name of the registry that Rainbond brings.
pub const REGISTRY: &str = "goodrain.me";

/// The entry in a hosts file. The operator adds none if it finds exactly this line.
fn entry(cluster: &Cluster<Config>, path: &str) -> FileSpec {
    let line = format!("{} {REGISTRY}\n", layout::address(cluster));
    file(path).hosts().content(line)
}

/// Whether Arcus manages the entry. That of a Rainbond that others have installed changes only for a virtual address.
pub fn is_managed(cluster: &Cluster<Config>) -> bool {
    let config = &cluster.config;
    config.registry.is_none() && (!config.existing || cluster.offers.gateway.is_some())
}

/// Compares `/etc/hosts` with the entry.
pub fn compare(cluster: &Cluster<Config>) -> Ask<FileMatch> {
    probe::file_is(entry(cluster, paths::HOSTS))
}

/// Checks the entry of Rainbond's operator. `settings`: output of the query of this name.
pub fn finding(hosts: Option<&FileFact>, settings: &Output) -> Finding {
    if !settings.is_ok() {
        return unknown(api::reason(settings));
    }
    let settings = settings.text();
    let addresses = settings.split('|').nth(2).unwrap_or_default();
    let addresses: Vec<&str> = addresses.split_whitespace().collect();
    // The first ones are for users, and the others for nodes.
    let Some(wanted) = addresses.last() else {
        return unknown("Rainbond's settings have no address of a gateway");
    };
    let hosts = hosts.map(FileText::text).unwrap_or_default();
    match target(&hosts) {
        Some(address) if addresses.contains(&address) => {
            passed(format!("{REGISTRY} leads to {address}"))
        }
        Some(address) => failed(format!(
            "/etc/hosts leads {REGISTRY} to {address}, which is no gateway; replace this line by `{wanted} {REGISTRY}`"
        )),
        None => failed(format!(
            "/etc/hosts does not have {REGISTRY}; add the line `{wanted} {REGISTRY}`"
        )),
    }
}

/// Where a hosts file leads the name. Only its first line counts.
fn target(hosts: &str) -> Option<&str> {
    hosts.lines().find_map(|line| {
        let mut words = line.split('#').next()?.split_whitespace();
        let address = words.next()?;
        words.any(|name| name == REGISTRY).then_some(address)
    })
}

/// Plans the entry on a node. It replaces all others with this name.
pub fn plan(
    cluster: &Cluster<Config>,
    node: &Node,
    change: &Observed<FileChange>,
    plan: &mut Plan,
) {
    let title = format!("point {REGISTRY} to {}", layout::address(cluster));
    plan.file("names", node, entry(cluster, paths::HOSTS))
        .title(&title);
    // cloud-init writes /etc/hosts from it at each boot.
    let template = change.known().and_then(|change| change.template.as_ref());
    if let Some(template) = template {
        plan.file("names-template", node, entry(cluster, template))
            .title(format!("{title} also after a reboot"));
    }
}
