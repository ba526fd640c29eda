//! Claims are deleted by mistake.

use anyhow::{Context, Result, ensure};
use arcus_lab::backups;

use crate::life::cluster::Cluster;

const CLAIMS: &str = "pvc/disk pvc/folder";

/// Waits until the agent has moved the files of the deleted claims away.
fn volumes_end(cluster: &Cluster<'_>) -> Result<()> {
    let users = cluster.users()?;
    users
        .until("get pv", |it| !it.contains("Released"))
        .map(drop)
}

/// Deletes these claims, and creates them again without their pods.
fn recreate(cluster: &Cluster<'_>, claims: &str) -> Result<()> {
    cluster.kubectl(&format!("delete --ignore-not-found {claims}"))?;
    let objects = include_str!("../../../cases/numbers.yaml").split("---\n");
    let own = objects.filter(|it| it.contains("kind: PersistentVolumeClaim"));
    let users = cluster.users()?;
    users.apply(&Vec::from_iter(own).join("---\n"))?;
    users.until(&format!("get {CLAIMS}"), |it| {
        it.matches("Bound").count() == 2
    })?;
    volumes_end(cluster)
}

/// A disk has one deleted copy, and first returns from the backup. A folder has two, because its empty successor is deleted too.
pub fn claims(cluster: &Cluster<'_>) -> Result<()> {
    let (users, text) = (cluster.users()?, cluster.checkout.text()?);
    users.node.sh("arcus-backup now")?;
    cluster.kubectl("scale statefulset/disk deployment/folder --replicas=0")?;
    users.until("get pods -l 'app in (disk,folder)' -o name", str::is_empty)?;
    let id = cluster.kubectl("get pvc folder -o jsonpath='{.metadata.uid}'")?;
    recreate(cluster, CLAIMS)?;
    recreate(cluster, "pvc/folder")?;
    let from_backup = cluster.arcus("restore --yes --claim default/disk")?;
    from_backup
        .says("download default/disk")?
        .says("--claim default/disk --deleted")?;

    cluster.checkout.replace(backups::SECTION, "")?;
    cluster.arcus("restore --yes --claim default/disk --deleted")?;
    let refused = cluster.try_arcus("restore --yes --claim default/folder --deleted")?;
    let listed = refused
        .code(3)?
        .says("agent.choose-copy")?
        .says("(empty, deleted on ")?
        .stderr;
    let copy = listed.split_whitespace().find(|it| it.ends_with(&id));
    let copy = copy.context("the first copy is not listed")?;
    cluster.arcus(&format!(
        "restore --yes --claim default/folder --deleted {copy}"
    ))?;
    cluster.checkout.write(&text)?;
    users.node.sh("rm -r /srv/*/deleted-claims/*")?;
    cluster.kubectl("scale statefulset/disk --replicas=1")?;
    cluster
        .kubectl("scale deployment/folder --replicas=2")
        .map(drop)
}

const NOTES: &str = "
{ apiVersion: v1, kind: Namespace, metadata: { name: notes } }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: notes, namespace: notes }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 256Mi } } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: notes, namespace: notes }
spec:
  selector: { matchLabels: { app: notes } }
  template:
    metadata: { labels: { app: notes } }
    spec:
      terminationGracePeriodSeconds: 1
      nodeSelector: { node-role.kubernetes.io/control-plane: '' }
      containers: [{ name: notes, image: busybox, command: [sleep, '9999'], volumeMounts: [{ name: data, mountPath: /data }] }]
      volumes: [{ name: data, persistentVolumeClaim: { claimName: notes } }]";

/// Starts an application in a namespace of its own, with a file in a disk.
pub fn start_notes(cluster: &Cluster<'_>) -> Result<()> {
    cluster.users()?.apply(NOTES)?;
    cluster
        .kubectl("-n notes exec notes-0 -- sh -ec 'echo kept >/data/note && sync /data/note'")
        .map(drop)
}

pub fn delete_notes(cluster: &Cluster<'_>) -> Result<()> {
    cluster.kubectl("delete namespace notes --ignore-not-found --wait=false")?;
    let users = cluster.users()?;
    users
        .until("get namespaces,pv", |it| !it.contains("notes"))
        .map(drop)
}

pub fn notes_are_back(cluster: &Cluster<'_>) -> Result<()> {
    let note = cluster.kubectl("-n notes exec notes-0 -- cat /data/note")?;
    ensure!(note == "kept\n", "{note}");
    Ok(())
}
