//! `cargo xtask demo`: turns bare nodes into a highly available cluster with the commands that an operator would use.
//! Then a node fails.

mod outages;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use arcus_lab::{Base, Options, World, nodes_of, standin};

use crate::build::run;
use crate::lab::{self, quote};
use outages::Outages;

/// The first plan and the report of the last demo, in the workspace. `cargo xtask picture` takes pictures of them.
pub const PLAN: &str = "target/demo/plan.txt";
pub const REPORT: &str = "target/demo/report.html";

struct Example {
    file: &'static str,
    drill: &'static str,
    /// What the drill does.
    fault: &'static str,
    /// A node that has `kubectl` after the apply.
    kubectl_on: Option<&'static str>,
}

const KUBERNETES: Example = Example {
    file: "examples/kubernetes/cluster.yaml",
    drill: "app-failover-power",
    fault: "a machine loses power while ordinary applications get requests",
    kubectl_on: Some("k1"),
};

/// Rainbond's guide of 2019 on eight machines. Its installer is a stand-in.
const RAINBOND_5: Example = Example {
    file: "examples/rainbond-5/ha/cluster.yaml",
    drill: "vip",
    fault: "the holder of the virtual address stops, is isolated, and loses power",
    kubectl_on: None,
};

/// Runs the demo. With `keep`, its nodes become those of `cargo xtask lab`, also after a failure. Otherwise they end with
/// this process.
pub fn demo(root: &Path, rainbond_5: bool, keep: bool) -> Result<()> {
    let example = if rainbond_5 { RAINBOND_5 } else { KUBERNETES };
    let nodes = nodes_of(&root.join(example.file))?;
    let dir = lab::dir(root);
    lab::clear(&dir)?;
    let (arcus, base) = lab::prepare(
        || crate::build::arcus(root),
        |say| Base::ensure_for(&nodes, say),
    )?;

    let begun = Instant::now();
    let options = Options {
        dir: Some(dir),
        keep,
        ..Options::default()
    };
    // Shorten the pauses that simulate work. The real work of the stand-ins takes its time.
    let options = options
        .knob("version", "5.1\n")
        .knob("init-seconds", "1\n")
        .knob("install-seconds", "0\n")
        .knob("health-seconds", "1\n");
    title(&format!("boot {} bare nodes", nodes.len()));
    let world = World::start(&base, &nodes, &options)?;
    let demo = Demo::new(root, &example, &arcus, &world)?;
    let result = demo.play();
    if keep {
        demo.print_usage();
        world.leave();
    } else {
        // This prints its own error, which must not hide that of the demo.
        drop(world);
    }
    let outages = result?;
    title(&format!(
        "result, {} s after the build",
        begun.elapsed().as_secs()
    ));
    println!("{outages}\nReport: {}", root.join(REPORT).display());
    outages.check()
}

/// An operator with a cluster file.
struct Demo<'a> {
    root: &'a Path,
    example: &'a Example,
    world: &'a World,
    folder: PathBuf,
    /// A script that runs Arcus with this cluster file, in the network of the nodes.
    arcus: PathBuf,
}

impl<'a> Demo<'a> {
    fn new(root: &'a Path, example: &'a Example, arcus: &Path, world: &'a World) -> Result<Self> {
        let home = root.join("target/demo");
        // It has the host keys of an earlier demo.
        let _ = fs::remove_dir_all(&home);
        let folder = home.join("cluster");
        fs::create_dir_all(&folder)?;
        let file = folder.join("cluster.yaml");
        let text = fs::read_to_string(root.join(example.file))?;
        fs::write(&file, arcus_lab::fit(&text)).context("copying the example")?;
        // The lab created the nodes' host keys, so they can be copied. An operator would run `arcus trust`.
        fs::copy(world.known_hosts(), folder.join("known_hosts"))
            .context("copying the host keys")?;
        let command = [
            "env",
            &format!("XDG_STATE_HOME={}", home.join("state").display()),
            &arcus.to_string_lossy(),
            &format!("--file={}", file.display()),
            &format!("--identity={}", world.key().display()),
            &format!("--artifact=grctl={}", standin("grctl-5.1")?.display()),
            "--no-agent",
        ];
        let arcus = lab::operator_script(world.dir(), "arcus", &command)?;
        Ok(Self {
            root,
            example,
            world,
            folder,
            arcus,
        })
    }

