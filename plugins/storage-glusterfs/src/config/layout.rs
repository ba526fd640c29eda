//! The layout of each volume: its bricks, their nodes and their replica sets. It depends on the cluster file only, not
//! on the order of nodes in it.

use crate::config::options::{self, HEAL_OPTION};
use crate::config::{Config, sets, shards};
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// A directory on a node that stores files of the volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Brick {
    /// Name of the node.
    pub node: String,
    /// Address of the node.
    pub address: String,
    /// Absolute path.
    pub path: String,
    /// Whether it stores only file names.
    pub arbiter: bool,
    /// The disk that Arcus formats for it.
    pub device: Option<String>,
}

impl Brick {
    /// `ADDRESS:PATH`, as for `gluster volume create`.
    pub fn word(&self) -> String {
        format!("{}:{}", self.address, self.path)
    }
}

/// Begins the ids of steps and checks for the volume of disks.
const DISKS_PREFIX: &str = "disks-";

/// What a volume is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// The shared directory.
    Shared,
    /// The agent's disks, in shards.
    Disks,
}

/// A volume, with its bricks in the order of `gluster volume create`, one replica set after the other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Layout {
    /// Name of the volume.
    pub volume: String,
    pub purpose: Purpose,
    pub bricks: Vec<Brick>,
    /// Number of bricks in a replica set, including the arbiter.
    pub replica: usize,
    /// Whether the last brick of every set is an arbiter.
    pub arbiter: bool,
    /// Whether the cluster file asks for a fast failover.
    pub fast: bool,
    /// See [`has_fences`].
    pub fences: bool,
    /// Whether files of the volume hold file systems.
    pub disks: bool,
}

/// All volumes, that of the shared directory first; or every mistake that the cluster file shows.
pub fn read(cluster: &Cluster<Config>) -> Result<Vec<Layout>, Vec<Problem>> {
    let mut problems = options::mistakes(&cluster.config);
    problems.extend(options::access_mistake(cluster));
    if shards::are_wanted(cluster) {
        problems.extend(shards::mistakes(&cluster.config));
    }
    for (pointer, path) in cluster.config.bricks() {
        if path.split('/').any(|part| part == "." || part == "..") {
            let message = format!("the path of the brick, {path}, contains `.` or `..`");
            let help = "write it without `.` and `..`";
            problems.push(
                problem("gluster.brick-path", message)
                    .at(pointer)
                    .help(help),
            );
        }
    }
    for node in cluster.role("storage") {
        if node.address.contains(':') {
            let message = format!(
                "{} has the IPv6 address {}, but bricks need IPv4",
                node.name, node.address
            );
            problems.push(
                problem("gluster.ipv6", message).help("give the storage nodes IPv4 addresses"),
            );
        }
    }
    match Layout::of(cluster) {
        Ok(first) if problems.is_empty() => {
            let second =
                shards::are_wanted(cluster).then(|| first.clone().for_disks(&cluster.config));
            Ok([first].into_iter().chain(second).collect())
        }
        Ok(_) => Err(problems),
        Err(problem) => {
            problems.push(problem);
            Err(problems)
        }
    }
}

/// Whether an agent can fence nodes. `failover: fast` always selects one.
pub fn has_fences(cluster: &Cluster<Config>) -> bool {
    cluster.fast_failover || cluster.offers.agent.is_some()
}

impl Layout {
    /// The volume of the shared directory.
    pub fn of(cluster: &Cluster<Config>) -> Result<Self, Problem> {
        let sets = sets::of(cluster)?;
        Ok(Layout {
            volume: cluster.config.volume.clone(),
            purpose: Purpose::Shared,
            bricks: sets.concat(),
            replica: sets[0].len(),
            arbiter: cluster.config.arbiter.is_some(),
            fast: cluster.fast_failover,
            fences: has_fences(cluster),
            disks: cluster.offers.agent.as_ref().is_some_and(|it| it.disks),
        })
    }

    /// The volume of disks, with the same nodes and replica sets. So one fence and one quorum hold for both.
    fn for_disks(mut self, config: &Config) -> Self {
        (self.volume, self.purpose) = (shards::volume(config), Purpose::Disks);
        for brick in &mut self.bricks {
            (brick.path, brick.device) = (shards::brick(&brick.path), None);
        }
        self
    }

    /// The volume that a goal is about.
    pub fn of_case(cluster: &Cluster<Config>, case: &Case<'_>) -> Result<Self, Problem> {
        let first = Self::of(cluster)?;
        Ok(match case.verb().starts_with(DISKS_PREFIX) {
            true => first.for_disks(&cluster.config),
            false => first,
        })
    }

    /// The verb of a step, or the id of a check, for this volume.
    pub fn id(&self, word: &str) -> String {
        match self.purpose {
            Purpose::Shared => word.into(),
            Purpose::Disks => format!("{DISKS_PREFIX}{word}"),
        }
    }

