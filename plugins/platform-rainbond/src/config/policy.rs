//! The network policies that keep applications and builds out of Rainbond's namespace.

use crate::config::layout::NAMESPACE;
use arcus_kubernetes::yaml;
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub const NAME: &str = "arcus-platform";
pub const FILE: &str = "/var/lib/arcus-rainbond/policy.yaml";

/// `nodes`: the addresses from which the nodes connect to pods, in CIDR notation. `has_cilium`: the pod network is Cilium.
pub fn objects(nodes: &BTreeSet<String>, has_cilium: bool) -> String {
    let object = |version: &str, kind: &str, name: &str, spec: Value| {
        let labels = json!({ "app.kubernetes.io/managed-by": "arcus" });
        let metadata = json!({ "name": name, "namespace": NAMESPACE, "labels": labels });
        json!({ "apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec })
    };
    let policy = |name, pods: Value, rule: Value| {
        let spec = json!({ "podSelector": pods, "policyTypes": ["Ingress"], "ingress": [rule] });
        object("networking.k8s.io/v1", "NetworkPolicy", name, spec)
    };
    // A build runs the code of a team in this namespace.
    let no_build = json!({ "key": "job", "operator": "NotIn", "values": ["codebuild"] });
    let mut sources = vec![json!({ "podSelector": { "matchExpressions": [no_build] } })];
    sources.extend(nodes.iter().map(|it| json!({ "ipBlock": { "cidr": it } })));
    let mut all = vec![
        json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": NAMESPACE } }),
        policy(NAME, json!({}), json!({ "from": sources })),
        // The registry has a login of its own.
        policy(
            "arcus-registry",
            json!({ "matchLabels": { "name": "rbd-hub" } }),
            json!({ "ports": [{ "protocol": "TCP", "port": 5000 }] }),
        ),
    ];
    // Cilium never matches a node by its address.
    if has_cilium {
        let rule = json!({ "fromEntities": ["host", "remote-node"] });
        let spec = json!({ "endpointSelector": {}, "ingress": [rule] });
        all.push(object("cilium.io/v2", "CiliumNetworkPolicy", NAME, spec));
    }
    yaml::documents(&all)
}
