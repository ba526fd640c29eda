//! The network of the nodes restarts or changes.

use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::wait_until;

use super::maintenance::APPLY;
use crate::life::cluster::Cluster;

/// What the cluster has added to the network of a node must be back by then.
const RETURNS: Duration = Duration::from_secs(30);

pub fn restart(cluster: &Cluster<'_>) -> Result<()> {
    on_each_node(
        cluster,
        "systemctl try-restart systemd-networkd NetworkManager systemd-resolved",
    )
}

pub fn apply_netplan(cluster: &Cluster<'_>) -> Result<()> {
    on_each_node(cluster, "netplan apply")
}

fn on_each_node(cluster: &Cluster<'_>, line: &str) -> Result<()> {
    for member in cluster.all()? {
        let routes = || member.machine.sh("ip -4 route | grep 10.244");
        let before = routes()?;
        ensure!(before.lines().count() > 2, "{before}");
        member.machine.sh(line)?;
        // The service removes addresses and routes only after the command has ended.
        std::thread::sleep(Duration::from_secs(5));
        wait_until(&format!("the routes of {}", member.name), RETURNS, || {
            Ok(routes().is_ok_and(|now| now == before))
        })?;
        let vip = cluster.vip()?;
        wait_until("the VIP", RETURNS, || Ok(cluster.world.holder(vip).is_ok()))?;
    }
    Ok(())
}

pub fn shrink_mtu(cluster: &Cluster<'_>) -> Result<()> {
    let pods = || cluster.kubectl("get pods -o jsonpath='{..containerID}'");
    let set_cards = |mtu: u32| -> Result<()> {
        let line = format!("ip link set eth0 mtu {mtu}");
        (cluster.all()?.iter()).try_for_each(|it| it.machine.sh(&line).map(drop))
    };
    let pods_get = |mtu: &str| {
        cluster.arcus(APPLY)?;
        let own = cluster.kubectl("exec disk-0 -- cat /sys/class/net/eth0/mtu")?;
        ensure!(own.trim() == mtu, "a pod has the MTU {own}");
        Ok(())
    };
    let (before, line) = (pods()?, "  routes:\n    mtu: 1350\n");
    set_cards(1400)?;
    cluster.try_arcus(APPLY)?.says("write `mtu: 1350`")?;
    cluster.checkout.replace("  routes:\n", line)?;
    pods_get("1350")?;
    set_cards(1500)?;
    cluster.checkout.replace(line, "  routes:\n")?;
    pods_get("1450")?;
    ensure!(pods()? == before, "a container has restarted");
    Ok(())
}
