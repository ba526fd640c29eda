//! Checks whether machines meet the requirements of all plugins, before the first apply.
//!
//! One round trip per node answers all questions. Requirements are data: this plugin knows no other plugin.

mod address;
mod clocks;
mod disks;
mod names;
mod networks;
mod observations;
mod ports;
mod reach;
mod sizes;
mod system;

use arcus_sdk::prelude::*;
use observations::Observations;

/// The plugin has no settings. The host handles `preflight.relax`.
#[derive(Debug, Default, serde::Deserialize)]
pub struct Config {}

/// The plugin.
pub struct Inspection;

impl Preflight for Inspection {
    type Config = Config;

    fn inspect(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        let mut batch = cluster.batch();
        let observations = batch.each_of(
            cluster
                .nodes
                .iter()
                .map(|node| (node, observations::probes(cluster, node))),
        );
        let connections = reach::connections(cluster);
        let reached = batch.each_of(connections.iter().map(|(node, connections)| {
            let probes: Vec<_> = connections.iter().map(reach::Connection::probe).collect();
            (*node, probes)
        }));
        let opened = cluster
            .nodes
            .iter()
            .filter(|_| cluster.preparation.firewall);
        let firewalls = batch.each(opened, firewall::ask());
        let mut answers = batch.send();
        let firewalls = answers.take(firewalls);
        let observations = answers.take(observations);
        let reached = answers.take(reached);

        let mut answering: Vec<Observations<'_>> = Vec::new();
        let mut silent: Vec<&str> = Vec::new();
        for node in &cluster.nodes {
            let observed = Observations::new(cluster, node, observations.of(node).clone());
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
            address::check(observed, checks);
            sizes::check(observed, checks);
            disks::check(observed, checks);
            ports::check(observed, checks);
            networks::check(cluster, observed, checks);
        }
        clocks::check(&answering, cluster.preparation.time_sync, checks);
        names::check(&answering, checks);
        let is_opened = |node: &str| {
            firewalls
                .get(node)
                .is_some_and(|it| firewall::running(it).is_known_and(Option::is_some))
        };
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
