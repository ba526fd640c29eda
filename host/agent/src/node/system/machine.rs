//! What fences and the mount need of the operating system. The simulation replaces it with a model.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::path::Path;

use anyhow::Result;
use ipnet::IpNet;
use rustix::io::Errno;

use super::directory::Presence;
use crate::config::Config;
use crate::state::Report;

/// In bytes.
#[derive(Clone, Copy, Default)]
pub struct Space {
    pub size: u64,
    pub free: u64,
}

/// What the controller asks one node to do with the folder of a volume.
#[derive(Clone, Copy)]
pub enum Chore {
    Create,
    Archive,
}

/// The mounted directories that can have a volume.
#[derive(Clone, Copy)]
pub struct Places<'a> {
    pub shared: &'a Path,
    pub disks: Option<&'a Path>,
}

pub trait Machine: Sync {
    /// Runs a script of nftables as one transaction. Returns its output.
    fn nft(&self, script: &str) -> Result<String>;
    /// Lets the server of the storage itself refuse these addresses, and no others.
    fn refuse(&self, addresses: &BTreeSet<IpAddr>) -> Result<()>;
    /// Lets a storage outside the cluster block this address, or unblock it.
    fn block(&self, address: IpAddr, blocks: bool) -> Result<()>;
    /// Whether one of these servers accepts a connection.
    fn reaches(&self, servers: &[(IpAddr, u16)]) -> bool;
    /// The addresses to which the client of this mount has a connection, at a port in one of these ranges. Without a
    /// mount, all connections of this machine count.
    fn connected(
        &self,
        mount: Option<&Path>,
        ranges: &[(u16, u16)],
    ) -> io::Result<BTreeSet<IpAddr>>;
    /// Those of these nodes that accept or refuse a connection.
    fn answering(&self, nodes: &[IpAddr]) -> BTreeSet<IpAddr>;
    /// Makes each open TCP connection to these addresses send a packet, also those of pods.
    fn wake(&self, peers: &[IpNet]) -> Result<()>;
    fn perform(&self, chore: Chore, places: Places<'_>, folder: &str) -> Result<()>;
    /// The TCP ports on which programs listen.
    fn listening(&self) -> io::Result<BTreeSet<u16>>;
    fn read_fences(&self) -> io::Result<Vec<u8>>;
    fn store_fences(&self, content: &[u8]) -> Result<()>;
    fn is_mounted(&self, path: &Path) -> bool;
    fn mount(&self, path: &Path) -> Result<()>;
    /// Also ends the storage's client.
    fn unmount(&self, path: &Path) -> Result<()>;
    /// Fails with `ENOTCONN` if the client has died, or reaches too few servers to write; with `ESHUTDOWN` if the
    /// storage has thrown it out.
    fn ask(&self, path: &Path) -> Result<Space, Errno>;
    /// Whether the client of this mount has died.
    fn is_abandoned(&self, path: &Path) -> bool;
    fn presence(&self, config: &Config, path: &Path) -> Presence;
    /// The present pods never get their disks again.
    fn give_up_disks(&self) -> Result<()>;
    fn fuse_devices(&self) -> Vec<String>;
    /// Whether a migration keeps pods with volumes away.
    fn is_paused(&self) -> bool;
    /// Whether the kubelet still has the folder of this pod.
    fn has_pod(&self, uid: &str) -> bool;
    /// The fields of a report that depend neither on fences nor on the mount's health.
    fn report(&self, config: &Config) -> Report;
}
