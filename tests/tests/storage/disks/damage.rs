//! A disk or its storage breaks. Nothing is repaired by guessing, and the operator learns of it.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use arcus_lab::claim::Claim;
use arcus_lab::users::Users;
use arcus_lab::wait_until;
use arcus_tests::Checkout;

use super::LIMIT;
use crate::storage::promises;

/// The rule that takes the other bricks from k1.
pub const CUT: &str = "OUTPUT -p tcp -d 10.99.0.12,10.99.0.13 --dport 49152:60999 -j DROP";

/// The block of a directory is overwritten, and ext4 notes an error when the pod reads it.
pub fn waits_for_consent(users: &Users<'_>, checkout: &Checkout<'_>) -> Result<()> {
    let claim = Claim::disk(users, "damaged", "64Mi")?;
    claim.sh("mkdir db; for n in $(seq 100); do echo row $n >db/$n; done")?;
    claim.stop()?;
    users
        .world
        .node("k1")?
        .sh("set -- /srv/arcus-disks/claims/default_damaged_*; \
         yes | dd of=$1 bs=4096 count=1 conv=notrunc,fsync seek=$(debugfs -R 'bmap db 0' $1)")?;
    claim.start()?;
    claim.sh("! cat db/1")?;

    users.until("get events --field-selector reason=VolumeFailed", |all| {
        (all.lines()).any(|it| it.contains("claim/damaged") && it.contains("arcus repair"))
    })?;
    claim.stop()?;
    // A backup without `db` would let the good ones expire.
    users.node.sh("cd /srv/arcus-disks/claims; arcus-agent export default_damaged_* 2>&1 | grep -a 'the disk has errors'")?;
    claim.create_pod()?;
    wait_until("the metric of the alert", users.limit, || {
        let line = "curl -s http://127.0.0.1:9471/metrics http://127.0.0.1:9472/metrics | \
                    grep '^arcus_volume_failed{.*damaged.* 1$'";
        let mut nodes = promises::members(users.world).into_iter();
        Ok(nodes.any(|node| node.sh(line).is_ok()))
    })?;
    let verified = checkout.run(&["verify"], LIMIT)?.code(6)?;
    verified.says("default/damaged")?.says("arcus repair")?;
    let consent = "data-loss:default_damaged";
    let refused = checkout.run(&["repair", "--yes"], LIMIT)?;
    refused.code(2)?.says(consent)?;
    let pod = users.node.kubectl("get pod damaged")?;
    ensure!(pod.contains("ContainerCreating"), "{pod}");

    let repair = ["repair", "--yes", "--accept", consent];
    checkout.run(&repair, LIMIT)?.code(0)?;
    claim.start()?;
    let rows = claim.sh("cat lost+found/* | grep -c ^row")?;
    ensure!(rows == "100\n", "lost+found has {rows} of 100 files");
    let original = "ls /srv/arcus-disks/deleted-claims/*/default_damaged_*.damaged-*";
    users.node.sh(original)?;
    claim.delete()
}

/// k1 reaches the API, but not the other bricks.
pub fn pods_leave_a_node_without_storage(users: &Users<'_>) -> Result<()> {
    let node = users.world.node("k1")?;
    users.heals(&promises::members(users.world))?;
    users.until("cordon k2 k3", |_| true)?;
    users.until("delete pods -l app=shop --grace-period=1", |_| true)?;
    ensure!(users.runs("app=shop", "")? == "k1");
    users.until("uncordon k2 k3", |_| true)?;
    let write = "exec deployment/shop -- sh -c 'echo kept | dd of=/files/row conv=fsync'";
    users.node.kubectl(write)?;

    node.sh(&format!("iptables -I {CUT}"))?;
    let begun = Instant::now();
    let watch = || {
        users.runs("app=shop", "k1")?;
        eprintln!("          the pod has moved after {:.0?}", begun.elapsed());
        users.until("exec deployment/shop -- cat /files/row", |it| {
            it == "kept\n"
        })?;
        // Long enough for k1 to end its mounts, and to try new ones.
        sleep(Duration::from_secs(30));
        users.node.kubectl(write)?;
        let state = "-n arcus-system get configmap state -o jsonpath='{.data.lost}'";
        users.node.kubectl(state)
    };
    let lost = watch();
    node.sh(&format!("iptables -D {CUT}"))?;
    let lost: serde_json::Map<_, _> = serde_json::from_str(&lost?)?;
    ensure!(lost.keys().eq(["k1"]), "{lost:?}");
    users.all_have_rejoined()
}
