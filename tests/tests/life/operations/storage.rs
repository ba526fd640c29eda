//! More disks, a broken one, and a brick that restarts.

use std::time::Duration;

use anyhow::Result;
use arcus_lab::wait_until;

use super::maintenance::APPLY;
use crate::life::cluster::{Cluster, SOON};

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

/// The mount of another node has just got the port of a brick when that brick restarts.
pub fn change_port(cluster: &Cluster<'_>) -> Result<()> {
    let [client, _, server] = cluster.planes()?.map(|it| it.machine);
    let (brick, address) = ("'brick-name /dat[a]/brick '", server.address());
    let port = server.sh(&format!(
        "pgrep -af {brick} | grep -o 'brick-port [0-9]*' | cut -d ' ' -f 2"
    ))?;
    let port = port.trim();
    let rule =
        format!("OUTPUT -p tcp -d {address} --dport {port} -j REJECT --reject-with tcp-reset");
    let is_connected = || {
        let states = "/srv/shared/.meta/graphs/active/*-client-*/private";
        anyhow::Ok(!(client.sh(&format!("grep -h ^connected {states}"))?).contains('0'))
    };
    client.sh(&format!("iptables -I {rule}"))?;
    wait_until("a lost connection", SOON, || Ok(!is_connected()?))?;
    // Two attempts of the client.
    std::thread::sleep(Duration::from_secs(7));
    server.sh(&format!(
        "pkill -f {brick} && sleep 1 && systemctl restart glusterd"
    ))?;
    client.sh(&format!("iptables -D {rule}"))?;
    wait_until("a new connection", Duration::from_secs(90), is_connected).map(drop)
}
