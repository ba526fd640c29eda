//! GlusterFS rejects a peer, and the cluster moves to a system with another version of it.

use anyhow::{Result, ensure};
use arcus_lab::{System, wait_until};

use super::maintenance::APPLY;
use crate::life::cluster::{Cluster, SOON};
use crate::life::validation;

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
    Ok(())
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
        cluster.arcus(&format!("repair --yes --accept data-loss:{name}"))?;
        cluster.arcus(&format!("{APPLY} --accept data-loss:{name}"))?;
        cluster.kubectl(&format!("uncordon {name}"))?;
        node.machine
            .sh("glusterfs --version | grep '^glusterfs 11'")?;
    }
    cluster.arcus("verify")?.never_says("different versions")?;
    cluster.users()?.node.sh("arcus-backup now").map(drop)
}
