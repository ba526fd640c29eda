//! `arcus-agent read`: asks the agents of the nodes for what a backup needs. It ends with its input.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::File;
use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use arcus_backup::reading::{Answer, Obstacle, Refusal, Request, Wanted};
use rustix::fs::Advice;
use serde::de::DeserializeOwned;

use super::clones::Cloning;
use super::joined::{self, Servers};
use super::session::{Order, Peer};
use crate::config::Config;
use crate::node::volumes::disks::header::{self, Header};
use crate::node::volumes::disks::{check, image, places};
use crate::node::volumes::folders;

/// A freeze or a pause can be too short once, on a busy node.
const TRIES: u32 = 3;

struct Reader<'a> {
    config: &'a Config,
    shared: &'a Path,
    /// By their names: the nodes of pods. `None`: it does not answer, so this backup does not wait for it again.
    writers: BTreeMap<String, Option<Peer>>,
    /// Those that have clones.
    keepers: Servers,
    /// The one that has copies.
    copier: Option<Peer>,
}

pub fn run(config: &Config) -> Result<()> {
    let mut reader = Reader {
        config,
        shared: places::shared(config)?,
        writers: BTreeMap::new(),
        keepers: Servers::default(),
        copier: None,
    };
    let _ = joined::hide_all();
    let mut answer = |line: io::Result<String>| {
        let request = serde_json::from_str(&line?)?;
        let result = reader.answer(&request);
        if result.is_err() {
            // A connection can be in the middle of an order.
            reader.writers.retain(|_, it| it.is_none());
            let _ = reader.release();
        }
        let result = serde_json::to_string(&result.map_err(|it| Refusal::of(&it)))?;
        anyhow::Ok(writeln!(io::stdout(), "{result}")?)
    };
    let ended = io::stdin().lines().try_for_each(&mut answer);
    ended.and(joined::hide_all())
}

/// Gives an order to all at once, and reads each answer.
fn ask_all<T: DeserializeOwned>(peers: &mut [(&mut Peer, Order)]) -> Result<Vec<T>> {
    let sent = Vec::from_iter(peers.iter_mut().map(|(peer, order)| peer.send(order)));
    let answers = (peers.iter_mut().zip(sent)).map(|(it, sent)| sent.and_then(|()| it.0.receive()));
    Vec::from_iter(answers).into_iter().collect()
}

/// Runs `work` while these orders stop the writers.
fn while_stopped(
    mut peers: Vec<(&mut Peer, Order)>,
    work: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let worked = ask_all(&mut peers).and_then(|stopped| {
        ensure!(
            stopped.contains(&true),
            "no container of its pods can be paused"
        );
        work()
    });
    peers.iter_mut().for_each(|it| it.1 = Order::Resume);
    worked.and(ask_all::<()>(&mut peers).map(drop))
}

fn with_tries(mut work: impl FnMut() -> Result<()>) -> Result<()> {
    let is_late = |it: &anyhow::Error| Refusal::of(it).obstacle == Some(Obstacle::TooBusy);
    (1..TRIES).fold(work(), |result, _| match result {
        Err(error) if is_late(&error) => work(),
        other => other,
    })
}

