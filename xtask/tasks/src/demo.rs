//! `cargo xtask demo`: turns bare nodes into a highly available cluster with the commands that an operator would use:
//! plan, apply, verify and report. Then a node fails.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Context, Result, bail};
use arcus_lab::{Base, Options, World, nodes_of, standin};

/// The first plan and the report of the last demo, in the workspace. `cargo xtask picture` takes pictures of them.
pub const PLAN: &str = "target/demo/plan.txt";
pub const REPORT: &str = "target/demo/report.html";

/// Runs the demo and always stops the nodes at the end.
pub fn demo(root: &Path, rainbond_5: bool) -> Result<()> {
    eprintln!("xtask: running the demo (about 5 minutes, after the build)");
    let (example, play): (_, fn(&Demo<'_>) -> Result<()>) = match rainbond_5 {
        true => ("examples/ha/cluster.yaml", rainbond),
        false => ("examples/kubernetes/cluster.yaml", kubernetes),
    };
    let nodes = nodes_of(&root.join(example))?;
    let (arcus, base) = crate::lab::prepare(
        || crate::build::arcus(root),
        |say| Base::ensure_for(&nodes, say),
    )?;

    let begun = Instant::now();
    // A fixed folder, because the power hook is a separate program that must find it.
    let dir = root.join("target/demo/lab");
    World::end(&dir)?;
    let options = Options {
        dir: Some(dir.clone()),
        keep: true,
        ..Options::default()
    };
    // Shorten the pauses that simulate work. The real work of the stand-ins takes its time.
    let options = options
        .knob("version", "5.1\n")
        .knob("init-seconds", "1\n")
        .knob("install-seconds", "0\n")
        .knob("health-seconds", "1\n");
    let world = World::start(&base, &nodes, &options)?;
    title(&format!(
        "{} bare nodes, booted in {:.1} s",
        nodes.len(),
        begun.elapsed().as_secs_f32()
    ));
    let result = Demo::new(root, example, &arcus, &world).and_then(|demo| {
        play(&demo)?;
        let report = root.join(REPORT);
        demo.arcus("report", &["report", "--out", &report.to_string_lossy()])
    });
    drop(world);
    World::end(&dir)?;
    result?;
    title(&format!(
        "all of this took {:.0} s after the build",
        begun.elapsed().as_secs_f32()
    ));
    Ok(())
}

/// Kubernetes on three machines. Ordinary applications get requests while the machine with the address loses power.
fn kubernetes(demo: &Demo<'_>) -> Result<()> {
    demo.build()?;
    demo.drill(
        "a machine loses power while ordinary applications get requests",
        "app-failover-power",
    )
}

/// Rainbond's guide of 2019 on eight machines, with drills of the virtual address. Its installer is a stand-in.
fn rainbond(demo: &Demo<'_>) -> Result<()> {
    demo.build()?;
    demo.drill(
        "drill the virtual address: clean stop and power loss",
        "vip",
    )?;
    demo.arcus("verify again", &["verify"])
}

/// An operator's folder and binary.
struct Demo<'w> {
    arcus: PathBuf,
    folder: PathBuf,
    world: &'w World,
    grctl: PathBuf,
    /// The operator's state folder, with accepted host keys. It must be new, because the nodes of an earlier demo had
    /// other keys.
    state: PathBuf,
    /// Path of [`PLAN`].
    plan: PathBuf,
}

impl<'w> Demo<'w> {
    fn new(root: &Path, example: &str, arcus: &Path, world: &'w World) -> Result<Self> {
        let folder = root.join("target/demo/demo");
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(&folder)?;
        fs::copy(root.join(example), folder.join("cluster.yaml")).context("copying the example")?;
        // The lab created the nodes' host keys, so they can be copied. An operator would run `arcus trust`.
        fs::copy(world.known_hosts(), folder.join("known_hosts"))
            .context("copying the host keys")?;
        let state = root.join("target/demo/demo-state");
        let _ = fs::remove_dir_all(&state);
        Ok(Self {
            arcus: arcus.to_owned(),
            folder,
            world,
            grctl: standin("grctl-5.1")?,
            state,
            plan: root.join(PLAN),
        })
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = self.world.operator(&self.arcus);
        command
            .arg("-f")
            .arg(self.folder.join("cluster.yaml"))
            .arg("--identity")
            .arg(self.world.key())
            .arg("--no-agent")
            .arg("--artifact")
            .arg(format!("grctl={}", self.grctl.display()))
            .args(words)
            .env("XDG_STATE_HOME", &self.state)
            .stdin(Stdio::null());
        command
    }

    /// Builds the cluster from bare nodes.
    fn build(&self) -> Result<()> {
        self.arcus("validate", &["validate"])?;
        self.arcus("check the machines", &["preflight"])?;
        self.plan()?;
        self.arcus("apply", &["apply", "--yes", "--no-verify"])?;
        self.arcus("verify", &["verify"])?;
        self.nothing_left()
    }

    fn plan(&self) -> Result<()> {
        title("plan");
        eprintln!("$ arcus plan");
        let begun = Instant::now();
        // Without a terminal, the width of the output is always the same.
        let output = self.command(&["plan"]).output().context("running arcus")?;
        print!("{}", String::from_utf8_lossy(&output.stdout));
        eprint!("{}", String::from_utf8_lossy(&output.stderr));
        if !output.status.success() {
            bail!("`arcus plan` ended with {}", output.status);
        }
        eprintln!("  ({:.1} s)", begun.elapsed().as_secs_f32());
        fs::write(&self.plan, output.stdout).context(PLAN)
    }

    fn drill(&self, what: &str, drill: &str) -> Result<()> {
        let hook = crate::lab::power_hook(self.world.dir())?;
        let hook = hook.to_string_lossy();
        let words = ["drill", drill, "--accept", "outage", "--yes"];
        self.arcus(what, &[&words[..], &["--power-hook", &hook]].concat())
    }

    fn arcus(&self, what: &str, words: &[&str]) -> Result<()> {
        title(what);
        eprintln!("$ arcus {}", words.join(" "));
        let begun = Instant::now();
        let status = self.command(words).status().context("running arcus")?;
        if !status.success() {
            bail!("`arcus {}` ended with {status}", words.join(" "));
        }
        eprintln!("  ({:.1} s)", begun.elapsed().as_secs_f32());
        Ok(())
    }

    /// Plans, and fails if there are steps.
    fn nothing_left(&self) -> Result<()> {
        title("plan again");
        let begun = Instant::now();
        let output = self
            .command(&["-o", "json", "plan"])
            .stderr(Stdio::inherit())
            .output()
            .context("running arcus")?;
        if !output.status.success() {
            bail!("`arcus plan` ended with {}", output.status);
        }
        let plan: serde_json::Value =
            serde_json::from_slice(&output.stdout).context("the plan is not JSON")?;
        let count = |key: &str| plan[key].as_array().map_or(usize::MAX, Vec::len);
        if count("steps") != 0 || count("later") != 0 {
            bail!(
                "these steps are left: {}",
                serde_json::to_string_pretty(&plan["steps"])?
            );
        }
        eprintln!("  0 steps ({:.1} s)", begun.elapsed().as_secs_f32());
        Ok(())
    }
}

fn title(text: &str) {
    eprintln!("\n== {text}");
}
