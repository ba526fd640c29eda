//! The facts of one storage node.

use crate::config::disks::{self, Managed};
use crate::config::layout::{Brick, Layout};
use crate::config::offers::UNIT;
use crate::config::{Config, sets, shards};
use crate::facts::description::Description;
use crate::facts::pool::{self, Peer};
use crate::facts::volume::{self, Volume, VolumeInfo};
use crate::facts::{identity, marks, repairs, room, versions};
use arcus_sdk::prelude::*;

/// glusterd's state directory. It shows whether a node is in a pool, even if glusterd does not run.
pub const FOLDER: &str = "/var/lib/glusterd";
pub const KEY: &str = "/etc/ssl/arcus-gluster.key";
pub const CERTIFICATE: &str = "/etc/ssl/arcus-gluster.pem";

probes! {
    /// What a storage node reports about itself and one volume.
    pub struct ServerFacts(cluster: &Cluster<Config>, layout: &Layout, node: &Node) {
        pub os: Observed<Os> = probe::os(),
        pub mounts: Observed<Vec<Mounted>> = probe::mounts(),
        pub service: Observed<Option<ServiceFact>> = probe::service(UNIT),
        pub version: Observed<Option<String>> = probe::package(versions::PACKAGE),
        pub description: Observed<Description> = Description::ask(),
        pub is_too_old_for_reserve: bool = room::ask_too_old(),
        pub is_before_version_5: bool = super::identity::ask_below(50_000),
        /// In the order of [`Layout::on`].
        pub bricks: Vec<Place> = Vec::from_iter(layout.on(node).map(|it| Place::ask(layout, it))),
        /// Marks of gluster on bricks, and on directories above them.
        pub marks: Vec<marks::Mark> = marks::ask(layout, node),
        /// The record that Arcus tried to create the volume. On the first node only.
        pub attempt: Observed<Option<FileFact>> = marks::ask_attempt(layout),
        /// The record of an unfinished repair.
        pub repair: Observed<Option<FileFact>> = repairs::ask_record(),
        /// Id of its glusterd, if it has one already.
        pub uuid: Observed<Option<String>> = identity::ask_uuid(),
        /// `None` if gluster is not installed or not running.
        pub peers: Observed<Option<Vec<Peer>>> = if_installed(pool::ask(), pool::peers),
        pub info: Observed<Option<VolumeInfo>> = if_installed(volume::ask(layout), |it| Some(volume::volume_info(it))),
        /// Whether the node's state directory contains this volume, peers, or any volume.
        pub knows_volume: Observed<bool> = exists(format!("{FOLDER}/vols/{}", layout.volume)),
        pub knows_peers: Observed<bool> = has_entries(format!("{FOLDER}/peers")),
        pub has_volumes: Observed<bool> = has_entries(format!("{FOLDER}/vols")),
        pub certificate: Observed<Option<FileFact>> = tls_file(&cluster.config, CERTIFICATE),
        pub key: Observed<Option<FileFact>> = tls_file(&cluster.config, KEY),
        /// In the order of [`disks::on`].
        pub disks: Vec<Device> = Vec::from_iter(disks::on(cluster, layout, node).iter().map(Device::ask)),
        pub has_unlisted_disks: bool = has_unlisted_disks(cluster),
    }

    /// The directory of a brick.
    pub struct Place(layout: &Layout, brick: &Brick) {
        pub directory: Observed<Option<DirectoryFact>> = probe::directory(&brick.path),
        /// gluster's own directory in it.
        pub inner: Observed<Option<DirectoryFact>> = marks::ask_folder(&brick.path),
        pub reset: Observed<Option<JobFact>> = repairs::ask_reset(layout, brick),
    }

    /// A disk that Arcus formats.
    pub struct Device(disk: &Managed<'_>) {
        pub signatures: Observed<Output> = probe::query("signatures", [disk.device]),
        /// Whether its mount point has files.
        pub has_files: Observed<bool> = has_entries(disk.target.into()),
        /// The device that has its label.
        pub labelled: Observed<Output> = probe::query("labelled", [disk.label.as_str()]),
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

    /// Whether it knows no pool, or has not yet got its whole place back.
    pub fn lacks_state(&self) -> bool {
        self.knows_peers == Known(false) || self.repair.is_known_and(Option::is_some)
    }

    pub fn has_mark(&self, brick: &Brick) -> bool {
        self.marks.iter().any(|mark| mark.path == brick.path)
    }

    /// Peers that the node reports, if any.
    pub fn known_peers(&self) -> &[Peer] {
        match &self.peers {
            Known(Some(peers)) => peers,
            _ => &[],
        }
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

/// An empty file counts as missing.
fn tls_file(config: &Config, path: &str) -> Asks<Observed<Option<FileFact>>> {
    let whole = |file: Option<FileFact>| file.filter(|it| it.size_bytes > 0);
    let file = config.tls.then(|| probe::file(path));
    file.convert(move |it| it.unwrap_or(Known(None)).map(whole))
}

/// Whether the node has a volume for disks that the cluster file does not ask for. Without the brick, it is somebody else's.
pub fn has_unlisted_disks(cluster: &Cluster<Config>) -> Asks<bool> {
    let config = &cluster.config;
    let paths = [
        format!("{FOLDER}/vols/{}", shards::volume(config)),
        shards::brick(sets::location(config, 0).0),
    ];
    let traces = (!shards::are_wanted(cluster)).then(|| paths.map(exists));
    traces.convert(|it| matches!(it, Some([Known(true), Known(true)])))
}
