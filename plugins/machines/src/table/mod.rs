//! The table `inet arcus_cluster`: closes internal ports, tunnels, pods and Services to other machines.

mod consent;
mod rules;
mod traffic;
mod trust;
pub mod verify;

use crate::{Config, Folder, keeper, storage};
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;
use traffic::Traffic;
pub use traffic::is_storage;
use trust::Trust;
pub use trust::source;

pub const RULES: &str = "/var/lib/arcus-machines/cluster";
/// The trusted addresses and networks, one in each line, for the rules of other plugins.
const TRUSTED: &str = "/etc/arcus-trusted";

probes! {
    struct Facts() {
        rules: Observed<Option<FileFact>> = probe::content(RULES, 65_536),
        interfaces: Observed<Vec<NetworkInterface>> = probe::interfaces(),
        sockets: Observed<Vec<Socket>> = probe::sockets(),
    }
}

impl Facts {
    /// The rules that the node has now.
    fn written(&self) -> Option<String> {
        Some(self.rules.known()?.as_ref()?.text())
    }
}

survey! {
    /// What the tables are made from.
    pub struct Seen(cluster: &Cluster<Config>, nodes: &[&Node]) {
        nodes: PerNode<Facts> = survey::each(nodes.iter().copied(), Facts::ask()),
        members: Option<Observed<Vec<trust::Member>>> = survey::optional(trust::ask_members(cluster)),
    }
}

/// The desired tables of all nodes.
pub struct Tables<'a> {
    cluster: &'a Cluster<Config>,
    seen: PerNode<Facts>,
    trust: Trust,
}

impl<'a> Tables<'a> {
    pub fn new(cluster: &'a Cluster<Config>, seen: Seen) -> Self {
        Self {
            trust: Trust::of(cluster, &seen.nodes, seen.members),
            seen: seen.nodes,
            cluster,
        }
    }

    fn traffic(&self, node: &Node) -> Traffic {
        Traffic::of(self.cluster, node, self.seen.of(node))
    }

    fn text(&self, node: &Node) -> String {
        rules::text(&self.trust, &self.traffic(node))
    }

    fn rules(&self, node: &Node) -> FileSpec {
        file(RULES).content(self.text(node))
    }

    fn trusted(&self) -> FileSpec {
        file(TRUSTED).content(self.trust.list()).mode(0o644)
    }

    fn answers(&self, node: &Node) -> bool {
        let facts = self.seen.get(&node.name);
        facts.is_some_and(|it| it.rules.known().is_some())
    }

    /// Each node that answers, with the nodes whose present table refuses one of its addresses.
    pub fn strangers(&self) -> Vec<(&'a Node, Vec<&'a Node>)> {
        let nodes = self.cluster.nodes.iter().filter(|it| self.answers(it));
        let trusted_by = |node: &'a Node| {
            let text = self.seen.of(node).written()?;
            Some((node, trust::Addresses::read(&text).all()))
        };
        let tables = Vec::from_iter(nodes.clone().filter_map(trusted_by));
        let with_refusers = |node: &'a Node| {
            let own = self.trust.addresses_of(node, self.seen.of(node));
            let refuses = |(other, trusted): &&(&Node, BTreeSet<_>)| {
                other.name != node.name && !own.is_subset(trusted)
            };
            let refusers = Vec::from_iter(tables.iter().filter(refuses).map(|it| it.0));
            (!refusers.is_empty()).then_some((node, refusers))
        };
        Vec::from_iter(nodes.filter_map(with_refusers))
    }

    /// The nodes on which the new rules would refuse somebody, with a warning for each.
    pub fn warn_of_refusals(&self, plan: &mut Plan) -> BTreeSet<String> {
        consent::warn(self, plan)
    }

    /// Writes the files of one node.
    pub fn write(&self, folder: &mut Folder<'_>, refuses: bool, plan: &mut Plan) -> [Planned; 2] {
        let (node, folder) = (folder.node, folder.created(plan));
        let mut rules = (plan.file("table", node, self.rules(node)))
            .title("close the internal ports to other machines")
            .after([&folder]);
        if refuses {
            rules = rules.disrupts(Disruption::Outage);
        }
        [rules, plan.file("trusted", node, self.trusted())]
    }

    /// A new or moved node waits until the others trust it. `steps`: those that write and load the table of a node.
    pub fn trust_first(&self, steps: impl Fn(&Node) -> Vec<Planned>, plan: &mut Plan) {
        let strangers = self.strangers();
        for (node, refusers) in &strangers {
            let loading = Vec::from_iter(refusers.iter().flat_map(|it| steps(it)));
            let request = probe::file_is(self.rules(refusers[0])).on(refusers[0]);
            plan.wait("known", node, [request], "the other nodes trust it", 10)
                .after(&loading);
        }
        // So `--limit NODE` can add this node.
        if let [(node, refusers)] = &strangers[..] {
            for other in refusers {
                for step in steps(other) {
                    step.about(node).of(&other.name);
                }
            }
        }
    }
}

/// Evaluates `known`.
pub fn is_known(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.files_match()? {
        true => met(),
        false => unmet("the other nodes refuse it"),
    }
}

/// Takes the table from a node that leaves. The storage stays closed there, because its disk can still have files.
pub fn remove(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) {
    let files = (probe::file(RULES), probe::file(storage::RULES));
    let ((rules, storage), unit) = cluster.ask_node(node, (files, probe::service(keeper::UNIT)));
    let mut removed = vec![plan.absent("forget-trusted", node, TRUSTED)];
    if storage == Known(None) && unit.is_known_and(Option::is_some) {
        let stop = plan.service("open-table", node, keeper::UNIT);
        removed.push(stop.stopped().disabled());
    }
    let forgotten = plan.absent("forget-table", node, RULES).after(&removed);
    if rules.is_known_and(Option::is_some) && storage.is_known_and(Option::is_some) {
        let requests = [probe::query("table", []).on(node)];
        plan.command("unload-table", node, keeper::LOAD)
            .ignore_exit_status()
            .until(
                requests.into_iter().chain([probe::file(RULES).on(node)]),
                "the kernel has dropped the table",
                10,
            )
            .title("open the internal ports")
            .after([&forgotten]);
    }
}

/// Evaluates `unload-table`.
pub fn is_unloaded(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.file(RULES)?.is_none() && case.query("table")?.is_ok() {
        true => met(),
        false => unmet("the kernel still has the table"),
    }
}
