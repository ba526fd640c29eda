//! Tells kube-router which addresses the pods of a node can get. It runs only on nodes that have these marks.

use super::{Blocks, Settings};
use arcus_kubernetes::addon::Addon;
use arcus_sdk::net::{Ipv4Net, Ipv4Subnets};
use arcus_sdk::prelude::*;
use serde_json::json;

const LABEL: &str = "arcus/policies";
const ADDRESSES: &str = "kube-router.io/pod-cidrs";

object! {
    pub(super) struct Member in "v1/nodes" {
        node: String = "metadata.name",
        label: String = "metadata.labels[arcus/policies]",
        addresses: String = "metadata.annotations[kube-router.io/pod-cidrs]",
        block: String = "spec.podCIDR",
    }
}

/// Kubernetes gives a node its block only when it joins.
pub(super) fn blocks<C: Settings>(cluster: &Cluster<C>, members: &[Member]) -> Blocks {
    let given = |it: &Member| Some((it.node.clone(), it.block.parse().ok()?));
    C::blocks(cluster).unwrap_or_else(|| members.iter().filter_map(given).collect())
}

/// The addresses that pods of a node can get. The first two of its block are the node's own, and must stay open.
fn addresses(block: &Ipv4Net) -> String {
    let first = u32::from(block.network()).saturating_add(2).into();
    let ranges = Ipv4Subnets::new(first, block.broadcast(), 0);
    Vec::from_iter(ranges.map(|it| it.to_string())).join(",")
}

/// `folder`: the step that creates it on the leader.
pub(super) fn plan<C: Settings>(
    addon: Addon<'_>,
    node: &Node,
    block: Option<&Ipv4Net>,
    folder: &Planned,
    plan: &mut Plan,
) -> Planned {
    let (leader, name) = (addon.leader, &node.name);
    let path = format!("{}/policies-{name}.json", C::FOLDER);
    let patch = json!({
        "metadata": { "labels": { LABEL: "true" }, "annotations": { ADDRESSES: block.map(addresses) } },
    });
    let written = plan
        .file("node-patch", leader, file(&path).content(patch.to_string()))
        .about(node)
        .later_unless(block.is_some(), &format!("{name} has joined"))
        .after([folder]);
    let argv = addon.kubectl(&["patch", "node", name, "--patch-file", &path]);
    let expect = "kube-router knows the addresses of its pods";
    plan.command("mark", leader, argv)
        .until([probe::list::<Member>().on(leader)], expect, 10)
        .about(node)
        .title(format!(
            "tell kube-router the addresses of the pods of {name}"
        ))
        .after([&written])
        .needs(milestone::KUBERNETES_JOINED, [node])
}

/// Whether the node has its label and addresses.
pub(super) fn has_marks(node: &str, blocks: &Blocks, members: &[Member]) -> Result<(), String> {
    match (members.iter().find(|it| it.node == node), blocks.get(node)) {
        (Some(it), Some(block)) if it.label == "true" && it.addresses == addresses(block) => Ok(()),
        _ => Err(format!(
            "{node} lacks the label {LABEL} or the annotation {ADDRESSES}"
        )),
    }
}

/// Evaluates `mark`.
pub(super) fn is_marked<C: Settings>(cluster: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    let members = case.objects()?;
    let blocks = blocks(cluster, &members);
    Ok(has_marks(case.subject(), &blocks, &members)?)
}
