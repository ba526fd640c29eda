//! The node with the stateful pods fails in some way, while the storage is a Ceph outside the cluster.

use anyhow::{Context, Result, ensure};
use arcus_lab::wait_until;

use super::maintenance::{APPLY, lose_first};
use super::replace::{apply, repair};
use crate::life::cluster::{Cluster, Member, SOON};
use crate::life::{ceph, workload};
use crate::storage::promises::{CUT_API, RESTORE_API};

/// The pods move only after Ceph has blocked the node, and the node returns by itself.
fn fail_over(
    cluster: &Cluster<'_>,
    begin: impl Fn(&Member<'_>) -> Result<()>,
    end: impl Fn(&Member<'_>) -> Result<()>,
) -> Result<()> {
    let ([first, ..], users) = (cluster.planes()?, cluster.users()?);
    workload::move_to(cluster, &first)?;
    begin(&first)?;
    workload::fails_over(cluster, &first)?;
    let is_blocked = ceph::blocks(cluster.world, &first.machine)?;
    ensure!(is_blocked, "Ceph does not block it");
    end(&first)?;
    users.all_have_rejoined()?;
    ensure!(
        !ceph::blocks(cluster.world, &first.machine)?,
        "it is still blocked"
    );
    Ok(())
}

fn runs(line: &str) -> impl Fn(&Member<'_>) -> Result<()> {
    move |it| it.machine.sh(line).map(drop)
}

pub fn lose_power(cluster: &Cluster<'_>) -> Result<()> {
    fail_over(
        cluster,
        |it| it.machine.power_off(),
        |it| it.machine.power_on().map(drop),
    )
}

pub fn lose_api(cluster: &Cluster<'_>) -> Result<()> {
    fail_over(cluster, runs(CUT_API), runs(RESTORE_API))
}

pub fn pause(cluster: &Cluster<'_>) -> Result<()> {
    fail_over(cluster, |it| it.machine.pause(), |it| it.machine.resume())
}

/// The node ends its mount at once, so its fence is short.
pub fn lose_storage(cluster: &Cluster<'_>) -> Result<()> {
    let ([first, ..], users) = (cluster.planes()?, cluster.users()?);
    workload::move_to(cluster, &first)?;
    let rule = format!("OUTPUT -d {} -j DROP", ceph::ADDRESS);
    first.machine.sh(&format!("iptables -I {rule}"))?;
    for app in ["database", "disk", "writer"] {
        users.runs(&format!("app={app}"), &first.name)?;
    }
    cluster.wait_for_phase(&first.name, "rejoining")?;
    first.machine.sh(&format!("iptables -D {rule}"))?;
    users.all_have_rejoined()
}

/// Ceph's administrator ends the session. The node mounts again, without a fence.
pub fn evict(cluster: &Cluster<'_>) -> Result<()> {
    let [first, ..] = cluster.planes()?;
    workload::move_to(cluster, &first)?;
    let client = || first.machine.sh("pgrep -x ceph-fuse");
    let (old, name) = (client()?, &first.name);
    ceph::server(cluster.world)?.sh(&format!(
        "ceph tell mds.a client evict client_metadata.hostname={name}"
    ))?;
    wait_until("a new mount", SOON, || {
        Ok(client().is_ok_and(|it| it != old))
    })
    .map(drop)
}

/// The commands of the manual, without a key: the new machine gets them from the others.
pub fn replace(cluster: &Cluster<'_>) -> Result<()> {
    let node = lose_first(cluster)?;
    node.machine.reinstall()?;
    ceph::add_repository(&node.machine)?;
    cluster.trust(&node)?;
    let is_blocked = || ceph::blocks(cluster.world, &node.machine);
    ensure!(is_blocked()?, "Ceph does not block it");
    cluster.arcus(&repair(&node))?;
    cluster.arcus(&apply(&node))?;
    ensure!(!is_blocked()?, "it is still blocked");
    Ok(())
}

/// No pod reaches Ceph, and `verify` fails without the program of the fence, or without its right.
pub fn check(cluster: &Cluster<'_>) -> Result<()> {
    let (server, [first, ..]) = (ceph::server(cluster.world)?, cluster.planes()?);
    let port = server.sh("ss -Hltnp | grep -m1 ceph-osd | awk '{ print $4 }' | cut -d: -f2")?;
    for port in ["3300", port.trim()] {
        let connect = format!("nc -w 3 {} {port} -e true", ceph::ADDRESS);
        first.machine.sh(&format!("busybox {connect}"))?;
        let said = cluster.kubectl(&format!("exec disk-0 -- sh -c '{connect}; echo $?'"))?;
        ensure!(said.trim() == "1", "a pod reaches port {port}");
    }
    let verify = |says: &str| {
        let verified = cluster.try_arcus("verify --only agent --no-wait")?;
        verified
            .code(6)?
            .says("program of the fence")?
            .says(says)
            .context("verify")
    };
    first.machine.sh("rm /usr/local/sbin/arcus-storage-block")?;
    verify("is missing")?;
    cluster.arcus(APPLY)?;
    let caps = "ceph auth caps client.arcus-fence mon 'allow r";
    server.sh(&format!("{caps}'"))?;
    verify("denied")?;
    server
        .sh(&format!("{caps}, allow command \"osd blocklist\"'"))
        .map(drop)
}
