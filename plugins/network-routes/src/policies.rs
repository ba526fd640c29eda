//! Enforces network policies with the firewall of kube-router, which runs as a pod on each node.

use crate::Config;
use crate::files::FOLDER;
use crate::layout::{Endpoint, Layout};
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::{api, layout, pods};
use arcus_sdk::net::Ipv4Subnets;
use arcus_sdk::prelude::*;
use arcus_sdk::quoted;

const OBJECTS: &str = "/etc/arcus-vxlan/policies.yaml";
/// Removes the rules of kube-router. A node has it for as long as it can have those.
const OPEN: &str = "/etc/arcus-vxlan/open-pods";
const OPEN_PROGRAM: &str = include_str!("open-pods.sh");
const LABEL: &str = "arcus/policies";
const ADDRESSES: &str = "kube-router.io/pod-cidrs";
/// Time in seconds until it runs on a node, which downloads its image first.
const READY_S: u32 = 600;

/// `None`: the cluster enforces no policies.
pub fn image(config: &Config) -> Option<&str> {
    config
        .policies
        .then_some(config.policies_image.as_str())
}

/// The addresses that pods of a node can get. The first two of its block are the node's own, and must stay open.
fn addresses(endpoint: &Endpoint<'_>) -> String {
    let first = (u32::from(endpoint.gateway()) + 1).into();
    let ranges = Ipv4Subnets::new(first, endpoint.block.broadcast(), 0);
    Vec::from_iter(ranges.map(|it| it.to_string())).join(",")
}

pub fn plan(cluster: &Cluster<Config>, all: &Layout<'_>, plan: &mut Plan) -> Result<(), Problem> {
    let Some(image) = image(&cluster.config) else {
        return remove(cluster, plan);
    };
    let addon = Addon::with_file(cluster, OBJECTS)?;
    let leader = addon.leader;
    let folder = |node, plan: &mut Plan| plan.directory("policies-folder", node, FOLDER, 0o755);
    let (host, port) = layout::api_endpoint(&addon.offer.api);
    let text = include_str!("policies.yaml")
        .replace("<services>", &addon.offer.services)
        .replace("<api-host>", &quoted(host))
        .replace("<api-port>", &quoted(port))
        .replace("<image>", &quoted(image));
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
                [addon.query("marks").on(leader)],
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
            addon.query("enforcers").on(leader),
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
fn remove(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Problem> {
    let mut nodes = cluster.pod_nodes();
    nodes.retain(|_| cluster.offers.kubernetes.is_some());
    let seen = cluster.ask_each(nodes.iter().copied(), probe::file(OPEN));
    nodes.retain(|node| seen.of(node).is_known_and(Option::is_some));
    if nodes.is_empty() {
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
        .until(
            [addon.query("enforcers").on(addon.leader)],
            "kube-router has ended",
            120,
        )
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

/// Whether the node has its label and addresses, from the query `marks`.
fn has_marks(cluster: &Cluster<Config>, node: &str, marks: &Output) -> Result<(), String> {
    let all = crate::layout::read(cluster).map_err(|_| "the cluster file has a mistake")?;
    let endpoint = all.endpoints.iter().find(|it| it.node.name == node);
    let wanted = format!(
        "{node} true {}",
        endpoint.map(addresses).unwrap_or_default()
    );
    match marks.text().lines().any(|line| line == wanted) {
        true => Ok(()),
        false if marks.is_ok() => Err(format!(
            "{node} lacks the label {LABEL} or the annotation {ADDRESSES}"
        )),
        false => Err(api::reason(marks)),
    }
}

/// Evaluates `mark`.
pub fn is_marked(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    Ok(has_marks(cluster, case.subject(), case.get(0)?)?)
}

fn enforces(node: &Node, listed: &Output, rules: &Output) -> Result<(), String> {
    pods::runs_on(node, "kube-router", listed)?;
    match rules.text().contains("-j KUBE-ROUTER-FORWARD") {
        true => Ok(()),
        false => Err("iptables lacks the rules of kube-router".into()),
    }
}

/// Evaluates `enforces`.
pub fn is_enforced(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    Ok(enforces(case.node()?, case.get(0)?, case.get(1)?)?)
}

/// Evaluates `end-policies`.
pub fn have_ended(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Output>(0)? {
        listed if !listed.is_ok() => unmet(api::reason(listed)),
        listed if listed.stdout.is_empty() => met(),
        _ => unmet("it still has pods"),
    }
}

/// Evaluates `open`.
pub fn is_open(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Output>(0)?.text().contains("KUBE-ROUTER") {
        true => unmet("it has such rules"),
        false => met(),
    }
}

/// Adds the check `policies`.
pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Problem> {
    if !cluster.config.policies {
        arcus_network::warn_of_policies(cluster, "write `policies: true` below `routes`", checks);
        return Ok(());
    }
    let addon = Addon::find(cluster, None)?;
    let mut batch = cluster.batch();
    let listed = batch.one(
        addon.leader,
        (addon.query("enforcers"), addon.query("marks")),
    );
    let rules = batch.each(cluster.pod_nodes(), probe::query("policy-rules", []));
    let mut got = batch.send();
    let ((listed, marks), rules) = (got.take(listed), got.take(rules));
    for node in cluster.pod_nodes() {
        let all: Observed<Vec<&Output>> = [rules.of(node), &listed, &marks]
            .map(Observed::as_ref)
            .into_iter()
            .collect();
        checks.on(node, "policies").evaluate(&all, |all| {
            match (
                has_marks(cluster, &node.name, all[2]),
                enforces(node, all[1], all[0]),
            ) {
                (Err(why), _) => failed(why),
                (_, Err(why)) => pending(pods::START_S, why),
                _ => passed("kube-router enforces them"),
            }
        });
    }
    Ok(())
}
