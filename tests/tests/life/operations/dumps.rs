//! A pod whose dump is its only backup, with the real kubectl and BusyBox.

use anyhow::{Result, ensure};

use crate::life::cluster::Cluster;

const SETTINGS: &str = "/var/lib/arcus-backup/notes/working/settings";

pub fn of_local_volume(cluster: &Cluster<'_>) -> Result<()> {
    let users = cluster.users()?;
    let set_hook = |hook: &str| {
        users.apply(&include_str!("../../../cases/local-database.yaml").replace("HOOK", hook))?;
        cluster.kubectl("rollout status deployment/own")
    };
    set_hook("")?;
    cluster
        .arcus("verify")?
        .says("no pod dumps them: default/own")?;

    set_hook("echo half; sleep 777 | cat; echo late")?;
    let said = users.node.sh(&format!("echo hook-seconds=20 >>{SETTINGS}; arcus-backup now 2>&1; sed -i /^hook-seconds/d {SETTINGS}"))?;
    ensure!(
        said.contains("has not ended in the") && !said.contains("also failed"),
        "{said}"
    );
    users.until("exec deployment/own -- ps", |it| !it.contains("777"))?;

    // The timer retries, and the pod has another name.
    set_hook("seq 3000000")?;
    let has_dump = "[ \"$(arcus-backup dump default/own | cksum)\" = \"$(seq 3000000 | cksum)\" ]";
    users
        .node
        .sh(&format!("systemctl start arcus-backup && {has_dump}"))?;

    cluster.kubectl("cordon node2")?;
    cluster.kubectl("delete pods -l app=own")?;
    let saved = users.node.sh(&format!("arcus-backup now && {has_dump}"));
    cluster.kubectl("uncordon node2")?;
    saved?;
    users.runs("app=own", "")?;
    cluster
        .arcus("verify")?
        .says("does not run, and its dump of ")?;
    cluster.arcus("restore --list")?.says("old dump")?;
    users.node.sh("arcus-backup now")?;
    cluster.arcus("verify")?.never_says("default/own")?;
    cluster
        .kubectl("delete deployment,pvc,pv -l app=own")
        .map(drop)
}
