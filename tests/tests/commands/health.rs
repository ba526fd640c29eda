//! `arcus status` says what is broken, on a running cluster of `examples/kubernetes`.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::World;
use arcus_tests::{Checkout, Scenes};
use serde_json::Value;

const LIMIT: Duration = Duration::from_secs(300);
/// With more time than by default, because other tests can use the same processors.
const HEALTH: [&str; 4] = ["status", "--health", "--timeout", "15"];

fn line<'a>(report: &'a Value, name: &str) -> Result<&'a Value> {
    let mut lines = report["health"]["lines"].as_array().into_iter().flatten();
    let line = lines.find(|line| line["name"] == name);
    line.with_context(|| format!("no line `{name}` in {report}"))
}

pub fn scenes(world: &World, checkout: &Checkout, scenes: &mut Scenes) {
    scenes.play("a healthy cluster has all lines", || {
        let report = checkout.json(&HEALTH, 0, LIMIT)?;
        for name in "nodes etcd address storage volumes certificates".split(' ') {
            line(&report, name)?;
        }
        Ok(())
    });
    scenes.play("a fault changes only the exit code of --health", || {
        let node = world.node("k3")?;
        node.sh("systemctl stop keepalived")?;
        let health = checkout.run(&HEALTH, LIMIT);
        let status = checkout.run(&["status"], LIMIT);
        let only =
            |section| checkout.run(&["plan", "--detailed-exitcode", "--only", section], LIMIT);
        let (gateway, ingress) = (only("gateway"), only("ingress"));
        node.sh("systemctl start keepalived")?;
        health?.code(6)?.says("keepalived service: failed on k3")?;
        status?.code(0)?.says("not healthy")?.says("not applied")?;
        gateway?.code(2)?;
        ingress?.code(0).map(drop)
    });
    scenes.play("a mount that hangs hides no other line", || {
        let node = world.node("k3")?;
        node.sh("pkill -STOP -x glusterfs")?;
        let report = checkout.json(&HEALTH, 6, LIMIT);
        node.sh("pkill -CONT -x glusterfs")?;
        checkout.verified(LIMIT)?;
        let report = report?;
        ensure!(line(&report, "storage")?["result"] == "failed", "{report}");
        ensure!(line(&report, "etcd")?["result"] == "passed", "{report}");
        Ok(())
    });
}
