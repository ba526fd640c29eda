//! Release 4 or 5 builds a cluster with a disk and a backup. Then today's Arcus takes over, with `defaults: 2027`.

use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::claim::Claim;
use arcus_lab::users::Users;
use arcus_tests::{Checkout, releases, root, stage};

use crate::storage::promises;

const LIMIT: Duration = Duration::from_secs(900);
/// A unit that ends at the first synced write that fails.
const WRITER: &str = "systemd-run --unit writer --same-dir sh -ec \
    'while sleep 0.2; do date | dd of=lines oflag=append conv=notrunc,fsync status=none; done'";

#[test]
#[ignore = "needs root and time: cargo xtask test --long releases"]
fn a_cluster_of_release_4_gets_the_defaults() -> Result<()> {
    take_over(4, "/srv/shared", |checkout| {
        checkout.replace("nodes:\n", "defaults: 2027\nnodes:\n")?;
        checkout.replace("  routes:\n", "  routes:\n    policies: false\n")?;
        let plan = checkout.run(&["plan"], LIMIT)?.code(0)?;
        plan.says("shards")?.says("fence-without-storage")?;
        Ok(())
    })
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long releases"]
fn a_cluster_of_release_5_keeps_its_disk_and_backup() -> Result<()> {
    take_over(5, "/srv/arcus-disks", |_| Ok(()))
}

/// `place`: where that release creates a disk. `edit` changes the cluster file for today's Arcus.
fn take_over(release: u8, place: &str, edit: fn(&Checkout<'_>) -> Result<()>) -> Result<()> {
    let world = promises::lab(&[])?;
    let file = root().join(format!(
        "tests/fixtures/release-{release}/examples/kubernetes.yaml"
    ));
    let mut checkout = Checkout::new(&world, &file)?;
    let (users, holder) = (Users::on(&world, "k2")?, world.node("k1")?);
    checkout.use_binary(releases::binary(release));
    let claim = stage("the release builds the cluster, and saves a disk", || {
        promises::add_backups(&world, &checkout)?;
        let claim = Claim::disk(&users, "old", "256Mi")?;
        claim.sh("head -c 5000000 /dev/urandom >file; sha256sum file >sum")?;
        users.node.sh("arcus-backup now")?;
        Ok(claim)
    })?;

    checkout.use_binary(arcus_tests::arcus()?);
    stage("no write fails during the first apply", || {
        edit(&checkout)?;
        claim.sh(WRITER)?;
        checkout.applied(&[], LIMIT)?;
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
        claim.stop()?;
        let restore = ["restore", "--yes", "--claim", "default/old"];
        checkout.run(&restore, LIMIT)?.code(0)?;
        claim.start()?;
        claim.sh("sha256sum -c sum; test -f /srv/arcus-disks/claims/default_old_*")
    })?;
    world.stop()
}
