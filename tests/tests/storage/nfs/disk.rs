//! One disk on NFS. Its clients remember names and times, wait for their server, and have no fence.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::wait_until;
use arcus_tests::Checkout;
use arcus_tests::uml::Machines;

use super::{CONTROL, LIMIT, SERVER, WORKER, apply, kubectl};
use crate::storage::promises;

/// The pod adds a numbered row every second, and prints its number when it is synced.
const OBJECTS: &str = r#"
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: disk }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 32Mi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: on-NODE }
spec:
  nodeName: NODE
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  securityContext: { runAsUser: 1001, fsGroup: 2002 }
  containers:
    - name: writer
      image: busybox
      workingDir: /data
      command: [sh, -ec, "n=0; while :; do n=$((n + 1)); echo $n >>NODE; sync NODE; echo $n; sleep 1; done"]
      volumeMounts: [{ name: disk, mountPath: /data }]
  volumes: [{ name: disk, persistentVolumeClaim: { claimName: disk } }]
"#;
const FILE: &str = "claims/default_disk_*";

fn create_pod(machines: &Machines<'_>, node: &str) -> Result<()> {
    apply(machines, &OBJECTS.replace("NODE", node))
}

/// Waits for the pod of this node, and runs a line in it.
fn in_pod(machines: &Machines<'_>, node: &str, line: &str) -> Result<String> {
    kubectl(
        machines,
        &format!("wait pod/on-{node} --for=condition=Ready --timeout=400s"),
    )?;
    kubectl(machines, &format!("exec on-{node} -- sh -ec '{line}'"))
}

fn last_synced_row(machines: &Machines<'_>) -> Result<usize> {
    let newest = "tail -n1 $(ls -t /var/log/pods/default_on-worker_*/writer/0.log | head -n1)";
    let line = machines.sh(WORKER, newest, LIMIT)?;
    let number = line
        .split_whitespace()
        .last()
        .and_then(|it| it.parse().ok());
    number.with_context(|| format!("the pod has printed {line:?}"))
}

pub fn is_limited_and_exclusive(machines: &Machines<'_>) -> Result<()> {
    create_pod(machines, "worker")?;
    let fill = "echo saved >order; sync order; dd if=/dev/zero of=full bs=1M count=40 2>&1 || :; stat -c %g full; rm full";
    let said = in_pod(machines, "worker", fill)?;
    ensure!(
        said.contains("No space left") && said.ends_with("\n2002\n"),
        "{said}"
    );
    let mount = format!(
        "device=$(losetup --find --show --direct-io=on /srv/shared/{FILE}) && ! mount -t ext4 $device /mnt && \
         losetup -d $device && dmesg | grep 'already active on another node'"
    );
    machines.sh(CONTROL, &mount, LIMIT).map(drop)
}

/// Reads the disk as a backup does.
pub fn is_saved(machines: &Machines<'_>) -> Result<()> {
    let export = format!(
        "cd /srv/shared && arcus-agent export $(basename {FILE}) >/tmp/disk.tar && tar -xOf /tmp/disk.tar ./order"
    );
    let in_use = machines.sh(CONTROL, &export, LIMIT)?;
    kubectl(machines, "delete pod on-worker")?;
    let idle = machines.sh(CONTROL, &export, LIMIT)?;
    ensure!(
        in_use == "saved\n" && idle == in_use,
        "{in_use:?}, then {idle:?}"
    );
    Ok(())
}

/// Another machine replaces the disk by a folder, as a restore does. The worker has just seen the old name.
pub fn is_restored(machines: &Machines<'_>) -> Result<()> {
    machines.sh(WORKER, &format!("ls -l /srv/shared/{FILE}"), LIMIT)?;
    let replace = format!(
        "cd /srv/data && name=$(echo {FILE}) && mv $name replaced && mkdir $name && echo restored >$name/order"
    );
    machines.sh(SERVER, &replace, LIMIT)?;
    create_pod(machines, "worker")?;
    let said = in_pod(machines, "worker", "cat order; grep /data /proc/mounts")?;
    ensure!(said.starts_with("restored\n/dev/loop"), "{said}");
    Ok(())
}

pub fn waits_for_the_server(machines: &Machines<'_>) -> Result<()> {
    machines.sh(SERVER, "systemctl stop nfs-server", LIMIT)?;
    let before = last_synced_row(machines)?;
    sleep(Duration::from_secs(30));
    let meanwhile = last_synced_row(machines)? - before;
    machines.sh(SERVER, "systemctl start nfs-server", LIMIT)?;
    ensure!(
        meanwhile <= 1,
        "{meanwhile} rows were synced without the server"
    );
    wait_until("further rows", LIMIT / 2, || {
        sleep(Duration::from_secs(5));
        Ok(last_synced_row(machines)? > before + 10)
    })
    .map(drop)
}

/// The next pod waits for the operator, and then has each synced row.
pub fn survives_its_node(machines: &mut Machines<'_>, checkout: &Checkout<'_>) -> Result<()> {
    create_pod(machines, "control")?;
    let synced = last_synced_row(machines)?;
    machines.power_off("worker")?;
    kubectl(
        machines,
        "wait node/worker --for=condition=Ready=Unknown --timeout=300s",
    )?;
    machines.sh(CONTROL, "! losetup | grep default_disk_", LIMIT)?;
    let fence = [
        "node",
        "fence",
        "worker",
        "--yes",
        "--accept",
        "data-loss:worker",
    ];
    checkout.run(&fence, LIMIT)?.code(0)?;
    // The agent leaves a pod without a controller.
    kubectl(machines, "delete pod on-worker --wait=false")?;
    let rows = in_pod(machines, "control", "cat worker")?;
    let wanted = String::from_iter((1..=synced).map(|row| format!("{row}\n")));
    ensure!(
        synced > 10 && rows.starts_with(&wanted),
        "{synced} rows were synced: {rows:?}"
    );
    eprintln!("          {synced} synced rows, none lost");
    kubectl(machines, "delete pod on-control")?;
    let check = format!("e2fsck -fn /srv/data/{FILE} 2>&1 || :");
    promises::has_no_fault(&machines.sh(SERVER, &check, LIMIT)?)
}
