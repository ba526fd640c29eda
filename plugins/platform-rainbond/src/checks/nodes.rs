//! Checks that each node can use Rainbond's registry and volumes.

use crate::checks::passwords;
use crate::config::hub::REGISTRY;
use crate::config::{Config, layout, paths};
use crate::facts::setup::Settings;
use crate::steps::{names, storage};
use arcus_kubernetes::api;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// Largest part of `/etc/hosts` that is read, in bytes.
const HOSTS_BYTES: u32 = 65_536;
/// A move of the virtual address breaks connections, so a request without an answer is repeated for this time.
const ADDRESS_MOVES_S: u32 = 15;

probes! {
    pub struct Facts(cluster: &Cluster<Config>) {
        entry: Option<Observed<FileMatch>> = names::is_managed(cluster).then(|| names::compare(cluster)),
        hosts: Option<Observed<Option<FileFact>>> = (cluster.config.registry.is_none() && !names::is_managed(cluster))
            .then(|| probe::content(paths::HOSTS, HOSTS_BYTES)),
        registry: Option<Observed<Output>> = cluster.config.registry.is_none().then(|| probe::query("registry", [])),
        /// If Arcus has installed Rainbond, the plugin of Kubernetes checks them.
        registries: Option<Observed<Output>> =
            (cluster.config.registry.is_none() && cluster.config.existing).then(|| probe::query("registries", [])),
        derived: Option<Observed<Output>> = cluster.config.has_hub().then(|| passwords::search_derived(cluster)),
        link: Option<Observed<Output>> = cluster.config.has_volumes().then(|| probe::query("link", [])),
    }
}

impl Facts {
    pub fn check(
        &self,
        cluster: &Cluster<Config>,
        node: &Node,
        settings: Option<&Observed<Option<Settings>>>,
        starts: Option<u32>,
        checks: &mut Checks,
    ) {
        if let Some(entry) = &self.entry {
            (checks.on(node, "names")).evaluate(entry, |it| name(cluster, *it));
        }
        if let Some((hosts, settings)) = self.hosts.as_ref().zip(settings) {
            let check = checks.on(node, "names");
            match settings {
                Known(settings) => check.evaluate(hosts, |it| {
                    foreign_name(node, it.as_ref(), settings.as_ref())
                }),
                Unknown(problem) => check.unanswered(problem),
            }
        }
        if let Some(answer) = &self.registry {
            (checks.on(node, "registry")).evaluate(answer, |it| registry(it, starts));
        }
        if let Some(files) = &self.registries {
            checks.on(node, "registries").evaluate(files, containerd);
        }
        if let Some(files) = &self.derived {
            (checks.on(node, "hub-password")).evaluate(files, passwords::derived);
        }
        if let Some(link) = &self.link {
            (checks.on(node, "volumes")).evaluate(link, |it| volumes(cluster, it));
        }
    }
}

fn name(cluster: &Cluster<Config>, hosts: FileMatch) -> Finding {
    let address = layout::address(cluster);
    match hosts {
        FileMatch::Same => passed(format!("{} leads to {address}", REGISTRY)),
        FileMatch::Differs | FileMatch::Absent => failed(format!(
            "/etc/hosts does not lead {} to {address} only; run `arcus apply`",
            REGISTRY
        )),
    }
}

/// Without a login, the registry answers with 401. `starts`: seconds that Rainbond still has to start.
fn registry(output: &Output, starts: Option<u32>) -> Finding {
    match output.text().trim() {
        "200" | "401" => passed("it answers"),
        "000" | "" => failed(api::reason(output)).pending_for(starts.max(Some(ADDRESS_MOVES_S))),
        code => failed(format!(
            "the gateway answers with {code} instead of the registry"
        ))
        .pending_for(starts),
    }
}

/// Whether files of containerd name the registry.
fn containerd(files: &Output) -> Finding {
    match files.stdout.is_empty() {
        false => passed(REGISTRY),
        true => failed(format!(
            "containerd has no settings for {}, so it cannot download images from there; write the file that docs/tasks/rainbond-registry.md shows",
            REGISTRY
        )),
    }
}

fn volumes(cluster: &Cluster<Config>, link: &Output) -> Finding {
    match storage::is_link(cluster, link) {
        true => passed("it leads to the shared directory"),
        false => failed("it is missing, so pods with volumes cannot start; run `arcus apply`"),
    }
}

/// Checks the entry of Rainbond's operator, which stays if there is no virtual address.
fn foreign_name(node: &Node, hosts: Option<&FileFact>, settings: Option<&Settings>) -> Finding {
    let addresses = settings.map(Settings::addresses).unwrap_or_default();
    let Some(wanted) = addresses.last() else {
        return unknown("Rainbond's settings have no address of a gateway").help(format!(
            "add the gateways to `nodesForGateway` with `kubectl -n {} edit rainbondcluster`",
            layout::NAMESPACE
        ));
    };
    let hosts = hosts.map(FileText::text).unwrap_or_default();
    let help = format!(
        "correct the line of {REGISTRY} in /etc/hosts on {}",
        node.name
    );
    match target(&hosts) {
        Some(address) if addresses.contains(&address) => {
            passed(format!("{REGISTRY} leads to {address}"))
        }
        Some(address) => failed(format!(
            "/etc/hosts leads {REGISTRY} to {address}, which is no gateway; replace this line by `{wanted} {REGISTRY}`"
        )).help(help),
        None => failed(format!(
            "/etc/hosts does not have {REGISTRY}; add the line `{wanted} {REGISTRY}`"
        )).help(help),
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
