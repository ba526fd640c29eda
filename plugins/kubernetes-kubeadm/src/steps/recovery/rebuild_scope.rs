//! Finds out whether machines have new addresses, or most control planes are gone for good, and which nodes that affects.

use crate::config::{Config, layout};
use crate::facts::state::{Standing, State};
use arcus_sdk::{prelude::*, recovery};

/// Of etcd and of the kubelet.
const PORTS: [u16; 2] = [2380, 10250];

pub struct Scope<'a> {
    /// The nodes whose etcd or kubelet starts again.
    pub nodes: Vec<&'a Node>,
    /// Some machine has a new address.
    pub moves: bool,
    /// The addresses of the members that new machines replace. Known only before etcd has stopped.
    pub gone: Vec<String>,
}

impl<'a> Scope<'a> {
    /// `None`: the cluster needs no rebuild.
    pub fn of(cluster: &'a Cluster<Config>, state: &State<'a>) -> Option<Self> {
        let mut nodes = layout::all(cluster);
        let progress = |node: &&Node| state.report(node).rebuild();
        let has_moved = |node: &&Node| state.old_address(node).is_some();
        // Before any node stops, all have their note.
        if nodes
            .iter()
            .filter_map(progress)
            .any(|it| it.revision.is_some())
        {
            nodes.retain(|it| progress(it).is_some());
            let moves = nodes.iter().filter_map(progress).any(|it| it.moves);
            return Some(Self {
                nodes,
                moves,
                gone: Vec::new(),
            });
        }
        let (members, gone) = (state.members(), gone(cluster, state));
        let is_affected = |node: &&Node| has_moved(node) || progress(node).is_some();
        let moves = nodes
            .iter()
            .any(|it| has_moved(it) || progress(it).is_some_and(|it| it.moves));
        let staying = members.iter().filter(|it| !is_affected(it)).count();
        let is_whole = !gone.is_empty()
            || staying < members.len() && staying * 2 <= layout::control_planes(cluster).len();
        nodes.retain(|it| is_affected(it) || is_whole && members.contains(it));
        (!nodes.is_empty()).then_some(Self { nodes, moves, gone })
    }

    /// Whether no member keeps running, so that etcd starts again from one of them.
    pub fn is_whole(&self, state: &State<'_>) -> bool {
        state.members().iter().all(|it| self.nodes.contains(it))
    }

    /// What has happened. An apply stops with it.
    pub fn describe(&self, state: &State<'_>) -> Problem {
        let moved = self.nodes.iter().filter_map(|it| {
            Some(format!(
                "{} from {} to {}",
                it.name,
                state.old_address(it)?,
                it.address
            ))
        });
        match (Vec::from_iter(moved).join(", "), self.gone.join(", ")) {
            (moved, _) if !moved.is_empty() => problem(
                "kubernetes.new-address",
                format!("these machines have moved: {moved}"),
            ),
            (_, gone) if !gone.is_empty() => problem(
                "kubernetes.no-quorum",
                format!("etcd has no majority, because its members at {gone} are gone"),
            ),
            _ => problem(
                "kubernetes.unfinished-repair",
                "the repair of Kubernetes is not finished",
            ),
        }
    }

    /// Why the rebuild cannot begin.
    pub fn obstacles(&self, cluster: &Cluster<Config>, state: &State<'_>) -> Vec<Problem> {
        let mut found = state.foreign(cluster, &self.nodes);
        let is_whole = self.is_whole(state);
        for node in layout::control_planes(cluster) {
            let name = &node.name;
            if is_whole && !state.answers(node) {
                let message =
                    format!("{name} does not answer, and may have the newest data of etcd");
                let help = format!(
                    "start it, and correct its address in the cluster file; if it is gone for good, install a new machine, and run `arcus trust --replace {name}`"
                );
                found.push(problem("kubernetes.old-member", message).help(help));
            }
        }
        found.extend(
            self.gone
                .iter()
                .filter_map(|address| still_runs(cluster, state, address)),
        );
        if !is_whole {
            found.extend(other_endpoint(cluster, state));
        }
        found
    }
}

/// The members without their machine, if the others have no majority. A cluster that only grows has none.
fn gone(cluster: &Cluster<Config>, state: &State<'_>) -> Vec<String> {
    let mut left = layout::control_planes(cluster);
    let planes = left.len();
    let new = recovery::new_machines(left.clone(), |it| {
        Some(!matches!(state.standing(it), Standing::Bare { .. }))
    });
    left.retain(|it| !new.contains(it));
    let is_down = state.is_initialised() && !state.members().iter().any(|it| state.knows_nodes(it));
    if !is_down || !recovery::lacks_majority(new.len(), planes) {
        return Vec::new();
    }
    let stored = cluster.ask_one(state.leader, probe::query("stored-members", []));
    let text = stored.known().map(OutputText::text).unwrap_or_default();
    let exists = |address: &str| {
        left.iter()
            .any(|it| state.old_address(it).unwrap_or(&it.address) == address)
    };
    let gone = Vec::from_iter(text.lines().filter(|it| !exists(it)).map(String::from));
    match recovery::lacks_majority(gone.len(), gone.len() + left.len()) {
        true => gone,
        false => Vec::new(),
    }
}

fn still_runs(cluster: &Cluster<Config>, state: &State<'_>, address: &str) -> Option<Problem> {
    if cluster.nodes.iter().any(|it| it.address == address) {
        return None;
    }
    let answers = cluster.ask_node(state.leader, PORTS.map(|port| probe::reach(address, port)));
    answers.contains(&Known(Reachability::Open)).then(|| {
        let message = format!("an old control plane answers at {address}, and could form a second cluster");
        problem("kubernetes.old-member", message)
            .help("write its address into the cluster file again; or switch it off, and reinstall it before its next start")
    })
}

/// The control planes that keep running have no certificate for another address of the API.
fn other_endpoint(cluster: &Cluster<Config>, state: &State<'_>) -> Option<Problem> {
    let (old, new) = (
        layout::host_of(&state.installed.known()?.endpoint),
        state.endpoint.address,
    );
    let is_same = old.is_empty() || old == new || cluster.config.names.iter().any(|it| it == old);
    let has_begun = state
        .members()
        .iter()
        .any(|it| state.report(it).rebuild().is_some());
    let message =
        format!("the address of the API cannot become {new} while only some machines move");
    (!is_same && !has_begun).then(|| {
        problem("kubernetes.fixed", message)
            .help(format!("write {old} again, and change it after the repair"))
    })
}
