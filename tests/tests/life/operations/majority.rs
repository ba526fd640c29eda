//! Two of the three machines are gone for good. The survivor is the last one, which Arcus prefers least.

use std::fs;

use anyhow::{Context, Result, ensure};

use super::maintenance::{APPLY, lose_first};
use crate::life::cluster::{Cluster, Member};
use crate::life::traffic;
use crate::life::workload::{self, Store};

fn reinstall_two(cluster: &Cluster<'_>) -> Result<()> {
    let [lost @ .., _] = cluster.planes()?;
    for member in &lost {
        member.machine.reinstall()?;
    }
    lost.iter().try_for_each(|it| cluster.trust(it))
}

/// One after the other, so the first one is fenced.
pub fn same_addresses(cluster: &Cluster<'_>) -> Result<()> {
    let [_, second, survivor] = cluster.planes()?;
    lose_first(cluster)?;
    second.machine.power_off()?;
    cluster
        .try_arcus("repair --yes")?
        .says("install new machines")?;
    reinstall_two(cluster)?;
    let begun = traffic::now() / 1000;
    let (repair, plan) = cluster.proposed_repair("")?;
    plan.says("may have been out of date")?
        .says("the last backup that")?
        .says("will be reinstalled")?;
    cluster.kill_at(&repair, "start etcd with its own data")?;
    // The first volume has its new bricks by now. Its few files can be healed before the wait for that begins.
    cluster.kill_at(&repair, "reset the brick /data/brick-shards")?;
    survivor.machine.sh("pkill -KILL -x glusterfsd")?;
    let written = survivor
        .machine
        .sh("timeout 20 mkdir /srv/shared/without-survivor");
    survivor.machine.sh("systemctl restart glusterd")?;
    ensure!(
        written.is_err(),
        "two new bricks have served without the survivor"
    );
    cluster.arcus(&repair)?;
    cluster.arcus(APPLY)?;
    disks_were_checked(cluster, begun)
}

fn disks_were_checked(cluster: &Cluster<'_>, since: u64) -> Result<()> {
    for (app, claim) in [("database", "data-database-0"), ("disk", "disk")] {
        cluster.users()?.runs(&format!("app={app}"), "")?;
        let line = format!(
            "journalctl -u arcus-agent --since @{since} | grep 'default_{claim}_.*: e2fsck -p'"
        );
        ensure!(
            cluster.all()?.iter().any(|it| it.machine.sh(&line).is_ok()),
            "{claim} was not checked"
        );
    }
    Ok(())
}

/// The stateful pods are on a machine that nobody has fenced.
pub fn elsewhere(cluster: &Cluster<'_>) -> Result<()> {
    let [first, second, _] = cluster.planes()?;
    workload::move_to(cluster, &second)?;
    first.machine.power_off()?;
    let mut new = Vec::new();
    for (old, machine) in [&first, &second].into_iter().zip(cluster.spares()?) {
        machine.reinstall()?;
        let member = Member {
            name: old.name.clone(),
            machine,
        };
        cluster.checkout.replace(&old.line(), &member.line())?;
        new.push(member);
    }
    new.iter().try_for_each(|it| cluster.trust(it))?;
    let runs = format!("still runs at {}", second.machine.address());
    cluster.try_arcus("repair --yes")?.code(3)?.says(&runs)?;
    second.machine.power_off()?;
    let begun = traffic::now() / 1000;
    cluster.arcus(&cluster.proposed_repair("")?.0)?;
    cluster.arcus(APPLY)?;
    cluster.refuses(&second.machine)?;
    disks_were_checked(cluster, begun)
}

/// The snapshot of the first apply has neither the applications nor the tokens of the agent.
pub fn from_snapshot(cluster: &Cluster<'_>) -> Result<()> {
    let kept = fs::read_dir(cluster.checkout.folder().join(".arcus/kept"))?.flatten();
    let snapshots = kept.filter(|it| it.file_name().to_string_lossy().ends_with("etcd.db"));
    let oldest = snapshots
        .min_by_key(|it| it.metadata().and_then(|it| it.modified()).ok())
        .context("no snapshot")?;
    for member in &cluster.planes()?[..2] {
        member.machine.power_off()?;
    }
    reinstall_two(cluster)?;
    let (repair, plan) = cluster.proposed_repair(&format!(
        " --artifact etcd-snapshot={}",
        oldest.path().display()
    ))?;
    plan.says("the file for etcd-snapshot is ")?;
    cluster.arcus(&repair)?;
    cluster.arcus(APPLY)?;
    // As `verify` advises. These volumes are younger than the snapshot, so Kubernetes does not know them.
    cluster
        .arcus("verify")?
        .says("it has no PersistentVolume")?;
    cluster
        .users()?
        .node
        .sh("rm -r /srv/shared/claims/* /srv/arcus-disks/claims/*")?;
    for store in Store::ALL {
        cluster.ledger.roll_back(store, 0);
    }
    workload::start(cluster)
}
