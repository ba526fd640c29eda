//! Machines go back in time. A copy of the data disk, taken while the machine is paused, imitates the
//! snapshot of a hypervisor.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use arcus_lab::{Node, wait_until};

use super::maintenance::APPLY;
use crate::life::cluster::{Cluster, Member, SOON};
use crate::life::traffic;
use crate::life::workload::Store;

const NOTE: &str = "/srv/shared/reverted";
/// More than the guards need to tell two moments apart.
const APART: Duration = Duration::from_secs(4);

/// `script` gets the data disk as `$1`, and the place of its copy as `$2`.
fn on_disk(cluster: &Cluster<'_>, machine: &Node<'_>, script: &str) -> Result<()> {
    let folders = [machine.data(), machine.upper().with_extension("snapshot")];
    let mut command = cluster.world.command("sh");
    let done = command.args(["-ec", script, "sh"]).args(folders).status()?;
    ensure!(done.success(), "`{script}` has failed");
    Ok(())
}

fn snapshot(cluster: &Cluster<'_>, machine: &Node<'_>) -> Result<()> {
    machine.pause()?;
    let copied = on_disk(cluster, machine, r#"rm -rf "$2"; cp -a "$1" "$2""#);
    machine.resume().and(copied)
}

fn revert(cluster: &Cluster<'_>, machine: &Node<'_>) -> Result<()> {
    let script = r#"find "$1" -mindepth 1 -delete; cp -aT "$2" "$1"; rm -r "$2""#;
    on_disk(cluster, machine, script)
}

fn write(member: &Member<'_>, text: &str) -> Result<()> {
    let line = format!("echo {text} | dd of={NOTE} conv=notrunc,fsync status=none");
    wait_until("a write", SOON, || Ok(member.machine.sh(&line).is_ok())).map(drop)
}

/// A read may fail while the node mounts, but never gives another text.
fn reads(member: &Member<'_>, text: &str) -> Result<()> {
    let waited = wait_until("a read", SOON, || {
        match member.machine.sh(&format!("cat {NOTE}")) {
            Ok(found) if found.trim() != text => anyhow::bail!("{} reads {found}", member.name),
            found => Ok(found.is_ok()),
        }
    });
    waited.map(drop)
}

fn repair(cluster: &Cluster<'_>, reverted: &[&Member<'_>]) -> Result<()> {
    wait_until("the cause", SOON, || {
        let said = cluster.try_arcus("status --health")?.stdout;
        let names = |it: &&Member<'_>| said.contains(&format!("/data/brick on {}", it.name));
        Ok(said.contains("back in time") && reverted.iter().all(names))
    })?;
    let (line, _) = cluster.proposed_repair("")?;
    cluster.arcus(&line)?;
    for member in reverted {
        member
            .machine
            .sh("rm -r /data/brick.old-* /data/brick-shards.old-*")?;
    }
    Ok(())
}

pub fn one(cluster: &Cluster<'_>) -> Result<()> {
    let all = cluster.planes()?;
    let [first, _, third] = &all;
    write(first, "old")?;
    snapshot(cluster, &third.machine)?;
    cluster.users()?.all_have_rejoined()?;
    // Otherwise, another brick would blame this one.
    cluster
        .users()?
        .heals(&all.each_ref().map(|it| it.machine))?;
    write(first, "new")?;
    sleep(APART);
    third.machine.power_off()?;
    revert(cluster, &third.machine)?;
    third.machine.power_on()?;
    third.machine.sh("grep old /data/brick/reverted")?;
    all.iter().try_for_each(|it| reads(it, "new"))?;
    repair(cluster, &[third])?;
    cluster.users()?.all_have_rejoined()
}

/// With its memory, the brick runs at once. No container can do that, so only the counter goes back.
pub fn running(cluster: &Cluster<'_>) -> Result<()> {
    let [first, second, _] = &cluster.planes()?;
    let counter = "/data/brick/.glusterfs/arcus-counter.json";
    second.machine.sh(&format!("cp {counter} /root/counter"))?;
    sleep(APART);
    let signal = |name| format!("systemctl kill --signal={name} arcus-brick-guard");
    let (stop, resume) = (signal("STOP"), signal("CONT"));
    wait_until("a reverted counter", SOON, || {
        // The guard can be in the middle of a round, and write its own again.
        let line = format!(
            "{stop}; cp /root/counter {counter}; {resume}; sleep 0.3; cmp /root/counter {counter} || grep '\"behind\":true' {counter}"
        );
        Ok(second.machine.sh(&line).is_ok())
    })?;
    let (begun, address) = (Instant::now(), second.machine.address());
    let refuses = format!("nft list chain inet arcus_bricks output | grep -w {address}");
    wait_until("the others shut it out", SOON, || {
        Ok(first.machine.sh(&refuses).is_ok())
    })?;
    eprintln!("          shut out after {:.1?}", begun.elapsed());
    repair(cluster, &[second])
}

/// The snapshot of the second node is the newest.
pub fn all(cluster: &Cluster<'_>) -> Result<()> {
    let all = cluster.planes()?;
    let ([first, second, third], mut taken) = (&all, 0);
    for member in [third, first, second] {
        write(member, &member.name)?;
        sleep(APART);
        taken = traffic::now();
        snapshot(cluster, &member.machine)?;
        cluster.users()?.all_have_rejoined()?;
        cluster
            .users()?
            .heals(&all.each_ref().map(|it| it.machine))?;
    }
    all.iter().try_for_each(|it| it.machine.power_off())?;
    for store in Store::ALL {
        cluster.ledger.roll_back(store, taken);
    }
    for member in [third, first, second] {
        revert(cluster, &member.machine)?;
        member.machine.power_on()?;
    }
    cluster.kubectl("get --raw /readyz")?;
    repair(cluster, &[first, third])?;
    all.iter().try_for_each(|it| reads(it, &second.name))?;
    cluster.arcus(APPLY).map(drop)
}

/// An ordinary power loss of all nodes raises no alarm, and needs nobody.
pub fn none(cluster: &Cluster<'_>) -> Result<()> {
    let all = cluster.planes()?;
    all.iter().try_for_each(|it| it.machine.power_off())?;
    (all.iter().rev()).try_for_each(|it| it.machine.power_on().map(drop))?;
    let waited = wait_until("a healthy cluster", SOON, || {
        Ok((cluster
            .try_arcus("status --health")?
            .never_says("back in time")?
            .code(0))
        .is_ok())
    });
    waited.map(drop)
}
