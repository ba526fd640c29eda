//! Only the cluster reaches the volume, and a reset deletes only its bricks.

use anyhow::{Result, ensure};
use arcus_lab::{World, wait_until};
use arcus_tests::Checkout;

use super::LIMIT;

const MOUNT: &str =
    "timeout 20 mount -t glusterfs 10.99.0.31:/data /mnt && grep -qx kept /mnt/old/file";
const APPLY: [&str; 5] = ["apply", "--yes", "--no-verify", "--accept", "outage"];

pub fn closes_to_a_stranger(world: &World, operator: &Checkout<'_>) -> Result<()> {
    let (stranger, one) = (world.node("stranger")?, world.node("one")?);
    let connects = || {
        stranger
            .sh("timeout 3 bash -c ': </dev/tcp/10.99.0.31/24007'")
            .is_ok()
    };
    ensure!(!connects(), "the volume is open without a setting");
    operator.write(&(operator.text()? + "machines: { close-storage: false }\n"))?;
    operator.run(&APPLY[..3], LIMIT)?.code(0)?;
    stranger.sh(&format!(
        "apt-get -q update && apt-get -q -y install glusterfs-client && {MOUNT}"
    ))?;
    let client = one.sh(super::CLIENT)?;
    operator.replace("close-storage: false", "close-storage: true")?;
    operator
        .run(&APPLY[..3], LIMIT)?
        .code(2)?
        .says("the address 10.99.0.77")?;
    operator.run(&APPLY, LIMIT)?.code(0)?;
    wait_until("the stranger is cut off", LIMIT / 5, || {
        Ok(stranger.sh("echo x | dd of=/mnt/x conv=fsync").is_err())
    })?;
    one.sh("echo x | dd of=/grdata/x conv=fsync")?;
    ensure!(one.sh(super::CLIENT)? == client, "a node has mounted again");

    ensure!(!connects(), "glusterd answers a stranger");
    one.sh("nft flush ruleset")?;
    wait_until("the rules are back", LIMIT / 10, || Ok(!connects()))?;
    // The bricks refuse it by themselves, too.
    on_servers(world, "systemctl stop arcus-close-storage")?;
    ensure!(connects(), "the rules have stayed");
    ensure!(
        stranger.sh(&format!("umount -l /mnt; {MOUNT}")).is_err(),
        "a stranger has mounted the volume"
    );
    on_servers(world, "systemctl start arcus-close-storage")
}

/// With `failover: fast`, the plugin sets the option and installs the script. The stranger is an allowed client from here on.
pub fn lifts_a_fence(world: &World, operator: &Checkout<'_>) -> Result<()> {
    operator.replace("options: { ", "options: { auth.reject: 0.0.0.0, ")?;
    operator.replace(
        "close-storage: true",
        "close-storage: true, storage-clients: [10.99.0.64/26]",
    )?;
    operator.run(&APPLY[..3], LIMIT)?.code(0)?;
    let stranger = world.node("stranger")?;
    let three = world.node("three")?;
    let mounts = || {
        stranger.sh(&format!(
            "umount -l /mnt; {MOUNT} && sleep 2 && cat /mnt/old/file && umount /mnt"
        ))
    };
    mounts()?;
    let script = include_str!("../../../../plugins/storage-glusterfs/src/steps/servers/fence.sh");
    let script = script.replace("<volume>", "data");
    three
        .exec(["sh", "-c", &script, "fence", "10.99.0.77"])?
        .ok()?;
    three.sh("pkill -9 glusterfsd && sleep 1 && gluster volume start data force")?;
    wait_until("the brick refuses the client", LIMIT / 10, || {
        Ok(mounts().is_err())
    })?;
    three.exec(["sh", "-c", &script])?.ok()?;
    mounts()?;
    // This makes glusterd write the files of the bricks again.
    three.sh("gluster volume set data network.ping-timeout 3")?;
    mounts().map(drop)
}

/// The stranger may connect, but has no key.
pub fn switches_to_tls(world: &World, operator: &Checkout<'_>) -> Result<()> {
    let stranger = world.node("stranger")?;
    operator.replace("    ping-timeout", "    tls: true\n    ping-timeout")?;
    operator.run(&APPLY, LIMIT)?.code(0)?;
    world
        .node("two")?
        .sh("grep -qx kept /grdata/old/file && echo y | dd of=/grdata/x conv=fsync")?;
    ensure!(
        stranger.sh(MOUNT).is_err(),
        "a client without the key has mounted the volume"
    );
    Ok(())
}

pub fn resets_only_bricks(world: &World, operator: &Checkout<'_>) -> Result<()> {
    on_servers(world, "mkdir /data/photos && echo cat >/data/photos/cat")?;
    let reset = [
        "reset",
        "--delete-data",
        "--yes",
        "--accept",
        "data-loss:data",
        "--accept",
        "data-loss:repaired",
    ];
    operator.replace("/data/brick", "/data/photos")?;
    operator
        .run(&reset, LIMIT)?
        .says("/data/photos on one is not one of its bricks")?;
    operator.replace("/data/photos", "/data/brick")?;

    // The script checks again, for a directory that has changed since the plan.
    let three = world.node("three")?;
    let script =
        include_str!("../../../../plugins/storage-glusterfs/src/steps/operations/delete.sh");
    let delete = |brick| {
        Ok::<_, anyhow::Error>(format!(
            "{:?}",
            three
                .exec(["sh", "-c", script, "delete", "data", brick])?
                .ok()
        ))
    };
    ensure!(delete("/data/photos")?.contains("is not a brick of the volume"));
    three.sh("mkdir /data/photos/.glusterfs && mount --bind /data/photos /data/brick")?;
    ensure!(delete("/data/brick")?.contains("is not a brick of the volume"));
    three.sh("umount -l /data/brick")?;

    operator
        .run(&reset, LIMIT)?
        .code(0)?
        .says("/data/brick and /var/lib/glusterd")?;
    on_servers(
        world,
        "grep -qx cat /data/photos/cat && ! ls /data/brick && ! ls /etc/ssl/arcus-*",
    )
}

fn on_servers(world: &World, line: &str) -> Result<()> {
    ["one", "two", "three"]
        .iter()
        .try_for_each(|name| world.node(name)?.sh(line).map(drop))
}
