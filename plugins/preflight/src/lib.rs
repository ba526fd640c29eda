//! Checks whether machines meet the requirements of all plugins, before the first apply.
//!
//! One round trip per node answers all questions. Requirements are data: this plugin knows no other plugin.

mod address;
mod clocks;
mod disks;
mod kernel;
mod names;
mod networks;
mod observations;
mod ports;
mod reach;
mod sizes;
mod system;

use arcus_sdk::prelude::*;
use observations::{Facts, Observations};

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

survey! {
    struct Seen(cluster: &Cluster<Config>, connections: &[(&Node, Vec<reach::Connection>)]) {
        nodes: PerNode<Facts> = survey::each_of(&cluster.nodes, |node| Facts::ask(cluster, node)),
        reached: PerNode<Vec<Observed<Reachability>>> = survey::pairs(connections.iter().map(|(node, own)| {
            (*node, Vec::from_iter(own.iter().map(reach::Connection::probe)))
        })),
    }
}

/// The plugin.
pub struct Inspection;

impl Preflight for Inspection {
    type Config = Config;

    fn inspect(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        let connections = reach::connections(cluster);
        let Seen { nodes, reached } = cluster.survey(Seen::ask(cluster, &connections));
        let mut answering: Vec<Observations<'_>> = Vec::new();
        let mut silent: Vec<&str> = Vec::new();
        for node in &cluster.nodes {
            let observed = Observations::new(cluster, node, nodes.of(node));
            // A node that does not answer gets one check, not one for each unknown fact.
            match observed.no_answer() {
                Some(problem) => {
                    checks.on(node, "answers").unanswered(problem);
                    silent.push(&node.name);
                }
                None => answering.push(observed),
            }
        }
        for observed in &answering {
            system::check(observed, checks);
            if let (Some(kernel), Known(os)) = (&observed.facts.kernel, &observed.facts.os) {
                kernel.check(observed.node, &os.kernel, checks);
            }
            address::check(observed, checks);
            sizes::check(observed, checks);
            disks::check(observed, checks);
            ports::check(observed, checks);
            networks::check(cluster, observed, checks);
        }
        clocks::check(&answering, cluster.preparation.time_sync, checks);
        names::check(&answering, checks);
        let is_opened = |node: &str| nodes.get(node).is_some_and(|it| it.is_opened == Some(true));
        for (node, connections) in &connections {
            if !silent.contains(&node.name.as_str()) {
                reach::check(
                    node,
                    connections,
                    reached.of(node),
                    &silent,
                    is_opened,
                    checks,
                );
            }
        }
        Ok(())
    }
}

arcus_sdk::export!(preflight: Inspection);
