//! Finds pod networks other than the one in the cluster file, by their units and CNI files, before anything changes.

use crate::cni_file;
use arcus_sdk::prelude::*;
use arcus_sdk::{Batch, Got, Ticket};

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

/// Probes for other networks, as part of a plugin's probe batch.
pub type Search = Ticket<PerNode<Answers>>;

/// The units and CNI files of all networks on a node.
type Answers = (
    Vec<Observed<Option<ServiceFact>>>,
    Vec<Vec<Observed<Option<FileFact>>>>,
);

survey! {
    /// What the nodes have of all known networks.
    pub struct Traces(cluster: &Cluster<impl Sized>, members: &[&Node]) {
        answers: PerNode<Answers> = survey::each(members.iter().copied(), asks(cluster)),
    }
}

/// Adds the probes of [`Traces`] to a batch.
pub fn search<C>(cluster: &Cluster<C>, members: &[&Node], batch: &mut Batch<'_, C>) -> Search {
    batch.each(members.iter().copied(), asks(cluster))
}

fn asks<C>(cluster: &Cluster<C>) -> Asks<Answers> {
    let units = TRACES.map(|trace| probe::service(trace.unit)).to_vec();
    let file = |name: &&str| probe::file(cni_file(cluster, name));
    let files: Vec<Vec<_>> = TRACES
        .iter()
        .map(|trace| trace.cni.iter().map(file).collect())
        .collect();
    (units, files).convert(|answers| answers)
}

/// As [`conflicts`], from the answers to [`search`].
pub fn find<C>(
    cluster: &Cluster<C>,
    members: &[&Node],
    network: &str,
    search: Search,
    got: &mut Got,
) -> Vec<Problem> {
    let answers = got.take(search);
    conflicts(cluster, members, network, &Traces { answers })
}

/// One problem for each other network. Nodes that did not answer are ignored.
pub fn conflicts<C>(
    cluster: &Cluster<C>,
    members: &[&Node],
    network: &str,
    Traces { answers }: &Traces,
) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (place, trace) in TRACES.iter().enumerate() {
        if trace.network == network {
            continue;
        }
        let mut node = None;
        let mut reasons = Vec::new();
        for member in members {
            let (units, files) = answers.of(member);
            let runs =
                units[place].is_known_and(|unit| unit.as_ref().is_some_and(|unit| unit.active));
            let mut each = trace.cni.iter().zip(&files[place]);
            let file = each.find(|(_, file)| file.is_known_and(Option::is_some));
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
            reasons.extend(file.map(|(name, _)| format!("{} exists", cni_file(cluster, name))));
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

/// Adds the check `alone` with the result of [`conflicts`].
pub fn check(checks: &mut Checks, others: &[Problem]) {
    let found: Vec<&str> = others.iter().map(|other| other.message.as_str()).collect();
    checks.of_cluster("alone").is(match found.is_empty() {
        true => passed("none found"),
        false => failed(found.join("; ")),
    });
}
