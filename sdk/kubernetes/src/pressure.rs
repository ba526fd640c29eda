//! Nodes whose disk, memory or process ids run out, and the pod that fills a disk.
//! The manifest must include `queries/pressure.toml`.

use crate::api::{self, Listed};
use crate::layout;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;
use serde_json::Value;

/// Most nodes that are asked for their pods.
const MAX_ASKED: usize = 5;

object! {
    struct Ended in "v1/pods" {
        namespace: String = "metadata.namespace",
        name: String = "metadata.name",
        message: String = "status.message",
        time: String = "status.conditions[type=DisruptionTarget].lastTransitionTime",
    }
}

probes! {
    struct Pods(node: &str) {
        usage: Observed<Output> = probe::query("usage", [node]),
        ended: Observed<Vec<Ended>> = probe::list::<Ended>().matching(format!("spec.nodeName={node},status.phase=Failed")),
    }
}

/// Adds the check `pressure` for each node of the list. Only a full disk costs a round trip, to `leader`.
/// The API keeps the last conditions of a node that is off, so only a node that `answers` can pass.
pub fn check<C>(
    cluster: &Cluster<C>,
    leader: &Node,
    listed: &[Listed],
    answers: impl Fn(&Node) -> bool,
    checks: &mut Checks,
) {
    let all = layout::all(cluster).into_iter();
    let all = Vec::from_iter(all.filter_map(|it| Some((it, api::find(listed, &it.name)?))));
    let is_full = |it: &Listed| {
        it.condition("DiskPressure")
            .is_some_and(|it| it.status == "True")
    };
    let full = all.iter().filter(|it| is_full(it.1)).take(MAX_ASKED);
    let asked = Vec::from_iter(full.map(|it| Pods::ask(&it.0.name)));
    let mut pods = cluster.ask_node(leader, asked).into_iter();
    for (node, entry) in all {
        let finding = match entry.pressure() {
            None if !answers(node) => continue,
            None => passed("enough"),
            Some(_) if is_full(entry) => full_disk(&node.name, pods.next()),
            Some(why) => failed(format!("{why}, so Kubernetes stops pods there")),
        };
        checks.on(node, "pressure").is(finding);
    }
}

fn full_disk(node: &str, pods: Option<Pods>) -> Finding {
    let text = "its disk is full, so Kubernetes stops pods there";
    let largest = pods
        .as_ref()
        .and_then(|it| largest(&it.usage.known()?.json()?));
    if let Some((namespace, name, bytes)) = largest {
        return failed(format!("{text}; the pod {namespace}/{name} has {} MiB", bytes >> 20)).help(format!(
            "run `kubectl -n {namespace} delete pod {name}`, and give that application a PVC or a limit for `ephemeral-storage`"
        ));
    }
    let ended = pods.iter().filter_map(|it| it.ended.known()).flatten();
    let evicted = ended.filter(|it| it.message.contains("low on resource: ephemeral-storage"));
    let last = (evicted.max_by_key(|it| &it.time))
        .map(|it| format!("; the last one was {}/{}", it.namespace, it.name));
    failed(format!("{text}{}", last.unwrap_or_default())).help(format!(
        "free space on {node}; `du -xh -d 3 / | sort -h | tail` there shows the largest folders; five minutes later, pods start again"
    ))
}

/// The pod with the most local files, if they take a tenth of the disk. `summary` is that of the kubelet.
fn largest(summary: &Value) -> Option<(String, String, u64)> {
    let size = summary["node"]["fs"]["capacityBytes"].as_u64()?;
    let read = |pod: &Value| {
        let text = |key: &str| pod["podRef"][key].as_str().map(String::from);
        let bytes = pod["ephemeral-storage"]["usedBytes"].as_u64()?;
        Some((text("namespace")?, text("name")?, bytes))
    };
    let pods = summary["pods"].as_array()?.iter().filter_map(read);
    pods.max_by_key(|it| it.2).filter(|it| it.2 > size / 10)
}
