//! The agent takes over a storage class like Rainbond's, with a volume that release 3 has left.

use anyhow::{Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{World, wait_until};

const FOLDER: &str = "/srv/shared/rainbond/pvc-1_rbd-system_old";
const BEFORE: &str = "
apiVersion: v1
kind: Namespace
metadata: { name: rbd-system }
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: local-path }
provisioner: arcus/shared-directory
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: pvc-1, annotations: { pv.kubernetes.io/provisioned-by: arcus/shared-directory } }
spec:
  storageClassName: local-path
  capacity: { storage: 1Gi }
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Delete
  claimRef: { namespace: rbd-system, name: old }
  hostPath: { path: /var/lib/arcus-volumes/pvc-1_rbd-system_old, type: DirectoryOrCreate }
";
const POD: &str = "
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: CLAIM, namespace: rbd-system }
spec: { storageClassName: local-path, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: CLAIM-NODE, namespace: rbd-system, labels: { app: CLAIM-NODE } }
spec:
  nodeSelector: { kubernetes.io/hostname: NODE }
  terminationGracePeriodSeconds: 0
  volumes: [{ name: files, persistentVolumeClaim: { claimName: CLAIM } }]
  containers:
    - name: writer
      image: busybox
      command: [sh, -c, 'touch /files/NODE; exec sleep infinity']
      volumeMounts: [{ name: files, mountPath: /files }]
";

pub fn are_protected(world: &World) -> Result<()> {
    let users = Users::on(world, "k2")?;
    let create =
        |claim: &str, node: &str| users.apply(&POD.replace("CLAIM", claim).replace("NODE", node));
    let runs = |claim: &str, node: &str| {
        create(claim, node)?;
        users.runs(&format!("app={claim}-{node}"), "")
    };
    let until = |words: &str, wanted: &str| {
        users.until(&format!("-n rbd-system {words}"), |it| it.contains(wanted))
    };
    for node in ["k1", "k2"] {
        world
            .node(node)?
            .sh("ln -s /srv/shared/rainbond /var/lib/arcus-volumes")?;
    }
    users.node.sh(&format!("mkdir -p {FOLDER}"))?;
    users.apply(BEFORE)?;
    runs("old", "k1")?;
    let container = "get pod old-k1 -o jsonpath='{.status.containerStatuses[0].containerID}'";
    let before = until(container, "")?;

    until(
        "annotate storageclass local-path arcus/served-by=agent arcus/exclusive=rbd-system/rbd-db-rbd-db-0",
        "",
    )?;
    until(
        "get pv pvc-1 -o jsonpath='{.spec.hostPath.type} {.status.phase}'",
        "Directory Bound",
    )?;
    until("get pvc old -o jsonpath='{.status.phase}'", "Bound")?;
    until("exec old-k1 -- ls /files", "k1")?;
    ensure!(until(container, "")? == before, "the pod has restarted");

    users.node.sh(&format!("mv {FOLDER} {FOLDER}.away"))?;
    create("old", "k2")?;
    until("get events", "hostPath type check failed")?;
    users
        .node
        .sh(&format!("[ ! -e {FOLDER} ] && mv {FOLDER}.away {FOLDER}"))?;
    users.runs("app=old-k2", "")?;

    runs("rbd-hub", "k1")?;
    runs("rbd-hub", "k2")?;
    until("exec rbd-hub-k2 -- ls /files", "k1")?;
    runs("rbd-db-rbd-db-0", "k1")?;
    create("rbd-db-rbd-db-0", "k2")?;
    until(
        "get events --field-selector involvedObject.name=rbd-db-rbd-db-0-k2",
        "Multi-Attach",
    )?;

    until("delete pods,pvc --all --wait=false", "")?;
    let kept = "cd /srv/shared/deleted-claims/* && ls pvc-1_rbd-system_old/k1 rbd-system_rbd-hub_*/k2 rbd-system_rbd-db-*/k1";
    wait_until("the files are in deleted-claims", users.limit, || {
        Ok(users.node.sh(kept).is_ok())
    })?;
    users.until("get pv", |all| !all.contains("local-path"))?;
    users.node.sh("rm -r /srv/shared/deleted-claims").map(drop)
}
