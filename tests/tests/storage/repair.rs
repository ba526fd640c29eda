//! Real GlusterFS recovers from a client that was killed, a brick without a port, and a storage node that was reinstalled.
//! It keeps the last write of a client that is cut off.

mod access;

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::{NodeSpec, World, wait_until};
use arcus_tests::{Checkout, bare, component, relaxed, stage};

/// Time limit for a command.
const LIMIT: Duration = Duration::from_secs(300);

const CLUSTER: &str = "\
cluster: { name: repaired, id: 3f6b1c52-7a90-4d1e-b3c8-5e2d9a7f0c64 }
ssh: { user: root }
nodes:
  - { name: one, address: 10.99.0.31, roles: [manage, storage] }
  - { name: two, address: 10.99.0.32, roles: [compute, storage] }
  - { name: three, address: 10.99.0.33, roles: [storage] }
storage:
  use: glusterfs
  glusterfs:
    brick: /data/brick
    ping-timeout: 3
    options: { cluster.heal-timeout: 5, performance.cache-size: 64MB }
platform: { use: shelf }
plugins: { platform-shelf: ./shelf.wasm }
";

/// Prints the process id of the client of /grdata. The brackets keep grep from finding itself.
const CLIENT: &str = "grep -lsxz '/grdat[a]' /proc/[0-9]*/cmdline | cut -d/ -f3";

#[test]
#[ignore = "needs root and time: cargo xtask test --long errors"]
fn glusterfs_recovers_from_a_killed_client_and_a_reinstalled_node() -> Result<()> {
    let shelf = component("tests/shelf-plugin")?;
    let node = |name, last| NodeSpec::new(name, Ipv4Addr::new(10, 99, 0, last)).role("storage");
    let nodes = [
        node("one", 31),
        node("two", 32),
        node("three", 33),
        node("stranger", 77),
    ];
    let world = bare(&nodes, |options| options)?;
    let operator = Checkout::from_text(&world, &format!("{CLUSTER}{}", relaxed(&[])))?;
    operator.approve("platform-shelf", &shelf)?;
    stage("preflight finds a name server that does not answer", || {
        silent_name_server(&world, &operator)
    })?;
    stage("apply, and write a file", || {
        operator
            .run(&["apply", "--yes", "--no-verify"], LIMIT)?
            .code(0)?;
        operator
            .run(&["repair", "--yes"], LIMIT)?
            .code(0)?
            .says("nothing to repair")?;
        world
            .node("one")?
            .sh("mkdir /grdata/old && echo kept >/grdata/old/file && sync /grdata/old/file")
            .map(drop)
    })?;
    stage("apply mounts again after the client was killed", || {
        killed_client(&world, &operator)
    })?;
    stage("apply restarts a brick without a port", || {
        lost_port(&world, &operator)
    })?;
    stage("apply restarts a brick that is listed as stopped", || {
        other_port(&world, &operator)
    })?;
    stage("an option that leaves the cluster file is reset", || {
        removed_option(&world, &operator)
    })?;
    stage("one line closes the volume to a stranger", || {
        access::closes_to_a_stranger(&world, &operator)
    })?;
    stage("a brick that has started during a fence lifts it", || {
        access::lifts_a_fence(&world, &operator)
    })?;
    stage("a running volume gets TLS", || {
        access::switches_to_tls(&world, &operator)
    })?;
    stage("repair restores a reinstalled node, with consent", || {
        reinstalled(&world, &operator)
    })?;
    stage("a synced write survives the loss of its client", || {
        last_write(&world, &operator)
    })?;
    stage("a reset deletes only bricks", || {
        access::resets_only_bricks(&world, &operator)
    })?;
    world.stop()
}

/// By default, GlusterFS acknowledges a write a second before it records which brick has missed it. If the client is cut
/// off in that second, the others read the old content from that brick.
fn last_write(world: &World, operator: &Checkout<'_>) -> Result<()> {
    operator.replace("options: { ", "options: { cluster.post-op-delay-secs: 0, ")?;
    operator
        .run(&["apply", "--yes", "--no-verify"], LIMIT)?
        .code(0)?;
    let two = world.node("two")?;
    // A running client gets new options only after a moment.
    two.sh("systemctl restart grdata.mount")?;
    two.exec(["python3", "-c", include_str!("repair/last_write.py")])?
        .ok()?;
    // Which brick a client reads is chance, so this tests the record itself. A heal removes it.
    let records = world
        .node("three")?
        .sh("getfattr -d -m afr -e hex /data/brick/row")?;
    let is_recorded = records.contains("client-0=0x") && !records.contains("client-0=0x00000000");
    let one = world.node("one")?;
    ensure!(
        is_recorded || one.sh("cat /data/brick/row")? == "new",
        "no record says that the first brick has old content:\n{records}"
    );
    let read = one.sh("cat /grdata/row")?;
    ensure!(read == "new", "the acknowledged write is lost: {read:?}");
    Ok(())
}

