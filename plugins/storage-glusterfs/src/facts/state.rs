//! What the storage nodes and clients report before anything changes.

use crate::config::layout::{Layout, storage};
use crate::config::offers::UNIT;
use crate::config::{Config, disks, shards};
use crate::facts::identity::{self, Identity};
use crate::facts::marks;
use crate::facts::pool::{self, Peer};
use crate::facts::volume::{self, Volume, VolumeInfo};
use arcus_sdk::{DISK_DIRECTORY, prelude::*};

/// glusterd's state directory. It shows whether a node is in a pool, even if glusterd does not run.
pub const FOLDER: &str = "/var/lib/glusterd";
pub const CERTIFICATE: &str = "/etc/ssl/arcus-gluster.pem";

probes! {
    /// What a storage node reports about itself and one volume.
    pub struct ServerFacts(cluster: &Cluster<Config>, layout: &Layout, node: &Node) {
        pub os: Observed<Os> = probe::os(),
        pub mounts: Observed<Vec<Mounted>> = probe::mounts(),
        pub service: Observed<Option<ServiceFact>> = probe::service(UNIT),
        /// In the order of [`Layout::on`].
        pub bricks: Vec<Place> = Vec::from_iter(layout.on(node).map(|it| Place::ask(&it.path))),
        /// Marks of gluster on bricks, and on directories above them.
        pub marks: Vec<marks::Mark> = marks::ask(layout, node),
        /// The record that Arcus tried to create the volume. On the first node only.
        pub attempt: Observed<Option<FileFact>> = marks::ask_attempt(layout),
        /// Id of its glusterd, if it has one already.
        pub uuid: Observed<Option<String>> = identity::ask_uuid(),
        /// `None` if gluster is not installed or not running.
        pub peers: Observed<Option<Vec<Peer>>> = if_installed(pool::ask(), pool::peers),
        info: Observed<Option<VolumeInfo>> = if_installed(volume::ask(layout), |it| Some(volume::volume_info(it))),
        /// Whether the node's state directory contains this volume, peers, or any volume.
        pub knows_volume: Observed<bool> = exists(format!("{FOLDER}/vols/{}", layout.volume)),
        pub knows_peers: Observed<bool> = has_entries(format!("{FOLDER}/peers")),
        pub has_volumes: Observed<bool> = has_entries(format!("{FOLDER}/vols")),
        pub has_certificate: Observed<bool> = has_certificate(&cluster.config),
        pub disk: Option<Device> = disks::device(&cluster.config, &node.name)
            .map(|it| Device::ask(it, disks::target(&cluster.config), &disks::label(cluster, node))),
        has_unlisted_disks: bool = has_unlisted_disks(cluster),
    }

    /// The directory of a brick.
    pub struct Place(path: &str) {
        pub directory: Observed<Option<DirectoryFact>> = probe::directory(path),
        /// gluster's own directory in it.
        pub inner: Observed<Option<DirectoryFact>> = marks::ask_folder(path),
    }

    /// A disk that Arcus formats.
    pub struct Device(device: &str, target: &str, label: &str) {
        pub signatures: Observed<Output> = probe::query("signatures", [device]),
        /// Whether its mount point has files.
        pub has_files: Observed<bool> = has_entries(target.into()),
        /// The device that has its label.
        pub labelled: Observed<Output> = probe::query("labelled", [label]),
    }
}

survey! {
    struct Facts(cluster: &Cluster<Config>, layout: &Layout, users: &[&Node]) {
        servers: PerNode<ServerFacts> = survey::each_of(storage(cluster), |it| ServerFacts::ask(cluster, layout, it)),
        os: PerNode<Observed<Os>> = survey::each(users.iter().copied(), probe::os()),
        mounts: PerNode<Observed<Vec<Mounted>>> = survey::each(users.iter().copied(), probe::mounts()),
    }
}

/// A storage node with its facts.
pub struct Server<'a> {
    pub node: &'a Node,
    pub facts: ServerFacts,
}

impl std::ops::Deref for Server<'_> {
    type Target = ServerFacts;
    fn deref(&self) -> &ServerFacts {
        &self.facts
    }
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

/// A missing program is a valid answer: `None`.
fn if_installed<T: 'static>(
    query: Ask<Output>,
    parse: fn(&Output) -> Option<T>,
) -> Asks<Observed<Option<T>>> {
    query.convert(move |answer| match answer {
        Unknown(problem) if problem.code == "query.missing" => Known(None),
        answer => answer.map(|it| parse(&it)),
    })
}

pub fn exists(path: String) -> Asks<Observed<bool>> {
    probe::directory(path).convert(|it| it.map(|it| it.is_some()))
}

pub fn has_entries(path: String) -> Asks<Observed<bool>> {
    probe::directory(path).convert(|it| it.map(|it| it.is_some_and(|it| it.entries > 0)))
}

fn has_certificate(config: &Config) -> Asks<Observed<bool>> {
    let is_whole = |file: Option<FileFact>| file.is_some_and(|it| it.size_bytes > 0);
    let file = config.tls.then(|| probe::file(CERTIFICATE));
    file.convert(move |it| it.unwrap_or(Known(None)).map(is_whole))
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

/// Whether the node has a volume for disks that the cluster file does not ask for. Without the brick, it is somebody else's.
pub fn has_unlisted_disks(cluster: &Cluster<Config>) -> Asks<bool> {
    let config = &cluster.config;
    let paths = [
        format!("{FOLDER}/vols/{}", shards::volume(config)),
        shards::brick(&config.brick),
    ];
    let traces = (!shards::are_wanted(cluster)).then(|| paths.map(exists));
    traces.convert(|it| matches!(it, Some([Known(true), Known(true)])))
}

/// Refuses a cluster file that has lost the volume. The agent would not find its disks, and no fence would cover them.
pub fn unlisted_disks(config: &Config) -> Problem {
    let (name, brick) = (shards::volume(config), shards::brick(&config.brick));
    let message = format!(
        "the volume {name} exists and can have disks, so the cluster file needs `shards: true` below `glusterfs` and `disks: true` below `agent`"
    );
    problem("gluster.shards-stay", message).at("/shards").help(format!(
        "write both again; only if nobody needs the files in {DISK_DIRECTORY}: 1. on each node, remove it from /etc/fstab, run `systemctl daemon-reload`, and unmount it; 2. run `gluster volume stop {name}` and `gluster volume delete {name}`; 3. delete its bricks ({brick}); 4. run `arcus apply`"
    ))
}
