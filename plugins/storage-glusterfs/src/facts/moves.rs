//! Finds the members of the pool that need another address: machines that have moved, and two new machines in one set.

use crate::config::Config;
use crate::config::layout::{Layout, storage};
use crate::facts::{identity, server};
use arcus_sdk::{prelude::*, recovery};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

probes! {
    pub struct Facts(layout: &Layout) {
        pub hosts: Observed<Output> = ask(layout),
        uuid: Observed<Option<String>> = identity::ask_uuid(),
        pub knows_peers: Observed<bool> = server::has_entries(format!("{}/peers", server::FOLDER)),
        interfaces: Observed<Vec<NetworkInterface>> = probe::interfaces(),
    }
}

pub fn ask(layout: &Layout) -> Ask<Output> {
    probe::query("hosts", [layout.volume.as_str()])
}

impl Facts {
    /// The other words of each line that begins with this one.
    fn lines<const N: usize>(&self, word: &str) -> Vec<[String; N]> {
        let text = self.hosts.known().map(OutputText::text).unwrap_or_default();
        let words = |line: &str| {
            Vec::from_iter(
                line.strip_prefix(word)?
                    .split_whitespace()
                    .map(String::from),
            )
            .try_into()
            .ok()
        };
        text.lines().filter_map(words).collect()
    }

    pub fn has_note(&self) -> bool {
        !self.lines::<2>("move").is_empty()
    }

    pub fn has_written(&self) -> bool {
        !self.lines::<0>("written").is_empty()
    }

    /// The address of its own bricks, if it no longer has it.
    fn old_address(&self) -> Option<String> {
        let uuid = self.uuid.known()?.as_ref()?;
        let [_, host, _] = self
            .lines("brick")
            .into_iter()
            .find(|it: &[String; 3]| it[0] == *uuid)?;
        recovery::moved_from(Some(&host), &self.interfaces).map(String::from)
    }
}

/// The new address for each old one.
pub fn find(cluster: &Cluster<Config>, layout: &Layout) -> BTreeMap<String, String> {
    let nodes = storage(cluster);
    let seen = cluster.ask_each(nodes.clone(), Facts::ask(layout));
    if let Some((_, noted)) = seen.iter().find(|it| it.1.has_note()) {
        return noted
            .lines("move")
            .into_iter()
            .map(|[old, new]| (old, new))
            .collect();
    }
    let moved = nodes
        .iter()
        .filter_map(|it| Some((seen.of(it).old_address()?, it.address.clone())));
    let mut moves = BTreeMap::from_iter(moved.filter(|(old, new)| old != new));
    let bricks: Vec<[String; 3]> = seen.iter().flat_map(|it| it.1.lines("brick")).collect();
    let is_gone = |[uuid, host, _]: &&[String; 3]| {
        host.parse::<Ipv4Addr>().is_ok()
            && nodes
                .iter()
                .all(|it| it.address != *host && seen.of(it).uuid != Known(Some(uuid.clone())))
    };
    let fresh =
        recovery::new_machines(nodes.clone(), |it| seen.of(it).knows_peers.known().copied());
    // `replace-brick` needs the two other bricks of the set. So each new machine takes the place of an old one.
    for set in layout.sets() {
        let bare = Vec::from_iter(
            set.iter()
                .filter(|it| fresh.iter().any(|node| node.name == it.node)),
        );
        let is_needed =
            set.len() > bare.len().max(2) && recovery::lacks_majority(bare.len(), set.len());
        for new in bare.iter().filter(|_| is_needed) {
            let has_place = bricks
                .iter()
                .map(|it| &it[1])
                .chain(moves.values())
                .any(|it| *it == new.address);
            let old = bricks
                .iter()
                .filter(is_gone)
                .find(|it| it[2] == new.path && !moves.contains_key(&it[1]));
            if let Some([_, old, _]) = old.filter(|_| !has_place) {
                moves.insert(old.clone(), new.address.clone());
            }
        }
    }
    moves
}

pub fn describe(moves: &BTreeMap<String, String>) -> Problem {
    let all = Vec::from_iter(
        moves
            .iter()
            .map(|(old, new)| format!("from {old} to {new}")),
    );
    problem(
        "gluster.new-address",
        format!("the storage moves {}", all.join(", ")),
    )
}
