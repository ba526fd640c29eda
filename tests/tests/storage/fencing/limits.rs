//! Faults beside a fence: it cannot be confirmed, it would take the quorum, or its node is removed.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::World;
use arcus_lab::users::Users;
use arcus_tests::Checkout;

use super::LIMIT;
use crate::storage::promises::{self, CUT_API, OVERLAP, RESTORE_API};

/// Deployments that prefer k1: one on a volume of kubeadm, which Kubernetes would replace 10 s after it has given up on
/// the node; one whose claim is missing; and one with a disk that no fence covers.
const OTHERS: &str = include_str!("../../../cases/beside-a-fence.yaml");

/// The bricks of k1 and k3 serve. The agent of k2 is stopped, so nobody can confirm the fence of k1.
pub fn pods_wait_and_the_quorum_stays(world: &World) -> Result<()> {
    let (users, k1, k2) = (
        Users::on(world, "k3")?,
        world.node("k1")?,
        world.node("k2")?,
    );
    users.until("cordon k2 k3", |_| true)?;
    users.apply(&format!("{OTHERS}---\n{}", promises::writer()?))?;
    ensure!(users.runs("app=host-path", "")? == "k1" && users.runs("app=writer", "")? == "k1");
    users.until("uncordon k2 k3", |_| true)?;
    k2.sh("systemctl stop arcus-agent arcus-bricks; pkill -KILL -x glusterfsd")?;
    k1.sh(CUT_API)?;
    let unreachable = "get node k1 -o jsonpath='{.spec.taints[?(@.effect==\"NoExecute\")].key}'";
    users.until(unreachable, |keys| keys.contains("unreachable"))?;
    sleep(Duration::from_secs(25));
    let placed = "get pods -l app=host-path -o jsonpath='{.items[*].spec.nodeName}{.items[*].metadata.deletionTimestamp}'";
    let placed = users.until(placed, |_| true)?;
    ensure!(
        placed == "k1",
        "the pod was replaced without a fence: {placed}"
    );
    users
        .node
        .sh("echo x | timeout 20 dd of=/srv/shared/quorum conv=fsync")?;

    k2.sh("systemctl start arcus-agent arcus-bricks && systemctl restart glusterd")?;
    users.runs("app=host-path", "k1")?;
    // Kubernetes by itself would take six minutes, longer than this waits.
    users.runs("app=writer", "k1")?;
    k1.sh(RESTORE_API)?;
    users.until(
        "delete deployment host-path missing-claim foreign --ignore-not-found",
        |_| true,
    )?;
    users.all_have_rejoined()?;
    promises::one_writer_at_a_time(&users)
}

/// A worker with the writer is cut off and removed. Then it gets its network back, and at last is reinstalled.
pub fn a_removed_node_writes_nothing(world: &World, checkout: &Checkout<'_>) -> Result<()> {
    const LINE: &str = "  - { name: k4, address: 10.99.0.14, roles: [worker] }\n";
    let (users, k4) = (Users::on(world, "k1")?, world.node("k4")?);
    // The list of clients would refuse it, too.
    checkout.replace(
        "failover: fast\n",
        "failover: fast\nmachines: { storage-clients: [10.99.0.14] }\n",
    )?;
    checkout.replace("nodes:\n", &format!("nodes:\n{LINE}"))?;
    checkout
        .run(&["apply", "--yes", "--no-verify"], LIMIT)?
        .code(0)?;
    users.until("cordon k1 k2 k3", |_| true)?;
    users.until("delete pods -l app=writer", |_| true)?;
    ensure!(users.runs("app=writer", "")? == "k4");
    users.until("uncordon k1 k2 k3", |_| true)?;
    k4.cut()?;
    users.runs("app=writer", "k4")?;
    users.until("get node k4", |line| line.contains("NotReady"))?;
    checkout.replace(LINE, "")?;
    checkout
        .run(&["apply", "--yes", "--no-verify"], LIMIT)?
        .code(4)?
        .says("removed k4")?;
    let state = "-n arcus-system get configmap state -o jsonpath='{.data.lost}'";
    users.until(state, |lost| {
        lost.contains("it was removed, and stays fenced")
    })?;
    // Its kubelet would register it again, and end the pod.
    k4.sh("systemctl stop kubelet")?;
    k4.heal()?;
    sleep(4 * OVERLAP);
    k4.sh("pgrep -f 'of=/data/line[s]'")?;
    promises::one_writer_at_a_time(&users)?;

    // A new machine with that address can mount at its first apply.
    k4.reinstall()?;
    checkout.replace("nodes:\n", &format!("nodes:\n{LINE}"))?;
    checkout
        .run(
            &["trust", "--replace", "k4", "--accept", "host-keys"],
            LIMIT,
        )?
        .code(0)?;
    checkout
        .run(&["apply", "--yes", "--no-verify"], LIMIT)?
        .code(0)?
        .says("lift the fence of k4")?;
    users.all_have_rejoined()
}
