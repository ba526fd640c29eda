//! Finds pod networks other than the one in the cluster file, by their units and CNI files, before anything changes.

use crate::cni_file;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// A pod network, and the unit and files that prove it.
struct Trace {
    network: &'static str,
    /// The unit that routes packets while it runs.
    unit: &'static str,
    /// Its possible CNI files. The first file in their directory decides which network pods get.
    cni: &'static [&'static str],
}

const TRACES: [Trace; 4] = [
    Trace {
        network: "calico",
        unit: "calico.service",
        cni: &["10-calico.conf", "10-calico.conflist"],
    },
    Trace {
        network: "flannel",
        unit: "flannel.service",
        cni: &["10-flannel.conflist"],
    },
    Trace {
        network: "midonet",
        unit: "midolman.service",
        cni: &["10-midonet.conf"],
    },
    Trace {
        network: "routes",
        unit: "arcus-vxlan.service",
        cni: &["10-arcus-vxlan.conflist"],
    },
];

probes! {
    /// What a node has of one network.
    struct Found(unit: &str, paths: &[String]) {
        unit: Observed<Option<ServiceFact>> = probe::service(unit),
        files: BTreeMap<String, Observed<Option<FileFact>>> = BTreeMap::from_iter(paths.iter().map(|it| (it.clone(), probe::file(it)))),
    }
}

/// The probes for each of [`TRACES`].
fn traces<C>(cluster: &Cluster<C>) -> Vec<Asks<Found>> {
    Vec::from_iter(TRACES.map(|trace| {
        let paths = trace.cni.iter().map(|name| cni_file(cluster, name));
        Found::ask(trace.unit, &Vec::from_iter(paths))
    }))
}

/// One problem for each other network. Nodes that do not answer are ignored.
pub fn ask<C>(
    cluster: &Cluster<C>,
    members: &[&Node],
    network: &'static str,
) -> Survey<Vec<Problem>> {
    let nodes = Vec::from_iter(members.iter().copied().cloned());
    survey::each(&nodes, traces(cluster))
        .convert(move |found| problems(&Vec::from_iter(&nodes), network, &found))
}

fn problems(members: &[&Node], network: &str, answers: &PerNode<Vec<Found>>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (place, trace) in TRACES.iter().enumerate() {
        if trace.network == network {
            continue;
        }
        let mut node = None;
        let mut reasons = Vec::new();
        for member in members {
            let Found { unit, files } = &answers.of(member)[place];
            let runs = unit.is_known_and(|unit| unit.as_ref().is_some_and(|unit| unit.active));
            let file = (files.iter()).find(|(_, file)| file.is_known_and(Option::is_some));
            if !runs && file.is_none() {
                continue;
            }
            if node.is_some() {
                reasons.push(format!("also on {}", member.name));
                continue;
            }
            node = Some(*member);
            if runs {
                reasons.push(format!("{} runs", trace.unit));
            }
            reasons.extend(file.map(|(path, _)| format!("{path} exists")));
        }
        if let Some(node) = node {
            let other = trace.network;
            let message = format!(
                "{} has {other}, but the cluster file selects {network}: {}",
                node.name,
                reasons.join(", ")
            );
            let help = format!(
                "set `network: {{ use: {other} }}`, or remove {other} from the nodes first; if Arcus has installed it, `arcus reset` with that setting removes it with the cluster"
            );
            problems.push(
                problem(format!("{network}.other-network"), message)
                    .on(node)
                    .help(help),
            );
        }
    }
    problems
}

/// Adds the check `alone` with the result of [`ask`].
pub fn check(checks: &mut Checks, others: &[Problem]) {
    let found: Vec<&str> = others.iter().map(|other| other.message.as_str()).collect();
    checks.of_cluster("alone").is(match found.is_empty() {
        true => passed("none found"),
        false => failed(found.join("; ")),
    });
}
