//! Creates a Kubernetes cluster with the commands that an operator would type without Arcus.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::node::Node;
use crate::wait::wait_until;
use crate::world::{World, run};

const PREPARE: &str = include_str!("kubeadm.sh");
/// Longest time until all nodes and the cluster's name servers are ready, on a busy machine.
const READY_LIMIT: Duration = Duration::from_secs(300);
// Known secrets are good enough, because only the lab's nodes reach the cluster.
const TOKEN: &str = "--token=arcusl.0123456789abcdef";
const CERTIFICATE_KEY: &str =
    "--certificate-key=0000000000000000000000000000000000000000000000000000000000000001";

/// Creates a cluster on bare nodes with [`crate::System::Kubernetes`]. Those with the role `control-plane` become
/// control planes. The API has the address `vip`, which moves between them, or that of the first. Pods of node N, from
/// 1, are in `10.244.N.0/24`. `say` gets the time after each step.
pub fn kubeadm(
    world: &World,
    version: &str,
    vip: Option<Ipv4Addr>,
    say: &mut dyn FnMut(&str),
) -> Result<()> {
    let begun = Instant::now();
    let mut step = |what: &str| say(&format!("{:6.1} s  {what}", begun.elapsed().as_secs_f32()));
    let nodes = world.nodes();
    let addresses: Vec<String> = nodes
        .iter()
        .map(|node| node.address().to_string())
        .collect();
    let registry = world.registry()?;
    each(&nodes, |index, node| {
        node.add_kubernetes_repository(version)?;
        let pods = (index + 1).to_string();
        let own = vip.filter(|_| node.spec().is("control-plane"));
        let own = own.map(|vip| vip.to_string()).unwrap_or_default();
        let args = ["-c", PREPARE, "prepare", version, &registry, &pods, &own];
        run(node.command("sh")?.args(args).args(&addresses), None)
    })?;
    for (index, address) in addresses.iter().enumerate() {
        let pods = format!("10.244.{}.0/24", index + 1);
        run(
            world
                .operator("ip")
                .args(["route", "replace", &pods, "via", address]),
            None,
        )?;
    }
    step("packages installed");

    let (control_planes, workers): (Vec<_>, Vec<_>) = nodes
        .iter()
        .copied()
        .partition(|node| node.spec().is("control-plane"));
    let (first, others) = control_planes
        .split_first()
        .context("no node is a control plane")?;
    let api = format!("{}:6443", vip.unwrap_or(first.address()));
    let mut init = first.command("kubeadm")?;
    init.args(["init", TOKEN, "--upload-certs", CERTIFICATE_KEY])
        .arg(format!("--kubernetes-version={version}"))
        .arg(format!("--control-plane-endpoint={api}"))
        .arg("--pod-network-cidr=10.244.0.0/16")
        // The default also has the addresses of the nodes.
        .arg("--service-cidr=10.96.0.0/16");
    run(&mut init, None).context("kubeadm init")?;
    step("first control plane");

    let join = |node: &Node<'_>, args: &[&str]| {
        let mut join = node.command("kubeadm")?;
        join.args([
            "join",
            &api,
            TOKEN,
            "--discovery-token-unsafe-skip-ca-verification",
        ]);
        run(join.args(args), None).with_context(|| format!("kubeadm join on {}", node.name()))
    };
    for node in others {
        join(node, &["--control-plane", CERTIFICATE_KEY])?;
        step(node.name());
    }
    each(&workers, |_, node| join(node, &[]))?;
    step("workers");
    wait_ready(first, !others.is_empty(), &mut step)
}

/// Waits for the nodes, the name servers and kube-proxy. `spread`: the name servers run on several control planes.
fn wait_ready(first: &Node<'_>, spread: bool, step: &mut dyn FnMut(&str)) -> Result<()> {
    let kubectl = "kubectl --kubeconfig=/etc/kubernetes/admin.conf";
    let wait = |what: &str| {
        let line = format!("{kubectl} {what} --timeout=2s");
        wait_until(what, READY_LIMIT, || Ok(first.sh(&line).is_ok())).map(drop)
    };
    wait("wait node --all --for=condition=Ready")?;
    step("nodes ready");
    if spread {
        // All of them started on the first control plane.
        let restart = "-n kube-system rollout restart deployment coredns";
        first.sh(&format!("{kubectl} {restart}"))?;
    }
    wait("-n kube-system rollout status deployment coredns")?;
    step("name servers ready");
    wait("-n kube-system rollout status daemonset kube-proxy")?;
    step("kube-proxy ready");
    Ok(())
}

/// Runs `f` for all nodes at the same time.
fn each(nodes: &[Node<'_>], f: impl Fn(usize, &Node<'_>) -> Result<()> + Sync) -> Result<()> {
    std::thread::scope(|scope| {
        let f = &f;
        let threads: Vec<_> = nodes
            .iter()
            .enumerate()
            .map(|(index, node)| scope.spawn(move || f(index, node)))
            .collect();
        threads.into_iter().try_for_each(|thread| {
            thread
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    })
}
