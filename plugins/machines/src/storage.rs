//! Closes the storage to pods, and its servers in the cluster to other machines. `close-storage.sh` has the rules.

use crate::{Config, Folder};
use arcus_sdk::net::{self, IpNet};
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Unit};
use std::collections::BTreeSet;
use std::net::IpAddr;

const PROGRAM: &str = "/usr/local/sbin/arcus-close-storage";
const RULES: &str = "/var/lib/arcus-machines/storage";
const UNIT: &str = "arcus-close-storage.service";

type Ports = (u16, u16);

probes! {
    pub struct Installed(cluster: &Cluster<Config>, node: &Node) {
        rules: Observed<Option<FileFact>> = probe::content(RULES, 65_536),
        /// Only the rules of a server change with each new node.
        server: Option<Running> = (wanted(cluster).is_some() && !own_ports(cluster, node).is_empty()).then(Running::ask),
    }

    struct Running() {
        service: Observed<Option<ServiceFact>> = probe::service_with(UNIT, [PROGRAM]),
        files: Vec<Observed<FileMatch>> = vec![probe::file_is(program()), probe::file_is(unit())],
    }
}

impl Running {
    /// Whether it runs with the desired program and unit.
    fn is_current(&self) -> bool {
        matches!(&self.service, Known(Some(it)) if it.active && !it.stale)
            && self
                .files
                .iter()
                .all(|it| matches!(it, Known(FileMatch::Same)))
    }
}

/// The file systems of all storages, also those for disks.
fn offers(cluster: &Cluster<Config>) -> impl Iterator<Item = &StorageOffer> {
    let offers = &cluster.offers;
    offers.storage.iter().chain(&offers.disks).map(|(_, it)| it)
}

/// The ports at which this node serves the storage. A server that others have set up can have other clients.
fn own_ports(cluster: &Cluster<Config>, node: &Node) -> BTreeSet<Ports> {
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

fn program() -> FileSpec {
    file(PROGRAM)
        .content(include_str!("close-storage.sh"))
        .mode(0o700)
}

fn unit() -> FileSpec {
    let users = "glusterd.service containerd.service docker.service kubelet.service rke2-agent.service rke2-server.service";
    Unit::new("Close the storage to pods and other machines")
        .set("After", "local-fs.target nftables.service")
        .set("Before", users)
        .set("StartLimitIntervalSec", "0")
        .section("Service")
        .set("ExecStartPre", format!("{PROGRAM} load"))
        .set("ExecStart", format!("{PROGRAM} keep"))
        .set("ExecReload", format!("{PROGRAM} load"))
        .set("ExecStop", Unit::only_at_stop(format!("{PROGRAM} open")))
        .restart_after(2)
        .at_boot()
        .file(UNIT)
}

/// The step that closes the storage on one node.
pub struct Closing {
    step: Planned,
    /// It serves the storage, and answers.
    serves: bool,
    is_new: bool,
}

/// `sources`: steps that packages need.
pub fn plan(
    cluster: &Cluster<Config>,
    installed: &Installed,
    folder: &mut Folder<'_>,
    sources: &[Planned],
    plan: &mut Plan,
) -> Option<Closing> {
    let (node, written) = (folder.node, &installed.rules);
    let Some(clients) = wanted(cluster) else {
        if written.is_known_and(Option::is_some) {
            let stopped = plan
                .service("open-storage", node, UNIT)
                .stopped()
                .disabled();
            plan.absent("forget-storage", node, RULES).after([&stopped]);
        }
        return None;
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
    let before = [
        plan.package("nftables", node, "nftables").after(sources),
        plan.file("storage-program", node, program()),
        plan.file("storage-unit", node, unit()),
        rules,
    ];
    // The rules stay during a restart. A reload would not apply a changed unit.
    let mut step = plan
        .service("close-storage", node, UNIT)
        .newer_than([PROGRAM, RULES]);
    if installed.server.as_ref().is_some_and(Running::is_current) {
        step = step.reload();
    }
    Some(Closing {
        step: step.after(&before),
        serves: written.known().is_some() && !own_ports(cluster, node).is_empty(),
        is_new: written.is_known_and(Option::is_none),
    })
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

/// A new node can mount only when the servers know it.
pub fn servers_first(all: &[Closing]) {
    let servers = all.iter().filter(|it| it.serves).map(|it| &it.step);
    for new in all.iter().filter(|it| it.is_new && !it.serves) {
        new.step.clone().after(servers.clone());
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
        unit: Observed<Option<ServiceFact>> = probe::service_with(UNIT, [PROGRAM, RULES]),
        in_kernel: Observed<Output> = probe::query("closed", []),
    }
}

impl Closed {
    pub fn check(&self, node: &Node, checks: &mut Checks) {
        let runs = matches!(&self.unit, Known(Some(it)) if it.active && it.enabled && !it.stale);
        let check = checks.on(node, "storage");
        check.evaluate(&self.rules, |rules| match &self.in_kernel {
            _ if *rules != FileMatch::Same => failed("it has no rules for this cluster file"),
            _ if !runs => failed(format!(
                "{UNIT} does not run with its current files, or is not enabled"
            )),
            Known(closed) if closed.is_ok() => passed("in the kernel"),
            Known(closed) => pending(10, closed.text().trim()),
            Unknown(problem) => failed(problem.message.clone()),
        });
    }
}
