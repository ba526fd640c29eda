//! What must hold after every operation. Nothing here helps the cluster to heal.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::users::LONGEST_PAUSE;
use arcus_lab::wait_until;

use super::cluster::{Cluster, SOON};
use super::workload::Store;
use crate::storage::promises;

pub fn check(cluster: &Cluster<'_>) -> Result<()> {
    // First, because a client heals the files that it reads.
    if !cluster.has_ceph() {
        bricks_become_equal(cluster)?;
    }
    cluster.arcus("verify")?;
    cluster
        .checkout
        .nothing_is_left("after the operation", SOON)?;
    for store in Store::ALL {
        has_all_writes(cluster, store).with_context(|| format!("{store:?}"))?;
    }
    let users = cluster.users()?;
    for pod in ["disk-0", "deployment/folder"] {
        users
            .node
            .kubectl(&format!("exec {pod} -- md5sum -c /data/sums"))?;
    }
    promises::writes(&users, "")?;
    promises::one_writer_at_a_time(&users)?;
    for member in cluster.all()? {
        // systemd starts them again, so nothing else shows it.
        let log = "journalctl -q -u arcus-agent -u arcus-controller";
        (member.machine).sh(&format!("! {log} | grep -A1 panicked >&2"))?;
    }
    let nodes = cluster
        .kubectl("get nodes -o jsonpath='{range .items[*]}{.metadata.name}{.spec.taints} {end}'")?;
    let wanted = String::from_iter(cluster.all()?.into_iter().map(|it| it.name + " "));
    ensure!(nodes == wanted, "other nodes, or taints: {nodes}");
    Ok(())
}

pub fn check_pauses(pauses: &[(Store, Duration)], stops_everything: bool) -> Result<()> {
    eprintln!("          longest pauses: {pauses:.0?}");
    let is_short = pauses.iter().all(|(_, pause)| *pause <= LONGEST_PAUSE);
    ensure!(
        is_short || stops_everything,
        "a writer paused for more than {LONGEST_PAUSE:?}"
    );
    Ok(())
}

fn has_all_writes(cluster: &Cluster<'_>, store: Store) -> Result<()> {
    let text = store.read(cluster.world, cluster.vip()?)?;
    let found = BTreeSet::<u64>::from_iter(
        text.lines()
            .filter_map(|it| it.split(' ').next()?.parse().ok()),
    );
    let mut lost = cluster.ledger.numbers(store);
    ensure!(!lost.is_empty(), "no write was acknowledged");
    lost.retain(|it| !found.contains(it));
    ensure!(lost.is_empty(), "acknowledged writes are lost: {lost:?}");
    if store == Store::Disk {
        promises::last_of_one_at_a_time(text.lines().filter_map(|it| it.split(' ').nth(1)))?;
    }
    Ok(())
}

/// Each file and shard must be the same on all three bricks. One that is being written is compared again.
fn bricks_become_equal(cluster: &Cluster<'_>) -> Result<()> {
    let (mut open, mut roots) = (BTreeSet::new(), Vec::new());
    for member in cluster.planes()? {
        let find = "find /data/brick /data/brick-shards $(ls -d /bricks/2/brick /bricks/2/brick-shards) \
            -ignore_readdir_race -name '.glusterfs*' -prune -o -type f -print";
        open.extend(
            member
                .machine
                .sh(find)?
                .lines()
                .map(|it| it[1..].to_owned()),
        );
        roots.push(member.machine.path("/")?);
    }
    for part in ["/.shard/", "/cold/"] {
        ensure!(
            open.iter().any(|it| it.contains(part)),
            "no brick has {part}"
        );
    }
    let (all, differs) = (open.len(), |path: &String| {
        let copies = Vec::from_iter(
            roots
                .iter()
                .map(|it: &PathBuf| fs::read(it.join(path)).ok()),
        );
        copies.iter().any(|it| *it != copies[0])
    });
    let waited = wait_until("equal bricks", SOON, || {
        open.retain(differs);
        std::thread::sleep(Duration::from_secs(if open.is_empty() { 0 } else { 3 }));
        Ok(open.is_empty())
    });
    let took = waited.with_context(|| format!("these differ: {open:#?}"))?;
    eprintln!(
        "          {:>4} s  {all} files and shards are equal on their bricks",
        took.as_secs()
    );
    Ok(())
}
