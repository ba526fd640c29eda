//! Machines as users bring them: with firewalls, empty disks and no time server. Arcus prepares them, and a reset
//! leaves them as they were. Also the package repositories of Kubernetes, with a real dnf.

use std::net::{Ipv4Addr, TcpStream};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::{Node, NodeSpec, System, World, wait_until};
use arcus_tests::{Checkout, Scenes, bare, firewalls};

const LIMIT: Duration = Duration::from_secs(400);
const NODES: [&str; 3] = ["s1", "s2", "s3"];

const FILE: &str = "\
cluster: { name: site, id: 3c1f8a52-6d04-4b7e-9a31-5e2d7c90b648 }
nodes:
  - { name: s1, address: 10.99.0.11, roles: [control-plane, storage, gateway] }
  - { name: s2, address: 10.99.0.12, roles: [control-plane, storage, gateway] }
  - { name: s3, address: 10.99.0.13, roles: [control-plane, storage, gateway] }
machines: { firewall: true, time-sync: true }
storage: { use: glusterfs, glusterfs: { volume: files, brick: /bricks/brick, disk: { DISKS } } }
gateway: { use: keepalived, keepalived: { vip: 10.99.0.100/24 } }
preflight: { relax: [cpu, memory, disk-size, os] }
";

/// What a reset must leave as it was. Packages leave their configuration files, users and logs.
const STATE: &str = "dpkg-query -W -f '${db:Status-Status} ${Package}\\n' | grep ^installed; cat /etc/fstab; \
    find /etc /usr/local /var/lib /run -maxdepth 3 -name '*arcus*' ! -path '/var/lib/arcus/*' ! -name arcus ! -name arcus-lab ! -path '/run/systemd/*'; \
    grep -rls Arcus /etc; pgrep -l 'gluster|keepalived|chronyd'; \
    firewall-cmd --list-all-zones; firewall-cmd --permanent --list-all-zones; ufw show added; :";

/// An empty disk of one node.
pub struct Disk(
    pub String,
    #[expect(dead_code, reason = "it deletes the file")] tempfile::NamedTempFile,
);

impl Disk {
    pub fn of(node: &Node<'_>) -> Result<Self> {
        let file = tempfile::NamedTempFile::new()?;
        file.as_file().set_len(2 << 30)?;
        let found = Command::new("losetup")
            .args(["--find", "--show"])
            .arg(file.path())
            .output()?;
        ensure!(
            found.status.success(),
            "losetup: {}",
            String::from_utf8_lossy(&found.stderr)
        );
        let disk = Disk(String::from_utf8(found.stdout)?.trim().to_owned(), file);
        let number = std::os::unix::fs::MetadataExt::rdev(&std::fs::metadata(&disk.0)?);
        let minor = rustix::fs::minor(number);
        node.sh(&format!("mknod {} b 7 {minor}", disk.0))?;
        Ok(disk)
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let _ = Command::new("losetup").args(["--detach", &self.0]).status();
    }
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long firewalls"]
fn machines_are_prepared_and_a_reset_undoes_it() -> Result<()> {
    let nodes = (11..)
        .zip(NODES)
        .map(|(last, name)| NodeSpec::new(name, Ipv4Addr::new(10, 99, 0, last)));
    let world = bare(&Vec::from_iter(nodes), |options| options)?;
    firewalls::firewalld(&world.node("s1")?)?;
    firewalls::ufw(&world.node("s2")?)?;
    let disks: Vec<Disk> = world.nodes().iter().map(Disk::of).collect::<Result<_>>()?;
    let named = NODES
        .iter()
        .zip(&disks)
        .map(|(node, disk)| format!("{node}: {}", disk.0));
    let text = FILE.replace("DISKS", &Vec::from_iter(named).join(", "));
    let site = Site {
        checkout: Checkout::from_text(&world, &text)?,
        world: &world,
        disks,
    };
    let before = site.on_each(STATE)?;
    let mut scenes = Scenes::default();
    scenes.play("a disk with a signature is refused", || {
        site.refuses_a_used_disk()
    });
    scenes.play("disks are formatted only with consent", || site.is_built());
    scenes.play("internal ports are open to the nodes only", || {
        site.is_closed_to_others()
    });
    scenes.play("the rules survive a reload, and lost ones return", || {
        site.keeps_its_rules()
    });
    scenes.play("an address that another program removes returns", || {
        site.keeps_its_address()
    });
    scenes.play(
        "an interrupted reset continues, and leaves the machines as they were",
        || {
            site.is_reset()?;
            for (before, after) in before.iter().zip(site.on_each(STATE)?) {
                let lacks = |one: &str, other: &str| {
                    Vec::from_iter(
                        one.lines()
                            .filter(|it| !other.lines().any(|own| own == *it)),
                    )
                    .join("\n")
                };
                ensure!(
                    *before == after,
                    "new:\n{}\ngone:\n{}",
                    lacks(&after, before),
                    lacks(before, &after)
                );
            }
            Ok(())
        },
    );
    scenes.play("the next apply finds the old files", || {
        site.has_its_files()
    });
    scenes.play("files are deleted only with their own consent", || {
        site.loses_its_files()
    });
    scenes.end();
    drop(site);
    world.stop()
}

struct Site<'w> {
    checkout: Checkout<'w>,
    world: &'w World,
    disks: Vec<Disk>,
}