    fn play(&self) -> Result<Outages> {
        self.show("check the cluster file", &["validate"])?;
        self.show("check the machines", &["preflight"])?;
        // Only for the picture: the apply prints the same plan.
        fs::write(self.root.join(PLAN), self.output(&["plan"])?).context(PLAN)?;
        self.show("build the cluster", &["apply", "--yes", "--no-verify"])?;
        self.show("verify it", &["verify"])?;
        self.show("nothing is left to do", &["plan", "--detailed-exitcode"])?;
        if let Some(node) = self.example.kubectl_on {
            self.use_kubectl(node)?;
        }
        let outages = self.drill()?;
        self.output(&["report", "--out", &self.root.join(REPORT).to_string_lossy()])?;
        Ok(outages)
    }

    /// Gives the operator the `kubectl` of a node, with the kubeconfig file from Arcus.
    fn use_kubectl(&self, node: &str) -> Result<()> {
        let (config, program) = (
            self.folder.join("kubeconfig"),
            self.world.dir().join("kubectl"),
        );
        self.output(&["kubeconfig", "--out", &config.to_string_lossy()])?;
        let installed = self.world.node(node)?.upper().join("usr/bin/kubectl");
        fs::copy(self.world.outside(&installed), &program).context("copying kubectl")?;
        let command = [
            "env",
            "NO_PROXY=*",
            &format!("KUBECONFIG={}", config.display()),
            &format!("KUBECACHEDIR={}.cache", program.display()),
            &program.to_string_lossy(),
        ];
        let kubectl = lab::operator_script(self.world.dir(), "kubectl", &command)?;
        title("use it");
        eprintln!("$ kubectl get nodes");
        run(Command::new(kubectl).args(["get", "nodes"]))
    }

    /// The exit code does not count, because it is also 6 for an outage that is only long.
    fn drill(&self) -> Result<Outages> {
        let words = ["drill", self.example.drill, "--accept", "outage", "--yes"];
        let hook = quote(&lab::power_hook(self.world.dir())?.to_string_lossy());
        let mut command = self.announce(self.example.fault, &words);
        command.args(["--power-hook", &hook, "-o", "json"]);
        let output = command
            .stderr(Stdio::inherit())
            .output()
            .context("running arcus")?;
        serde_json::from_slice(&output.stdout).with_context(|| {
            format!(
                "the drill has no result: {}",
                String::from_utf8_lossy(&output.stdout)
            )
        })
    }

    fn print_usage(&self) {
        title("the nodes keep running");
        let bin = self.world.dir().join("bin");
        println!("As root, in any folder:");
        println!("  export PATH={}:\"$PATH\"", quote(&bin.to_string_lossy()));
        println!("  arcus status");
        if bin.join("kubectl").exists() {
            println!("  kubectl get pods --all-namespaces");
        }
        println!(
            "Change the cluster: edit {}/cluster.yaml, then run `arcus apply`",
            self.folder.display()
        );
        println!(
            "Log in to a node:   cargo xtask lab ssh {}",
            self.world.nodes()[0].name()
        );
        println!("Remove the cluster: cargo xtask lab down");
    }

    fn announce(&self, what: &str, words: &[&str]) -> Command {
        title(what);
        eprintln!("$ arcus {}", words.join(" "));
        let mut command = Command::new(&self.arcus);
        command.args(words).stdin(Stdio::null());
        command
    }

    fn show(&self, what: &str, words: &[&str]) -> Result<()> {
        let begun = Instant::now();
        run(&mut self.announce(what, words))?;
        eprintln!("  ({:.1} s)", begun.elapsed().as_secs_f32());
        Ok(())
    }

    /// Runs Arcus without showing it.
    fn output(&self, words: &[&str]) -> Result<Vec<u8>> {
        let output = Command::new(&self.arcus)
            .args(words)
            .output()
            .context("running arcus")?;
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(
            output.status.success(),
            "`arcus {}` failed:\n{said}",
            words.join(" ")
        );
        Ok(output.stdout)
    }
}

fn title(text: &str) {
    eprintln!("\n== {text}");
}
