//! A claim with one idle pod on k1, for tests and benchmarks of volumes.

use anyhow::Result;

use crate::users::Users;

const CLAIM: &str = "
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: NAME }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: SIZE } } }
";
const LOCAL: &str = "
apiVersion: v1
kind: PersistentVolume
metadata: { name: NAME }
spec:
  storageClassName: local
  capacity: { storage: SIZE }
  accessModes: [ReadWriteOnce]
  local: { path: /data/NAME }
  nodeAffinity:
    required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [k1] }] }] }
---";
const POD: &str = "
apiVersion: v1
kind: Pod
metadata: { name: NAME, labels: { app: NAME } }
spec:
  nodeName: k1
  terminationGracePeriodSeconds: 1
  volumes: [{ name: files, persistentVolumeClaim: { claimName: NAME } }]
  containers: [{ name: idle, image: busybox, command: [sleep, infinity], volumeMounts: [{ name: files, mountPath: /files }] }]
";

/// The claim and its pod have the same name.
pub struct Claim<'u> {
    users: &'u Users<'u>,
    pub name: &'u str,
}

impl<'u> Claim<'u> {
    /// Creates a claim for one node, and waits until its pod runs.
    pub fn disk(users: &'u Users<'u>, name: &'u str, size: &str) -> Result<Self> {
        Self::new(users, CLAIM, name, size)
    }

    /// As [`Claim::disk`], for many nodes.
    pub fn folder(users: &'u Users<'u>, name: &'u str, size: &str) -> Result<Self> {
        Self::new(users, &CLAIM.replace("Once", "Many"), name, size)
    }

    /// As [`Claim::disk`], on the data disk of k1.
    pub fn local(users: &'u Users<'u>, name: &'u str, size: &str) -> Result<Self> {
        users.world.node("k1")?.sh(&format!("mkdir /data/{name}"))?;
        let claim = CLAIM.replace("spec: { ", "spec: { storageClassName: local, ");
        Self::new(users, &format!("{LOCAL}{claim}"), name, size)
    }

    fn new(users: &'u Users<'u>, objects: &str, name: &'u str, size: &str) -> Result<Self> {
        users.apply(&objects.replace("NAME", name).replace("SIZE", size))?;
        let claim = Self { users, name };
        claim.start().map(|()| claim)
    }

    /// Creates the pod, and does not wait for it.
    pub fn create_pod(&self) -> Result<()> {
        self.users.apply(&POD.replace("NAME", self.name))
    }

    pub fn start(&self) -> Result<()> {
        self.create_pod()?;
        self.users.runs(&format!("app={}", self.name), "").map(drop)
    }

    pub fn stop(&self) -> Result<()> {
        let words = format!("delete pod {} --ignore-not-found", self.name);
        self.users.until(&words, |_| true).map(drop)
    }

    /// Runs a line in the mounted volume. It runs on the node, which has more programs than the pod.
    pub fn sh(&self, line: &str) -> Result<String> {
        let folder = mount_of(self.users, self.name)?;
        (self.users.world.node("k1")?).sh(&format!("set -e; cd {folder}; {line}"))
    }

    /// Deletes the claim and its files.
    pub fn delete(self) -> Result<()> {
        let (users, name) = (self.users, self.name);
        self.stop()?;
        users.node.kubectl(&format!("delete pvc {name}"))?;
        users.until("get pv", |all| !all.contains(&format!("default/{name} ")))?;
        let remove = format!("rm -f /srv/*/deleted-claims/*/default_{name}_*");
        users.node.sh(&remove).map(drop)
    }
}

/// A pattern of the shell for the mount point of a claim, on the node of its only pod.
pub fn mount_of(users: &Users<'_>, claim: &str) -> Result<String> {
    let words = format!("get pvc {claim} -o jsonpath={{.spec.volumeName}}");
    let volume = users.until(&words, |it| !it.is_empty())?;
    // Only a volume of CSI has this folder. Kubernetes gives those a generated name.
    let inner = if volume == claim { "" } else { "/mount" };
    Ok(format!("/var/lib/kubelet/pods/*/volumes/*/{volume}{inner}"))
}
