//! What network policies allow, as the documentation of Kubernetes defines it.

use serde_json::{Value, json};

/// Protocol and number.
pub type Port = (&'static str, u16);
pub const PORTS: [Port; 4] = [("TCP", 7000), ("TCP", 7001), ("UDP", 7000), ("UDP", 7001)];

#[derive(Clone, Copy)]
pub struct Pod {
    pub name: &'static str,
    pub namespace: &'static str,
    pub role: &'static str,
    pub node: &'static str,
}

#[rustfmt::skip]
pub const PODS: [Pod; 4] = [
    Pod { name: "one", namespace: "blue", role: "web", node: "k1" },
    Pod { name: "two", namespace: "blue", role: "db", node: "k2" },
    Pod { name: "three", namespace: "green", role: "db", node: "k1" },
    Pod { name: "four", namespace: "green", role: "web", node: "k2" },
];

impl Pod {
    /// The pod and its Service.
    pub fn objects(&self) -> String {
        let metadata = json!({ "name": self.name, "namespace": self.namespace, "labels": { "name": self.name, "role": self.role } });
        let container = json!({ "name": "idle", "image": "busybox", "command": ["sh", "-c", format!("sleep infinity; : {}", self.name)] });
        let ports = PORTS.map(|(protocol, port)| json!({ "name": format!("{protocol}-{port}").to_lowercase(), "protocol": protocol, "port": port }));
        format!(
            "{}\n{}",
            json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": { "nodeName": self.node, "containers": [container] } }),
            json!({ "apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": { "selector": { "name": self.name }, "ports": ports } })
        )
    }
}

/// Without namespace and role, it allows every peer. With a role alone, those in the namespace of its policy.
#[derive(Debug)]
struct Rule {
    namespace: Option<&'static str>,
    role: Option<&'static str>,
    port: Option<Port>,
}

#[derive(Debug)]
pub struct Policy {
    namespace: &'static str,
    role: Option<&'static str>,
    is_ingress: bool,
    rules: Vec<Rule>,
}

pub fn seeded(mut seed: u64) -> Vec<Policy> {
    let mut below = |count: usize| {
        seed = seed
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) as usize % count
    };
    let (namespaces, roles) = (["blue", "green"], ["web", "db"]);
    let mut policies = Vec::new();
    for _ in 0..2 + below(3) {
        let mut rules = Vec::new();
        for _ in 0..below(3) {
            let (namespace, role) = (
                namespaces.get(below(3)).copied(),
                roles.get(below(3)).copied(),
            );
            rules.push(Rule {
                namespace,
                role,
                port: PORTS.get(below(6)).copied(),
            });
        }
        let (namespace, role) = (namespaces[below(2)], roles.get(below(3)).copied());
        policies.push(Policy {
            namespace,
            role,
            is_ingress: below(2) == 0,
            rules,
        });
    }
    policies
}

impl Policy {
    pub fn object(&self, number: usize) -> String {
        let (kind, key, peers) = match self.is_ingress {
            true => ("Ingress", "ingress", "from"),
            false => ("Egress", "egress", "to"),
        };
        let rule = |rule: &Rule| {
            let mut all = json!({});
            let namespace = rule.namespace.map(|it| {
                (
                    "namespaceSelector",
                    json!({ "matchLabels": { "kubernetes.io/metadata.name": it } }),
                )
            });
            let role = rule
                .role
                .map(|it| ("podSelector", json!({ "matchLabels": { "role": it } })));
            if namespace.is_some() || role.is_some() {
                all[peers] = json!([Value::from_iter(namespace.into_iter().chain(role))]);
            }
            if let Some((protocol, port)) = rule.port {
                all["ports"] = json!([{ "protocol": protocol, "port": port }]);
            }
            all
        };
        let selector = self
            .role
            .map_or(json!({}), |it| json!({ "matchLabels": { "role": it } }));
        let spec = json!({ "podSelector": selector, "policyTypes": [kind], key: Value::from_iter(self.rules.iter().map(rule)) });
        let metadata = json!({ "name": format!("policy-{number}"), "namespace": self.namespace });
        // After a comment, kubectl reads YAML, which can have several documents.
        format!(
            "# seeded\n{}",
            json!({ "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec })
        )
    }

    fn allows(&self, peer: &Pod, port: Port) -> bool {
        self.rules.iter().any(|rule| {
            let namespace = rule.namespace.or(rule.role.map(|_| self.namespace));
            namespace.is_none_or(|it| it == peer.namespace)
                && rule.role.is_none_or(|it| it == peer.role)
                && rule.port.is_none_or(|it| it == port)
        })
    }
}

/// Each side is open unless a policy selects it. Then one of these policies must allow the connection.
pub fn allows(policies: &[Policy], from: &Pod, to: &Pod, port: Port) -> bool {
    [(false, from, to), (true, to, from)]
        .into_iter()
        .all(|(is_ingress, own, peer)| {
            let selects = |it: &&Policy| {
                it.is_ingress == is_ingress
                    && it.namespace == own.namespace
                    && it.role.is_none_or(|it| it == own.role)
            };
            let own = Vec::from_iter(policies.iter().filter(selects));
            own.is_empty() || own.iter().any(|it| it.allows(peer, port))
        })
}
