//! The real machine behind [`Machine`].

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::net::{IpAddr, TcpStream, UdpSocket};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_contract::outside;
use ipnet::IpNet;
use rustix::io::Errno;

use crate::config::{Config, KUBELET_PORT};
use crate::node::network::fence;
use crate::node::system::directory::Presence;
use crate::node::system::machine::{Chore, Machine, Places, Space};
use crate::node::system::{KUBELET, kernel, mounting, pause, wake};
use crate::node::volumes::{csi, disks};
use crate::state::{self, Report};

/// A program of the storage plugin. `wit/inputs.wit` describes it.
const STORAGE_FENCE: &str = "/usr/local/sbin/arcus-storage-fence";
/// Time for another node to answer.
const ANSWER: Duration = Duration::from_millis(400);

/// The machine that this program runs on.
pub struct Linux;

impl Machine for Linux {
    fn nft(&self, script: &str) -> Result<String> {
        run(["nft", "--file", "-"].map(String::from), script)
    }

    fn refuse(&self, addresses: &BTreeSet<IpAddr>) -> Result<()> {
        if Path::new(STORAGE_FENCE).exists() {
            let addresses = addresses.iter().map(IpAddr::to_string);
            run([STORAGE_FENCE.into()].into_iter().chain(addresses), "")?;
        }
        Ok(())
    }

    fn block(&self, address: IpAddr, blocks: bool) -> Result<()> {
        let verb = if blocks { "add" } else { "remove" };
        let argv = [outside::PROGRAM, verb, &address.to_string()];
        run(argv.map(String::from), "").map(drop)
    }

    fn reaches(&self, servers: &[(IpAddr, u16)]) -> bool {
        let accepts =
            |it: &(IpAddr, u16)| TcpStream::connect_timeout(&(*it).into(), ANSWER).is_ok();
        servers.iter().any(accepts)
    }

    fn connected(
        &self,
        mount: Option<&Path>,
        ranges: &[(u16, u16)],
    ) -> io::Result<BTreeSet<IpAddr>> {
        kernel::connected(&mount.map(kernel::fuse_clients).unwrap_or_default(), ranges)
    }

    fn answering(&self, nodes: &[IpAddr]) -> BTreeSet<IpAddr> {
        let answer = |node: IpAddr| {
            let error = TcpStream::connect_timeout(&(node, KUBELET_PORT).into(), ANSWER).err();
            let answers = error.is_none_or(|it| it.kind() == io::ErrorKind::ConnectionRefused);
            answers.then_some(node)
        };
        std::thread::scope(|scope| {
            let all = Vec::from_iter(nodes.iter().map(|it| scope.spawn(move || answer(*it))));
            all.into_iter().filter_map(|it| it.join().ok()?).collect()
        })
    }

    fn wake(&self, peers: &[IpNet]) -> Result<()> {
        wake::connections_to(peers)
    }

    fn perform(&self, chore: Chore, places: Places<'_>, folder: &str) -> Result<()> {
        match chore {
            Chore::Create => places.create(folder),
            Chore::Archive => places.archive(folder),
        }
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
        mounting::start(path)
    }

    fn unmount(&self, path: &Path) -> Result<()> {
        mounting::end(path)
    }

    fn ask(&self, path: &Path) -> Result<Space, Errno> {
        mounting::ask(path)
    }

    fn is_abandoned(&self, path: &Path) -> bool {
        mounting::is_abandoned(path)
    }

    fn presence(&self, config: &Config, path: &Path) -> Presence {
        mounting::presence(config, path)
    }

    fn give_up_disks(&self) -> Result<()> {
        disks::repair::give_up()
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

/// Runs a program for at most 10 s. Returns its output.
fn run(argv: impl IntoIterator<Item = String>, input: &str) -> Result<String> {
    let argv = Vec::from_iter(argv);
    let mut child = Command::new("timeout")
        .args(["--kill-after=1", "10"])
        .args(&argv)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .with_context(|| format!("cannot run {}", argv[0]))?;
    let written = child
        .stdin
        .take()
        .map(|mut it| it.write_all(input.as_bytes()));
    let output = child.wait_with_output()?;
    let printed = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "{} failed ({}): {}",
        argv[0],
        output.status,
        printed.trim()
    );
    written.transpose()?;
    Ok(String::from_utf8_lossy(&output.stdout).into())
}

/// The addresses that the kernel chooses for connections to the servers of the storage. Nothing is sent.
fn source_addresses(config: &Config) -> BTreeSet<IpAddr> {
    let source = |server: IpAddr| {
        let any = if server.is_ipv4() {
            "0.0.0.0:0"
        } else {
            "[::]:0"
        };
        let socket = UdpSocket::bind(any).ok()?;
        socket.connect((server, 1)).ok()?;
        Some(socket.local_addr().ok()?.ip())
    };
    let servers = config.nodes.iter().filter(|it| config.is_server(&it.name));
    let outside = config.outside().unwrap_or_default().iter().map(|it| it.0);
    (servers.map(|it| it.address).chain(outside))
        .filter_map(source)
        .collect()
}
