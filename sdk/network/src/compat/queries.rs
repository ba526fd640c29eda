//! For the source of plugins of release 4. Their manifests have queries of `kubectl` instead of `permissions.kubernetes`.

use crate::daemon_set::listing::{Kubelet, Pod};
use arcus_kubernetes::api;
use arcus_sdk::objects::{List, Object};
use arcus_sdk::prelude::*;

/// All objects, which an old manifest reads with the query of this id.
pub fn list<T: Object>(query: &str, kubernetes: &KubernetesOffer) -> List<T> {
    probe::list().formerly(probe::query(query, [kubernetes.kubeconfig.as_str()]))
}

fn lines<T>(output: &Output, parse: fn(&str) -> Option<T>) -> Result<Vec<T>, String> {
    match output.is_ok() {
        true => Ok(output.text().lines().filter_map(parse).collect()),
        false => Err(api::reason(output)),
    }
}

/// The query `all-pods`: a column for each field, and `<none>` for missing values.
pub fn pods(output: &Output) -> Result<Vec<Pod>, String> {
    lines(output, |line| {
        let mut words = line.split_whitespace().map(|it| it.replace("<none>", ""));
        Some(Pod {
            namespace: words.next()?,
            name: words.next()?,
            node: words.next()?,
            owner: words.next()?,
            ready: words.next()?,
            uses_host: words.next()? == "true",
            ip: words.next()?,
            changed: words.next()?,
            started: words.next()?,
        })
    })
}

/// The query `nodes`.
pub fn kubelets(output: &Output) -> Result<Vec<Kubelet>, String> {
    lines(output, |line| {
        let (node, message) = line.split_once(' ')?;
        Some(Kubelet {
            node: node.into(),
            message: message.into(),
        })
    })
}

/// What the simulated `kubectl get` prints for these queries.
#[cfg(not(target_family = "wasm"))]
pub fn printed(world: &arcus_sdk::fake::World, kind: &str) -> String {
    let (resource, fields) = match kind {
        "pods" => (Pod::RESOURCE, Pod::FIELDS),
        "nodes" => (Kubelet::RESOURCE, Kubelet::FIELDS),
        "networkpolicies" => return String::new(),
        _ => return world.memory.get("policies").cloned().unwrap_or_default(),
    };
    let line = |object: &serde_json::Value| {
        let words = fields.iter().map(|path| {
            // The simulation has no other condition.
            let path = path.replace("type=Ready", "0").replace(']', "");
            let value = object.pointer(&format!("/{}", path.replace(['.', '['], "/")));
            value.map_or("<none>".into(), |it| it.to_string().replace('"', ""))
        });
        Vec::from_iter(words).join(" ") + "\n"
    };
    world.objects(resource).iter().map(line).collect()
}
