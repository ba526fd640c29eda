//! `bench operations`: the daily commands and the long operations on the cluster of `life`, compared with the last
//! release. Each build creates its own cluster, from its own `arcus init`.

use std::fs;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result};
use arcus_lab::life::{self, NEW_VERSION, OLD_VERSION};
use arcus_lab::releases::{self, Profile};
use arcus_lab::users::Users;
use arcus_lab::{Base, Node, NodeSpec, Options, System, World, backups, wait_until};
use serde_json::json;

use super::commands::{GET_NODES, PAUSE};
use super::kubernetes::{command, prepare};
use super::measure::{Cost, Meter};
use super::report::median;

const LAST_RELEASE: u8 = 6;
const DAILY: [&str; 5] = [HEALTH, "status", "plan", "verify", APPLY];
/// With the default limit, a slow run would fail instead of being measured.
const HEALTH: &str = "status --health --timeout 60";
/// [`Cluster::settle`] verifies, outside of the measurement.
const APPLY: &str = "apply --yes --no-verify";
const PODS: usize = 1000;
const CLAIMS: usize = 300;
const WORKLOAD: [&str; 2] = [
    include_str!("../../../../tests/cases/numbers.yaml"),
    include_str!("../../../../tests/cases/writers.yaml"),
];

/// What was measured, with the cost of each run.
type Rows = Vec<(String, Vec<Cost>)>;

/// Runs the benchmark. A debug build is not compared.
pub fn operations(root: &Path, repeat: u16, release: bool) -> Result<()> {
    let machines = (1..=3).map(|number| life::machine(number, System::Kubernetes));
    let machines = Vec::from_iter(machines.chain([backups::machine()]));
    let (arcus, base, bench) = prepare(root, &machines, release)?;
    let mut last = Rows::new();
    if release {
        let old = releases::find_or_build(LAST_RELEASE, Profile::Release)?;
        // The work after a failure gets no ratio.
        if let Err(error) = live(old, &base, &machines, &bench, repeat, &mut last) {
            eprintln!("bench: release {LAST_RELEASE} has failed: {error:#}");
        }
    }
    let mut own = Rows::new();
    let result = live(arcus, &base, &machines, &bench, repeat, &mut own);
    print(&own, &last);
    result
}

fn print(own: &Rows, last: &Rows) {
    println!("| Seconds, and the ratio to release {LAST_RELEASE} | Time | CPU | Idle |");
    println!("|---|--:|--:|--:|");
    let columns: [fn(&Cost) -> f64; 3] = [|it| it.wall_s, Cost::machine_s, Cost::idle_s];
    for (title, costs) in own {
        let old = last.iter().find(|it| it.0 == *title);
        let cells = columns.map(|column| {
            let middle = |costs: &[Cost]| median(costs.iter().map(column).collect());
            let (now, before) = (middle(costs), old.map(|it| middle(&it.1)));
            let ratio = before.map(|it| format!(" / {it:.2}: **{:.2}**", now / it));
            format!("{now:.2}{}", ratio.unwrap_or_default())
        });
        println!("| {title} | {} |", cells.join(" | "));
    }
}

/// Adds to `rows` until something fails.
fn live(
    arcus: PathBuf,
    base: &Base,
    machines: &[NodeSpec],
    bench: &Path,
    repeat: u16,
    rows: &mut Rows,
) -> Result<()> {
    let world = &World::start(base, machines, &Options::default())?;
    let mut cluster = Cluster {
        arcus,
        bench,
        world,
        rows,
    };
    let result = (|| {
        cluster.build()?;
        cluster.daily("", repeat)?;
        cluster.upgrade()?;
        cluster.measure("a reboot of one node", &["node reboot --yes node1"])?;
        cluster.replace()?;
        cluster.restore()?;
        fill(world.node("node1")?)?;
        cluster.daily(&format!(", {PODS} pods and {CLAIMS} PVCs"), repeat)
    })();
    // The journals show which steps took the time.
    let journals = bench.join("runs");
    fs::create_dir_all(&journals)?;
    for entry in fs::read_dir(world.dir().join(".arcus/runs"))
        .into_iter()
        .flatten()
    {
        let entry = entry?;
        fs::copy(entry.path(), journals.join(entry.file_name()))?;
    }
    result
}

struct Cluster<'a> {
    arcus: PathBuf,
    bench: &'a Path,
    world: &'a World,
    rows: &'a mut Rows,
}

