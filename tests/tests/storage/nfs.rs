//! Kubernetes with volumes on a real NFS server, on virtual machines, because the host's kernel may not support NFS. Pods on
//! two nodes write to the same volume, and a disk moves between them.

mod disk;

use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::{KUBECTL, NodeSpec, System};
use arcus_tests::uml::{INSTALL_NFS, Image, Machines};
use arcus_tests::{Checkout, Scenes, bare, stage};

const SERVER: &str = "10.95.0.9";
const CONTROL: &str = "10.95.0.11";
const WORKER: &str = "10.95.0.21";
/// Longest time for an apply. Virtual machines are slow: each system call needs several on the host.
const APPLY: Duration = Duration::from_secs(3600);
/// Longest time for other commands.
const LIMIT: Duration = Duration::from_secs(600);

// kubeadm expects two processors and parts of the kernel that these machines do not have, and kube-proxy needs nftables.
const FILE: &str = "\
cluster: { name: nfs, id: 9f47c1d8-0b6e-4a53-9c2f-7e81d5a3b640 }
ssh: { user: root }
nodes:
  - { name: control, address: 10.95.0.11, roles: [control-plane, worker] }
  - { name: worker, address: 10.95.0.21, roles: [worker] }
storage: { use: nfs, nfs: { server: 10.95.0.9, export: /srv/data } }
kubernetes:
  use: kubeadm
  kubeadm:
    version: 1.34.3
    package-version: 1.34.3-1.1
    mirrors: { _default: [\"http://10.95.0.1:5000\"] }
    volumes: { uploads: 1Gi }
    ignore-preflight-errors: [all]
    skip-phases: [addon/coredns, addon/kube-proxy]
network: { use: routes }
agent: { volumes: true, disks: true }
preflight: { relax: [cpu, memory, disk-size, os, time-sync, cgroups] }
";

/// This kernel cannot translate addresses with nftables, which Debian's `iptables` uses by default.
const LEGACY_IPTABLES: &str = "\
apt-get update -q && apt-get install -qy iptables && \
update-alternatives --set iptables /usr/sbin/iptables-legacy";

/// A stand-in for kube-proxy: pods reach the Service `kubernetes`, which `arcus verify` checks.
const API_SERVICE: &str = "\
iptables -t nat -A PREROUTING -d 10.96.0.1 -p tcp --dport 443 -j DNAT --to-destination 10.95.0.11:6443";

const CLAIM: &str = "
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: uploads }
spec:
  storageClassName: shared
  volumeName: uploads
  accessModes: [ReadWriteMany]
  resources: { requests: { storage: 1Gi } }
";
/// A pod on the node NODE. It writes a file, and ends when it sees those of both nodes.
const POD: &str = r#"
---
apiVersion: v1
kind: Pod
metadata: { name: NODE }
spec:
  nodeName: NODE
  restartPolicy: Never
  containers:
    - name: writer
      image: busybox
      command: [sh, -c, "touch /data/NODE; until [ -e /data/control ] && [ -e /data/worker ]; do sleep 1; done"]
      volumeMounts: [{ name: uploads, mountPath: /data }]
  volumes: [{ name: uploads, persistentVolumeClaim: { claimName: uploads } }]
"#;

#[test]
#[ignore = "needs root and time: cargo xtask test --long nfs"]
fn folders_and_disks_work_on_nfs() -> Result<()> {
    let image = Image::ensure_with_kubernetes()?;
    // The lab needs one container for its network and registry.
    let none = NodeSpec::new("none", [10, 95, 0, 250].into()).like(System::Kubernetes);
    let world = bare(&[none], |options| options)?;
    let mut machines = Machines::new(&world, &image);
    for (name, address) in [("nas", SERVER), ("control", CONTROL), ("worker", WORKER)] {
        machines.boot(name, address)?;
    }
    machines.wait(&[SERVER, CONTROL, WORKER])?;
    let export = "/srv/data 10.95.0.0/24(rw,no_root_squash,sync,no_subtree_check)";
    machines.sh(
        SERVER,
        &format!("{INSTALL_NFS} && mkdir -p /srv/data && echo '{export}' > /etc/exports && systemctl enable --now nfs-server && exportfs -ra"),
        LIMIT,
    )?;

    for node in [CONTROL, WORKER] {
        machines.sh(node, LEGACY_IPTABLES, LIMIT)?;
        machines.sh(node, API_SERVICE, LIMIT)?;
        // These machines have no udev, which would load them at their first use.
        machines.sh(node, "modprobe -a loop fuse", LIMIT)?;
    }

    let file = world.dir().join("cluster.yaml");
    std::fs::write(&file, FILE)?;
    let checkout = Checkout::new(&world, &file)?;
    stage("build the cluster", || checkout.applied(&[], APPLY))?;
    let mut scenes = Scenes::default();
    scenes.play("its checks pass, and the plan is empty", || {
        checkout.verified(APPLY)
    });
    scenes.play("pods on two nodes write to a folder", || {
        share_a_folder(&machines)
    });
    scenes.play("a disk has its size, and is mounted only once", || {
        disk::is_limited_and_exclusive(&machines)
    });
    scenes.play("a disk is saved with and without its pod", || {
        disk::is_saved(&machines)
    });
    scenes.play("the next pod gets the restored files", || {
        disk::is_restored(&machines)
    });
    scenes.play("its pod waits while the server is away", || {
        disk::waits_for_the_server(&machines)
    });
    scenes.play("its node loses power", || {
        disk::survives_its_node(&mut machines, &checkout)
    });
    scenes.end();

    let children = machines.into_children();
    world.stop()?;
    for mut child in children {
        child.wait()?;
    }
    Ok(())
}

fn kubectl(machines: &Machines<'_>, words: &str) -> Result<String> {
    let line = format!("{KUBECTL} {words}");
    machines.sh(CONTROL, &line, LIMIT)
}

fn apply(machines: &Machines<'_>, objects: &str) -> Result<()> {
    kubectl(machines, &format!("apply -f - << 'END'{objects}END")).map(drop)
}

fn share_a_folder(machines: &Machines<'_>) -> Result<()> {
    let pods = ["control", "worker"].map(|node| POD.replace("NODE", node));
    apply(machines, &format!("{CLAIM}{}", pods.concat()))?;
    let wait = "wait pod/control pod/worker --for=jsonpath='{.status.phase}'=Succeeded";
    kubectl(machines, &format!("{wait} --timeout=500s"))?;
    let files = machines.sh(SERVER, "ls /srv/data/volumes/uploads", LIMIT)?;
    ensure!(files == "control\nworker\n", "the server has {files:?}");
    Ok(())
}