    /// Where the nodes of the shared directory mount this volume.
    pub fn target<'s>(&self, shared: &'s SharedDirectory) -> &'s str {
        match self.purpose {
            Purpose::Shared => &shared.path,
            Purpose::Disks => arcus_sdk::DISK_DIRECTORY,
        }
    }

    /// Whether a set keeps a majority when it loses a node.
    pub fn has_majority(&self) -> bool {
        self.replica > 2
    }

    /// All options that the volume should have.
    pub fn options(&self, config: &Config) -> BTreeMap<String, String> {
        let usual = (HEAL_OPTION.to_owned(), options::HEAL_TIMEOUT.to_string());
        let is_sharded = self.purpose == Purpose::Disks;
        let given = config
            .options
            .iter()
            .filter(|(name, _)| !(is_sharded && shards::is_option(name)))
            .map(|(name, value)| (name.clone(), value.word()));
        let own = options::own_options(config, self.has_majority())
            .into_iter()
            .map(|(name, value, _)| (name.to_owned(), value));
        let tables = [
            (self.fast, &options::FAST[..]),
            (self.fences, &[options::FOR_FENCES]),
            (self.disks, &options::FOR_DISKS),
            (is_sharded, shards::OPTIONS),
        ];
        let defaults = tables
            .into_iter()
            .filter(|(applies, _)| *applies)
            .flat_map(|(_, table)| table)
            .map(|&(name, value)| (name.to_owned(), value.to_owned()));
        defaults.chain([usual]).chain(given).chain(own).collect()
    }

    /// The type in the output of `gluster volume info`.
    pub fn kind(&self) -> &'static str {
        if self.bricks.len() > self.replica {
            "Distributed-Replicate"
        } else {
            "Replicate"
        }
    }

    /// The number of bricks in the output of `gluster volume info`, e.g. `1 x (2 + 1) = 3`.
    pub fn number(&self) -> String {
        let (sets, all) = (self.bricks.len() / self.replica, self.bricks.len());
        if self.arbiter {
            format!("{sets} x (2 + 1) = {all}")
        } else {
            format!("{sets} x {} = {all}", self.replica)
        }
    }

    /// The replica sets. The bricks of a set have the same files.
    pub fn sets(&self) -> impl Iterator<Item = &[Brick]> {
        self.bricks.chunks(self.replica)
    }

    /// The replica set of this brick, including itself.
    pub fn set_of(&self, brick: &Brick) -> &[Brick] {
        let own = self.sets().find(|set| set.contains(brick));
        own.unwrap_or_default()
    }

    /// The bricks of this node.
    pub fn on<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = &'a Brick> {
        self.bricks.iter().filter(|brick| brick.node == node.name)
    }

    /// The command that creates the volume. `force` skips gluster's checks for bricks on the system disk and for marks
    /// of an earlier attempt. The plan makes both checks itself.
    pub fn create(&self, force: bool) -> Vec<String> {
        let replica = self.replica.to_string();
        let mut argv = gluster(&["volume", "create", &self.volume, "replica", &replica]);
        if self.arbiter {
            argv.extend(["arbiter".to_owned(), "1".into()]);
        }
        argv.extend(self.bricks.iter().map(Brick::word));
        if force {
            argv.push("force".into());
        }
        argv
    }

    /// Addresses of the nodes that clients ask for the volume's layout, in this order. The arbiter is last because it
    /// is usually the weakest machine.
    pub fn servers(&self) -> Vec<&str> {
        let mut servers: Vec<&Brick> = self.bricks.iter().collect();
        servers.sort_by_key(|brick| (brick.arbiter, brick.node.as_str()));
        let mut addresses: Vec<&str> = Vec::new();
        for brick in servers {
            if !addresses.contains(&brick.address.as_str()) {
                addresses.push(&brick.address);
            }
        }
        addresses
    }

    /// Source and options of the mount in fstab.
    pub fn mounted(&self) -> (String, Vec<String>) {
        let servers = self.servers();
        let (first, others) = servers.split_first().expect("a layout has bricks");
        // `backupvolfile-server` takes only one address. One backup is enough for a set of three: two of its nodes must
        // run anyway.
        let backup = match others {
            [] => None,
            [second] | [second, _] => Some(format!("backupvolfile-server={second}")),
            more => Some(format!("backup-volfile-servers={}", more.join(":"))),
        };
        let rest = [
            "acl",
            "use-readdirp=no",
            "log-level=WARNING",
            "log-file=/var/log/gluster.log",
            "_netdev",
        ];
        (
            format!("{first}:/{}", self.volume),
            backup.into_iter().chain(rest.map(str::to_owned)).collect(),
        )
    }
}

/// Storage nodes by name, so that the order of the cluster file does not change the layout.
pub fn storage(cluster: &Cluster<Config>) -> Vec<&Node> {
    let mut nodes = cluster.role("storage");
    nodes.sort_by(|one, other| one.name.cmp(&other.name));
    nodes
}

/// The arguments of a command of GlusterFS that asks no questions.
pub fn gluster(words: &[&str]) -> Vec<String> {
    let words = ["gluster", "--mode=script"].iter().chain(words);
    words.map(ToString::to_string).collect()
}
