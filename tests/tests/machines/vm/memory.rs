//! The OOM killer of a real kernel. Only the virtual machine's own memory is exhausted.

use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{Node, System, wait_until};
use arcus_tests::{Checkout, Scenes, bare};

use super::{FORMAT_DISK, LIMIT, spec};

/// Without `systemReserved`, as the clusters of earlier releases. With it, the pods would reach their own limit first.
const FILE: &str = "\
cluster: { name: memory, id: 2d7c4b18-9e35-4f60-8a21-c5b3e7d90f46 }
ssh: { user: root }
nodes:
  - { name: k1, address: 10.99.0.11, roles: [control-plane, worker, storage] }
  - { name: k2, address: 10.99.0.12, roles: [storage] }
  - { name: vm, address: 10.99.0.13, roles: [worker, storage] }
storage:
  use: glusterfs
  glusterfs: { volume: data, brick: /data/brick, disk: { vm: /dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_data } }
kubernetes:
  use: kubeadm
  kubeadm: { version: 1.34.3, volumes: { uploads: 1Gi }, mirrors: { _default: ['http://10.99.0.1:5000'] } }
network: { use: routes }
preflight: { relax: [cpu, memory, disk-size, time-sync, cgroups, control-plane-count] }
";
/// It takes memory until the kernel kills it. As Traefik, it has the score -997 and no limit.
const POD: &str = "
apiVersion: v1
kind: Pod
metadata: { name: greedy }
spec:
  nodeName: vm
  priorityClassName: system-node-critical
  restartPolicy: Never
  containers: [{ name: greedy, image: busybox, command: [sh, -c, 'for part in 1 2 3; do dd if=/dev/zero bs=1500M count=1 | sleep 600 & done; wait'] }]
";
/// The daemon, the bricks, and the clients.
const GLUSTER: [&str; 3] = ["glusterd", "glusterfsd", "glusterfs"];
/// As an earlier release has left them.
const UNPROTECT: &str = "for id in $(pgrep ^gluster); do echo 0 >/proc/$id/oom_score_adj; done";
const WRITE: &str = "mountpoint /srv/shared && date >/srv/shared/written";

#[test]
#[ignore = "needs root and time: cargo xtask test --long power"]
fn glusterfs_survives_a_lack_of_memory_only_with_its_protection() -> Result<()> {
    let nodes = [
        spec("k1", 11, System::Kubernetes),
        spec("k2", 12, System::Kubernetes),
        spec("vm", 13, System::Vm),
    ];
    let world = bare(&nodes, |options| options)?;
    let (checkout, vm) = (Checkout::from_text(&world, FILE)?, world.node("vm")?);
    let users = Users {
        limit: LIMIT / 4,
        ..Users::on(&world, "k1")?
    };
    let mut scenes = Scenes::default();
    scenes.require("new processes are protected", || {
        vm.sh("swapoff -a && sed -i /swap/d /etc/fstab")?;
        checkout.applied(&FORMAT_DISK, LIMIT)?;
        protected(&vm, &GLUSTER).map(drop)
    });
    scenes.play("running processes get the protection, and survive", || {
        let before = protected(&vm, &GLUSTER)?;
        vm.sh(UNPROTECT)?;
        let verified = checkout.run(&["verify", "--read-only"], LIMIT)?.code(0)?;
        verified
            .says("not protected: gluster")?
            .says("systemReserved")?;
        checkout.applied(&["--only", "storage"], LIMIT)?;
        let killed = fill_memory(&vm, &users)?;
        ensure!(protected(&vm, &GLUSTER)? == before, "killed: {killed}");
        vm.sh(WRITE).map(drop)
    });
    scenes.play("without it, the brick and the mount are killed", || {
        vm.sh(UNPROTECT)?;
        let killed = fill_memory(&vm, &users)?;
        let is_dead = killed.contains("(glusterfsd)") && vm.sh(WRITE).is_err();
        ensure!(is_dead, "killed: {killed}");
        Ok(())
    });
    scenes.play("a boot starts them with it", || {
        vm.power_off()?;
        vm.power_on()?;
        wait_until("the brick and the mount", LIMIT / 4, || {
            std::thread::sleep(Duration::from_secs(2));
            Ok(vm.sh(&format!("pgrep -x glusterfsd && {WRITE}")).is_ok())
        })?;
        protected(&vm, &GLUSTER).map(drop)
    });
    scenes.end();
    drop(checkout);
    world.stop()
}

/// The processes of these programs. Fails unless each program runs, and only with the lowest score.
pub fn protected(node: &Node<'_>, programs: &[&str]) -> Result<String> {
    let mut all = String::new();
    for name in programs {
        let scores = node.sh(&format!(
            "for id in $(pgrep -x {name}); do grep -Hs . /proc/$id/oom_score_adj || :; done"
        ))?;
        ensure!(
            !scores.is_empty() && scores.lines().all(|it| it.ends_with(":-1000")),
            "{name}: {scores}"
        );
        all += &scores;
    }
    Ok(all)
}

/// Returns the names of the processes that the kernel has killed, up to one of the pod.
fn fill_memory(vm: &Node<'_>, users: &Users<'_>) -> Result<String> {
    vm.sh("dmesg --clear")?;
    users.apply(POD)?;
    let mut killed = String::new();
    wait_until("the kernel kills the pod", LIMIT / 4, || {
        std::thread::sleep(Duration::from_secs(5));
        // The SSH session can be among them.
        killed = vm
            .sh("dmesg | grep -o 'Killed process [0-9]* ([^ ]*' | cut -d ' ' -f 4 | xargs")
            .unwrap_or_default();
        Ok(killed.contains("(dd)"))
    })?;
    eprintln!("          killed: {}", killed.trim());
    users.until("delete pod greedy --grace-period=1", |_| true)?;
    Ok(killed)
}
