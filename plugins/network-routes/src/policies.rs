//! Enforces network policies with the firewall of kube-router, which runs as a pod on each node.

use crate::Config;
use crate::files::FOLDER;
use crate::layout::{Endpoint, Layout};
use arcus_kubernetes::addon::{self, Addon};
use arcus_kubernetes::layout;
use arcus_kubernetes::pods::{self, Pod};
use arcus_sdk::net::Ipv4Subnets;
use arcus_sdk::objects::List;
use arcus_sdk::prelude::*;
use arcus_sdk::quoted;

const OBJECTS: &str = "/etc/arcus-vxlan/policies.yaml";
/// Removes the rules of kube-router. A node has it for as long as it can have those.
pub const OPEN: &str = "/etc/arcus-vxlan/open-pods";
const OPEN_PROGRAM: &str = include_str!("open-pods.sh");
const LABEL: &str = "arcus/policies";
const ADDRESSES: &str = "kube-router.io/pod-cidrs";
/// Time in seconds until it runs on a node, which downloads its image first.
const READY_S: u32 = 600;

object! {
    struct Marks in "v1/nodes" {
        node: String = "metadata.name",
        label: String = "metadata.labels[arcus/policies]",
        addresses: String = "metadata.annotations[kube-router.io/pod-cidrs]",
    }
}

fn enforcers() -> List<Pod> {
    probe::list()
        .namespace("kube-system")
        .labels("app=arcus-policies")
}

/// `None`: the cluster enforces no policies.
pub fn image(config: &Config) -> Option<&str> {
    config.policies.then_some(config.policies_image.as_str())
}

/// The addresses that pods of a node can get. The first two of its block are the node's own, and must stay open.
fn addresses(endpoint: &Endpoint<'_>) -> String {
    let first = (u32::from(endpoint.gateway()) + 1).into();
    let ranges = Ipv4Subnets::new(first, endpoint.block.broadcast(), 0);
    Vec::from_iter(ranges.map(|it| it.to_string())).join(",")
}

pub fn plan(cluster: &Cluster<Config>, all: &Layout<'_>, plan: &mut Plan) -> Result<(), Problem> {
    let addon = Addon::with_file(cluster, OBJECTS)?;
    let leader = addon.leader;
    let folder = |node, plan: &mut Plan| plan.directory("policies-folder", node, FOLDER, 0o755);
    let (host, port) = layout::api_endpoint(&addon.offer.api);
    let text = include_str!("policies.yaml")
        .replace("<services>", &addon.offer.services)
        .replace("<api-host>", &quoted(host))
        .replace("<api-port>", &quoted(port))
        .replace("<image>", &quoted(&cluster.config.policies_image));
    let own = folder(leader, plan);
    let applied = addon.apply(cluster, (OBJECTS, text), &[], &own, plan);
    let applied = applied.title("run kube-router, which enforces network policies");
    for endpoint in &all.endpoints {
        let node = endpoint.node;
        let there = if node.name == leader.name {
            own.clone()
        } else {
            folder(node, plan)
        };
        let program = file(OPEN).content(OPEN_PROGRAM).mode(0o700);
        let program = plan.file("open-program", node, program).after([&there]);
        let path = format!("{FOLDER}/policies-{}.json", node.name);
        let patch = serde_json::json!({
            "metadata": { "labels": { LABEL: "true" }, "annotations": { ADDRESSES: addresses(endpoint) } },
        });
        let patch = file(&path).content(patch.to_string());
        let written = plan
            .file("node-patch", leader, patch)
            .about(node)
            .after([&own]);
        let marked = plan
            .command(
                "mark",
                leader,
                addon.kubectl(&["patch", "node", &node.name, "--patch-file", &path]),
            )
            .until(
                [probe::list::<Marks>().on(leader)],
                "kube-router knows the addresses of its pods",
                10,
            )
            .about(node)
            .title(format!(
                "tell kube-router the addresses of the pods of {}",
                node.name
            ))
            .after([&written, &program])
            .needs(milestone::KUBERNETES_JOINED, [node]);
        let requests = [
            enforcers().on(leader),
            probe::query("policy-rules", []).on(node),
        ];
        plan.wait(
            "enforces",
            node,
            requests,
            "kube-router enforces network policies",
            READY_S,
        )
        .after([&applied, &marked])
        .needs(milestone::KUBERNETES_JOINED, [node]);
    }
    Ok(())
}

