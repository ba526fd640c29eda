//! Runs each command on a small cluster. Its JSON output must have every key that the last release printed in the same scene.
//!
//! With `ARCUS_RECORD`, the last release runs instead, and writes its fixtures: see `tests/fixtures/README.md`.

mod keys;
mod record;
mod record_kubernetes;

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use arcus_lab::releases;
use arcus_lab::{World, nodes_of, wait_until};
use arcus_tests::{Checkout, root};
use serde_json::Value;

const LAST: u8 = 6;
/// Longest time for a command, on a busy machine.
const LIMIT: Duration = Duration::from_secs(900);
const DRILL: [&str; 5] = ["drill", "vip-stop", "--accept", "outage", "--yes"];

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn json_output_has_all_keys_of_the_last_release() -> Result<()> {
    let is_recording = match std::env::var("ARCUS_RECORD").as_deref() {
        Err(_) => false,
        Ok("small") => true,
        Ok("migration") => return record::migration(),
        Ok("kubernetes") => return record_kubernetes::all(),
        Ok(other) => bail!("ARCUS_RECORD is {other}, not `small`, `migration` or `kubernetes`"),
    };
    let file = fixtures(LAST).join("small/cluster.yaml");
    let world = arcus_tests::bare(&nodes_of(&file)?, |options| options)?;
    world.wait_ssh(&["one", "two"], LIMIT)?;
    let mut checkout = Checkout::empty(&world)?;
    if is_recording {
        checkout.use_binary(releases::binary(LAST));
    }
    let mut scene = Scene {
        world: &world,
        checkout,
        is_recording,
        printed: BTreeMap::new(),
    };
    scene.without_nodes(&fs::read_to_string(file)?)?;
    scene.build()?;
    scene.interrupted_drill()?;
    scene.history()?;
    scene.faults()?;
    let printed = std::mem::take(&mut scene.printed);
    if is_recording {
        record::output(&scene.checkout, &printed)?;
    }
    drop(scene);
    world.stop()?;
    compare(LAST, &printed)
}

fn compare(release: u8, printed: &BTreeMap<&str, Value>) -> Result<()> {
    let mut missing = Vec::new();
    let stored = fs::read_dir(fixtures(release).join("output"))?;
    let stored: Vec<PathBuf> = stored
        .map(|entry| Ok(entry?.path()))
        .collect::<Result<_>>()?;
    assert_eq!(stored.len(), printed.len(), "each output needs a fixture");
    for path in stored {
        let name = path.file_stem().context("no name")?.to_string_lossy();
        let then = serde_json::from_slice(&fs::read(&path)?)?;
        let now = printed.get(&*name).with_context(|| format!("no {name}"))?;
        let lost = keys::lost(&then, now);
        missing.extend(lost.iter().map(|key| format!("{name}: {key}")));
    }
    assert!(
        missing.is_empty(),
        "scripts rely on these keys of release {release}; keep them beside the new ones:\n{}",
        missing.join("\n")
    );
    Ok(())
}

fn fixtures(release: u8) -> PathBuf {
    root().join(format!("tests/fixtures/release-{release}"))
}

struct Scene<'w> {
    world: &'w World,
    checkout: Checkout<'w>,
    is_recording: bool,
    /// JSON output by the name of its fixture.
    printed: BTreeMap<&'static str, Value>,
}

