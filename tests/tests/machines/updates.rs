//! Updates of the system stop no application of `examples/kubernetes`.

use std::fs::{self, File};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::claim::Claim;
use arcus_lab::users::Users;
use arcus_lab::{World, wait_until};
use arcus_tests::{Checkout, Scenes};

const LIMIT: Duration = Duration::from_secs(1200);
const SOON: Duration = Duration::from_secs(180);
const NODES: [&str; 3] = ["k1", "k2", "k3"];
/// Writes to the disk and to the shared directory, and ends at the first error. needrestart skips it for its name.
const WRITER: &str = "systemd-run --collect --unit arcus-writer --same-dir sh -ec 'while sleep 0.2; do \
    date | dd of=lines oflag=append conv=notrunc,fsync status=none; \
    date | dd of=/srv/shared/lines oflag=append conv=notrunc,fsync status=none; touch /run/written; done'";
/// What no restart may change: the bricks, the clients of the mounts, the tunnel, and `arcus-volumes`.
const LASTING: &str = "pgrep -x glusterfsd && pgrep -f '^/usr/sbin/glusterfs .* /srv/' && \
    cat /sys/class/net/arcus-vxlan/ifindex && systemctl show -p InvocationID arcus-volumes";
const UNITS: [&str; 8] = [
    "arcus-vxlan",
    "arcus-close-storage",
    "arcus-bricks",
    "arcus-agent",
    "arcus-controller",
    "keepalived",
    "kubelet",
    "containerd",
];
const NEEDRESTART: [&str; 6] = [
    "needrestart",
    "libintl-perl",
    "libmodule-find-perl",
    "libproc-processtable-perl",
    "libsort-naturally-perl",
    "libterm-readkey-perl",
];

/// The last scenes reboot the nodes, so all pods need a controller.
pub fn scenes(world: &World, checkout: &Checkout<'_>, scenes: &mut Scenes) -> Result<()> {
    let users = Users::on(world, "k1")?;
    let claim = Claim::disk(&users, "updated", "64Mi")?;
    let mut play = |name: &str, scene: &dyn Fn() -> Result<()>| {
        scenes.play(name, || under_a_writer(&users, &claim, scene));
    };
    for unit in UNITS {
        play(&format!("{unit} restarts on all nodes at once"), &|| {
            survives(
                world,
                &format!("systemctl restart {unit} && sleep 3 && systemctl is-active {unit}"),
            )
        });
    }
    play("the storage is closed during each restart", &|| {
        let line = "(for _ in 1 2 3; do systemctl restart arcus-close-storage; done; touch /run/restarted) & \
            until rm /run/restarted 2>/dev/null; do nft list tables | grep -q arcus_storage || exit 1; done";
        survives(world, line)
    });
    play("glusterd restarts seven times on all nodes", &|| {
        survives(
            world,
            "for _ in 1 2 3 4 5 6 7; do systemctl restart glusterd || exit; sleep 1; done",
        )
    });
    play("the packages of GlusterFS are installed again", &|| {
        let packages = "glusterfs-server glusterfs-client glusterfs-common libglusterfs0";
        survives(
            world,
            &format!("apt-get -q -y install --reinstall {packages}"),
        )
    });
    play("needrestart restarts nothing of the cluster", &|| {
        needrestart_defers(world)
    });
    play("all is back, and `verify` asks for reboots", &|| {
        wait_until("all checks to pass", SOON, || {
            Ok(checkout.failing(SOON)?.is_empty())
        })?;
        need_a_reboot(checkout, &NODES)
    });
    play("`node reboot --update` updates drained nodes", &|| {
        updates_and_reboots(world, checkout)
    });
    users.node.sh("rm -f /srv/shared/lines")?;
    claim.delete()?;
    Ok(())
}

fn under_a_writer(
    users: &Users<'_>,
    claim: &Claim<'_>,
    scene: &dyn Fn() -> Result<()>,
) -> Result<()> {
    let writes = || {
        users.node.sh("rm -f /run/written")?;
        wait_until("the next write", SOON, || {
            (users.node.sh("systemctl is-active arcus-writer")).context("a write has failed")?;
            Ok(users.node.sh("test -e /run/written").is_ok())
        })
    };
    let container = || users.until("get pod updated -o jsonpath={..containerID}", |_| true);
    let before = container()?;
    claim.sh(WRITER)?;
    let result = writes().and_then(|_| scene()).and_then(|()| writes());
    users.node.sh("systemctl stop arcus-writer || :")?;
    result?;
    ensure!(container()? == before, "the pod has restarted");
    Ok(())
}