/// The server stays, so the scenes that follow show that the check's remedy is enough for glusterd.
fn silent_name_server(world: &World, operator: &Checkout<'_>) -> Result<()> {
    const WARNING: &str = "the name server does not answer";
    let preflight = || operator.run(&["preflight"], LIMIT)?.code(0);
    preflight()?.never_says(WARNING)?;
    let two = world.node("two")?;
    two.sh("echo 'nameserver 127.0.0.1' >/etc/resolv.conf && \
        systemd-run --socket-property=ListenDatagram=127.0.0.1:53 sleep infinity")?;
    preflight()?.says(WARNING)?.says("/etc/hosts")?;
    two.sh("printf '10.99.0.%s\\n' '31 one' '32 two' '33 three' >>/etc/hosts")?;
    preflight()?.never_says(WARNING).map(drop)
}

fn killed_client(world: &World, operator: &Checkout<'_>) -> Result<()> {
    let one = world.node("one")?;
    let belongs_to_its_unit = || {
        let groups = one.sh(&format!("cat /proc/$({CLIENT})/cgroup"))?;
        ensure!(
            groups.contains("/grdata.mount"),
            "the client is in {groups}"
        );
        Ok(())
    };
    belongs_to_its_unit()?;
    one.sh(&format!("kill -9 $({CLIENT})"))?;
    wait_until("the mount is dead", LIMIT, || {
        Ok(one.sh("ls /grdata").is_err())
    })?;
    operator
        .run(&["apply", "--yes", "--no-verify"], LIMIT)?
        .code(0)?;
    one.sh("grep -qx kept /grdata/old/file")?;
    belongs_to_its_unit()
}

/// The race in glusterd cannot be forced. This stores its result, and lets glusterd read it while the brick runs.
fn lost_port(world: &World, operator: &Checkout<'_>) -> Result<()> {
    let three = world.node("three")?;
    three.sh("systemctl stop glusterd && \
        sed -i 's/^listen-port=.*/listen-port=0/' /var/lib/glusterd/vols/data/bricks/10.99.0.33:* && \
        systemctl start glusterd")?;
    // Arcus asks the first node, which needs a moment to connect to the new glusterd.
    wait_until("the brick has no port", Duration::from_secs(90), || {
        Ok(is_online_at(world, "(N/A|0)").is_ok())
    })?;
    apply_restarts_the_brick(world, operator)
}

/// Fails unless the first node lists the brick of the third with a port of this pattern.
fn is_online_at(world: &World, port: &str) -> Result<()> {
    let line = format!("33:/data/brick +{port} +[^ ]+ +Y");
    let status = format!("gluster volume status data | tee /dev/stderr | grep -E '{line}'");
    world.node("one")?.sh(&status).map(drop)
}

fn apply_restarts_the_brick(world: &World, operator: &Checkout<'_>) -> Result<()> {
    operator
        .run(&["apply", "--yes", "--no-verify"], LIMIT)?
        .code(0)?
        .says("stop the brick /data/brick")?;
    is_online_at(world, "[1-9][0-9]+")?;
    let three = world.node("three")?;
    three.sh("grep -qx kept /data/brick/old/file").map(drop)
}

/// glusterd starts a slow brick twice, and expects the port of the second process. The first one can win. This gives the
/// next brick another port.
fn other_port(world: &World, operator: &Checkout<'_>) -> Result<()> {
    const ONCE: &str = "#!/bin/sh\numount -l /usr/sbin/glusterfsd\n\
        exec /usr/sbin/glusterfsd $(echo \"$*\" | sed -E \"s/(-port[ =])[0-9]+/\\161001/g\")";
    let three = world.node("three")?;
    three.sh("gluster --mode=script volume reset-brick data 10.99.0.33:/data/brick start")?;
    wait_until("the brick has stopped", LIMIT, || {
        Ok(three.sh("pgrep -x glusterfsd").is_err())
    })?;
    three.sh(&format!(
        "printf %s '{ONCE}' >/root/once && chmod +x /root/once && mount --bind /root/once /usr/sbin/glusterfsd && \
         gluster volume start data force"
    ))?;
    apply_restarts_the_brick(world, operator)
}

fn removed_option(world: &World, operator: &Checkout<'_>) -> Result<()> {
    operator.replace(", performance.cache-size: 64MB", "")?;
    operator
        .run(&["apply", "--yes", "--no-verify"], LIMIT)?
        .code(0)?;
    let info = world.node("one")?.sh("gluster volume info data")?;
    ensure!(!info.contains("64MB"), "the option is still set: {info}");
    Ok(())
}

fn reinstalled(world: &World, operator: &Checkout<'_>) -> Result<()> {
    let two = world.node("two")?;
    two.reinstall()?;
    operator
        .run(
            &["trust", "--replace", "two", "--accept", "host-keys"],
            LIMIT,
        )?
        .code(0)?;
    operator
        .run(&["plan"], LIMIT)?
        .says("arcus repair --accept data-loss:two")?;
    operator
        .run(&["repair", "--yes"], LIMIT)?
        .code(2)?
        .says("data-loss:two")?;
    two.sh("! test -e /var/lib/glusterd/arcus-repair")?;
    operator
        .run(&["repair", "--yes", "--accept", "data-loss:two"], LIMIT)?
        .code(0)?;
    two.sh("grep -qx kept /grdata/old/file")?;
    wait_until(
        "the new brick has the file",
        Duration::from_secs(90),
        || Ok(two.sh("grep -qx kept /data/brick/old/file").is_ok()),
    )?;
    operator
        .run(&["repair", "--yes"], LIMIT)?
        .code(0)?
        .says("nothing to repair")?;
    operator.converged(&[], LIMIT)
}
