//! Machines get new addresses, and the operator corrects the cluster file.

use std::net::Ipv4Addr;

use anyhow::Result;

use super::maintenance::{self, APPLY};
use crate::life::cluster::{Cluster, Member};
use crate::life::workload;

fn plus(address: Ipv4Addr, step: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(address.to_bits() + step)
}

/// Returns what the plan must say about it.
fn change(cluster: &Cluster<'_>, member: &Member<'_>, new: Ipv4Addr) -> Result<String> {
    let (line, old) = (member.line(), member.machine.address());
    member.machine.set_address(new)?;
    cluster.checkout.replace(&line, &member.line())?;
    Ok(format!("{} from {old} to {new}", member.name))
}

/// All are switched off, after the first was fenced. The last control plane gets its address.
pub fn all(cluster: &Cluster<'_>) -> Result<()> {
    let (all, [.., last], vip) = (cluster.all()?, cluster.planes()?, cluster.vip()?);
    let fenced = maintenance::lose_first(cluster)?.machine.address();
    for member in all.iter().filter(|it| it.machine.is_on()) {
        member.machine.power_off()?;
    }
    let mut moves = Vec::new();
    for member in &all {
        let new = if member.name == last.name {
            fenced
        } else {
            plus(member.machine.address(), 10)
        };
        moves.push(change(cluster, member, new)?);
        member.machine.power_on()?;
    }
    cluster
        .checkout
        .replace(&format!("vip: {vip}"), &format!("vip: {}", plus(vip, 1)))?;
    cluster.arcus(&format!("trust --replace {} --accept host-keys", last.name))?;
    cluster.arcus("trust --accept host-keys")?;
    cluster
        .try_arcus("plan")?
        .says("run `arcus repair`")?
        .never_says("ip link delete")?;
    let (repair, plan) = cluster.proposed_repair("")?;
    moves.iter().try_fold(plan, |plan, it| plan.says(it))?;
    cluster.kill_at(&repair, "move the data of etcd aside")?;
    cluster.kill_at(&repair, "give GlusterFS the new addresses")?;
    cluster.arcus(&repair)?.never_says("reset the brick")?;
    cluster.arcus(APPLY)?;
    maintenance::services_follow_the_vip(cluster)
}

/// Without a reboot, so its old pods still run.
pub fn one(cluster: &Cluster<'_>) -> Result<()> {
    let [first, ..] = cluster.planes()?;
    workload::move_to(cluster, &first)?;
    let moved = change(cluster, &first, plus(first.machine.address(), 10))?;
    cluster.arcus("trust --accept host-keys")?;
    workload::fails_over(cluster, &first)?;
    // Unless its agent still reaches the API: then the fence has followed it.
    if cluster.refuses(&first.machine).is_err() {
        cluster
            .try_arcus("repair --yes")?
            .says(&format!("run `reboot` on {}", first.name))?;
        first.machine.power_off()?;
        first.machine.power_on()?;
    }
    let (repair, plan) = cluster.proposed_repair("")?;
    plan.says(&moved)?.never_says("data-loss")?;
    cluster.arcus(&repair)?;
    cluster.arcus(APPLY).map(drop)
}
