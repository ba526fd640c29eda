//! Finds the storage node of a peer, a brick or a mount. A pool that was made by hand can use any names, so the UUID of
//! glusterd decides, and then what a name resolves to.

use crate::config::Config;
use crate::config::layout::{Layout, storage};
use crate::facts::mounts;
use crate::facts::pool::{self, Peer};
use crate::facts::volume::{Listed, Volume};
use arcus_sdk::contract::facts::Fact;
use arcus_sdk::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// The UUID of a node's glusterd. The file does not exist before glusterd needs it.
pub const INFO: &str = "/var/lib/glusterd/glusterd.info";

/// Begins a volume option that ends with the host of a replaced machine. Its value is the UUID of that machine.
pub const FORMER: &str = "user.arcus.former.";

/// The probe for a node's UUID; see [`uuid`].
pub fn ask() -> Ask<Option<FileFact>> {
    probe::content(INFO, 1024)
}

pub fn ask_uuid() -> Asks<Observed<Option<String>>> {
    ask().convert(|it| it.map(|info| uuid(&info?)))
}

/// Reads the answer to [`ask`].
pub fn uuid(info: &FileFact) -> Option<String> {
    let text = info.text();
    let uuid = parse::assignments(&text, "UUID").last()?.to_owned();
    Some(uuid)
}

/// Reads the pool's `op-version` from the answer to [`ask`]. It does not rise when GlusterFS is updated.
pub fn level(info: &FileFact) -> Option<u32> {
    let text = info.text();
    let level = parse::assignments(&text, "operating-version").last()?;
    level.parse().ok()
}

/// Whether the pool is known to have a lower `op-version`.
pub fn ask_below(least: u32) -> Asks<bool> {
    ask().convert(move |info| {
        let own = info.known().and_then(|it| level(it.as_ref()?));
        own.is_some_and(|it| it < least)
    })
}

/// Names of storage nodes, by UUID and by host name or address.
#[derive(Debug, Default)]
pub struct Identity {
    uuids: BTreeMap<String, String>,
    hosts: BTreeMap<String, String>,
    /// Every storage node has a UUID of its own, so a member of the pool with another one is not in the cluster file.
    pub is_certain: bool,
    /// Hosts of replaced machines. A mount keeps such a source until it ends.
    pub former: BTreeSet<String>,
    /// Storage nodes that answered, and have no UUID.
    pub bare: BTreeSet<String>,
}

impl Identity {
    /// From the UUIDs of nodes.
    pub fn new<'a>(
        cluster: &Cluster<Config>,
        uuids: impl IntoIterator<Item = (&'a str, String)>,
    ) -> Self {
        let nodes = storage(cluster);
        let mut identity = Self::of_nodes(nodes.iter().copied());
        identity.uuids = uuids
            .into_iter()
            .map(|(node, uuid)| (uuid, node.to_owned()))
            .collect();
        identity.is_certain = identity.uuids.len() == nodes.len();
        identity
    }

    /// From names and addresses only.
    pub fn of_nodes<'a>(nodes: impl IntoIterator<Item = &'a Node>) -> Self {
        let mut identity = Self::default();
        for node in nodes {
            for host in [&node.address, &node.name] {
                identity.hosts.insert(host.clone(), node.name.clone());
            }
        }
        identity
    }

    /// From the answers to a goal's requests.
    pub fn of_case(cluster: &Cluster<Config>, case: &Case<'_>) -> Self {
        let answers = || (0..case.len()).filter_map(|place| case.raw(place));
        let uuids = answers().filter_map(|(request, answer)| match answer {
            Ok(Fact::File(Some(info))) => Some((request.node.as_str(), uuid(info)?)),
            _ => None,
        });
        let mut identity = Self::new(cluster, uuids);
        for (_, answer) in answers() {
            if let Ok(Fact::Query(output)) = answer {
                identity.learn_peers(&pool::peers(output).unwrap_or_default());
            }
        }
        identity
    }

    /// Learns names from the list of peers of a node.
    pub fn learn_peers(&mut self, peers: &[Peer]) {
        for peer in peers {
            self.learn(&peer.uuid, &peer.names);
        }
    }

    /// Learns names from the bricks and options of a volume.
    pub fn learn_volume(&mut self, volume: &Volume) {
        let options = volume.options.iter();
        let hosts = options.filter_map(|(name, _)| name.strip_prefix(FORMER));
        self.former.extend(hosts.map(String::from));
        for brick in &volume.bricks {
            self.learn(&brick.uuid, std::slice::from_ref(&brick.host));
        }
    }

    fn learn(&mut self, uuid: &str, hosts: &[String]) {
        if let Some(node) = self.uuids.get(uuid) {
            for host in hosts {
                self.hosts.insert(host.clone(), node.clone());
            }
        }
    }

    /// Asks clients that mount the volume from a host with an unknown name what it resolves to there.
    pub fn resolve<'a>(
        &mut self,
        cluster: &Cluster<Config>,
        layout: &Layout,
        path: &str,
        clients: impl IntoIterator<Item = (&'a Node, &'a Observed<Vec<Mounted>>)>,
    ) {
        let unknown: Vec<(&Node, &str)> = clients
            .into_iter()
            .filter_map(|(node, mounts)| {
                let host = mounts::server(layout, mounts.known()?.at(path)?)?;
                (!self.is_known(host) && !self.is_former(host)).then_some((node, host))
            })
            .collect();
        if unknown.is_empty() {
            return;
        }
        let asked = unknown
            .iter()
            .map(|(node, host)| (*node, probe::query("resolves", [*host])));
        let resolved = cluster.survey(survey::pairs(asked));
        for (node, host) in unknown {
            let Known(output) = resolved.of(node) else {
                continue;
            };
            let text = output.text();
            let found = text
                .lines()
                .filter_map(|line| line.split_whitespace().next())
                .find_map(|address| self.hosts.get(address).cloned());
            if let Some(found) = found {
                self.hosts.insert(host.to_owned(), found);
            }
        }
    }

    /// The storage node with this UUID, or else with one of these names.
    pub fn find(&self, uuid: &str, hosts: &[String]) -> Option<&str> {
        self.uuids
            .get(uuid)
            .or_else(|| hosts.iter().find_map(|host| self.hosts.get(host)))
            .map(String::as_str)
    }

    /// Whether a peer is this node.
    pub fn is(&self, peer: &Peer, node: &Node) -> bool {
        self.find(&peer.uuid, &peer.names) == Some(node.name.as_str())
    }

    /// The storage node that has a brick.
    pub fn keeper(&self, brick: &Listed) -> Option<&str> {
        self.find(&brick.uuid, std::slice::from_ref(&brick.host))
    }

    /// Whether this brick can be on the node: it is, or the node did not answer, and nobody knows where the brick is.
    pub fn can_keep(&self, node: &str, brick: &Listed) -> bool {
        match self.keeper(brick) {
            Some(keeper) => keeper == node,
            None => !self.bare.contains(node) && !self.uuids.values().any(|known| known == node),
        }
    }

    pub fn is_former(&self, host: &str) -> bool {
        self.former.contains(host) && !self.is_known(host)
    }

    /// Whether the host is a storage node.
    pub fn is_known(&self, host: &str) -> bool {
        self.hosts.contains_key(host)
    }
}
