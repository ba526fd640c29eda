//! Closes the storage to pods, and its servers in the cluster to other machines. `keeper.sh` has the rules.

use crate::{Config, Folder, keeper};
use arcus_sdk::net::{self, IpNet};
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;
use std::net::IpAddr;

pub const RULES: &str = "/var/lib/arcus-machines/storage";

type Ports = (u16, u16);

/// The rules that a node has.
pub type Written = Observed<Option<FileFact>>;

pub fn ask() -> Ask<Option<FileFact>> {
    probe::content(RULES, 65_536)
}

/// The file systems of all storages, also those for disks.
fn offers(cluster: &Cluster<Config>) -> impl Iterator<Item = &StorageOffer> {
    let offers = &cluster.offers;
    offers.storage.iter().chain(&offers.disks).map(|(_, it)| it)
}

/// The ports at which this node serves the storage. A server that others have set up can have other clients.
pub fn own_ports(cluster: &Cluster<Config>, node: &Node) -> BTreeSet<Ports> {
    let offers =
        offers(cluster).filter(|it| !it.servers.is_empty() && !it.fstype.starts_with("nfs"));
    let servers = offers.flat_map(shared::servers);
    let own = servers.filter(|(host, _)| *host == node.address);
    own.map(|(_, ports)| ports).collect()
}

fn rules(cluster: &Cluster<Config>, clients: &[String], node: &Node) -> String {
    let word = |(first, last): Ports| match first == last {
        true => first.to_string(),
        false => format!("{first}-{last}"),
    };
    let mut lines = BTreeSet::new();
    for (host, ports) in offers(cluster).flat_map(shared::servers) {
        lines.insert(format!("server {host} {}\n", word(ports)));
    }
    if let Some(fence) = &cluster.offers.fence {
        for host in fence.outside().unwrap_or_default() {
            let each = fence.ports.iter();
            lines.extend(each.map(|it| format!("server {host} {}\n", word(*it))));
        }
    }
    // Servers in the cluster also answer at the operator's addresses.
    let is_node = |client: &&String| cluster.nodes.iter().any(|it| it.address == **client);
    for ports in cluster.nodes.iter().flat_map(|it| own_ports(cluster, it)) {
        let further = clients.iter().filter(|it| !is_node(it));
        lines.extend(further.map(|it| format!("server {it} {}\n", word(ports))));
    }
    lines.extend(
        cluster
            .offers
            .kubernetes
            .iter()
            .filter(|it| !it.pods.is_empty())
            .map(|it| format!("pods {}\n", it.pods)),
    );
    for ports in own_ports(cluster, node) {
        lines.insert(format!("own {}\n", word(ports)));
        lines.extend(clients.iter().map(|it| format!("client {it}\n")));
    }
    String::from_iter(lines)
}

/// Writes or removes the rules of one node.
pub fn plan(
    cluster: &Cluster<Config>,
    written: &Written,
    folder: &mut Folder<'_>,
    plan: &mut Plan,
) -> Option<Planned> {
    let node = folder.node;
    let Some(clients) = wanted(cluster) else {
        let has_rules = written.is_known_and(Option::is_some);
        return has_rules.then(|| plan.absent("forget-storage", node, RULES));
    };
    let (text, folder) = (rules(cluster, clients, node), folder.created(plan));
    let changes = written.is_known_and(|it| it.as_ref().is_none_or(|it| it.text() != text));
    let mut rules = plan
        .file("storage-rules", node, file(RULES).content(text))
        .after([&folder]);
    if let Some(address) = changes
        .then(|| other_client(cluster, clients, node))
        .flatten()
    {
        let message = format!(
            "a connection to the storage on {} has the address {address}, which will be refused",
            node.name
        );
        let help = format!("if it is yours, add `storage-clients: [{address}]` to `machines`");
        plan.warn(
            problem("machines.other-client", message)
                .on(node)
                .help(help),
        );
        rules = rules.disrupts(Disruption::Outage);
    }
    Some(rules)
}