/// If only the pods of kube-router ended, its rules would keep every new pod closed.
pub fn remove(cluster: &Cluster<Config>, nodes: &[&Node], plan: &mut Plan) -> Result<(), Problem> {
    if nodes.is_empty() || cluster.offers.kubernetes.is_none() {
        return Ok(());
    }
    let addon = Addon::find(cluster, None)?;
    let words = [
        "--namespace",
        "kube-system",
        "delete",
        "daemonset,serviceaccount,clusterrole,clusterrolebinding",
        "arcus-policies",
        "--ignore-not-found",
    ];
    let deleted = plan
        .command("end-policies", addon.leader, addon.kubectl(&words))
        .until([enforcers().on(addon.leader)], "kube-router has ended", 120)
        .title("stop enforcing network policies");
    for node in nodes {
        let opened = plan
            .command("open", node, [OPEN])
            .until(
                [probe::query("policy-rules", []).on(node)],
                "the node has no rules of kube-router",
                10,
            )
            .title("open all pods of the node")
            .after([&deleted]);
        plan.absent("forget-policies", node, OPEN).after([&opened]);
    }
    Ok(())
}

/// Whether the node has its label and addresses.
fn has_marks(endpoint: &Endpoint<'_>, all: &[Marks]) -> Result<(), String> {
    let node = &endpoint.node.name;
    match all.iter().find(|it| it.node == *node) {
        Some(it) if it.label == "true" && it.addresses == addresses(endpoint) => Ok(()),
        _ => Err(format!(
            "{node} lacks the label {LABEL} or the annotation {ADDRESSES}"
        )),
    }
}

/// Evaluates `mark`.
pub fn is_marked(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let layout = crate::layout::read(cluster)?;
    Ok(has_marks(layout.of(case.subject())?, &case.objects()?)?)
}

fn enforces(node: &Node, listed: &[Pod], rules: &Output) -> Result<(), String> {
    pods::ready_on(node, "kube-router", listed)?;
    match rules.text().contains("-j KUBE-ROUTER-FORWARD") {
        true => Ok(()),
        false => Err("iptables lacks the rules of kube-router".into()),
    }
}

/// Evaluates `enforces`.
pub fn is_enforced(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    Ok(enforces(
        case.node()?,
        &case.objects()?,
        case.query("policy-rules")?,
    )?)
}

/// Evaluates `end-policies`.
pub fn have_ended(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.objects::<Pod>()?.is_empty() {
        true => met(),
        false => unmet("it still has pods"),
    }
}

/// Evaluates `open`.
pub fn is_open(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Output>(0)?.text().contains("KUBE-ROUTER") {
        true => unmet("it has such rules"),
        false => met(),
    }
}

survey! {
    pub struct Facts(cluster: &Cluster<Config>) {
        pods: Observed<Vec<Pod>> = addon::ask_any(cluster, enforcers()),
        marks: Observed<Vec<Marks>> = addon::ask_any(cluster, probe::list::<Marks>()),
        rules: PerNode<Observed<Output>> = survey::each(cluster.pod_nodes(), probe::query("policy-rules", [])),
    }
}

impl Facts {
    /// Adds the check `policies`.
    pub fn check(&self, endpoint: &Endpoint<'_>, checks: &mut Checks) {
        let node = endpoint.node;
        let check = checks.on(node, "policies");
        match (self.rules.of(node), &self.pods, &self.marks) {
            (Known(rules), Known(listed), Known(marks)) => {
                match (has_marks(endpoint, marks), enforces(node, listed, rules)) {
                    (Err(why), _) => check.is(failed(why).help("run `arcus apply`")),
                    (_, Err(why)) => check.is(pending(pods::START_S, why).help("run `arcus apply`; `kubectl -n kube-system logs -l app=arcus-policies` shows why kube-router ends")),
                    _ => check.passed("kube-router enforces them"),
                }
            }
            (Unknown(why), ..) | (_, Unknown(why), _) | (.., Unknown(why)) => check.unanswered(why),
        }
    }
}
