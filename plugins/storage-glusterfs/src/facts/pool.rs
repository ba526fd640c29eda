//! The trusted storage pool: parses `gluster peer status` and compares the views of its members.

use crate::config::Config;
use crate::config::layout::storage;
use crate::facts::identity::{self, Identity};
use arcus_sdk::prelude::*;

/// Seconds for members to connect. glusterd looks up the name of each peer several times, and does nothing else
/// meanwhile. A name server that does not answer costs 10 s for each lookup.
pub const CONNECT_S: u32 = 180;

/// Why a peer is rejected, for messages.
pub const REJECTED: &str =
    "because their descriptions of a volume differ, as between versions 10 and 11";

/// A peer as another member of the pool reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// Id of its glusterd.
    pub uuid: String,
    /// Host names and addresses of the peer.
    pub names: Vec<String>,
    /// `Peer in Cluster (Connected)` for a healthy peer.
    pub state: String,
}

impl Peer {
    /// Whether the peer is a member and reachable.
    pub fn is_connected(&self) -> bool {
        self.state == "Peer in Cluster (Connected)"
    }

    /// Whether the peer runs, but has another description of a volume.
    pub fn is_rejected(&self) -> bool {
        self.state == "Peer Rejected (Connected)"
    }
}

/// How many of a node's peers it rejects, and is rejected by.
pub fn rejections(peers: &[Peer]) -> usize {
    peers.iter().filter(|it| it.is_rejected()).count()
}

/// The node that the pool rejects: the first one with the most [`rejections`].
pub fn rejected<'a>(all: impl DoubleEndedIterator<Item = (&'a Node, usize)>) -> Option<&'a Node> {
    let worst = all.rev().max_by_key(|it| it.1)?;
    (worst.1 > 0).then_some(worst.0)
}

/// The probe for a node's peers.
pub fn ask() -> Ask<Output> {
    probe::query("peers", [])
}

/// The same probe for all storage nodes, `driver` first, and the probe for their UUIDs.
pub fn ask_all(cluster: &Cluster<Config>, driver: &Node) -> Vec<Request> {
    let others = storage(cluster)
        .into_iter()
        .filter(|node| node.name != driver.name);
    let mut requests = ask().on_each(std::iter::once(driver).chain(others));
    requests.extend(identity::ask().on_each(storage(cluster)));
    requests
}

/// Parses the list of peers. `None` if glusterd does not answer.
pub fn peers(output: &Output) -> Option<Vec<Peer>> {
    let text = output.text();
    if !output.is_ok() || !text.contains("Number of Peers:") {
        return None;
    }
    let mut peers: Vec<Peer> = Vec::new();
    let mut others = false;
    for line in text.lines().map(str::trim) {
        if let Some(name) = line.strip_prefix("Hostname:") {
            peers.push(Peer {
                uuid: String::new(),
                names: vec![name.trim().into()],
                state: String::new(),
            });
            others = false;
        } else if let Some(peer) = peers.last_mut() {
            if let Some(uuid) = line.strip_prefix("Uuid:") {
                peer.uuid = uuid.trim().into();
            } else if let Some(state) = line.strip_prefix("State:") {
                peer.state = state.trim().into();
            } else if line == "Other names:" {
                others = true;
            } else if line.is_empty() {
                others = false;
            } else if others {
                peer.names.push(line.into());
            }
        }
    }
    Some(peers)
}

/// The first line of a failed gluster command.
pub fn error_line(output: &Output) -> String {
    let words = format!("{} {}", output.text().trim(), output.error_text().trim());
    let first = words.trim().lines().next().unwrap_or_default().to_owned();
    if first.is_empty() {
        format!("gluster exited with status {}", output.status)
    } else {
        first
    }
}

/// How many nodes of its pool a node with these peers is connected to, and how many there are, both with itself.
pub fn connected(peers: &[Peer]) -> (usize, usize) {
    let connected = peers.iter().filter(|peer| peer.is_connected()).count();
    (1 + connected, 1 + peers.len())
}

/// Whether a node with these peers is connected to more than half of its pool.
pub fn has_majority(peers: &[Peer]) -> bool {
    let (seen, all) = connected(peers);
    seen * 2 > all
}

/// Checks that the node and the driver's connected peers are connected to each other. The first view is the driver's.
pub fn all_see(identity: &Identity, node: &Node, said: &[(&Node, &Output)]) -> Result<(), String> {
    let mut views: Vec<(&str, Vec<Peer>)> = said
        .iter()
        .filter_map(|(of, output)| Some((of.name.as_str(), peers(output)?)))
        .collect();
    let Some((driver, own)) = views.first().cloned() else {
        return Ok(());
    };
    views.retain(|(of, _)| *of == driver || sees(identity, &own, of).is_ok());
    see_each_other(identity, &node.name, &views)
}

