//! Release 4 builds a cluster with a disk and a backup. Then today's Arcus takes over, with `defaults: 2027`.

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
    let world = promises::lab(&[])?;
    let file = root().join("tests/fixtures/release-4/examples/kubernetes.yaml");
    let mut checkout = Checkout::new(&world, &file)?;
    let (users, holder) = (Users::on(&world, "k2")?, world.node("k1")?);
    checkout.use_binary(releases::binary(4));
    let claim = stage("release 4 builds the cluster, and saves a disk", || {
        promises::add_backups(&world, &checkout)?;
        let claim = Claim::disk(&users, "old", "256Mi")?;
        claim.sh("head -c 5000000 /dev/urandom >file; sha256sum file >sum")?;
        users.node.sh("arcus-backup now")?;
        Ok(claim)
    })?;

    checkout.use_binary(arcus_tests::arcus()?);
    stage("the plan shows the defaults, and no write fails", || {
        checkout.replace("nodes:\n", "defaults: 2027\nnodes:\n")?;
        checkout.replace("  routes:\n", "  routes:\n    policies: false\n")?;
        let plan = checkout.run(&["plan"], LIMIT)?.code(0)?;
        plan.says("shards")?.says("fence-without-storage")?;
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
        claim.sh("sha256sum -c sum; rm file; test -f /srv/shared/claims/default_old_*")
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
