//! Bundles for dnf, for an upgrade, and for Rainbond. The nodes reach no repository and no registry.

use std::fs;
use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::{NodeSpec, System, World, nodes_of, rainbond_chart};
use arcus_tests::{Checkout, bare, offline, registry_is_at, root};

const APPLY: Duration = Duration::from_secs(1200);
const GIVEN: [&str; 2] = ["--bundle", "cluster.bundle"];
const ONE_NODE: &str = "\
cluster: { name: one, id: 7a40c6e3-91b2-4f58-8d07-2c5e9b1f3a64 }
nodes: [{ name: k1, address: 10.99.0.11, roles: [control-plane, worker] }]
kubernetes: { use: kubeadm, kubeadm: { version: 1.34.3, mirrors: { _default: ['http://10.99.0.1:5000'] } } }
network: { use: routes }
preflight: { relax: [cpu, memory, disk-size, os, time-sync, cgroups] }
";

fn node(name: &str, last: u8, system: System) -> NodeSpec {
    NodeSpec::new(name, Ipv4Addr::new(10, 99, 0, last)).like(system)
}

/// These nodes, and the connected machine `online`.
fn site(nodes: &[NodeSpec], online: System) -> Result<World> {
    let world = bare(&[nodes, &[node("online", 9, online)]].concat(), |options| {
        options
    })?;
    for spec in nodes {
        offline::disconnect(&world.node(&spec.name)?)?;
    }
    Ok(world)
}

fn create(world: &World, checkout: &Checkout<'_>, options: &str) -> Result<String> {
    let script = format!("./arcus bundle create {options}");
    offline::bundle(&world.node("online")?, checkout, &script)
}

/// The rpm packages of Kubernetes have no programs, so the apply ends after their installation.
#[test]
#[ignore = "needs root and time: cargo xtask test --long offline"]
fn dnf_makes_and_installs_a_bundle() -> Result<()> {
    // The last one brings the registry.
    let nodes = [
        node("k1", 11, System::El7),
        node("other", 12, System::Kubernetes),
    ];
    let world = site(&nodes, System::El7)?;
    let text = ONE_NODE.replace(
        "network: { use: routes }",
        "gateway: { use: keepalived, keepalived: { vip: 10.99.0.100/24 } }",
    );
    let checkout = Checkout::from_text(&world, &text)?;
    // The repository also has 1.34.4. The second bundle keeps the release of the first.
    for version in ["1.34.3", "1.34"] {
        checkout.write(&text.replace("1.34.3", version))?;
        let said = create(&world, &checkout, "")?;
        ensure!(said.contains("kube-proxy:v1.34.3"), "{said}");
    }
    let apply = [&["apply", "--yes", "--no-preflight"][..], &GIVEN].concat();
    let ended = checkout.run(&apply, APPLY)?.code(1)?;
    let found = world.node("k1")?.sh("rpm -q kubeadm kubelet kubectl containerd.io && keepalived --version && ! ls /etc/yum.repos.d/arcus*");
    let is_whole = |text: &String| text.matches("-1.34.3-150500.1.1.").count() == 3;
    ensure!(
        found.as_ref().is_ok_and(is_whole),
        "{found:?}\n{}",
        ended.stderr
    );
    world.stop()
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long offline"]
fn second_bundle_upgrades_kubernetes() -> Result<()> {
    let world = site(&[node("k1", 11, System::Kubernetes)], System::Kubernetes)?;
    let checkout = Checkout::from_text(&world, ONE_NODE)?;
    for (written, version) in [("1.33.4", "1.33.4"), ("1.34", "1.34.3")] {
        checkout.write(&ONE_NODE.replace("1.34.3", written))?;
        create(&world, &checkout, "")?;
        checkout.converged(&[&GIVEN[..], &["--accept", "outage"]].concat(), APPLY)?;
        let found = world.node("k1")?.kubectl(
            "get nodes,pods --all-namespaces -o 'jsonpath={..kubeletVersion} {..image}'",
        )?;
        ensure!(
            found.starts_with(&format!("v{version} "))
                && found.contains(&format!("kube-apiserver:v{version}")),
            "{found}"
        );
    }
    world.stop()
}

/// The chart is the stand-in.
#[test]
#[ignore = "needs root and time: cargo xtask test --long offline"]
fn bundle_has_the_images_of_rainbonds_chart() -> Result<()> {
    let file = root().join("examples/rainbond-6/cluster.yaml");
    let world = site(&nodes_of(&file)?, System::Kubernetes)?;
    let checkout = Checkout::new(&world, &file)?;
    fs::write(checkout.folder().join("helm"), fs::read(world.helm()?)?)?;
    fs::copy(
        rainbond_chart(world.dir())?,
        checkout.folder().join("chart.tgz"),
    )?;
    let refused = create(&world, &checkout, "--artifact helm=helm");
    ensure!(
        refused.is_err_and(|error| format!("{error:#}").contains("--artifact rainbond-chart=PATH"))
    );
    create(
        &world,
        &checkout,
        "--artifact helm=helm --artifact rainbond-chart=chart.tgz",
    )?;
    checkout.converged(&GIVEN, APPLY)?;
    let mut nodes = world.nodes();
    nodes.retain(|node| node.name() != "online");
    registry_is_at(&nodes, Ipv4Addr::new(10, 99, 0, 100))?;
    world.stop()
}
