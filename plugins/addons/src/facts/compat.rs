//! Reads the script of release 4, which a node has until the next apply.

use super::objects::Object;

/// An object from its columns: kind, name, wanted and ready replicas, wanted and ready pods of a DaemonSet.
pub fn live_object(line: &str) -> Option<Object> {
    let words = Vec::from_iter(line.split_whitespace());
    let (kind, name, pods, ready) = match words[..] {
        [
            kind @ ("Deployment" | "StatefulSet"),
            name,
            pods,
            ready,
            _,
            _,
        ] => (kind, name, pods, ready),
        [kind, name, _, _, pods, ready] => (kind, name, pods, ready),
        _ => return None,
    };
    Some(Object {
        kind: kind.into(),
        name: name.into(),
        pods: pods.parse().ok(),
        ready: ready.parse().unwrap_or(0),
        ..Object::default()
    })
}
