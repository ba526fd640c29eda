//! Real GlusterFS grows and is repaired from the cluster file, under a writer. Each run is killed once.

pub mod kubernetes;

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::{Node, NodeSpec, World, wait_until};
use arcus_tests::{Checkout, bare, component, relaxed, stage};

use crate::machines::prepared::Disk;

const LIMIT: Duration = Duration::from_secs(600);
const APPLY: &str = "apply --yes --no-verify --no-preflight";
const WRITER: &str = include_str!("growth/writer.py");
const CLUSTER: &str = "\
cluster: { name: growing, id: 5b0c7e1a-92d4-4c68-a3f7-1e8d6b2c4a90 }
ssh: { user: root }
nodes:
  - { name: app, address: 10.99.0.21, roles: [manage] }
  - { name: s1, address: 10.99.0.31, roles: [storage] }
  - { name: s2, address: 10.99.0.32, roles: [storage, compute] }
  - { name: s3, address: 10.99.0.33, roles: [storage] }
machines: { close-storage: true }
storage:
  use: glusterfs
  glusterfs:
    brick: /data/brick
    ping-timeout: 5
    options: { cluster.heal-timeout: 5 }
platform: { use: shelf }
plugins: { platform-shelf: ./shelf.wasm }
";

#[test]
#[ignore = "needs root and time: cargo xtask test --long second-year"]
fn the_storage_grows_and_is_repaired_under_a_writer() -> Result<()> {
    let shelf = component("tests/shelf-plugin")?;
    let node = |name: &str, last| NodeSpec::new(name, Ipv4Addr::new(10, 99, 0, last));
    let mut nodes = vec![node("app", 21)];
    nodes.extend((1..=7).map(|it| node(&format!("s{it}"), 30 + it).role("storage")));
    let world = bare(&nodes, |options| options)?;
    let operator = Checkout::from_text(&world, &format!("{CLUSTER}{}", relaxed(&[])))?;
    operator.approve("platform-shelf", &shelf)?;
    stage("build the cluster", || run(&operator, APPLY))?;
    let disk = |name| Disk::of(&world.node(name)?);
    let disks = [disk("s2")?, disk("s3")?, disk("s4")?];
    let (app, reader) = (world.node("app")?, world.node("s2")?);
    under_a_writer(&app, &reader, "/grdata/log", 4096, || {
        stage("a shutdown ends the bricks before the network", || {
            ends_bricks_in_order(&world, &world.node("s1")?)
        })?;
        stage("a node with another address replaces the first", || {
            replaces_a_node(&world, &operator)
        })?;
        stage("each node gets a second disk", || {
            adds_disks(&world, &operator, &disks)
        })?;
        stage("an empty disk replaces a broken one", || {
            replaces_a_disk(&reader, &operator, &disks[0])
        })?;
        stage("three more nodes", || adds_nodes(&world, &operator))?;
        stage("the file describes a set that was added by hand", || {
            describes_a_set(&world, &operator)
        })
    })?;
    app.sh("systemctl restart grdata.mount && grep -q '^10.99.0.32:/data /grdata' /proc/mounts")?;
    operator.converged(&[], LIMIT)?;
    world.stop()
}

/// Also bricks that have survived a restart of glusterd. The witness stops after glusterd, and before the network.
fn ends_bricks_in_order(world: &World, node: &Node<'_>) -> Result<()> {
    node.sh("systemctl restart glusterd && pgrep -x glusterfsd && \
        systemd-run --unit witness --remain-after-exit -p Before=glusterd.service -p After=network.target \
        -p 'ExecStop=/bin/sh -c \"pgrep -cx glusterfsd >/root/bricks-left\"' true")?;
    node.exec(["systemctl", "reboot"])?;
    let is_back = "! test -e /run/systemd/transient/witness.service && systemctl is-active glusterd && pgrep -x glusterfsd";
    wait_until("the brick runs again", LIMIT / 5, || {
        Ok(node.sh(is_back).is_ok())
    })?;
    let left = node.sh("cat /root/bricks-left")?;
    ensure!(left.trim() == "0", "bricks that still ran: {left}");
    node.sh("grep -q 'received signum (15)' /var/log/glusterfs/bricks/data-brick.log")
        .context("the brick did not end by SIGTERM")?;
    world.wait_ssh(&[node.name()], LIMIT / 10).map(drop)
}

fn replaces_a_node(world: &World, operator: &Checkout<'_>) -> Result<()> {
    operator.replace("s1, address: 10.99.0.31", "s4, address: 10.99.0.34")?;
    operator.run(&["plan"], LIMIT)?.says("arcus node remove")?;
    run(operator, "node remove s1 --yes --accept quorum")?;
    world
        .node("s1")?
        .sh("! pgrep -x glusterfsd && test -s /data/brick/log")?;
    operator
        .run(&words(APPLY), LIMIT)?
        .code(2)?
        .says("data-loss:10.99.0.31")?;
    let apply = format!("{APPLY} --accept data-loss:10.99.0.31");
    kill_and_resume(operator, &apply, "replace the brick")?;
    let s4 = world.node("s4")?;
    let info = s4.sh("gluster volume info data")?;
    ensure!(
        !info.contains("old.auth.allow"),
        "the next `add-brick` would restore an old list of clients: {info}"
    );
    wait_until("the new brick has the file", LIMIT / 5, || {
        Ok(s4.sh("test -s /data/brick/log").is_ok())
    })
    .map(drop)
}

