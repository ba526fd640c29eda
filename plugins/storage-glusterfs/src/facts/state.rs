//! What the storage nodes and clients report before anything changes.

use crate::config::layout::{Layout, storage};
use crate::config::{Config, shards};
use crate::facts::identity::{self, Identity};
use crate::facts::marks;
use crate::facts::pool::{self, Peer};
use crate::facts::volume::{self, Volume, VolumeInfo};
use arcus_sdk::{Batch, Got, prelude::*};

/// glusterd's state directory. It shows whether a node is in a pool, even if glusterd does not run.
pub const FOLDER: &str = "/var/lib/glusterd";
pub const UNIT: &str = "glusterd.service";

/// Observations on a storage node.
pub struct Server<'a> {
    pub node: &'a Node,
    pub os: Observed<Os>,
    pub mounts: Observed<Vec<Mounted>>,
    pub service: Observed<Option<ServiceFact>>,
    pub bricks: Vec<Observed<Option<DirectoryFact>>>,
    /// gluster's own directory `.glusterfs` in each brick.
    pub inner: Vec<Observed<Option<DirectoryFact>>>,
    /// Marks of gluster on bricks, and on directories above them.
    pub marks: Vec<marks::Mark>,
    /// The record that Arcus tried to create the volume. On the first node only.
    pub attempt: Observed<Option<FileFact>>,
    /// Id of its glusterd, if it has one already.
    pub uuid: Observed<Option<String>>,
    /// Peers that the node reports. `None` if gluster is not installed or not running.
    pub peers: Observed<Option<Vec<Peer>>>,
    /// What the node reports about the volume. `None` as above.
    info: Observed<Option<VolumeInfo>>,
    /// Whether the node's state directory contains the volume, or peers.
    pub knows_volume: Observed<bool>,
    pub knows_peers: Observed<bool>,
    /// Whether it contains any volume.
    pub has_volumes: Observed<bool>,
}

impl Server<'_> {
    /// The volume, if the node reports it.
    pub fn volume(&self) -> Option<&Volume> {
        match &self.info {
            Known(Some(VolumeInfo::Found(volume))) => Some(volume),
            _ => None,
        }
    }

    /// Peers that the node reports, if any.
    pub fn known_peers(&self) -> &[Peer] {
        match &self.peers {
            Known(Some(peers)) => peers,
            _ => &[],
        }
    }
}

/// Observations on a node that mounts the volume.
pub struct Client<'a> {
    pub node: &'a Node,
    pub os: Observed<Os>,
    pub mounts: Observed<Vec<Mounted>>,
}

/// Whether the volume exists.
#[derive(PartialEq)]
pub enum Existence {
    /// At least one node reports it.
    Exists,
    /// All nodes answered, and none has it.
    Missing,
    /// A node that might have it did not answer.
    Unknown(Problem),
}

impl Existence {
    /// For steps that must wait until it is known.
    pub fn known(&self) -> Observed<()> {
        match self {
            Existence::Exists | Existence::Missing => Known(()),
            Existence::Unknown(problem) => Unknown(problem.clone()),
        }
    }
}

/// The state of the pool, one volume and its clients.
pub struct State<'a> {
    pub layout: &'a Layout,
    /// By name.
    pub servers: Vec<Server<'a>>,
    pub clients: Vec<Client<'a>>,
    pub identity: Identity,
    pub existence: Existence,
}

impl<'a> State<'a> {
    /// Asks all nodes, in one batch. Returns a state for each volume. Fails if the cluster file has lost a volume.
    pub fn observe(
        cluster: &'a Cluster<Config>,
        layouts: &'a [Layout],
    ) -> Result<Vec<Self>, Problem> {
        let mut batch = cluster.batch();
        let asked = Vec::from_iter(layouts.iter().map(|it| ask(cluster, it, &mut batch)));
        let traces = batch.each(storage(cluster), shards::ask(cluster));
        let mut got = batch.send();
        shards::require_listed(&cluster.config, &got.take(traces))?;
        Ok(asked.into_iter().map(|read| read(&mut got)).collect())
    }

    fn new(
        cluster: &Cluster<Config>,
        layout: &'a Layout,
        servers: Vec<Server<'a>>,
        clients: Vec<Client<'a>>,
    ) -> Self {
        let mut identity = identify(cluster, &servers);
        if let Some(shared) = &cluster.requirements.shared {
            let mounts = clients.iter().map(|client| (client.node, &client.mounts));
            identity.resolve(cluster, layout, layout.target(shared), mounts);
        }
        State {
            layout,
            existence: existence(layout, &servers),
            servers,
            clients,
            identity,
        }
    }