impl Site<'_> {
    fn on_each(&self, script: &str) -> Result<Vec<String>> {
        self.world
            .nodes()
            .iter()
            .map(|node| node.sh(script))
            .collect()
    }

    /// Runs a command in the volume.
    fn in_volume(&self, node: &str, script: &str) -> Result<String> {
        self.world.node(node)?.sh(&format!(
            "mount -t glusterfs 10.99.0.11:/files /mnt && (cd /mnt && {script}) && umount /mnt"
        ))
    }

    fn refuses_a_used_disk(&self) -> Result<()> {
        let (node, disk) = (self.world.node("s3")?, &self.disks[2].0);
        node.sh(&format!("mkfs.ext4 -q {disk}"))?;
        let refused = self.checkout.run(&["apply", "--yes"], LIMIT);
        node.sh(&format!("wipefs --all {disk} | grep ext4"))?;
        refused?
            .code(3)?
            .says("it is not empty, but has the signature ext4")
            .map(drop)
    }

    fn is_built(&self) -> Result<()> {
        let risks = NODES
            .iter()
            .zip(&self.disks)
            .map(|(node, disk)| format!("data-loss:{node}:{}", &disk.0["/dev/".len()..]));
        let risks = Vec::from_iter(risks);
        self.checkout
            .run(&["apply", "--yes"], LIMIT)?
            .code(2)?
            .says(&risks[0])?;
        self.checkout
            .converged(&["--accept", &risks.join(",")], LIMIT)?;
        self.on_each("grep '^LABEL=.* /bricks xfs .*nofail' /etc/fstab && mountpoint /bricks")?;
        self.in_volume("s3", "echo kept > file")?;
        self.on_each("grep kept /bricks/brick/file").map(drop)
    }

    fn is_closed_to_others(&self) -> Result<()> {
        for node in NODES {
            let address = (self.world.node(node)?.address(), 24007).into();
            let connect = || TcpStream::connect_timeout(&address, Duration::from_secs(2)).is_ok();
            ensure!(!self.world.in_network(connect)?, "port 24007 of {node}");
        }
        Ok(())
    }

    fn keeps_its_rules(&self) -> Result<()> {
        let (s1, s2) = (self.world.node("s1")?, self.world.node("s2")?);
        s1.sh("firewall-cmd --reload")?;
        s2.sh("ufw reload")?;
        self.checkout.run(&["verify"], LIMIT)?.code(0)?;
        s1.sh("firewall-cmd --permanent --remove-rich-rule=\"$(firewall-cmd --list-rich-rules | head -n 1)\"")?;
        s2.sh("ufw delete allow from 10.99.0.13 to any port 24007 proto tcp")?;
        let failing = self.checkout.failing(LIMIT)?;
        ensure!(failing == ["firewall@s1", "firewall@s2"], "{failing:?}");
        self.checkout.converged(&[], LIMIT)
    }

    /// `ip` stands in for a restart of systemd-networkd, which removes the addresses that it did not add.
    fn keeps_its_address(&self) -> Result<()> {
        let holder = || {
            let has = |node: &Node<'_>| node.sh("ip -4 address | grep -q 10.99.0.100/").is_ok();
            self.world.nodes().into_iter().find(has)
        };
        wait_until("the address", LIMIT, || Ok(holder().is_some()))?;
        let first = holder().context("the address has gone")?;
        first.sh("ip address delete 10.99.0.100/24 dev eth0")?;
        let took = wait_until("its return", LIMIT, || Ok(holder().is_some()))?;
        eprintln!("          it is back after {took:.1?}");
        self.checkout.run(&["verify"], LIMIT)?.code(0).map(drop)
    }

    fn is_reset(&self) -> Result<()> {
        self.checkout
            .run(&["reset", "--yes"], LIMIT)?
            .code(2)?
            .says("--accept data-loss:site")?;
        let reset = ["reset", "--yes", "--accept", "data-loss:site"];
        let mut first = self.checkout.start(&reset)?;
        first.says("begin   remove the packages", LIMIT)?;
        first.kill()?;
        self.checkout.run(&reset, LIMIT)?.code(0)?;
        self.checkout
            .run(&reset, LIMIT)?
            .code(0)?
            .says("nothing to remove")
            .map(drop)
    }

    fn has_its_files(&self) -> Result<()> {
        self.checkout.converged(&[], LIMIT)?;
        self.in_volume("s2", "grep kept file").map(drop)
    }

    fn loses_its_files(&self) -> Result<()> {
        let reset = [
            "reset",
            "--delete-data",
            "--yes",
            "--accept",
            "data-loss:site",
        ];
        self.checkout
            .run(&reset, LIMIT)?
            .code(2)?
            .says("--accept data-loss:files")?;
        self.checkout
            .run(
                &[&reset[..], &["--accept", "data-loss:files"]].concat(),
                LIMIT,
            )?
            .code(0)?;
        for (node, disk) in self.world.nodes().iter().zip(&self.disks) {
            let left = node.sh(&format!(
                "mount {} /mnt && ls -A /mnt && umount /mnt",
                disk.0
            ))?;
            ensure!(left.is_empty(), "the disk of {} has {left}", node.name());
        }
        Ok(())
    }
}

