//! A real Kubernetes without a storage grows from one control plane to three, and a machine is reinstalled, under an
//! application. `life` has the upgrade, and the removal of a worker.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::{App, NodeSpec, System, World};
use arcus_tests::{Checkout, Scenes, bare};

/// Longest time for an apply, on a busy machine.
const APPLY: Duration = Duration::from_secs(900);
/// Longest time for other commands.
const SOON: Duration = Duration::from_secs(180);
const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 99, 0, 100);

const FILE: &str = "\
cluster: { name: nodes, id: 3d0a7f52-91be-4c64-8e1d-5f27c6b0a983 }
ssh: { user: root }
nodes:
  - { name: k1, address: 10.99.0.11, roles: [control-plane, worker, gateway] }
  - { name: w1, address: 10.99.0.21, roles: [worker] }
gateway: { use: keepalived, keepalived: { vip: 10.99.0.100/24 } }
kubernetes:
  use: kubeadm
  kubeadm:
    version: 1.33.4
    mirrors: { _default: [\"http://10.99.0.1:5000\"] }
network: { use: routes }
preflight: { relax: [cpu, memory, disk-size, os, time-sync, cgroups] }
";
/// Nodes that are added later.
const MORE: &str = "  - { name: k2, address: 10.99.0.12, roles: [control-plane, worker, gateway] }
  - { name: k3, address: 10.99.0.13, roles: [control-plane, worker, gateway] }
";
const WORKER: &str = "  - { name: w1, address: 10.99.0.21, roles: [worker] }\n";

#[test]
#[ignore = "needs root and time: cargo xtask test --long nodes"]
fn kubernetes_grows_and_replaces_a_node_while_an_application_answers() {
    let nodes = [("k1", 11), ("k2", 12), ("k3", 13), ("w1", 21)].map(|(name, last)| {
        NodeSpec::new(name, Ipv4Addr::new(10, 99, 0, last)).like(System::Kubernetes)
    });
    let world = bare(&nodes, |options| options).expect("a lab");
    let file = world.dir().join("cluster.yaml");
    std::fs::write(&file, FILE).expect("the cluster file");
    let cluster = Cluster {
        checkout: Checkout::new(&world, &file).expect("a checkout"),
        world: &world,
    };
    // The scenes need a cluster with an application.
    cluster
        .checkout
        .converged(&[], APPLY)
        .expect("a control plane and a worker");
    let control = world.node("k1").expect("the control plane");
    let app = App::deploy_without_volume(&world, &control, ADDRESS).expect("an application");

    let mut scenes = Scenes::default();
    scenes.play("one control plane becomes three", || {
        answers_while(&app, || cluster.grows())
    });
    scenes.play(
        "a control plane that came back bare is replaced with consent",
        || answers_while(&app, || cluster.is_replaced()),
    );
    scenes.end();
    world.stop().expect("the end of the lab");
}

/// Measures the application during a scene.
fn answers_while(app: &App<'_>, scene: impl FnOnce() -> Result<()>) -> Result<()> {
    app.measure(scene)?.report()?;
    // It must also answer at the end.
    let end = app.measure(|| {
        std::thread::sleep(Duration::from_secs(1));
        Ok(())
    })?;
    end.report()
}

struct Cluster<'w> {
    checkout: Checkout<'w>,
    world: &'w World,
}

impl Cluster<'_> {
    /// Runs `kubectl` on a control plane that is there from the first scene to the last.
    fn kubectl(&self, line: &str) -> Result<String> {
        self.world.node("k1")?.kubectl(line)
    }

    /// All nodes of Kubernetes are these, Ready, and accept pods.
    fn nodes_are(&self, names: &str) -> Result<()> {
        let found = self.kubectl(
            "get nodes -o jsonpath='{range .items[*]}{.metadata.name}{.spec.unschedulable} {end}'",
        )?;
        ensure!(found.trim() == names, "wanted {names}, found {found}");
        self.kubectl("wait --for=condition=Ready nodes --all --timeout=60s")
            .map(drop)
    }

    fn grows(&self) -> Result<()> {
        self.checkout.replace(WORKER, &format!("{MORE}{WORKER}"))?;
        self.checkout.converged(&[], APPLY)?;
        self.nodes_are("k1 k2 k3 w1")
    }

    fn is_replaced(&self) -> Result<()> {
        self.world.node("k2")?.reinstall()?;
        self.checkout
            .run(&["plan"], SOON)?
            .code(4)?
            .says("arcus trust --replace k2")?;
        self.checkout
            .run(&["trust", "--replace", "k2", "--accept", "host-keys"], SOON)?
            .code(0)?;
        self.checkout
            .run(&["plan"], SOON)?
            .code(0)?
            .says("the machine has no Kubernetes")?;
        self.checkout
            .run(&["apply", "--yes"], APPLY)?
            .code(2)?
            .says("data-loss:k2")?;
        self.checkout
            .converged(&["--accept", "data-loss:k2"], APPLY)?;
        self.nodes_are("k1 k2 k3 w1")
    }
}
