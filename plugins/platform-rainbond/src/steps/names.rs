//! `goodrain.me`, Rainbond's own registry, in `/etc/hosts` of every node. Rainbond's operator adds a line with the address of
//! one gateway, and never corrects it.

use crate::config::hub::REGISTRY;
use crate::config::{Config, layout, paths};
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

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

/// Plans the entry on a node. It replaces all others with this name.
pub fn plan(
    cluster: &Cluster<Config>,
    node: &Node,
    change: &Observed<FileChange>,
    plan: &mut Plan,
) {
    if !is_managed(cluster) {
        return;
    }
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
