//! What the storage nodes and clients report before anything changes.

use crate::config::layout::{Brick, Layout, storage};
use crate::config::{Config, sets, shards};
use crate::facts::change::Change;
use crate::facts::identity::Identity;
use crate::facts::repairs;
use crate::facts::server::{Place, Server, ServerFacts};
use crate::facts::volume::{Volume, VolumeInfo};
use arcus_sdk::{DISK_DIRECTORY, prelude::*};

survey! {
    struct Facts(cluster: &Cluster<Config>, layout: &Layout, users: &[&Node]) {
        servers: PerNode<ServerFacts> = survey::each_of(storage(cluster), |it| ServerFacts::ask(cluster, layout, it)),
        os: PerNode<Observed<Os>> = survey::each(users.iter().copied(), probe::os()),
        mounts: PerNode<Observed<Vec<Mounted>>> = survey::each(users.iter().copied(), probe::mounts()),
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
    /// `None`: there is no volume, or Arcus cannot give it the sets of the cluster file.
    pub change: Option<Change<'a>>,
}

impl<'a> State<'a> {
    /// Asks all nodes. Returns a state for each volume. Fails if the cluster file has lost a volume.
    pub fn observe(
        cluster: &'a Cluster<Config>,
        layouts: &'a [Layout],
    ) -> Result<Vec<Self>, Problem> {
        // The job of an interrupted run locks the volume. Facts that the host has prefetched can be older than its end.
        cluster.ask_each(storage(cluster), probe::query("settled", []));
        let shared = cluster.requirements.shared.as_ref();
        let users = shared.map_or(Vec::new(), |it| cluster.named(&it.nodes));
        let asked = layouts.iter().map(|it| Facts::ask(cluster, it, &users));
        let facts = cluster.survey(survey::all(asked));
        if facts[0].servers.iter().any(|(_, it)| it.has_unlisted_disks) {
            return Err(unlisted_disks(&cluster.config));
        }
        let new = |(layout, facts)| Self::new(cluster, layout, &users, facts);
        Ok(layouts.iter().zip(facts).map(new).collect())
    }

    fn new(
        cluster: &'a Cluster<Config>,
        layout: &'a Layout,
        users: &[&'a Node],
        mut facts: Facts,
    ) -> Self {
        let servers = Vec::from_iter(storage(cluster).into_iter().filter_map(|node| {
            let facts = facts.servers.remove(node)?;
            Some(Server { node, facts })
        }));
        let clients = Vec::from_iter(users.iter().filter_map(|node| {
            let (os, mounts) = (facts.os.remove(node)?, facts.mounts.remove(node)?);
            Some(Client { node, os, mounts })
        }));
        let mut identity = identify(cluster, &servers);
        if let Some(shared) = &cluster.requirements.shared {
            let mounts = clients.iter().map(|client| (client.node, &client.mounts));
            identity.resolve(cluster, layout, layout.target(shared), mounts);
        }
        let mut state = State {
            layout,
            existence: existence(layout, &servers),
            servers,
            clients,
            identity,
            change: None,
        };
        let volume = state.driver().volume();
        let change = volume.and_then(|it| Change::find(it, &state.identity, layout));
        // A node that does not answer can be the old machine under another name.
        let answers = |(_, new): &(_, &Brick)| state.place(new).0.uuid.known().is_some();
        state.change = change.filter(|it| it.moved.iter().all(answers));
        let moved = state.change.iter().flat_map(|it| &it.moved);
        state
            .identity
            .former
            .extend(moved.map(|(old, _)| old.host.clone()));
        state
    }

    /// The node of a brick of the layout, and its directory.
    pub fn place(&self, brick: &Brick) -> (&Server<'a>, &Place) {
        let found = self.servers.iter().find_map(|server| {
            let place = self.layout.on(server.node).position(|it| it == brick)?;
            Some((server, &server.bricks[place]))
        });
        found.expect("all storage nodes were asked")
    }

    /// Whether the volume has yet to get this brick.
    pub fn is_new(&self, brick: &Brick) -> bool {
        let mut new = self.change.iter().flat_map(Change::new_bricks);
        self.existence == Existence::Missing || new.any(|it| it == brick)
    }

    /// Whether the directory is a brick. gluster also leaves its mark when a command fails, but no files. An intact brick
    /// can still lack files, and only the other bricks know that.
    pub fn is_intact(&self, brick: &Brick) -> bool {
        let (server, place) = self.place(brick);
        let is_unused = matches!(&place.inner, Known(Some(it)) if it.entries == 0)
            && self.driver().volume().is_some_and(Volume::is_started);
        let record = server.repair.known().and_then(Option::as_ref);
        let reset = place.reset.known().and_then(Option::as_ref);
        server.has_mark(brick) && !is_unused && !repairs::awaits_reset(&brick.path, record, reset)
    }

    /// The bricks whose disk is unmounted, broken or new, on the nodes that answered.
    pub fn lost(&self) -> Vec<&'a Brick> {
        let answers = |brick| self.place(brick).0.os.known().is_some();
        let all = self
            .layout
            .bricks
            .iter()
            .filter(|_| self.existence == Existence::Exists);
        all.filter(|it| answers(it) && !self.is_new(it) && !self.is_intact(it))
            .collect()
    }

    /// The other bricks of its replica set.
    pub fn copies_of(&self, brick: &Brick) -> impl Iterator<Item = &'a Brick> {
        self.layout
            .set_of(brick)
            .iter()
            .filter(move |it| *it != brick)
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
                // A node that joins during an apply must not take over, because steps keep their node.
                .max_by_key(|it| (it.known_peers().len(), shows_it(it) && !it.marks.is_empty()))
        };
        [shows_it, knows_it, in_pool].iter().find_map(most)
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
        if server.uuid == Known(None) {
            identity.bare.insert(server.node.name.clone());
        }
        if let Some(volume) = server.volume() {
            identity.learn_volume(volume);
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

/// Refuses a cluster file that has lost the volume. The agent would not find its disks, and no fence would cover them.
pub fn unlisted_disks(config: &Config) -> Problem {
    let (name, brick) = (
        shards::volume(config),
        shards::brick(sets::location(config, 0).0),
    );
    let message = format!(
        "the volume {name} exists and can have disks, so the cluster file needs `shards: true` below `glusterfs` and `disks: true` below `agent`"
    );
    problem("gluster.shards-stay", message).at("/shards").help(format!(
        "write both again; only if nobody needs the files in {DISK_DIRECTORY}: 1. on each node, remove it from /etc/fstab, run `systemctl daemon-reload`, and unmount it; 2. run `gluster volume stop {name}` and `gluster volume delete {name}`; 3. delete its bricks ({brick}); 4. run `arcus apply`"
    ))
}