fn adds_disks(world: &World, operator: &Checkout<'_>, disks: &[Disk]) -> Result<()> {
    let (mut apply, mut devices) = (APPLY.to_owned(), Vec::new());
    for (node, disk) in ["s2", "s3", "s4"].iter().zip(disks) {
        apply += &consent(node, disk);
        devices.push(format!("{node}: {}", disk.0));
    }
    let second = format!("brick: /bricks/2/brick, disk: {{ {} }}", devices.join(", "));
    let sets = format!(
        "    sets:\n      - nodes: [s2, s3, s4]\n      - {{ nodes: [s2, s3, s4], {second} }}\nplatform: "
    );
    operator.replace("platform: ", &sets)?;
    kill_and_resume(operator, &apply, "add bricks")?;
    gets_new_files(world, "s2", "/bricks/2/brick")
}

fn replaces_a_disk(s2: &Node<'_>, operator: &Checkout<'_>, disk: &Disk) -> Result<()> {
    const FILES: &str = "cat /bricks/2/brick/for-s2/*";
    let before = s2.sh(FILES)?;
    s2.sh("pkill -KILL -f 'brick-name /brick[s]/2'")?;
    let wipe = format!("umount /bricks/2; wipefs --all {}", disk.0);
    wait_until("the disk is empty", LIMIT / 20, || Ok(s2.sh(&wipe).is_ok()))?;
    let repair = format!("repair --yes{}", consent("s2", disk));
    operator
        .run(&words(&repair), LIMIT)?
        .code(2)?
        .says("data-loss:s2:brick-2")?;
    kill_and_resume(
        operator,
        &format!("{repair} --accept data-loss:s2:brick-2"),
        "reset the brick",
    )?;
    wait_until("the files are back", LIMIT / 5, || {
        Ok(s2.sh(FILES).is_ok_and(|it| it == before))
    })
    .map(drop)
}

fn adds_nodes(world: &World, operator: &Checkout<'_>) -> Result<()> {
    let line = |it| format!("  - {{ name: s{it}, address: 10.99.0.3{it}, roles: [storage] }}\n");
    operator.replace(
        "machines: ",
        &(String::from_iter((5..=7).map(line)) + "machines: "),
    )?;
    operator.replace("platform: ", "      - nodes: [s5, s6, s7]\nplatform: ")?;
    kill_and_resume(operator, APPLY, "add bricks")?;
    let connects = world
        .node("s1")?
        .sh("timeout 3 bash -c ': </dev/tcp/10.99.0.35/24007'");
    ensure!(
        connects.is_err(),
        "a new server answers a machine outside the cluster"
    );
    gets_new_files(world, "s5", "/data/brick")
}

fn describes_a_set(world: &World, operator: &Checkout<'_>) -> Result<()> {
    const SET: &str = "{ nodes: [s7, s5, s6], brick: /data/by-hand }";
    let bricks = [37, 35, 36]
        .map(|it| format!("10.99.0.{it}:/data/by-hand"))
        .join(" ");
    world.node("s5")?.sh(&format!(
        "gluster --mode=script volume add-brick data {bricks}"
    ))?;
    operator
        .run(&["-o", "json", "plan"], LIMIT)?
        .says("gluster.volume-differs")?
        .says(SET)?;
    operator.replace("platform: ", &format!("      - {SET}\nplatform: "))?;
    operator
        .run(&words(APPLY), LIMIT)?
        .code(0)?
        .never_says("add bricks")?;
    gets_new_files(world, "s6", "/data/by-hand")
}

/// The running client puts a part of a new folder on this brick.
fn gets_new_files(world: &World, node: &str, brick: &str) -> Result<()> {
    let write = format!(
        "cd /grdata && rm -rf for-{node} && mkdir for-{node} && for it in $(seq 40); do echo $it >for-{node}/$it; done"
    );
    wait_until("the new brick has files", LIMIT / 10, || {
        world.node("app")?.sh(&write)?;
        Ok(world
            .node(node)?
            .sh(&format!("cat {brick}/for-{node}/*"))
            .is_ok())
    })
    .map(drop)
}

/// No write may fail during `act`, and `reader` must find them all.
fn under_a_writer(
    writer: &Node<'_>,
    reader: &Node<'_>,
    path: &str,
    step: u32,
    act: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let step = step.to_string();
    writer
        .exec(["sh", "-c", "printf %s \"$0\" >/run/writer.py", WRITER])?
        .ok()?;
    writer.sh(&format!(
        "systemd-run --unit growth-writer python3 /run/writer.py write {path} {step}"
    ))?;
    let acted = act();
    let ran = writer.sh("systemctl status growth-writer >&2");
    writer.sh("touch /run/written")?;
    acted?;
    ran.context("a write has failed")?;
    wait_until("the writer has ended", LIMIT / 10, || {
        Ok(reader.sh(&format!("test -s {path}.count")).is_ok())
    })?;
    reader
        .exec(["python3", "-c", WRITER, "check", path, &step])?
        .ok()
        .map(drop)
}

fn kill_and_resume(operator: &Checkout<'_>, command: &str, title: &str) -> Result<()> {
    let mut first = operator.start(&words(command))?;
    first.says(&format!("begin   {title}"), LIMIT)?;
    first.kill()?;
    run(operator, command)?;
    operator.nothing_is_left("resumed", LIMIT)
}

fn run(operator: &Checkout<'_>, command: &str) -> Result<()> {
    operator.run(&words(command), LIMIT)?.code(0).map(drop)
}

fn words(command: &str) -> Vec<&str> {
    command.split(' ').collect()
}

fn consent(node: &str, disk: &Disk) -> String {
    format!(
        " --accept data-loss:{node}:{}",
        disk.0.trim_start_matches("/dev/")
    )
}