impl Scene<'_> {
    /// Runs a command, which must end with `code`, and keeps its output.
    fn run(&mut self, name: &'static str, words: &[&str], code: i32) -> Result<Value> {
        let printed = self.checkout.json(words, code, LIMIT)?;
        self.printed.insert(name, printed.clone());
        Ok(printed)
    }

    fn without_nodes(&mut self, file: &str) -> Result<()> {
        self.run("init", &["init", "--name", "first"], 0)?;
        if self.is_recording {
            record::text("init/cluster.yaml", &self.checkout.text()?)?;
        }
        self.checkout.write(&file.replace("roles:", "rolse:"))?;
        self.run("validate-mistake", &["validate"], 3)?;
        // An open storage gives a warning, and only checks that do not pass have a remedy.
        let file = format!("{file}machines: {{ close-storage: false }}\n");
        self.checkout.write(&file)?;
        self.run("validate", &["validate"], 0)?;
        self.run("usage-mistake", &["nonsense"], 3)?;
        self.run("plugin-list", &["plugin", "list"], 0)?;
        self.run("plugin-inspect", &["plugin", "inspect", "storage-nfs"], 0)?;
        Ok(())
    }

    fn build(&mut self) -> Result<()> {
        self.run("trust", &["trust", "--accept", "host-keys"], 0)?;
        self.run("preflight", &["preflight"], 0)?;
        self.run("plan", &["plan", "--out", "plan.json"], 0)?;
        self.run("apply", &["apply", "--yes"], 0)?;
        self.run("verify", &["verify"], 0)?;
        self.run("plan-empty", &["plan"], 0)?;
        self.run("drill", &DRILL, 0)?;
        self.run("repair", &["repair", "--dry-run"], 0)?;
        Ok(())
    }

    /// Arcus is killed while keepalived is stopped. The nodes keep its lock, the drill's record and a timer.
    fn interrupted_drill(&mut self) -> Result<()> {
        let drill = self.checkout.start(&DRILL)?;
        wait_until("the fault", LIMIT, || {
            let nodes = self.world.nodes();
            let mut stopped = nodes
                .iter()
                .map(|node| node.sh("! systemctl is-active -q keepalived"));
            Ok(stopped.any(|answer| answer.is_ok()))
        })?;
        drill.kill()?;
        if self.is_recording {
            record::nodes(self.world, "small", &["one", "two"])?;
        }
        let status = self.run("status", &["status"], 0)?;
        let run = status["holder"]["run"].as_str().context("no holder")?;
        self.run("unlock", &["unlock", "--run", run], 0)?;
        self.run("drill-restore", &["drill", "restore"], 0)?;
        Ok(())
    }

    fn history(&mut self) -> Result<()> {
        let log = self.run("log", &["log"], 0)?;
        for (name, place) in [("log-apply", 0), ("log-drill", 1)] {
            let run = log["runs"][place]["run"].as_str().context("no run")?;
            self.run(name, &["log", run], 0)?;
        }
        self.run("report", &["report"], 0)?;
        if self.is_recording {
            record::small(&self.checkout)?;
        }
        Ok(())
    }

    /// A newer Arcus has changed the node that stores no lock.
    fn newer_state(&self) -> Result<()> {
        let node = self.world.node("two")?;
        node.sh("cd /var/lib/arcus/* && grep -qx 1 format && echo 2 > format")?;
        for words in [
            &["plan"][..],
            &["status"],
            &["apply", "--yes", "--despite-unreachable"],
        ] {
            let printed = self.checkout.json(words, 3, LIMIT)?;
            let error = &printed["error"]["troubles"][0];
            ensure!(
                error["code"] == "node.newer-state" && error["node"] == "two",
                "{printed:#}"
            );
        }
        let other = self.world.node("one")?;
        other.sh("grep -q 'by hand' /etc/keepalived/keepalived.conf")?;
        node.sh("cd /var/lib/arcus/* && grep -qx 2 format && rm format")
            .map(drop)
    }

    fn faults(&mut self) -> Result<()> {
        self.run("drill-unaccepted", &["drill", "vip-stop", "--yes"], 3)?;
        let node = self.world.node("one")?;
        node.sh("echo '# by hand' >> /etc/keepalived/keepalived.conf")?;
        let plan = self.run("plan-drift", &["plan"], 0)?;
        ensure!(
            self.is_recording
                || plan["steps"]
                    .to_string()
                    .contains("run keepalived.service (restarts it)"),
            "the plan does not announce the restart: {plan:#}"
        );
        if !self.is_recording {
            self.newer_state()?;
        }
        self.world.node("two")?.power_off()?;
        self.run("plan-unreachable", &["plan"], 4)?;
        self.run("status-unreachable", &["status"], 4)?;
        Ok(())
    }
}
