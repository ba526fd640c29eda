//! Replicas with a volume on the node's own drive. The volumes and the add-on are those of the manual.

use std::fs;

use anyhow::{Context, Result, ensure};
use arcus_lab::Folder;
use arcus_tests::Ended;

use super::{addons, replace};
use crate::life::cluster::{Cluster, LIMIT, Member};

const MANUAL: &str = include_str!("../../../../docs/tasks/local-volumes.md");

/// The block of the manual that has this text.
fn block(text: &str) -> Result<&'static str> {
    let mut blocks = MANUAL
        .split("```")
        .filter_map(|it| it.strip_prefix("yaml\n"));
    blocks
        .find(|it| it.contains(text))
        .with_context(|| format!("the manual lacks `{text}`"))
}

fn create_volume(cluster: &Cluster<'_>, node: &Member<'_>) -> Result<()> {
    node.machine.sh("rm -rf /local/db && mkdir -p /local/db")?;
    let users = cluster.users()?;
    users.apply(&block("kind: PersistentVolume")?.replace("k1", &node.name))?;
    let phase = format!("get pv db-{} -o jsonpath={{.status.phase}}", node.name);
    users.until(&phase, |it| it == "Available").map(drop)
}

fn start(cluster: &Cluster<'_>, node: &Member<'_>, class: &str) -> Result<()> {
    let (users, objects) = (
        cluster.users()?,
        include_str!("../../../cases/local-replica.yaml"),
    );
    users.apply(&objects.replace("NODE", &node.name).replace("CLASS", class))?;
    let found = users.runs(&format!("node={}", node.name), "")?;
    ensure!(found == node.name, "the replica runs on {found}");
    Ok(())
}

fn sh(cluster: &Cluster<'_>, node: &Member<'_>, line: &str) -> Result<String> {
    cluster.kubectl(&format!("exec replica-{}-0 -- sh -c '{line}'", node.name))
}

fn delete_all(cluster: &Cluster<'_>) -> Result<()> {
    let volumes = cluster.kubectl("get pvc -l app=replica -o jsonpath={..volumeName}")?;
    cluster.kubectl("delete statefulset,pvc -l app=replica")?;
    cluster
        .kubectl(&format!("delete --ignore-not-found pv {volumes}"))
        .map(drop)
}

/// `work` drains all nodes. The replica on the first one needs three minutes, and the second must run until then.
pub fn with_slow_replica(cluster: &Cluster<'_>, work: impl FnOnce() -> Result<()>) -> Result<()> {
    let [first, second, _] = cluster.planes()?;
    for node in [&first, &second] {
        create_volume(cluster, node)?;
        start(cluster, node, "local")?;
    }
    sh(cluster, &first, "echo 180 >delay")?;
    work()?;
    let time = |node, name| {
        anyhow::Ok(
            sh(cluster, node, &format!("cat {name}"))?
                .trim()
                .parse::<u64>()?,
        )
    };
    let times = [
        time(&first, "ended")? + 180,
        time(&first, "ready")?,
        time(&second, "ended")?,
    ];
    ensure!(times.is_sorted(), "both replicas were down: {times:?}");
    delete_all(cluster)
}

/// Runs the command in the warning about the lost volume of this node.
fn follow_advice(cluster: &Cluster<'_>, node: &Member<'_>, said: &Ended) -> Result<()> {
    let text = Vec::from_iter(
        [&said.stdout, &said.stderr]
            .into_iter()
            .flat_map(|it| it.split_whitespace()),
    )
    .join(" ");
    let warning = text.split_once(&format!(
        "the PVC default/data-replica-{}-0 loses its local volume, /local/",
        node.name
    ));
    let words = warning.and_then(|it| it.1.split('`').nth(1)?.strip_prefix("kubectl "));
    cluster
        .users()?
        .node
        .kubectl(words.with_context(|| format!("no advice in: {text}"))?)
        .map(drop)
}

/// `remove` takes the node away, and the replica then starts on another one.
pub fn with_lost_replica(
    cluster: &Cluster<'_>,
    node: &Member<'_>,
    remove: impl FnOnce() -> Result<Ended>,
) -> Result<()> {
    create_volume(cluster, node)?;
    start(cluster, node, "local")?;
    let said = remove()?;
    create_volume(cluster, &cluster.planes()?[0])?;
    follow_advice(cluster, node, &said)?;
    cluster.users()?.runs("app=replica", &node.name)?;
    delete_all(cluster)
}

pub fn with_real_provisioner(cluster: &Cluster<'_>) -> Result<()> {
    let (folder, chart) = (Folder::from_env()?, "local-path-provisioner-0.0.37.tgz");
    folder.require_images(["docker.io/rancher/local-path-provisioner:v0.0.37"])?;
    fs::copy(
        folder.file(&format!("charts/{chart}"))?,
        cluster.checkout.folder().join(chart),
    )?;
    let before = cluster.checkout.text()?;
    let both = format!(
        "{}  - {{ name: notes, manifest: notes.yaml }}",
        block("addons:")?
    );
    cluster
        .checkout
        .replace(&format!("{}]", addons::NOTES), &both)?;
    cluster.arcus("apply --yes --only addons")?;
    let classes = cluster.kubectl("get storageclass")?;
    ensure!(
        classes.contains("arcus (default)") && !classes.contains("\nlocal-path "),
        "{classes}"
    );

    let [first, ..] = cluster.planes()?;
    start(cluster, &first, "local-drive")?;
    give_up_in_a_reboot(cluster, &first)?;
    follow_advice(cluster, &first, &replace::first_machine(cluster)?)?;
    cluster.users()?.runs("app=replica", "")?;
    delete_all(cluster)?;
    addons::uninstall(cluster, "-n local-drive local-drive")?;
    cluster.checkout.write(&before)
}

/// The replica never returns, and the operator follows the advice of the wait.
fn give_up_in_a_reboot(cluster: &Cluster<'_>, node: &Member<'_>) -> Result<()> {
    sh(cluster, node, "echo 99999 >delay")?;
    let mut running = cluster
        .checkout
        .start(&["node", "reboot", "--yes", &node.name])?;
    let line = running.says(
        &format!("default/replica-{}-0 is not ready", node.name),
        LIMIT / 4,
    )?;
    node.machine
        .sh(line.split('`').nth(1).context(line.clone())?)?;
    running.end(LIMIT)?.code(0).map(drop)
}
