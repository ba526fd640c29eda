//! The address at which `grctl` connects to Rainbond's API. `init` writes the virtual address of that day. If that no longer answers, Arcus
//! writes the API of the manager itself, which is the default of `grctl`.

use crate::config::addresses::Addresses;
use crate::config::{Config, member, paths};
use crate::facts::bootstrap::{BootstrapNode, Stage};
use crate::facts::grctl;
use arcus_sdk::prelude::*;
use std::net::IpAddr;

/// The API of the manager itself, without a certificate.
pub const OWN_API: &str = "http://127.0.0.1:8888";

/// The URLs in the settings of `grctl`.
pub fn endpoints(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .filter_map(|line| line.trim().strip_prefix("- "))
        .map(str::trim)
        .filter(|word| word.starts_with("http://") || word.starts_with("https://"))
}

/// The IP address in a URL. `None`: it has a host name.
fn address(url: &str) -> Option<IpAddr> {
    let place = url.split_once("://")?.1.split('/').next()?;
    let host = match place.strip_prefix('[') {
        Some(rest) => rest.split(']').next()?,
        None => place.split(':').next()?,
    };
    host.parse().ok()
}

/// The first URL whose address does not belong to the cluster.
pub fn foreign_endpoint<'t>(cluster: &Cluster<Config>, text: &'t str) -> Option<&'t str> {
    let virtual_addresses = Addresses::of(cluster)
        .into_iter()
        .flat_map(|addresses| [addresses.gateways, addresses.managers]);
    let nodes = cluster.nodes.iter().map(|node| node.address.as_str());
    let known: Vec<IpAddr> = virtual_addresses
        .chain(nodes)
        .chain(cluster.config.eip.as_deref())
        .filter_map(|known| known.parse().ok())
        .collect();
    endpoints(text).find(|url| {
        address(url).is_some_and(|address| !address.is_loopback() && !known.contains(&address))
    })
}

/// Whether `grctl` may have an old address: only 5.1 writes addresses.
fn may_differ(cluster: &Cluster<Config>, bootstrap: &BootstrapNode<'_>) -> bool {
    bootstrap.stage == Stage::Done
        && cluster.config.version.asks_at_virtual_address()
        && Addresses::of(cluster).is_some()
}

/// The settings on all managers, or on none if they cannot have an old address.
pub fn ask(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
) -> Survey<PerNode<Observed<Option<FileFact>>>> {
    let mut managers = member::managers(cluster);
    managers.retain(|_| may_differ(cluster, bootstrap));
    survey::each(managers, probe::content(paths::TOOL, 8192))
}

/// Corrects the managers whose `grctl` has an old address. Returns the step of the first node, which all other steps need.
pub fn plan(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    answers: &PerNode<Observed<Option<FileFact>>>,
    plan: &mut Plan,
) -> Option<Planned> {
    if !may_differ(cluster, bootstrap) {
        return None;
    }
    let first_settings = answers
        .of(bootstrap.node)
        .known()
        .and_then(Option::as_ref)
        .map(FileText::text);
    // The installer writes the old address on managers that join later.
    let is_moved = first_settings.as_deref().is_some_and(|text| {
        foreign_endpoint(cluster, text).is_some() || endpoints(text).any(|url| url == OWN_API)
    });
    let mut first = None;
    for node in member::managers(cluster) {
        match answers.of(node) {
            Known(Some(found)) if !found.is_cut() => {
                let text = found.text();
                let Some(old) = foreign_endpoint(cluster, &text) else {
                    continue;
                };
                let corrected = file(paths::TOOL)
                    .content(text.replace(old, OWN_API))
                    .mode(found.mode)
                    .owner(found.owner.as_str(), found.group.as_str())
                    .keep_original();
                let step = plan
                    .file("tool", node, corrected)
                    .until([probe::query("nodes", []).on(node)], "`grctl` answers", 60)
                    .title(format!("make grctl use the API of its own node instead of {old}, which is not an address of the cluster"));
                if node.name == bootstrap.node.name {
                    first = Some(step);
                }
            }
            Known(None) if is_moved && !bootstrap.has_installed(node) => {
                plan.deferred("tool", node, "Rainbond is installed there", &["file"]);
            }
            _ => {}
        }
    }
    first
}

/// Evaluates `tool`.
pub fn answers(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    grctl::nodes_of(case).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_settings_of_the_installer() {
        let text = "region_api:\n  endpoints:\n    - https://10.0.0.100:8443\n  client-ca-file: /a/ca.pem\n";
        assert_eq!(
            endpoints(text).collect::<Vec<_>>(),
            ["https://10.0.0.100:8443"]
        );
        for (url, wanted) in [
            ("https://10.0.0.100:8443", Some("10.0.0.100")),
            ("https://[fd00::1]:8443/x", Some("fd00::1")),
            ("https://region.goodrain.me:8443", None),
            ("x", None),
        ] {
            assert_eq!(
                address(url),
                wanted.map(|wanted| wanted.parse().unwrap()),
                "{url}"
            );
        }
    }
}
