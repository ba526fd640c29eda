//! Pods that must stay on their node: one has its data there, and one has no owner.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use arcus_lab::wait_until;

use super::{away, maintenance};
use crate::life::cluster::{Cluster, Member, SOON};
use crate::life::workload;

const PODS: &str =
    "get pods -l case=host-path -o jsonpath='{..metadata.uid} {..deletionTimestamp}'";

/// Starts them on the first node. After `work`, the same pods must run there, with their data.
fn around(cluster: &Cluster<'_>, work: impl FnOnce(&Member<'_>) -> Result<()>) -> Result<()> {
    let (users, [node, ..]) = (cluster.users()?, cluster.planes()?);
    node.machine.sh("rm -rf /mnt/ledger")?;
    let others = format!("-l kubernetes.io/hostname!={}", node.name);
    cluster.kubectl(&format!("cordon {others}"))?;
    users.apply(include_str!("../../../cases/host-path.yaml"))?;
    users.runs("app=ledger", "")?;
    users.runs("app=importer", "")?;
    cluster.kubectl(&format!("uncordon {others}"))?;
    let before = cluster.kubectl(PODS)?;
    work(&node)?;
    users.until(
        "exec importer -- sh -c 'date >/work/now && echo runs'",
        |it| it.contains("runs"),
    )?;
    let starts = "exec deployment/ledger -- cat /data/starts";
    users.until(starts, |it| it.lines().count() >= 2)?;
    let after = cluster.kubectl(PODS)?;
    ensure!(before == after, "{before} became {after}");
    cluster
        .kubectl("delete deployment,pod,pvc,pv -l case=host-path")
        .map(drop)
}

/// The pods with a PVC of the agent move meanwhile, and need no fence.
pub fn in_reboot(cluster: &Cluster<'_>) -> Result<()> {
    around(cluster, |node| {
        workload::move_to(cluster, node)?;
        away::without_fence(cluster, || {
            let rebooted = cluster.arcus(&format!("node reboot --yes {}", node.name))?;
            let rebooted = rebooted.says("default/disk-0")?.says("/mnt/ledger")?;
            rebooted.says("default/importer").map(drop)
        })
    })
}

/// The node is fenced, and stays away for longer than the pods say.
pub fn in_power_loss(cluster: &Cluster<'_>) -> Result<()> {
    around(cluster, |node| {
        maintenance::lose_first(cluster)?;
        let (users, name) = (cluster.users()?, &node.name);
        let taints = format!("get node {name} -o jsonpath='{{.spec.taints}}'");
        users.until(&taints, |it| it.contains("unreachable"))?;
        let begun = Instant::now();
        wait_until("the end of their tolerations", SOON, || {
            Ok(begun.elapsed() > Duration::from_secs(30))
        })?;
        node.machine.power_on()?;
        users.until(&taints, str::is_empty).map(drop)
    })
}