/// Refuses a range of clients that pods are in.
pub fn check_clients(cluster: &Cluster<Config>) -> Result<(), Problem> {
    let offers = &cluster.offers;
    let pods = offers
        .kubernetes
        .as_ref()
        .map(|it| &it.pods)
        .or(offers.network.as_ref().map(|it| &it.pods));
    let Some(pods) = pods.and_then(|it| it.parse::<IpNet>().ok()) else {
        return Ok(());
    };
    let mut clients = wanted(cluster).unwrap_or_default().iter();
    match clients.find(|it| it.parse().is_ok_and(|it| net::overlaps(&it, &pods))) {
        Some(range) => Err(problem(
            "machines.pods-as-clients",
            format!("{range} overlaps {pods}, so pods could use the storage"),
        )
        .at("/storage-clients")
        .help("write a smaller network, or single addresses")),
        None => Ok(()),
    }
}

/// A new node can mount only when the servers know it. `all`: each node, its present rules, and the step that loads the new ones.
pub fn servers_first(cluster: &Cluster<Config>, all: &[(&Node, &Written, Planned)]) {
    let serves = |node: &Node| !own_ports(cluster, node).is_empty();
    let servers = all
        .iter()
        .filter(|(node, written, _)| serves(node) && written.known().is_some());
    for (node, written, step) in all {
        if wanted(cluster).is_some() && !serves(node) && written.is_known_and(Option::is_none) {
            step.clone().after(servers.clone().map(|it| &it.2));
        }
    }
}

/// The allowed clients, if there is a storage to close.
pub fn wanted(cluster: &Cluster<Config>) -> Option<&[String]> {
    let clients = cluster.preparation.storage_clients.as_deref();
    clients.filter(|_| !cluster.offers.storage.is_empty())
}

/// An address, at either end of an open connection to this server, that the rules would refuse.
fn other_client(cluster: &Cluster<Config>, clients: &[String], node: &Node) -> Option<IpAddr> {
    let own = own_ports(cluster, node);
    if own.is_empty() {
        return None;
    }
    let sockets = cluster.ask_one(node, probe::sockets());
    let ports = sockets
        .known()?
        .iter()
        .filter(|it| it.tcp)
        .map(|it| it.port);
    let ports = BTreeSet::from_iter(
        ports.filter(|it| own.iter().any(|(first, last)| (first..=last).contains(&it))),
    );
    let queries = ports
        .iter()
        .map(|port| probe::query("connections", [port.to_string().as_str()]));
    let seen = cluster.ask_each([node], Vec::from_iter(queries));
    let text = String::from_iter(
        seen.of(node)
            .iter()
            .filter_map(|it| Some(it.known()?.text())),
    );
    let address = |word: &str| {
        let address = word.rsplit_once(':')?.0.trim_matches(['[', ']']);
        Some(address.parse::<IpAddr>().ok()?.to_canonical())
    };
    let allows = |client: &String, address: &IpAddr| {
        client.parse() == Ok(*address)
            || client.parse::<IpNet>().is_ok_and(|it| it.contains(address))
    };
    let mut addresses = text.split_whitespace().filter_map(address);
    addresses.find(|it| !it.is_loopback() && !clients.iter().any(|client| allows(client, it)))
}

pub fn warn_of_unknown_ports(cluster: &Cluster<Config>, checks: &mut Checks) {
    let unknown = offers(cluster).find(|offer| shared::servers(offer).is_empty());
    if let Some(offer) = wanted(cluster).and(unknown) {
        checks.of_cluster("storage").warned(format!(
            "Arcus does not know the ports of {} ({}), so pods can reach it; close it with a rule of your own",
            offer.source, offer.fstype
        ));
    }
}

probes! {
    pub struct Closed(cluster: &Cluster<Config>, clients: &[String], node: &Node) {
        rules: Observed<FileMatch> = probe::file_is(file(RULES).content(rules(cluster, clients, node))),
        loaded: keeper::Loaded = keeper::Loaded::ask(cluster, "closed"),
    }
}

impl Closed {
    pub fn check(&self, node: &Node, checks: &mut Checks) {
        checks.on(node, "storage").evaluate(&self.rules, |rules| {
            let fault = self.loaded.fault(node, *rules == FileMatch::Same);
            fault.unwrap_or_else(|| passed("in the kernel"))
        });
    }
}
