//! A running cluster gets the agent, an ingress and hardening.
//! Then its volumes move to a third party's storage, which has no fence.

mod ingress;
mod local_traffic;

use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::users::{Users, without_agent};
use arcus_lab::{World, nodes_of};
use arcus_tests::{Checkout, bare, outside, root, stage};

use crate::kubernetes::new_cluster::hardening;

const LIMIT: Duration = Duration::from_secs(900);
const PLACE: &str = "/srv/arcus-disks";
const GLUSTERFS: &str = "  glusterfs:\n    volume: data\n    brick: /data/brick\n";

#[test]
#[ignore = "needs root and time: cargo xtask test --long faults"]
fn an_application_keeps_its_volume_through_an_upgrade_a_migration_and_a_loss() -> Result<()> {
    let file = root().join("examples/kubernetes/cluster.yaml");
    // These volumes need a shared directory that only root can change, and MooseFS's is open to all.
    let example = arcus_lab::fit(&std::fs::read_to_string(&file)?)
        .replace("    volumes:\n      uploads: 10Gi\n", "");
    let moosefs = outside("storage-moosefs")?;
    let world = bare(&nodes_of(&file)?, |options| options)?;
    hardening::remove_user_etcd(&world)?;
    let plain =
        without_agent(&example).replace("  kubeadm:\n", "  kubeadm:\n    hardening: none\n");
    let checkout = Checkout::from_text(&world, &plain)?;
    let users = Users::on(&world, "k2")?;
    stage("build a cluster without the agent", || {
        checkout.converged(&[], LIMIT)?;
        let failed = hardening::failures(&world, "k1")?;
        ensure!(failed.len() == 12, "{failed:?}");
        let verified = checkout.run(&["-o", "json", "verify", "--read-only"], LIMIT)?;
        verified.code(0)?.says(&failed.join(", ")).map(drop)
    })?;
    stage("add the lines: no application restarts", || {
        users.apply(include_str!("../../cases/failover.yaml"))?;
        let pods = "get pods -o jsonpath='{range .items[*]}{.metadata.uid} {.status.containerStatuses[*].state}{end}'";
        let before = users.until(pods, |all| all.matches("running").count() == 5)?;
        checkout.write(&example)?;
        checkout.converged(&[], LIMIT)?;
        ensure!(users.until(pods, |_| true)? == before, "a pod has changed");
        hardening::holds(&world)?;
        hardening::approves_only_own_names(&world, &checkout)?;
        users
            .node
            .kubectl("delete deployment,statefulset --all")
            .map(drop)
    })?;
    stage("a Service for local traffic waits for its pods", || {
        local_traffic::waits_for_its_pods(&users, &checkout)
    })?;
    stage("an ordinary application stores a file", || {
        // The master of MooseFS will be on k1, so another node must fail.
        users.node.kubectl("cordon k1 k2")?;
        users.apply(include_str!("../../cases/ordinary-app.yaml"))?;
        users.gets(80, "shop.example", "shop")?;
        users
            .node
            .kubectl("exec deployment/shop -- sh -c 'echo kept > /files/order'")
            .map(drop)
    })?;
    stage(
        "an Ingress does what it says, or Arcus says why not",
        || ingress::does_what_it_says(&users, &checkout),
    )?;
    let plugin = "plugins: { storage-moosefs: ./moosefs.wasm }\n";
    let moved = example.replace("use: glusterfs", "use: moosefs") + plugin;
    stage("a rollback returns the disk, with a later write", || {
        has_its_disk_in(&world, PLACE)?;
        checkout.write(&moved.replace(
            GLUSTERFS,
            &format!("  migrating-from: glusterfs\n{GLUSTERFS}"),
        ))?;
        checkout.approve("storage-moosefs", &moosefs)?;
        migrate(&checkout, "start")?;
        has_its_file(&users, "", "fuse.moosefs")?;
        users
            .node
            .kubectl("exec deployment/shop -- sh -c 'echo later > /files/later'")?;
        migrate(&checkout, "rollback")?;
        has_its_file(&users, "", "fuse.glusterfs")?;
        users.until("exec deployment/shop -- cat /files/later", |it| {
            it.trim() == "later"
        })?;
        has_its_disk_in(&world, PLACE)
    })?;
    stage("migrate to MooseFS: the pod stops and starts again", || {
        let pod = users.node.kubectl("get pods -l app=shop -o name")?;
        migrate(&checkout, "start")?;
        has_its_disk_in(&world, "/srv/shared")?;
        has_its_file(&users, "", "fuse.moosefs")?;
        ensure!(users.node.kubectl("get pods -l app=shop -o name")? != pod);
        checkout
            .run(&["migrate", "confirm", "--yes"], LIMIT)?
            .code(0)?;
        checkout.write(&moved.replace(GLUSTERFS, ""))?;
        checkout.converged(&[], LIMIT)
    })?;
    stage("without a fence, the pod waits for the operator", || {
        waits(&world, &checkout, &users)
    })?;
    drop((checkout, users));
    world.stop()
}

