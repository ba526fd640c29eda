//! A new machine replaces a dead one that had all roles, with at most one `repair` and one `apply`.

use anyhow::{Result, ensure};
use arcus_tests::Ended;

use super::maintenance::{APPLY, lose_first};
use crate::life::cluster::{Cluster, Member};
use crate::life::workload;

pub fn repair(new: &Member<'_>) -> String {
    format!("repair --yes --accept data-loss:{}", new.name)
}

pub fn apply(new: &Member<'_>) -> String {
    format!("{APPLY} --accept data-loss:{}", new.name)
}

/// A name that sorts last, so that the next replacement hits another node.
fn new_name(cluster: &Cluster<'_>) -> Result<String> {
    let [.., last] = cluster.planes()?;
    Ok(last.name + "b")
}

/// Writes the new node in place of the old one, also in `sets`, and accepts its host key.
fn write_in_place(cluster: &Cluster<'_>, old: &Member<'_>, new: &Member<'_>) -> Result<()> {
    // A real installation takes longer than that. Arcus removes no node that still counts as Ready.
    let node = format!("get node {}", old.name);
    cluster
        .users()?
        .until(&node, |it| it.contains("NotReady"))?;
    let mut text = cluster.checkout.text()?.replace(&old.line(), &new.line());
    for end in [",", "]"] {
        text = text.replace(&(old.name.clone() + end), &(new.name.clone() + end));
    }
    cluster.checkout.write(&text)?;
    cluster.trust(new)
}

/// Fenced, and reinstalled with empty disks.
pub fn machine(cluster: &Cluster<'_>) -> Result<()> {
    first_machine(cluster).map(drop)
}

/// Returns the apply.
pub fn first_machine(cluster: &Cluster<'_>) -> Result<Ended> {
    let node = lose_first(cluster)?;
    node.machine.reinstall()?;
    cluster.trust(&node)?;
    cluster.try_arcus("status")?.never_says("there is none")?;
    plan_names_repair(cluster, &node)?;
    cluster.arcus(&repair(&node))?.says("lift the fence")?;
    cluster.arcus(&apply(&node))
}

fn plan_names_repair(cluster: &Cluster<'_>, node: &Member<'_>) -> Result<()> {
    let plan = cluster.try_arcus("plan")?;
    let plan = plan.says(&format!("arcus repair --accept data-loss:{}", node.name))?;
    plan.never_says("role-changed")?
        .never_says("backup-password=")
        .map(drop)
}

/// Under a new name. Its repair has stopped as that of release 5 did: the reset of a brick has failed behind the fence.
pub fn half_repaired(cluster: &Cluster<'_>) -> Result<()> {
    let old = lose_first(cluster)?;
    let new = Member {
        name: new_name(cluster)?,
        machine: old.machine,
    };
    new.machine.reinstall()?;
    write_in_place(cluster, &old, &new)?;
    cluster.kill_at(
        &format!("{} --only machines,storage", repair(&new)),
        "wait until the other bricks",
    )?;
    let brick = format!("{}:/data/brick", new.machine.address());
    let reset = new.machine.sh(&format!(
        "gluster --mode=script volume reset-brick data {brick} {brick} commit force"
    ));
    ensure!(reset.is_err(), "the fence has not stopped the reset");
    // The empty brick now has the id of the volume, and glusterd does not survive a restart.
    new.machine.sh("getfattr -n trusted.glusterfs.volume-id /data/brick && sed -i /^kept=/d /var/lib/glusterd/arcus-repair && ! systemctl restart glusterd")?;
    plan_names_repair(cluster, &new)?;
    cluster
        .arcus(&repair(&new))?
        .says("reset the brick /data/brick,")?;
    cluster.arcus(&apply(&new)).map(drop)
}

/// Not fenced, and reinstalled with its data disks. Arcus is killed in both commands.
pub fn keeping_disks(cluster: &Cluster<'_>) -> Result<()> {
    let [node, _, other] = cluster.planes()?;
    workload::move_to(cluster, &other)?;
    node.machine.power_off()?;
    cluster.wait_for_phase(&node.name, "lost")?;
    node.machine.reinstall_with_disks_of(&node.machine)?;
    cluster.trust(&node)?;
    cluster.kill_at(&repair(&node), "restart glusterd")?;
    cluster
        .arcus(&repair(&node))?
        .never_says("reset the brick")?;
    cluster.kill_at(
        &apply(&node),
        &format!("add {} as control plane", node.name),
    )?;
    cluster.arcus(&apply(&node)).map(drop)
}

/// With a new name and address.
pub fn elsewhere(cluster: &Cluster<'_>) -> Result<()> {
    let old = lose_first(cluster)?;
    let new = Member {
        name: new_name(cluster)?,
        machine: cluster.spare()?,
    };
    new.machine.reinstall()?;
    write_in_place(cluster, &old, &new)?;
    let applied = cluster.try_arcus(&format!(
        "{APPLY} --accept data-loss:{}",
        old.machine.address()
    ))?;
    // The old machine could not be cleaned.
    applied
        .code(4)?
        .says(&format!("removed {}", old.name))?
        .never_says("error[")?;
    cluster.refuses(&old.machine)
}

/// With the old name and the old data disks, at a new address.
pub fn moving_disks(cluster: &Cluster<'_>) -> Result<()> {
    let old = lose_first(cluster)?;
    let new = Member {
        name: old.name.clone(),
        machine: cluster.spare()?,
    };
    new.machine.reinstall_with_disks_of(&old.machine)?;
    write_in_place(cluster, &old, &new)?;
    let applied = cluster.arcus(&format!(
        "{} --accept data-loss:{}",
        apply(&new),
        old.machine.address()
    ))?;
    applied.says("move the old brick /data/brick to /data/brick.old")?;
    new.machine
        .sh("ls /data/brick.old/claims && rm -rf /data/*.old /bricks/2/*.old")?;
    cluster.refuses(&old.machine)
}
