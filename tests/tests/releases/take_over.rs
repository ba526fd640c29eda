//! A release builds a cluster with a disk and a backup. Then today's Arcus takes over.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::claim::Claim;
use arcus_lab::releases;
use arcus_lab::users::Users;
use arcus_tests::{Checkout, root, stage};

use crate::storage::promises;

const LIMIT: Duration = Duration::from_secs(900);
const CLAIM: &[&str] = &["--claim", "default/old"];
/// A unit that ends at the first synced write that fails.
const WRITER: &str = "systemd-run --unit writer --same-dir sh -ec \
    'while sleep 0.2; do date | dd of=lines oflag=append conv=notrunc,fsync status=none; done'";

#[test]
#[ignore = "needs root and time: cargo xtask test --long releases"]
fn a_cluster_of_release_4_gets_the_defaults() -> Result<()> {
    take_over(4, false)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long releases"]
fn a_cluster_of_release_5_keeps_its_disk_and_backup() -> Result<()> {
    take_over(5, true)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long last-release"]
fn a_cluster_of_release_6_keeps_its_disk_and_backup() -> Result<()> {
    take_over(6, true)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long last-release"]
fn a_cluster_of_release_6_gets_the_defaults_with_consent() -> Result<()> {
    take_over(6, false)
}

/// The plan names the new defaults, and only the first apply asks, also for a colleague.
fn accepts_defaults(checkout: &Checkout<'_>) -> Result<()> {
    checkout.forget()?;
    let refused = checkout.run(&["apply", "--yes"], LIMIT)?;
    refused
        .says("write `shards: false` below `storage.glusterfs`")?
        .says("--accept defaults")?;
    checkout.applied(&["--accept", "defaults"], LIMIT)?;
    checkout.forget()?;
    checkout.replace("load-balancer: true", "load-balancer: true\n  trim: false")?;
    checkout.applied(&[], LIMIT).map(drop)
}

/// `has_line`: the file has `defaults: 2027`.
fn take_over(release: u8, has_line: bool) -> Result<()> {
    let world = promises::lab(&[])?;
    let file = match release {
        6 => "release-6/examples/kubernetes.yaml".into(),
        _ => format!("release-{release}/lab/cluster.yaml"),
    };
    let mut checkout = Checkout::new(&world, &root().join("tests/fixtures").join(file))?;
    if release == 6 && !has_line {
        checkout.replace("defaults: 2027\n", "")?;
        checkout.replace("  volumes: true\n", "  volumes: true\n  disks: true\n")?;
    }
    let place = if has_line {
        "/srv/arcus-disks"
    } else {
        "/srv/shared"
    };
    let (users, holder) = (Users::on(&world, "k2")?, world.node("k1")?);
    checkout.use_binary(releases::binary(release));
    let claim = stage("the release builds the cluster, and saves a disk", || {
        promises::add_backups(&world, &checkout)?;
        let claim = Claim::disk(&users, "old", "256Mi")?;
        claim.sh("head -c 5000000 /dev/urandom >file; sha256sum file >sum")?;
        users.node.sh("arcus-backup now")?;
        Ok(claim)
    })?;
    let snapshots = users.node.sh("arcus-backup restic snapshots")?;

    checkout.use_binary(arcus_tests::arcus()?);
    stage("no write fails during the first apply", || {
        if release == 4 {
            // What the lab lacks.
            checkout.replace("  routes:\n", "  routes:\n    policies: false\n")?;
        }
        claim.sh(WRITER)?;
        match has_line {
            true => drop(checkout.applied(&[], LIMIT)?),
            false => accepts_defaults(&checkout)?,
        }
        holder.sh("systemctl is-active writer && systemctl stop writer")?;
        let restarts = users
            .node
            .kubectl("get pod old -o jsonpath={..restartCount}")?;
        ensure!(restarts == "0", "the pod has restarted {restarts} times");
        checkout.verified(LIMIT)
    })?;
    stage("the old disk mounts again", || {
        claim.stop()?;
        claim.start()?;
        claim.sh(&format!(
            "sha256sum -c sum; rm file; test -f {place}/claims/default_old_*"
        ))
    })?;
    stage("its old backup returns, as a disk with shards", || {
        old_backup_returns(&checkout, &claim, &snapshots)
    })?;
    stage("today's program saves a new backup, which returns", || {
        new_backup_returns(&checkout, &claim, &users)
    })?;
    world.stop()
}

/// The ids that `arcus restore --list` shows, the oldest first.
fn listed(checkout: &Checkout<'_>, options: &[&str]) -> Result<Vec<String>> {
    let words = [&["restore", "--list"], options].concat();
    let table = checkout.run(&words, LIMIT)?.code(0)?.stdout;
    let rows = table.lines().skip_while(|it| !it.starts_with("ID "));
    let ids = rows.skip(1).filter_map(|it| it.split_whitespace().next());
    Ok(ids.map(String::from).collect())
}

fn restore(checkout: &Checkout<'_>, claim: &Claim<'_>, options: &[&str]) -> Result<()> {
    claim.stop()?;
    let words = [&["restore", "--yes"], CLAIM, options].concat();
    checkout.run(&words, LIMIT)?.code(0)?;
    claim.start()
}

/// `snapshots`: what restic has listed before the upgrade.
fn old_backup_returns(checkout: &Checkout<'_>, claim: &Claim<'_>, snapshots: &str) -> Result<()> {
    let last_old = |options: &[&str]| {
        let ids = listed(checkout, options)?;
        let found = ids.iter().rfind(|id| snapshots.contains(*id)).cloned();
        found.with_context(|| format!("none of {ids:?} is in:\n{snapshots}"))
    };
    last_old(&[]).context("the backups of the cluster")?;
    restore(checkout, claim, &["--from", &last_old(CLAIM)?])?;
    claim.sh("sha256sum -c sum; test -f /srv/arcus-disks/claims/default_old_*")?;
    Ok(())
}

fn new_backup_returns(checkout: &Checkout<'_>, claim: &Claim<'_>, users: &Users<'_>) -> Result<()> {
    for node in promises::members(users.world) {
        node.sh("head -c 4 /usr/local/sbin/arcus-backup | grep -a ELF")
            .context("the node still has the script of the release")?;
    }
    let before = listed(checkout, CLAIM)?;
    claim.sh("date >new; sha256sum file new >sum; sync new sum")?;
    users.node.sh("arcus-backup now && arcus-backup check")?;
    let after = listed(checkout, CLAIM)?;
    let is_listed = after.last().is_some_and(|id| !before.contains(id));
    ensure!(is_listed, "before the backup: {before:?}; now: {after:?}");
    claim.sh("rm file new")?;
    restore(checkout, claim, &[])?;
    claim.sh("test -f new; sha256sum -c sum")?;
    checkout.verified(LIMIT)
}
