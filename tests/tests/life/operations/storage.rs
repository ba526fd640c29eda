//! More disks, and a broken one.

use anyhow::Result;

use super::maintenance::APPLY;
use crate::life::cluster::Cluster;

/// Each node gets a second disk.
pub fn grow(cluster: &Cluster<'_>) -> Result<()> {
    let planes = cluster.planes()?;
    let names = planes.each_ref().map(|it| it.name.as_str()).join(", ");
    let brick = "    brick: /data/brick\n";
    let sets = format!(
        "{brick}    sets:\n      - nodes: [{names}]\n      - {{ nodes: [{names}], brick: /bricks/2/brick }}\n"
    );
    cluster.checkout.replace(brick, &sets)?;
    cluster.arcus(APPLY)?;
    cluster.kubectl("exec deployment/folder -- sh -ec 'mkdir -p /data/grown; for n in $(seq 40); do echo $n >/data/grown/$n; done'")?;
    planes[0]
        .machine
        .sh("cat /bricks/2/brick/claims/default_folder_*/grown/*")
        .map(drop)
}

pub fn replace_disk(cluster: &Cluster<'_>) -> Result<()> {
    let [other, broken, _] = cluster.planes()?;
    broken
        .machine
        .sh("pkill -KILL -f 'brick-name /dat[a]/' && sleep 1 && rm -r /data/*")?;
    cluster.try_arcus("status --health")?.says("arcus repair")?;
    let repair = format!("repair --yes --accept data-loss:{}", broken.name);
    other.machine.sh("systemctl stop ssh")?;
    let refused = cluster.try_arcus(&format!("{repair} --despite-unreachable"));
    other.machine.sh("systemctl start ssh")?;
    refused?.says("gluster.no-copy")?;
    broken.machine.sh("[ ! -e /data/brick ]")?;
    cluster.arcus(&repair).map(drop)
}
