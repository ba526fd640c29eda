//! One application fills the storage, and nobody stops it after the first repair.

use anyhow::{Result, ensure};
use arcus_lab::{Node, wait_until};

use super::maintenance::APPLY;
use super::storage;
use crate::life::cluster::{Cluster, Member, SOON};

/// Bytes: the size of the data disk, and its free space.
fn space(machine: &Node<'_>) -> Result<(u64, u64)> {
    let disk = rustix::fs::statvfs(machine.path("/data")?)?;
    Ok((disk.f_blocks * disk.f_frsize, disk.f_bfree * disk.f_frsize))
}

fn becomes_full(cluster: &Cluster<'_>, machine: &Node<'_>) -> Result<()> {
    wait_until("a full storage", SOON, || {
        std::thread::sleep(std::time::Duration::from_secs(2));
        let tried = machine.sh("mkdir /srv/shared/room && rmdir /srv/shared/room");
        Ok(format!("{tried:?}").contains("No space left"))
    })?;
    let health = cluster.try_arcus("status --health")?.code(6)?;
    health.says("is full")?.says("`arcus repair`").map(drop)
}

/// The storage must keep its reserve.
fn failed_apply_repairs_nothing(cluster: &Cluster<'_>) -> Result<()> {
    let [.., Member { machine, .. }] = cluster.planes()?;
    let before = space(&machine)?.1;
    machine.sh("systemctl stop keepalived && chmod -x /usr/sbin/keepalived")?;
    let failed = cluster.try_arcus(APPLY)?.code(1)?;
    failed.says("keepalived")?.never_says("run.made-good")?;
    ensure!(
        space(&machine)?.1 < before + (20 << 20),
        "the reserve is gone"
    );
    machine
        .sh("chmod +x /usr/sbin/keepalived; systemctl reset-failed; systemctl start keepalived")
        .map(drop)
}

pub fn fill(cluster: &Cluster<'_>) -> Result<()> {
    let (users, [first, ..]) = (cluster.users()?, cluster.planes()?);
    users.apply(include_str!("../../../cases/hog.yaml"))?;
    let cache = users.runs("app=cache", "")?;
    users.runs("app=hog", "")?;
    cluster.kubectl("exec cache -- dd if=/dev/zero of=/data/old bs=1M count=60 conv=fsync")?;
    // The lab's disks are so small that a faster writer would pass the reserve before GlusterFS looks again.
    let (size, free) = space(&first.machine)?;
    cluster.kubectl(&format!(
        "exec hog -- sh -ec 'fallocate -l {} /data/large && touch /data/go'",
        free - size / 20
    ))?;
    becomes_full(cluster, &first.machine)?;
    // The disk needs a new shard for this, so it fails.
    let written = users
        .node
        .kubectl("exec cache -- dd if=/dev/zero of=/data/new bs=1M count=150 conv=fsync");
    ensure!(written.is_err(), "the full storage has taken a large file");
    failed_apply_repairs_nothing(cluster)?;
    let repaired = cluster.arcus("repair --yes")?;
    repaired
        .says("largest claims: default/hog")?
        .says("stop the writers")?;
    becomes_full(cluster, &first.machine)?;

    cluster.kubectl("delete pod hog")?;
    cluster.arcus("repair --yes")?.says("of the reserve")?;
    cluster.kubectl("exec cache -- sh -c 'rm -f /data/old /data/new && sync /data'")?;
    let before = space(&first.machine)?.1;
    for member in cluster.all()?.iter().filter(|it| it.name == cache) {
        member.machine.sh("arcus-agent trim")?;
    }
    ensure!(
        space(&first.machine)?.1 > before + (40 << 20),
        "deleted files still take space"
    );
    for app in ["database", "disk", "writer"] {
        users.runs(&format!("app={app}"), "")?;
    }
    users.node.sh("arcus-backup now")?;
    storage::grow(cluster)?;
    cluster.arcus("verify")?.says("lacks its reserve")?;

    cluster.kubectl("delete pod/cache pvc/cache pvc/hog")?;
    wait_until("the deleted claims", SOON, || {
        Ok(first.machine.sh("ls -d /srv/shared/deleted-claims/*/default_hog_* /srv/arcus-disks/deleted-claims/*/default_cache_*").is_ok())
    })?;
    first.machine.sh("rm -r /srv/*/deleted-claims/*")?;
    cluster.arcus(APPLY)?.says("as a reserve")?;
    cluster
        .arcus("verify")?
        .never_says("lacks its reserve")
        .map(drop)
}