/// The packages have upstream's names and versions, but no programs, so the apply ends at containerd.
#[test]
#[ignore = "needs root and time: cargo xtask test --long firewalls"]
fn dnf_finds_the_revision_in_a_signed_repository() -> Result<()> {
    const FILE: &str = "\
cluster: { name: rpm, id: 7a40c6e3-91b2-4f58-8d07-2c5e9b1f3a64 }
nodes: [{ name: k1, address: 10.99.0.11, roles: [control-plane, worker] }]
kubernetes: { use: kubeadm, kubeadm: { version: 1.34.3, region: china } }
";
    let spec = NodeSpec::new("k1", Ipv4Addr::new(10, 99, 0, 11)).like(System::El7);
    let world = bare(&[spec], |options| options)?;
    let (checkout, node) = (Checkout::from_text(&world, FILE)?, world.node("k1")?);
    let ended = checkout
        .run(&["apply", "--yes", "--no-preflight"], LIMIT)?
        .code(1)?;
    // A system update must not take the newer version, which the repository has too.
    let found = node.sh(
        "yum -y -q update && rpm -q kubeadm kubelet kubectl containerd.io && rpm -q gpg-pubkey",
    );
    let found = found.with_context(|| ended.stderr.clone())?;
    ensure!(found.matches("-1.34.3-150500.1.1.").count() == 3, "{found}");
    node.sh("grep -x baseurl=https://mirrors.aliyun.com/kubernetes-new/core/stable/v1.34/rpm/ /etc/yum.repos.d/arcus-kubeadm.repo")?;
    world.stop()
}