fn migrate(checkout: &Checkout<'_>, command: &str) -> Result<()> {
    let words = ["migrate", command, "--yes", "--accept", "outage"];
    checkout.run(&words, LIMIT)?.code(0).map(drop)
}

/// Each node sees the application's disk only in this directory, and has the place for disks only if the disk is there.
fn has_its_disk_in(world: &World, directory: &str) -> Result<()> {
    for name in ["k1", "k2", "k3"] {
        let node = world.node(name)?;
        let found = node.sh(&format!(
            "find /srv/shared {PLACE} -type f -path '*/claims/*shop*' -printf %H"
        ))?;
        ensure!(found.trim() == directory, "{name}: {found}");
        let mounts = node.sh("cat /etc/fstab /proc/mounts")?;
        ensure!(
            mounts.contains(PLACE) == (directory == PLACE),
            "{name}: {mounts}"
        );
    }
    Ok(())
}

/// The application runs on another node than `not`, with its file, on this storage.
fn has_its_file(users: &Users<'_>, not: &str, storage: &str) -> Result<()> {
    let node = users.world.node(&users.runs("app=shop", not)?)?;
    users.gets(8080, "any", "shop")?;
    let words = "exec deployment/shop -- sh -c 'cat /files/order; grep /files /proc/mounts'";
    let found = users.until(words, |_| true)? + &node.sh("findmnt /srv/shared")?;
    ensure!(
        found.starts_with("kept\n/dev/loop") && found.contains(storage),
        "{found}"
    );
    Ok(())
}

fn waits(world: &World, checkout: &Checkout<'_>, users: &Users<'_>) -> Result<()> {
    let fence = ["node", "fence", "k3", "--yes", "--accept", "data-loss:k3"];
    ensure!(users.runs("app=shop", "")? == "k3");
    users.node.kubectl("uncordon k1 k2")?;
    checkout.run(&fence, LIMIT)?.says("agent.still-runs")?;
    world.node("k3")?.power_off()?;
    users.until("get events --field-selector reason=NodeLost", |all| {
        all.contains("k3")
    })?;
    let status = checkout.run(&["status"], LIMIT)?;
    status.says("k3 is lost")?.says("arcus node fence k3")?;
    let placed = users
        .node
        .kubectl("get pods -l app=shop -o jsonpath='{.items[*].spec.nodeName}'")?;
    ensure!(
        placed == "k3",
        "the pod has moved without a fence: {placed}"
    );
    checkout
        .run(&fence[..4], LIMIT)?
        .says("data-loss:k3")?
        .never_says("is fenced;")?;
    let fenced = checkout.run(&fence, LIMIT)?.code(0)?;
    fenced.never_says("check that the machine is up")?;
    has_its_file(users, "k3", "fuse.moosefs")?;
    world.node("k3")?.power_on()?;
    users.all_have_rejoined()?;
    users.until("get node k3 -o jsonpath='{.spec.taints}'", str::is_empty)?;
    checkout.run(&["verify"], LIMIT)?.code(0).map(drop)
}