/// Checks that `node` and each other node of `views` are connected in both directions. A view is a node with its peers.
pub fn see_each_other(
    identity: &Identity,
    node: &str,
    views: &[(&str, Vec<Peer>)],
) -> Result<(), String> {
    for (one, peers) in views {
        for (other, _) in views {
            if one != other && [*one, *other].contains(&node) {
                sees(identity, peers, other)
                    .map_err(|state| format!("{one} and {other} are not connected yet: {state}"))?;
            }
        }
    }
    Ok(())
}

/// Checks that the node is a connected peer. The error is its state.
fn sees<'p>(identity: &Identity, peers: &'p [Peer], node: &str) -> Result<(), &'p str> {
    let is_node = |it: &&Peer| identity.find(&it.uuid, &it.names) == Some(node);
    match peers
        .iter()
        .filter(is_node)
        .max_by_key(|it| it.is_connected())
    {
        Some(peer) if peer.is_connected() => Ok(()),
        Some(peer) => Err(&peer.state),
        None => Err("not a peer"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn output(status: i32, stdout: &str, stderr: &str) -> Output {
        Output {
            status,
            stdout: stdout.into(),
            stderr: stderr.into(),
            truncated: false,
        }
    }

    #[test]
    fn parses_peers_of_gluster_10() {
        let text = "Number of Peers: 2\n\nHostname: 10.99.0.32\nUuid: 8fcf4ee1-85f0-4bd8-a616-fe10ad08791f\nState: Peer in Cluster (Disconnected)\n\
                    Other names:\nstorage02\nstorage02.lan\n\nHostname: 10.99.0.33\nUuid: cfd68eef-8c8f-4c57-b6ac-55d10481f0ec\nState: Peer in Cluster (Connected)\n";
        let peers = peers(&output(0, text, "")).unwrap();
        assert_eq!(peers[0].names, ["10.99.0.32", "storage02", "storage02.lan"]);
        assert_eq!(peers[1].uuid, "cfd68eef-8c8f-4c57-b6ac-55d10481f0ec");
        assert_eq!(
            peers.iter().map(Peer::is_connected).collect::<Vec<_>>(),
            [false, true]
        );
        assert_eq!(
            super::peers(&output(0, "Number of Peers: 0\n", "")),
            Some(vec![])
        );
        let rejected = text.replace("Peer in Cluster (Connected)", "Peer Rejected (Connected)");
        assert!(
            super::peers(&output(0, &rejected, ""))
                .unwrap()
                .iter()
                .all(|peer| !peer.is_connected())
        );
    }

    #[test]
    fn stopped_daemon_has_no_peers() {
        let down = output(
            1,
            "",
            "Connection failed. Please check if gluster daemon is operational.\n",
        );
        assert_eq!(peers(&down), None);
        assert_eq!(
            error_line(&down),
            "Connection failed. Please check if gluster daemon is operational."
        );
        assert_eq!(
            error_line(&output(7, "", "")),
            "gluster exited with status 7"
        );
    }

    #[test]
    fn node_connected_only_to_the_driver_has_not_joined() {
        let node = |number: usize| Node {
            name: format!("storage0{number}"),
            address: format!("10.99.0.3{number}"),
            roles: vec!["storage".into()],
            labels: vec![],
        };
        let nodes: Vec<Node> = (1..=3).map(node).collect();
        let identity = Identity::of_nodes(&nodes);
        let peer = |number: usize, word: &str| {
            format!("\nHostname: 10.99.0.3{number}\nUuid: x\nState: Peer in Cluster ({word})\n")
        };
        let view =
            |peers: [String; 2]| output(0, &format!("Number of Peers: 2\n{}", peers.concat()), "");
        let (up, down) = ("Connected", "Disconnected");
        let own = view([peer(2, up), peer(3, up)]);
        let two = view([peer(1, up), peer(3, up)]);
        let pairs = |three: Output| {
            all_see(
                &identity,
                &nodes[1],
                &[(&nodes[0], &own), (&nodes[1], &two), (&nodes[2], &three)],
            )
        };
        assert_eq!(pairs(view([peer(1, up), peer(2, up)])), Ok(()));
        assert_eq!(
            pairs(view([peer(1, up), peer(2, down)])),
            Err(
                "storage03 and storage02 are not connected yet: Peer in Cluster (Disconnected)"
                    .into()
            )
        );
        let late = view([peer(1, down), peer(3, up)]);
        let found = all_see(
            &identity,
            &nodes[1],
            &[(&nodes[0], &own), (&nodes[1], &late)],
        );
        assert_eq!(
            found,
            Err(
                "storage02 and storage01 are not connected yet: Peer in Cluster (Disconnected)"
                    .into()
            )
        );
        // A node without an answer is ignored: its own step waits for it.
        assert_eq!(pairs(output(1, "", "Connection failed.")), Ok(()));
    }
}
