//! What fences and the mount need of the operating system. The simulation replaces it with a model.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, UdpSocket};
use std::path::Path;

use anyhow::Result;
use rustix::io::Errno;

use super::{KUBELET, csi, fence, kernel, mount, pause};
use crate::config::Config;
use crate::state::{self, Report};

pub trait Machine: Sync {
    /// Runs a script of nftables as one transaction.
    fn nft(&self, script: &str) -> Result<()>;
    /// The TCP ports on which programs listen.
    fn listening(&self) -> io::Result<BTreeSet<u16>>;
    fn read_fences(&self) -> io::Result<Vec<u8>>;
    fn store_fences(&self, content: &[u8]) -> Result<()>;
    fn is_mounted(&self, path: &Path) -> bool;
    fn mount(&self, path: &Path) -> Result<()>;
    /// Also ends the storage's client.
    fn unmount(&self, path: &Path) -> Result<()>;
    fn statfs(&self, path: &Path) -> Result<(), Errno>;
    fn fuse_devices(&self) -> Vec<String>;
    /// Whether a migration keeps pods with volumes away.
    fn is_paused(&self) -> bool;
    /// Whether the kubelet still has the folder of this pod.
    fn has_pod(&self, uid: &str) -> bool;
    /// The fields of a report that depend neither on fences nor on the mount's health.
    fn report(&self, config: &Config) -> Report;
}

/// The machine that this program runs on.
pub struct Linux;

impl Machine for Linux {
    fn nft(&self, script: &str) -> Result<()> {
        fence::nft(script)
    }

    fn listening(&self) -> io::Result<BTreeSet<u16>> {
        kernel::listening()
    }

    fn read_fences(&self) -> io::Result<Vec<u8>> {
        std::fs::read(fence::path())
    }

    fn store_fences(&self, content: &[u8]) -> Result<()> {
        state::store(&fence::path(), content)
    }

    fn is_mounted(&self, path: &Path) -> bool {
        kernel::mount_at(path).is_some()
    }

    fn mount(&self, path: &Path) -> Result<()> {
        mount::start(path)
    }

    fn unmount(&self, path: &Path) -> Result<()> {
        mount::end(path)
    }

    fn statfs(&self, path: &Path) -> Result<(), Errno> {
        rustix::fs::statfs(path).map(drop)
    }

    fn fuse_devices(&self) -> Vec<String> {
        let all = kernel::mounts("self").into_iter().filter(|it| it.is_fuse);
        all.map(|it| it.device).collect()
    }

    fn is_paused(&self) -> bool {
        pause::is_paused()
    }

    fn has_pod(&self, uid: &str) -> bool {
        Path::new(KUBELET).join("pods").join(uid).exists()
    }

    fn report(&self, config: &Config) -> Report {
        let balancer = config
            .load_balancer
            .as_ref()
            .filter(|_| config.me().gateway);
        Report {
            addresses: source_addresses(config),
            registered: csi::is_registered(),
            migrated: pause::has_migrated(config),
            ports: balancer
                .map(|it| kernel::ports_at(it.address))
                .unwrap_or_default(),
            ipvs: Path::new("/sys/class/net/kube-ipvs0").exists(),
            ..Report::default()
        }
    }
}

/// The addresses that the kernel chooses for connections to the servers of the storage. Nothing is sent.
fn source_addresses(config: &Config) -> BTreeSet<IpAddr> {
    let source = |server: IpAddr| {
        let socket = UdpSocket::bind("0.0.0.0:0").ok()?;
        socket.connect((server, 1)).ok()?;
        Some(socket.local_addr().ok()?.ip())
    };
    let servers = config.nodes.iter().filter(|it| config.is_server(&it.name));
    servers
        .filter_map(|server| source(server.address))
        .collect()
}
