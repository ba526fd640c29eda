//! The storage of `examples/kubernetes` grows. It also has shards, PVCs and a fence.

use std::net::Ipv4Addr;
use std::thread::sleep;

use anyhow::{Context, Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{NodeSpec, World, wait_until};
use arcus_tests::{Checkout, Scenes};

use super::{APPLY, LIMIT, kill_and_resume, run, under_a_writer};
use crate::storage::promises::{CUT_API, OVERLAP, RESTORE_API};

/// With these modes, the claim is a folder, and the node of its pod needs a fence.
const CLAIM: &str = "
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: grown }
spec: { accessModes: [ReadWriteOnce, ReadOnlyMany], resources: { requests: { storage: 1Gi } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: grown }
spec:
  selector: { matchLabels: { app: grown } }
  template:
    metadata: { labels: { app: grown } }
    spec:
      nodeSelector: { kubernetes.io/hostname: k3 }
      terminationGracePeriodSeconds: 0
      volumes: [{ name: files, persistentVolumeClaim: { claimName: grown } }]
      containers:
        - name: sleep
          image: busybox
          command: [sleep, infinity]
          volumeMounts: [{ name: files, mountPath: /files }]
";
/// The new replica set, after the replacement.
const SET: [&str; 3] = ["s1", "s2", "s4"];
const FOLDER: &str = "claims/default_grown_*";

/// The further machines that the scenes need.
pub fn machines() -> Vec<NodeSpec> {
    let node = |it: u8| NodeSpec::new(&format!("s{it}"), Ipv4Addr::new(10, 99, 0, 30 + it));
    Vec::from_iter((1..=4).map(|it| node(it).role("storage")))
}

/// The cluster keeps its second replica set.
pub fn scenes(world: &World, operator: &Checkout<'_>, scenes: &mut Scenes) {
    scenes.require("new shards go to three new nodes", || {
        with_shards(world, || adds_nodes(world, operator))
    });
    scenes.require("a node with another address replaces one of them", || {
        with_shards(world, || replaces_a_node(operator))?;
        operator.verified(LIMIT)
    });
    scenes.play("a new PVC uses them, and a fenced node cannot", || {
        fence_is_whole(world)
    });
}

fn with_shards(world: &World, act: impl FnOnce() -> Result<()>) -> Result<()> {
    let (k1, k2) = (world.node("k1")?, world.node("k2")?);
    under_a_writer(&k2, &k1, "/srv/arcus-disks/log", 8 << 20, act)?;
    k2.sh("rm /srv/arcus-disks/log* /run/written").map(drop)
}

fn adds_nodes(world: &World, operator: &Checkout<'_>) -> Result<()> {
    let line = |it| format!("  - {{ name: s{it}, address: 10.99.0.3{it}, roles: [storage] }}\n");
    let lines = String::from_iter((1..=3).map(line));
    operator.replace("storage] }\n\n", &format!("storage] }}\n{lines}\n"))?;
    kill_and_resume(operator, APPLY, "send new shards")?;
    let s1 = world.node("s1")?;
    // Links have only the sticky bit.
    let find = |test: &str| {
        s1.sh(&format!(
            "find /data/brick-shards/.shard -type f {test} | grep ."
        ))
    };
    wait_until("the new set has a shard", LIMIT / 10, || {
        Ok(find("! -perm 1000").is_ok())
    })?;
    find("-perm 1000")
        .map(drop)
        .context("old shards have no links")
}

fn replaces_a_node(operator: &Checkout<'_>) -> Result<()> {
    run(operator, "node remove s3 --yes --accept quorum")?;
    operator.replace("s3, address: 10.99.0.33", "s4, address: 10.99.0.34")?;
    let apply = format!("{APPLY} --accept data-loss:10.99.0.33");
    kill_and_resume(operator, &apply, "replace the brick")
}

/// k3 appends to a file on the new set, and then loses only the API.
fn fence_is_whole(world: &World) -> Result<()> {
    let (users, k3, s4) = (
        Users::on(world, "k1")?,
        world.node("k3")?,
        world.node("s4")?,
    );
    users.apply(CLAIM)?;
    let create = "exec deployment/grown -- sh -c 'cd /files && touch $(seq 40)'";
    users.until(create, |_| true)?;
    let files = s4.sh(&format!("cd /data/brick && ls -d {FOLDER}/*"))?;
    let file = files.lines().next().context("the new set has no file")?;
    k3.sh(&format!(
        "systemd-run --unit late-writer sh -c \
         'while sleep 0.2; do date | dd of=/srv/shared/{file} oflag=append conv=notrunc,fsync; done'"
    ))?;
    // The largest copy counts, because healing can still enlarge the others.
    let size = || {
        SET.iter().try_fold(0, |most: u64, name| -> Result<u64> {
            let own = world
                .node(name)?
                .sh(&format!("wc -c </data/brick/{file}"))?;
            Ok(most.max(own.trim().parse()?))
        })
    };
    let grows = || -> Result<bool> {
        let before = size()?;
        sleep(OVERLAP);
        Ok(size()? > before)
    };
    ensure!(grows()?, "the writer does not work");
    // An earlier scene can have left such an event.
    let delete = "delete events -A --field-selector reason=NodeFenced";
    users.until(delete, |_| true)?;
    k3.sh(CUT_API)?;
    let fenced = "get events -A --field-selector reason=NodeFenced,involvedObject.name=k3";
    users.until(fenced, |it| it.contains("NodeFenced"))?;
    ensure!(!grows()?, "a fenced node writes to the new set");
    for name in SET {
        (world.node(name)?).sh("nft list table inet arcus_fence | grep 10.99.0.13")?;
    }
    k3.sh(&format!("systemctl stop late-writer && {RESTORE_API}"))?;
    users.all_have_rejoined()
}