impl Reader<'_> {
    fn answer(&mut self, request: &Request) -> Result<Answer> {
        let mut answer = Answer::default();
        match request {
            Request::Stamp(volume) => answer.stamp = self.stamp(volume)?,
            Request::Clone(wanted) => answer.folder = Some(self.clone_disks(wanted)?),
            Request::CopyDisks(wanted) => self.copy_disks(wanted)?,
            Request::CopyFolder(wanted) => answer.folder = self.copy_folder(wanted)?,
            Request::Release => self.release()?,
        }
        Ok(answer)
    }

    fn connect(&self, name: &str) -> Result<Peer> {
        let silent = matches!(self.writers.get(name), Some(None));
        let member = self.config.member(name).filter(|_| !silent);
        let member = member.with_context(|| format!("the agent of {name} does not answer"))?;
        Peer::open(self.shared, name, member.address)
    }

    fn writer(&mut self, name: &str) -> Result<&mut Peer> {
        let new = (!self.writers.contains_key(name)).then(|| self.connect(name).ok());
        let peer = match self.writers.entry(name.into()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(free) => free.insert(new.flatten()),
        };
        peer.as_mut()
            .with_context(|| format!("the agent of {name} does not answer"))
    }

    /// Each of these nodes, with its order.
    fn writers(&mut self, mut orders: BTreeMap<String, Order>) -> Result<Vec<(&mut Peer, Order)>> {
        orders.keys().try_for_each(|it| self.writer(it).map(drop))?;
        let all = self.writers.iter_mut();
        Ok(all
            .filter_map(|(name, peer)| peer.as_mut().zip(orders.remove(name)))
            .collect())
    }

    fn holder(&self, volume: &str) -> Result<String> {
        image::holder(self.shared, volume).context("no node has noted that it has the disk")
    }

    /// The stamp of a disk that no node has mounted. Each mount changes its superblock.
    fn stamp_at_rest(&self, volume: &str) -> Result<Option<u64>> {
        let path = image::find(self.config, volume)?;
        folders::refresh(&path);
        let disk = File::open(path)?;
        let _ = rustix::fs::fadvise(&disk, 0, None, Advice::DontNeed);
        let _ = rustix::fs::fadvise(&disk, 0, None, Advice::Random);
        if !Header::read(&disk)?.is_at_rest() {
            return Ok(None);
        }
        let damage = check::noted_damage(&check::damage_note(self.shared, volume)?, &disk)?;
        ensure!(damage.is_none(), "the disk has errors");
        Ok(Some(u64::from_str_radix(&header::fingerprint(&disk)?, 16)?))
    }

    fn stamp(&mut self, volume: &str) -> Result<Option<u64>> {
        match self.stamp_at_rest(volume)? {
            None => self
                .writer(&self.holder(volume)?)?
                .ask(&Order::Stamp(volume.into())),
            at_rest => Ok(at_rest),
        }
    }

    /// The orders that freeze these disks.
    fn freezes<'v>(
        &self,
        volumes: impl Iterator<Item = &'v String>,
        limit_ms: u64,
    ) -> Result<BTreeMap<String, Order>> {
        let mut by_node = BTreeMap::<_, Vec<_>>::new();
        for volume in volumes {
            by_node
                .entry(self.holder(volume)?)
                .or_default()
                .push(volume.clone());
        }
        let order = |(node, volumes)| (node, Order::Freeze { volumes, limit_ms });
        Ok(by_node.into_iter().map(order).collect())
    }

    /// Those that answer. That of this node is first, so that its copies are read without the network.
    fn servers(&mut self) -> Vec<Peer> {
        let mut all = Vec::from_iter(
            self.config
                .nodes
                .iter()
                .filter(|it| self.config.is_server(&it.name)),
        );
        all.sort_by_key(|it| std::net::UdpSocket::bind((it.address, 0)).is_err());
        let mut peers = Vec::new();
        for server in all {
            match self.connect(&server.name) {
                Ok(peer) => peers.push(peer),
                Err(_) => _ = self.writers.insert(server.name.clone(), None),
            }
        }
        peers
    }

    fn clone_disks(&mut self, wanted: &Wanted) -> Result<PathBuf> {
        let place = image::place(self.config)?.context("the storage offers no clones")?;
        let mut at_rest = Vec::new();
        for volume in &wanted.volumes {
            ensure!(
                image::find(self.config, volume)?.starts_with(place),
                "the disk is in the shared directory"
            );
            at_rest.push(self.stamp_at_rest(volume)?);
        }
        let mut servers = self.servers();
        let begin = |it: &String| Cloning::begin(&mut servers, it);
        let mut clones = wanted
            .volumes
            .iter()
            .map(begin)
            .collect::<Result<Vec<_>>>()?;
        let mounted = || {
            (wanted.volumes.iter().zip(&at_rest))
                .filter(|it| it.1.is_none())
                .map(|it| it.0)
        };
        if mounted().next().is_some() {
            with_tries(|| {
                let freezes = self.freezes(mounted(), wanted.limit_ms)?;
                while_stopped(self.writers(freezes)?, || {
                    clones.iter_mut().try_for_each(|it| it.update(&mut servers))
                })
            })?;
        }
        *self.keepers.lock().expect("a panic ends the program") = servers;
        for (clone, before) in clones.into_iter().zip(at_rest) {
            let is_same = before.is_none() || before == self.stamp_at_rest(&clone.volume)?;
            ensure!(is_same, "a pod has mounted the disk meanwhile");
            let bytes = image::find(self.config, &clone.volume)?.metadata()?.len();
            joined::show(&self.keepers, clone, bytes)?;
        }
        Ok(joined::FOLDER.into())
    }

    fn copy_disks(&mut self, wanted: &Wanted) -> Result<()> {
        let freezes = |own: &Self| own.freezes(wanted.volumes.iter(), wanted.limit_ms);
        let nodes = Vec::from_iter(freezes(self)?.into_keys());
        ensure!(nodes.len() == 1, "the disks are on several nodes");
        self.copy(self.connect(&nodes[0])?, wanted, true, freezes)
            .map(drop)
    }

    fn copy_folder(&mut self, wanted: &Wanted) -> Result<Option<PathBuf>> {
        let own = Peer::open(self.shared, "this node", Ipv4Addr::LOCALHOST.into())?;
        let pause = |node: &String| {
            let (path, limit_ms) = (wanted.volumes.concat(), wanted.limit_ms);
            (node.clone(), Order::Pause { path, limit_ms })
        };
        self.copy(own, wanted, false, |_| {
            Ok(wanted.nodes.iter().map(pause).collect())
        })
    }

    /// `stops`: the orders that stop the writers. Returns the folder with the copy.
    fn copy(
        &mut self,
        mut keeper: Peer,
        wanted: &Wanted,
        are_disks: bool,
        stops: impl Fn(&Self) -> Result<BTreeMap<String, Order>>,
    ) -> Result<Option<PathBuf>> {
        let limit_ms = wanted.limit_ms;
        // Nothing is copied for a pause that cannot happen.
        self.writers(stops(self)?)?;
        with_tries(|| {
            keeper.ask::<()>(&Order::Copy {
                volumes: wanted.volumes.clone(),
                are_disks,
                kib: wanted.kib,
                limit_ms,
            })?;
            let stops = stops(self)?;
            while_stopped(self.writers(stops)?, || {
                keeper.ask(&Order::Update { limit_ms })
            })
        })?;
        let folder = keeper.ask(&Order::Finish)?;
        self.copier = Some(keeper);
        Ok(folder)
    }

    fn release(&mut self) -> Result<()> {
        let hidden = joined::hide_all();
        let keepers = std::mem::take(&mut *self.keepers.lock().expect("a panic ends the program"));
        let mut ended = (self.copier.take()).map_or(Ok(()), |mut it| it.ask(&Order::End));
        // restic has noticed each read of a clone that has failed, so a server that has gone since does not matter.
        for mut keeper in keepers {
            let refused = keeper.ask::<()>(&Order::End).err();
            ended = ended.and(refused.filter(|it| it.is::<Refusal>()).map_or(Ok(()), Err));
        }
        ended.and(hidden)
    }
}
