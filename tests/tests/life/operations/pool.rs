//! GlusterFS rejects a peer, and the cluster moves to a system with another version of it.

use anyhow::{Result, ensure};
use arcus_lab::{System, wait_until};

use super::maintenance::APPLY;
use crate::life::cluster::{Cluster, Member, SOON};
use crate::life::validation;

/// Prints the process ids of a node's bricks.
const BRICKS: &str = "pgrep -x glusterfsd";

/// The first node starts with another description of the volume, and so without its bricks.
pub fn rejection(cluster: &Cluster<'_>) -> Result<()> {
    let [node, other, _] = cluster.planes()?;
    node.machine.sh(
        "systemctl stop glusterd && pkill -KILL -x glusterfsd && \
         echo performance.cache-size=48MB >>/var/lib/glusterd/vols/data/info && systemctl start glusterd",
    )?;
    wait_until("the rejection", SOON, || {
        Ok(other
            .machine
            .sh("gluster peer status")?
            .contains("Peer Rejected (Connected)"))
    })?;
    let verified = cluster.try_arcus("verify --no-wait")?;
    verified
        .says("the pool rejects it")?
        .never_says("port 24007")?;
    cluster
        .try_arcus("plan")?
        .says("gluster.rejected")?
        .says("run `arcus repair`")?;
    cluster.kill_at("repair --yes", "take the description")?;
    cluster.arcus("repair --yes")?;
    let info = node.machine.sh("cat /var/lib/glusterd/vols/data/info")?;
    ensure!(!info.contains("cache-size"), "it has kept its own option");
    old_ports_are_corrected(&other)
}

/// A glusterd that receives a newer description restarts its bricks, and leaves their old ports in its files.
fn old_ports_are_corrected(node: &Member<'_>) -> Result<()> {
    node.machine.sh(
        "sed -i 's/^listen-port=[1-9].*/listen-port=49000/' /var/lib/glusterd/vols/*/bricks/* && systemctl restart glusterd",
    )?;
    let arguments = node.machine.sh("pgrep -ax glusterfsd")?;
    let ports = arguments.split("--brick-port ").skip(1);
    let ports = Vec::from_iter(ports.filter_map(|it| it.split(' ').next()));
    ensure!(!ports.is_empty(), "no brick runs");
    wait_until("the ports of the bricks in their status", SOON, || {
        let status = node.machine.sh("gluster volume status all --xml || true")?;
        let is_listed = |port: &&str| status.contains(&format!("<port>{port}<"));
        Ok(ports.iter().all(is_listed))
    })
    .map(drop)
}

/// Follows `docs/tasks/update-nodes.md`.
pub fn move_to_debian_13(cluster: &Cluster<'_>) -> Result<()> {
    let planes = cluster.planes()?;
    for (done, node) in planes.iter().enumerate() {
        let name = &node.name;
        if done > 0 {
            cluster.arcus("verify")?.says("different versions")?;
            // Peers compare their volumes when they connect again.
            node.machine.sh("systemctl restart glusterd")?;
            validation::check(cluster)?;
        }
        cluster.kubectl(&format!(
            "drain {name} --ignore-daemonsets --delete-emptydir-data"
        ))?;
        node.machine.reinstall_as(System::Debian13)?;
        cluster.trust(node)?;
        let others = planes.iter().filter(|it| it.name != *name);
        let bricks = || Result::<Vec<_>>::from_iter(others.clone().map(|it| it.machine.sh(BRICKS)));
        let before = bricks()?;
        cluster.arcus(&format!("repair --yes --accept data-loss:{name}"))?;
        ensure!(bricks()? == before, "another node has restarted a brick");
        cluster.arcus(&format!("{APPLY} --accept data-loss:{name}"))?;
        cluster.kubectl(&format!("uncordon {name}"))?;
        node.machine
            .sh("glusterfs --version | grep '^glusterfs 11'")?;
    }
    cluster.arcus("verify")?.never_says("different versions")?;
    cluster.users()?.node.sh("arcus-backup now").map(drop)
}