    /// The observations on this storage node.
    pub fn server(&self, node: &Node) -> &Server<'a> {
        let found = self.servers.iter().find(|it| it.node.name == node.name);
        found.expect("all storage nodes were asked")
    }

    /// The node that runs the commands for the pool and the volume. A node that has the volume comes first, then one in
    /// a pool: any other node could create a second pool. Without a pool, it is the first node by name, even if it does
    /// not answer, so that later plans choose the same node.
    pub fn driver(&self) -> &Server<'a> {
        let found = self.driver_among(|_| true).or(self.servers.first());
        found.expect("a layout has storage nodes")
    }

    /// As [`State::driver`], of some nodes. `None`: none of them is in a pool.
    pub fn driver_among(&self, is_fit: impl Fn(&Server) -> bool) -> Option<&Server<'a>> {
        let shows_it: fn(&&Server) -> bool = |server| server.volume().is_some();
        let knows_it: fn(&&Server) -> bool = |server| server.knows_volume == Known(true);
        let in_pool: fn(&&Server) -> bool =
            |server| !server.known_peers().is_empty() || server.knows_peers == Known(true);
        // A node that lost its peers can still have the volume on its disk. The node with the most peers is in the
        // right pool.
        let most = |wanted: &fn(&&Server) -> bool| {
            self.servers
                .iter()
                .rev()
                .filter(|server| is_fit(server) && wanted(server))
                .max_by_key(|server| server.known_peers().len())
        };
        [shows_it, knows_it, in_pool].iter().find_map(most)
    }
}

/// Adds everything that the plan needs for a volume to the batch. The result reads the answers.
fn ask<'a>(
    cluster: &'a Cluster<Config>,
    layout: &'a Layout,
    batch: &mut Batch<'_, Config>,
) -> impl FnOnce(&mut Got) -> State<'a> + use<'a> {
    let nodes = storage(cluster);
    let users = match &cluster.requirements.shared {
        Some(shared) => cluster.named(&shared.nodes),
        None => Vec::new(),
    };

    let clients = batch.each(users.iter().copied(), (probe::os(), probe::mounts()));
    let facts = batch.each(
        nodes.iter().copied(),
        (
            probe::os(),
            probe::mounts(),
            probe::service(UNIT),
            pool::ask(),
            volume::ask(layout),
            probe::directory(format!("{FOLDER}/vols/{}", layout.volume)),
            (
                probe::directory(format!("{FOLDER}/peers")),
                probe::directory(format!("{FOLDER}/vols")),
                identity::ask(),
                marks::ask_attempt(layout),
            ),
        ),
    );
    let marks = batch.each_of(nodes.iter().map(|node| (*node, marks::ask(layout, node))));
    let mut below = |inner: &str| {
        batch.each_of(nodes.iter().map(|node| {
            let paths: Vec<_> = layout
                .on(node)
                .map(|brick| probe::directory(format!("{}{inner}", brick.path)))
                .collect();
            (*node, paths)
        }))
    };
    let (bricks, inner) = (below(""), below("/.glusterfs"));
    move |got| {
        let (clients, facts, bricks, inner, marks) = (
            got.take(clients),
            got.take(facts),
            got.take(bricks),
            got.take(inner),
            got.take(marks),
        );
        let servers = nodes.into_iter().map(|node| {
            let (os, mounts, service, peers, info, vols, state) = facts.of(node).clone();
            let (peers_directory, volumes_directory, own, attempt) = state;
            let has_entries = |look: Observed<Option<DirectoryFact>>| {
                look.map(|found| found.is_some_and(|directory| directory.entries > 0))
            };
            Server {
                node,
                os,
                mounts,
                service,
                bricks: bricks.of(node).clone(),
                inner: inner.of(node).clone(),
                marks: marks::find(layout, node, marks.of(node)),
                attempt,
                uuid: own.map(|own| own.and_then(|own| identity::uuid(&own))),
                peers: installed(peers)
                    .map(|output| output.and_then(|output| pool::peers(&output))),
                info: installed(info)
                    .map(|output| output.map(|output| volume::volume_info(&output))),
                knows_volume: vols.map(|found| found.is_some()),
                knows_peers: has_entries(peers_directory),
                has_volumes: has_entries(volumes_directory),
            }
        });
        let clients = users.into_iter().map(|node| {
            let (os, mounts) = clients.of(node).clone();
            Client { node, os, mounts }
        });
        State::new(cluster, layout, servers.collect(), clients.collect())
    }
}

/// A missing program is a valid answer: `None`.
fn installed(look: Observed<Output>) -> Observed<Option<Output>> {
    match look {
        Unknown(problem) if problem.code == "query.missing" => Known(None),
        look => look.map(Some),
    }
}

/// Finds out which storage node each name in the pool belongs to.
fn identify(cluster: &Cluster<Config>, servers: &[Server]) -> Identity {
    let uuids = servers.iter().filter_map(|server| {
        let uuid = server.uuid.known()?.clone()?;
        Some((server.node.name.as_str(), uuid))
    });
    let mut identity = Identity::new(cluster, uuids);
    for server in servers {
        identity.learn_peers(server.known_peers());
        if let Some(volume) = server.volume() {
            identity.learn_bricks(&volume.bricks);
        }
    }
    identity
}

fn existence(layout: &Layout, servers: &[Server]) -> Existence {
    if servers.iter().any(|server| server.volume().is_some()) {
        return Existence::Exists;
    }
    for server in servers {
        match (&server.knows_volume, &server.info) {
            (Unknown(problem), _) | (_, Unknown(problem)) => {
                return Existence::Unknown(problem.clone());
            }
            (Known(true), Known(Some(VolumeInfo::Missing))) | (Known(false), Known(_)) => {}
            (Known(true), Known(_)) => {
                let message = format!(
                    "glusterd answers on {}, whose disk has data of a volume {}",
                    server.node.name, layout.volume
                );
                return Existence::Unknown(problem("gluster.not-running", message));
            }
        }
    }
    Existence::Missing
}
