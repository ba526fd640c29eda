//! One PVC, etcd, or the whole cluster returns from a backup.

use std::thread::sleep;

use anyhow::{Result, ensure};
use arcus_lab::backups;

use super::deleted;
use super::maintenance::{self, APPLY};
use crate::life::cluster::{Cluster, NEW_VERSION, OLD_VERSION};
use crate::life::traffic;
use crate::life::workload::{self, Store};
use crate::storage::promises::{self, CUT_API, OVERLAP, RESTORE_API};

/// Returns the time at which the backup began.
pub fn save(cluster: &Cluster<'_>) -> Result<u64> {
    let begun = traffic::now();
    cluster.users()?.node.sh("arcus-backup now")?;
    Ok(begun)
}

/// The id of the last backup that this command lists.
fn last_listed(cluster: &Cluster<'_>, restore: &str) -> Result<String> {
    let listed = cluster.arcus(&format!("{restore} --list"))?.stdout;
    let last = listed.lines().last().and_then(|it| it.split(' ').next());
    Ok(last.unwrap_or_default().into())
}

pub fn pvc(cluster: &Cluster<'_>) -> Result<()> {
    let saved = save(cluster)?;
    cluster.kubectl("exec disk-0 -- rm -r /data/cold /data/numbers-all")?;
    cluster.kubectl("scale statefulset disk --replicas=0")?;
    cluster
        .users()?
        .until("get pods -l app=disk -o name", str::is_empty)?;
    let id = last_listed(cluster, "restore --claim default/disk")?;
    (cluster.try_arcus("restore --claim default/disk --from 0")?)
        .code(3)?
        .says("restore.unknown-backup")?;
    cluster
        .arcus(&format!("restore --yes --claim default/disk --from {id}"))?
        .says(" MiB)")?;
    cluster.ledger.roll_back(Store::Disk, saved);
    cluster
        .kubectl("scale statefulset disk --replicas=1")
        .map(drop)
}

/// The snapshot is older than the fence of a node whose writer still runs, and than the deletion of a namespace.
pub fn etcd(cluster: &Cluster<'_>) -> Result<()> {
    let (worker, [first, ..]) = (cluster.worker()?, cluster.planes()?);
    workload::move_to(cluster, &worker)?;
    deleted::start_notes(cluster)?;
    first
        .machine
        .sh("mkdir -p /root/saved && /var/lib/arcus-kubernetes/save /root/saved")?;
    std::fs::copy(
        first.machine.path("/root/saved/etcd.db")?,
        cluster.checkout.folder().join("etcd.db"),
    )?;
    deleted::delete_notes(cluster)?;
    worker.machine.sh(CUT_API)?;
    workload::fails_over(cluster, &worker)?;
    cluster
        .arcus("repair --yes --artifact etcd-snapshot=etcd.db --accept data-loss:etcd")?
        .says("give notes/notes its files (deleted on ")?;
    cluster.refuses(&worker.machine)?;
    workload::fails_over(cluster, &worker)?;
    sleep(OVERLAP);
    cluster.refuses(&worker.machine)?;
    // A writer that has ended would prove nothing.
    worker.machine.sh("pgrep -f 'of=/data/line[s]'")?;
    promises::one_writer_at_a_time(&cluster.users()?)?;
    worker.machine.sh(RESTORE_API)?;
    cluster.arcus(APPLY)?;
    deleted::notes_are_back(cluster)?;
    deleted::delete_notes(cluster)
}

/// Reinstalls all machines. Returns the command for the restore.
fn lose_everything(cluster: &Cluster<'_>, saved: u64) -> Result<String> {
    let all = cluster.all()?;
    for member in all.iter().filter(|it| it.machine.is_on()) {
        member.machine.power_off()?;
    }
    for member in &all {
        member.machine.reinstall()?;
    }
    all.iter().try_for_each(|it| cluster.trust(it))?;
    for store in Store::ALL {
        cluster.ledger.roll_back(store, saved);
    }
    Ok(format!(
        "restore --yes {}",
        backups::password(cluster.world)?
    ))
}

/// The backup has a fenced node, and taints, labels and a cordon of the operator.
pub fn everything(cluster: &Cluster<'_>) -> Result<()> {
    let [first, second, third] = cluster.planes()?.map(|it| it.name);
    maintenance::lose_first(cluster)?;
    let both = format!("nodes {first} {second}");
    cluster.kubectl(&format!(
        "taint --overwrite {both} team=shop:PreferNoSchedule"
    ))?;
    cluster.kubectl(&format!("label {both} team=shop"))?;
    cluster.kubectl(&format!("cordon {third}"))?;
    let saved = save(cluster)?;
    let restore = lose_everything(cluster, saved)?;
    let id = last_listed(cluster, &restore)?;
    cluster
        .arcus(&format!("{restore} --from {id}"))?
        .says("you must load the dump")?;
    let marks = cluster.kubectl(&format!(
        "get {both} {third} -o jsonpath='{{range .items[*]}}{{.metadata.labels.team}} {{.spec.taints[*].key}};{{end}}'"
    ))?;
    ensure!(
        marks == "shop team;shop team; node.kubernetes.io/unschedulable;",
        "{marks}"
    );
    cluster.kubectl(&format!("taint {both} team-"))?;
    cluster.kubectl(&format!("uncordon {third}"))?;
    workload::load_dump(cluster, saved)?;
    // The name servers may have had too few nodes to spread.
    cluster.arcus(APPLY).map(drop)
}

/// In the backup, a worker is being removed, and an upgrade is half done.
pub fn unfinished(cluster: &Cluster<'_>) -> Result<()> {
    let (worker, [.., last]) = (cluster.worker()?, cluster.planes()?);
    workload::move_to(cluster, &last)?;
    let name = &worker.name;
    maintenance::kill_in_drain(
        cluster,
        &format!("node remove {name} --yes --accept data-loss:{name}"),
        name,
    )?;
    maintenance::begin_upgrade(cluster)?;
    let saved = save(cluster)?;
    worker.machine.power_off()?;
    cluster
        .checkout
        .replace(&maintenance::worker_line(&worker), "")?;
    cluster.checkout.replace(NEW_VERSION, OLD_VERSION)?;
    let restore = lose_everything(cluster, saved)?;
    cluster
        .try_arcus(&restore)?
        .code(3)?
        .says(&format!("write `version: {NEW_VERSION}`"))?;
    cluster.checkout.replace(OLD_VERSION, NEW_VERSION)?;
    cluster
        .arcus(&restore)?
        .says(&format!("the backup also has {name}"))?;
    workload::load_dump(cluster, saved)?;
    maintenance::has_new_version(cluster)
}