impl<'a> Cluster<'a> {
    fn nodes(&self) -> Vec<Node<'a>> {
        let mut all = self.world.nodes();
        all.retain(|it| it.spec().is("storage"));
        all
    }

    fn file(&self) -> PathBuf {
        self.world.dir().join("cluster.yaml")
    }

    fn run(&self, line: &str) -> Result<Cost> {
        let helm = format!("--artifact=helm={}", self.world.helm()?.display());
        let words = Vec::from_iter(line.split(' ').chain([helm.as_str()]));
        let mut command = command(&self.arcus, self.bench, self.world, &words);
        let cost = Meter::new(self.world)?.run(&mut command, &self.bench.join("operations.log"));
        cost.with_context(|| format!("arcus {line}"))
    }

    fn note(&mut self, title: String, cost: Cost) {
        eprintln!("bench: {title}: {:.1} s", cost.wall_s);
        match self.rows.iter_mut().find(|it| it.0 == title) {
            Some((_, costs)) => costs.push(cost),
            None => self.rows.push((title, vec![cost])),
        }
    }

    /// An operation that consists of these commands.
    fn measure(&mut self, title: &str, lines: &[&str]) -> Result<()> {
        let costs = lines.iter().map(|line| self.run(line));
        self.note(title.into(), costs.sum::<Result<_>>()?);
        self.settle()
    }

    fn settle(&self) -> Result<()> {
        let limit = Duration::from_secs(600);
        wait_until("`verify` passes", limit, || Ok(self.run("verify").is_ok())).map(drop)
    }

    fn build(&mut self) -> Result<()> {
        backups::start_server(self.world)?;
        self.run(life::INIT)?;
        life::complete(&self.file())?;
        (self.nodes().iter()).try_for_each(|it| life::set_up(it, it.name()))?;
        // This compiles the plugins, once for each version.
        self.run("validate")?;
        let password = backups::password(self.world)?;
        let cost = self.run(&format!("{APPLY} {password}"))?;
        self.note("the first apply".into(), cost);
        let users = Users::on(self.world, "node1")?;
        WORKLOAD.iter().try_for_each(|it| users.apply(it))?;
        for app in ["database", "disk", "folder", "writer"] {
            users.runs(&format!("app={app}"), "")?;
        }
        self.settle()
    }

    fn daily(&mut self, suffix: &str, repeat: u16) -> Result<()> {
        for _ in 0..repeat {
            for line in DAILY {
                // The cluster removes the test pods of `verify` in this time.
                sleep(PAUSE);
                self.note(format!("`{line}`{suffix}"), self.run(line)?);
            }
            let (mut ssh, log) = (self.world.ssh("node1")?, self.bench.join("ssh.log"));
            let cost = Meter::new(self.world)?.run(ssh.arg(GET_NODES), &log)?;
            self.note(format!("`ssh NODE kubectl get nodes`{suffix}"), cost);
        }
        Ok(())
    }

    fn upgrade(&mut self) -> Result<()> {
        let text = fs::read_to_string(self.file())?;
        fs::write(self.file(), text.replace(OLD_VERSION, NEW_VERSION))?;
        self.measure("an upgrade of three nodes", &[APPLY])
    }

    fn reinstall(&self, nodes: &[Node<'_>]) -> Result<()> {
        for node in nodes {
            node.reinstall()?;
            life::set_up(node, node.name())?;
        }
        nodes.iter().try_for_each(|node| {
            let trust = format!("trust --replace {} --accept host-keys", node.name());
            self.run(&trust).map(drop)
        })
    }

    fn replace(&mut self) -> Result<()> {
        let node = self.world.node("node1")?;
        node.power_off()?;
        let users = Users::on(self.world, "node2")?;
        users.until("get node node1", |it| it.contains("NotReady"))?;
        for app in ["database", "disk", "writer"] {
            users.runs(&format!("app={app}"), "node1")?;
        }
        self.reinstall(&[node])?;
        let lines = ["repair --yes", APPLY].map(|it| format!("{it} --accept data-loss:node1"));
        self.measure("a replacement", &[&lines[0], &lines[1]])
    }

    fn restore(&mut self) -> Result<()> {
        self.world.node("node2")?.sh("arcus-backup now")?;
        self.nodes().iter().try_for_each(Node::power_off)?;
        self.reinstall(&self.nodes())?;
        let restore = format!("restore --yes {}", backups::password(self.world)?);
        self.measure("a whole restore", &[&restore])
    }
}

/// Creates pods that no node takes, and claims that no pod uses.
fn fill(node: Node<'_>) -> Result<()> {
    let pod =
        json!({"nodeSelector": {"nowhere": "yes"}, "containers": [{"name": "a", "image": "none"}]});
    let labels = json!({"app": "waiting"});
    let template = json!({"metadata": {"labels": labels}, "spec": pod});
    let pods = json!({"apiVersion": "v1", "kind": "ReplicationController",
        "metadata": {"name": "waiting"}, "spec": {"replicas": PODS, "template": template}});
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"generateName": "claim-", "labels": labels},
        "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Mi"}}}});
    let objects = pods.to_string() + &claim.to_string().repeat(CLAIMS);
    node.exec([
        "sh",
        "-c",
        r#"printf %s "$1" >/root/objects"#,
        "-",
        &objects,
    ])?
    .ok()?;
    node.kubectl("create --filename /root/objects")?;
    wait_until("the pods and the volumes", Duration::from_secs(600), || {
        sleep(PAUSE);
        let phases = node.kubectl("get pods,pvc -l app=waiting -o jsonpath={..status.phase}")?;
        Ok(phases.matches("Pending").count() == PODS && phases.matches("Bound").count() == CLAIMS)
    })?;
    Ok(())
}