fn at_once(world: &World, line: &str) -> Result<Vec<String>> {
    std::thread::scope(|scope| {
        let threads = NODES.map(|name| scope.spawn(move || world.node(name)?.sh(line)));
        Result::from_iter(threads.map(|it| it.join().expect("no panic")))
    })
}

fn survives(world: &World, line: &str) -> Result<()> {
    let before = at_once(world, LASTING)?;
    at_once(world, line)?;
    let after = at_once(world, LASTING)?;
    ensure!(
        before == after,
        "a brick, a mount or a tunnel has ended: {before:?} became {after:?}"
    );
    Ok(())
}

/// The nodes' repository lacks it, so this machine downloads it.
fn install_needrestart(world: &World) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut apt = Command::new("apt-get");
    apt.arg("download").args(NEEDRESTART).current_dir(&folder);
    let downloaded = apt.output()?;
    ensure!(downloaded.status.success(), "{downloaded:?}");
    let unpack = "dpkg-deb --fsys-tarfile - | tar -x --keep-directory-symlink -C /";
    for package in fs::read_dir(&folder)? {
        let package = package?.path();
        for name in NODES {
            let mut shell = world.node(name)?.command("sh")?;
            shell.args(["-c", unpack]).stdin(File::open(&package)?);
            ensure!(shell.status()?.success(), "cannot unpack {package:?}");
        }
    }
    Ok(())
}

/// As on Ubuntu after an update of the C library.
fn needrestart_defers(world: &World) -> Result<()> {
    install_needrestart(world)?;
    let starts = format!(
        "systemctl show -p InvocationID glusterd {}",
        UNITS.join(" ")
    );
    let before = at_once(world, &starts)?;
    let update = "libc=$(realpath /lib/*/libc.so.6) && cp -p $libc $libc.new && mv $libc.new $libc && \
        needrestart -l -r a >/run/needrestart.log 2>&1; rm /etc/apt/apt.conf.d/*needrestart /etc/dpkg/dpkg.cfg.d/needrestart";
    survives(world, update)?;
    for said in at_once(world, "cat /run/needrestart.log")? {
        let (restarted, deferred) = said.split_once("being deferred").unwrap_or_default();
        ensure!(
            restarted.contains("journald") && deferred.contains("glusterd"),
            "{said}"
        );
    }
    ensure!(at_once(world, &starts)? == before, "a unit has restarted");
    Ok(())
}

fn need_a_reboot(checkout: &Checkout<'_>, nodes: &[&str]) -> Result<()> {
    let verified = checkout.json(&["verify"], 0, LIMIT)?;
    let checks = verified["checks"].as_array().context("no checks")?.iter();
    let checks =
        Vec::from_iter(checks.filter(|it| it["id"] == "updates" && it["result"] == "warned"));
    let named = Vec::from_iter(checks.iter().filter_map(|it| it["node"].as_str()));
    ensure!(named == nodes, "{checks:#?}");
    Ok(())
}

fn updates_and_reboots(world: &World, checkout: &Checkout<'_>) -> Result<()> {
    let words = ["node", "reboot", "--update", "--yes", "k2", "k3"];
    let nodes = [world.node("k2")?, world.node("k3")?];
    nodes[0].sh("echo 'deb file:/missing ./' >/etc/apt/sources.list.d/updates.list")?;
    checkout.run(&words, LIMIT)?.says("k2 could not download")?;
    let listed = nodes[0].kubectl("get nodes")?;
    ensure!(!listed.contains("SchedulingDisabled"), "{listed}");

    for node in &nodes {
        node.sh(include_str!("publish-updates.sh"))?;
    }
    checkout.run(&words, LIMIT)?.code(0)?;
    for node in &nodes {
        node.sh(
            "rm /etc/apt/sources.list.d/updates.list && grep SchedulingDisabled /srv/updates/node",
        )?;
        let updated = node.sh("dpkg-query -W | awk '$2 == 99 { print $1 }'")?;
        ensure!(updated == "tool\ntool-data\n", "{updated}");
    }
    need_a_reboot(checkout, &["k1"])?;
    checkout.nothing_is_left("updated", SOON)
}
