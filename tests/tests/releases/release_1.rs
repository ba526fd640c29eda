//! Today's binary takes over a cluster of Rainbond 5 from the binary of release 1: finished, and in the middle of
//! `grctl init`.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::releases;
use arcus_lab::{World, nodes_of, wait_until};
use arcus_tests::{Checkout, arcus, bare, root};
use serde_json::Value;

/// Time limit for an apply.
const LIMIT: Duration = Duration::from_secs(900);
/// Time limit for other commands.
const LOOK: Duration = Duration::from_secs(400);
const APPLY: [&str; 6] = [
    "apply", "--yes", "--accept", "outage", "--accept", "defaults",
];

fn file() -> PathBuf {
    root().join("tests/fixtures/release-1/lab/cluster.yaml")
}

/// Number of times that `grctl init` has started.
fn inits(world: &World) -> Result<usize> {
    let log = "cat /var/log/standin-grctl-init.log 2> /dev/null || true";
    Ok(world.node("manage01")?.sh(log)?.lines().count())
}

/// The steps of the changelog.
fn upgrade(operator: &mut Checkout<'_>) -> Result<()> {
    operator.use_binary(arcus()?);
    operator.replace("rainbond\n  rainbond:", "rainbond-5\n  rainbond-5:")?;
    operator.replace("disk-root, disk-docker, disk-data", "disk-size")?;
    operator.replace("manager-count", "manage-count")
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long releases"]
fn an_interrupted_init_of_release_1_is_finished_and_starts_once() -> Result<()> {
    let first = releases::binary(1);
    let world = bare(&nodes_of(&file())?, |options| {
        options.knob("init-seconds", "20\n")
    })?;
    let manager = world.node("manage01")?;
    let mut operator = Checkout::new(&world, &file())?;
    operator.use_binary(first);
    let mut apply = operator.start(&["apply", "--yes"])?;
    wait_until("the start of grctl init", LIMIT, || {
        ensure!(!apply.is_over()?, "{}", apply.lines().join("\n"));
        Ok(inits(&world)? > 0)
    })?;
    // The installer pauses, so that it still runs however long the next commands take.
    let signal = |name: &str| {
        let unit = "$(cat /var/lib/arcus/*/jobs/platform-rainbond.init*/unit)";
        manager.sh(&format!("systemctl kill --signal {name} {unit}"))
    };
    signal("STOP")?;
    apply.kill()?;

    upgrade(&mut operator)?;
    let status = operator.run(&["-o", "json", "status"], LOOK)?.json()?;
    let run = status["holder"]["run"].as_str();
    let run = run.with_context(|| format!("the lock is not held: {status:#}"))?;
    operator.run(&["unlock", "--run", run], LOOK)?.code(0)?;
    let mut apply = operator.start(&APPLY)?;
    apply.says("begin   install Rainbond 5.1 on the first node", LIMIT)?;
    signal("CONT")?;
    apply.end(LIMIT)?.code(0)?;
    ensure!(inits(&world)? == 1, "grctl init started again");
    let jobs = manager.sh("ls /var/lib/arcus/*/jobs")?;
    ensure!(!jobs.contains("platform-rainbond-5.init"), "{jobs}");

    // The journal of the killed run has the step under the former name of the plugin.
    let log = operator.json(&["log"], 0, LOOK)?;
    let last = items(&log["runs"]).last().context("no run")?;
    let last = operator.json(&["log", last["run"].as_str().context("no id")?], 0, LOOK)?;
    let decided = items(&last["entries"])
        .find(|entry| entry["event"] == "decided" && entry["step"] == "init:manage01")
        .with_context(|| format!("the open step was not found: {last:#}"))?;
    ensure!(decided["as_seen"] == "running", "{decided:#}");
    operator.nothing_is_left("after the apply", LOOK)
}

/// What an upgrade must not change: the processes of services, the secrets and the shared files.
fn fingerprint(world: &World) -> Result<String> {
    const SCRIPT: &str = "systemctl show -p Id -p MainPID -p ExecMainStartTimestampMonotonic \
            keepalived.service glusterd.service node.service etcd.service calico.service 'rbd-*' | sort
        for folder in /var/lib/arcus/*/secrets; do
            [ ! -d $folder ] || find $folder -type f -printf '%p %T@\\n' | sort
        done
        cat /grdata/kept";
    let nodes = world.nodes().into_iter();
    nodes.map(|node| node.sh(SCRIPT)).collect()
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long releases"]
fn a_cluster_of_release_1_loses_nothing() -> Result<()> {
    let first = releases::binary(1);
    let world = bare(&nodes_of(&file())?, |options| options)?;
    let manager = world.node("manage01")?;
    let mut operator = Checkout::new(&world, &file())?;
    operator.use_binary(first);
    operator
        .run(&["plan", "--out", "saved.json"], LOOK)?
        .code(0)?;
    let built = operator.json(&["apply", "--yes"], 0, LIMIT)?;
    let run = built["applied"]["run"].as_str().context("no run")?;
    let entries = items(&operator.json(&["log", run], 0, LOOK)?["entries"]).count();
    manager.sh("echo 'written under release 1' > /grdata/kept")?;
    let before = fingerprint(&world)?;

    upgrade(&mut operator)?;
    let plan = operator.json(&["plan"], 0, LOOK)?;
    // Port 6060 closes.
    ensure!(
        plan["risks"] == serde_json::json!(["defaults", "outage"]),
        "{plan:#}"
    );
    // A saved plan opens, but it belongs to the plugins that made it.
    let saved = operator.run(&["apply", "saved.json"], LOOK)?.code(2)?;
    saved.says("plugin platform-rainbond-5")?;
    operator.run(&APPLY, LIMIT)?.code(0)?;
    operator.run(&["verify"], LIMIT)?.code(0)?;
    operator.nothing_is_left("after the apply", LOOK)?;
    let after = fingerprint(&world)?;
    ensure!(before == after, "before:\n{before}\nafter:\n{after}");
    ensure!(inits(&world)? == 1, "grctl init started again");
    let boot_files = manager.sh("ls /etc/sysctl.d /etc/modules-load.d")?;
    ensure!(
        !boot_files.contains("arcus-calico.conf") && boot_files.contains("arcus-network-calico"),
        "{boot_files}"
    );

    let log = operator.json(&["log", run], 0, LOOK)?;
    ensure!(items(&log["entries"]).count() == entries, "{log:#}");
    operator
        .run(&["report", "--out", "report.html"], LOOK)?
        .code(0)?;
    let report = std::fs::read_to_string(operator.folder().join("report.html"))?;
    ensure!(report.contains("init:manage01"), "the report omits {run}");
    Ok(())
}
