//! Enforces network policies with the firewall of kube-router, which runs as a pod on each node.
//!
//! The plugin's manifest includes `queries/kube-router.toml`, and has the query `api`.

mod boot;
mod consent;
mod image;
mod marks;
mod removal;
mod verify;

pub use removal::{ask_remover, remove};
pub use verify::Facts;

use arcus_kubernetes::addon::{self, Addon};
use arcus_kubernetes::layout;
use arcus_kubernetes::pods::{self, Pod};
use arcus_sdk::net::Ipv4Net;
use arcus_sdk::objects::{Get, List};
use arcus_sdk::prelude::*;
use arcus_sdk::quoted;
use marks::Member;
use std::collections::BTreeMap;

const NAMESPACE: &str = "kube-system";
/// The name of all its objects.
const NAME: &str = "arcus-policies";
/// Time in seconds until it runs on a node, which downloads its image first.
const READY_S: u32 = 600;

/// The range of each node's pods, by the name of the node.
pub type Blocks = BTreeMap<String, Ipv4Net>;

/// The settings of a network that has no policies of its own.
pub trait Settings: Sized {
    /// The folder for the files on the nodes, and `folder` of the included manifest.
    const FOLDER: &'static str;
    /// The key of the settings in the cluster file.
    const NETWORK: &'static str;

    /// The image of kube-router. `None`: the cluster enforces no policies.
    fn image(&self) -> Option<&str>;

    /// `None`: the network uses the ranges that Kubernetes gives to the nodes.
    fn blocks(cluster: &Cluster<Self>) -> Option<Blocks>;
}

object! {
    struct DaemonSet in "apps/v1/daemonsets" {
        name: String = "metadata.name",
    }
}

fn daemon_set() -> Get<DaemonSet> {
    probe::get(NAME).namespace(NAMESPACE)
}

fn enforcers() -> List<Pod> {
    let all = probe::list().namespace(NAMESPACE);
    all.labels(format!("app={NAME}"))
}

fn ask_rules() -> Ask<Output> {
    probe::query("policy-rules", [])
}

/// Adds the goals of [`plan`] and [`remove`].
pub fn goals<C: Settings>(goals: Goals<C>) -> Goals<C> {
    goals
        .on("policies", addon::is_applied)
        .on("mark", marks::is_marked)
        .on("pull-again", removal::have_ended)
        .on("enforces", has_settled)
        .on("end-policies", removal::is_gone)
        .on("open", removal::is_open)
}

/// Refuses `policies: true` without Kubernetes.
pub fn check_offers<C: Settings>(cluster: &Cluster<C>) -> Vec<Problem> {
    let missing = addon::offer(cluster, "`policies`").err();
    Vec::from_iter(missing.filter(|_| cluster.config.image().is_some()))
}

probes! {
    struct Seen() {
        members: Observed<Vec<Member>> = probe::list::<Member>(),
        pods: Observed<Vec<Pod>> = enforcers(),
        policies: consent::Seen = consent::Seen::ask(),
    }
}

/// Runs kube-router on each node with pods. No step provides a milestone, so no other plugin depends on it.
pub fn plan<C: Settings>(
    cluster: &Cluster<C>,
    image: &str,
    plan: &mut Plan,
) -> Result<(), Problem> {
    let addon = Addon::with_file(cluster, &objects_path::<C>())?;
    let leader = addon.leader;
    let seen = cluster.ask_node(leader, Seen::ask());
    let folder = |node, plan: &mut Plan| plan.directory("policies-folder", node, C::FOLDER, 0o755);
    let own = folder(leader, plan);
    let applied = apply::<C>(addon, image, &own, plan);
    let applied = consent::guard(&seen.policies, addon.offer, applied, plan);

    let members = seen.members.known().map_or(&[][..], Vec::as_slice);
    let blocks = marks::blocks(cluster, members);
    let listed = seen.pods.known().map_or(&[][..], Vec::as_slice);
    let retries = image::Retries::find(cluster, listed);
    for node in cluster.pod_nodes() {
        let there = match node.name == leader.name {
            true => own.clone(),
            false => folder(node, plan),
        };
        let remover = removal::write_remover::<C>(node, plan).after([&there]);
        if node.name == leader.name {
            // Only this file makes a later plan remove kube-router.
            applied.clone().after([&remover]);
        }
        let marked = marks::plan::<C>(addon, node, blocks.get(&node.name), &own, plan);
        let retried = retries.plan(addon, node, &there, plan);
        let requests = [enforcers().on(leader), ask_rules().on(node)];
        let expect = "kube-router enforces network policies, or lacks its image";
        let settled = plan
            .wait("enforces", node, requests, expect, READY_S)
            .after([&applied, &marked.after([&remover])])
            .after(&retried)
            .needs(milestone::KUBERNETES_JOINED, [node]);
        boot::plan::<C>(node, listed, retried.is_some(), [&remover, &settled], plan);
    }
    image::warn(image, listed, plan);
    Ok(())
}

fn objects_path<C: Settings>() -> String {
    format!("{}/policies.yaml", C::FOLDER)
}

/// It needs only its own node, so that a node that is away does not keep the others open.
fn apply<C: Settings>(addon: Addon<'_>, image: &str, folder: &Planned, plan: &mut Plan) -> Planned {
    let (leader, path) = (addon.leader, objects_path::<C>());
    let (host, port) = layout::api_endpoint(&addon.offer.api);
    let text = include_str!("kube_router/policies.yaml")
        .replace("<services>", &addon.offer.services)
        .replace("<api-host>", &quoted(host))
        .replace("<api-port>", &quoted(port))
        .replace("<image>", &quoted(image));
    let objects = file(&path).content(text);
    let written = plan.file("objects", leader, objects.clone());
    let requests = [
        probe::file_is(objects).on(leader),
        addon.query("difference").on(leader),
    ];
    let argv = addon.kubectl(&["apply", "--filename", &path]);
    plan.command("policies", leader, argv)
        .until(requests, format!("the API has the objects of {path}"), 30)
        .title("run kube-router, which enforces network policies")
        .timeout_s(300)
        .after([&written.after([folder]), folder])
        .needs(milestone::KUBERNETES_JOINED, [leader])
}

fn enforces(node: &Node, listed: &[Pod], rules: &Output) -> Result<(), String> {
    pods::ready_on(node, "kube-router", listed)?;
    match rules.text().contains("-j KUBE-ROUTER-FORWARD") {
        true => Ok(()),
        false => Err("iptables lacks the rules of kube-router".into()),
    }
}

/// Evaluates `enforces`. Without the image, the apply goes on and `verify` fails: a failed step would end the apply after
/// this round, before other plugins have protected what they can.
fn has_settled<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    let (node, listed) = (case.node()?, case.objects::<Pod>()?);
    match image::waiting_on(node, &listed) {
        Some(_) => met(),
        None => Ok(enforces(node, &listed, case.query("policy-rules")?)?),
    }
}
