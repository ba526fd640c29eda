//! The objects of the test applications.

use arcus_kubernetes::yaml;
use serde_json::{Value, json};

const COMMON: &str = include_str!("drill.yaml");
pub const NAMESPACE: &str = "arcus-drill";
/// A page that each application has, and the path of the Ingress.
pub const PAGE: &str = "/arcus-drill";
pub const NUMBERS: &str = "/cgi-bin/numbers";

pub const MANY: &str = "many";
pub const SINGLE: &str = "single";
pub const STATEFUL: &str = "stateful";

/// What the cluster can run.
pub struct Applications<'a> {
    pub image: &'a str,
    /// The node that will fail.
    pub victim: &'a str,
    /// Node ports of [`MANY`], [`SINGLE`] and [`STATEFUL`].
    pub ports: [u16; 3],
    pub has_ingress: bool,
    pub has_state: bool,
}

impl Applications<'_> {
    /// The file for `kubectl apply`.
    pub fn text(&self) -> String {
        let [many, single, stateful] = self.ports;
        let mut all = vec![
            self.workload(MANY),
            service(MANY, many),
            self.workload(SINGLE),
            service(SINGLE, single),
        ];
        if self.has_state {
            all.extend([self.workload(STATEFUL), service(STATEFUL, stateful)]);
        }
        if self.has_ingress {
            let backend = json!({ "service": { "name": MANY, "port": { "number": 8080 } } });
            let path = json!({ "path": PAGE, "pathType": "Exact", "backend": backend });
            let spec = json!({ "rules": [{ "http": { "paths": [path] } }] });
            all.push(object("networking.k8s.io/v1", "Ingress", MANY, spec));
        }
        let all = all
            .iter()
            .map(|object| format!("---\n{}", yaml::document(object)));
        COMMON.to_owned() + &all.collect::<String>()
    }

    fn workload(&self, name: &str) -> Value {
        let selector = json!({ "matchLabels": { "app": name } });
        let victim = json!({ "key": "metadata.name", "operator": "In", "values": [self.victim] });
        let mut mounts = vec![json!({ "name": "programs", "mountPath": "/www" })];
        if name == STATEFUL {
            mounts.push(json!({ "name": "data", "mountPath": "/data" }));
        }
        let items = [("arcus-drill", &PAGE[1..]), ("numbers", &NUMBERS[1..])];
        let items = items.map(|(key, path)| json!({ "key": key, "path": path, "mode": 0o755 }));
        let mut pod = json!({
            "terminationGracePeriodSeconds": 1,
            "securityContext": { "runAsUser": 1001, "runAsNonRoot": true, "seccompProfile": { "type": "RuntimeDefault" } },
            "affinity": { "nodeAffinity": { "preferredDuringSchedulingIgnoredDuringExecution": [
                { "weight": 100, "preference": { "matchFields": [victim] } },
            ] } },
            "containers": [{
                "name": "web",
                "image": self.image,
                "imagePullPolicy": "IfNotPresent",
                "command": ["httpd", "-f", "-p", "8080", "-h", "/www"],
                "securityContext": { "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } },
                "volumeMounts": mounts,
            }],
            "volumes": [{ "name": "programs", "configMap": { "name": "programs", "items": items } }],
        });
        if name == MANY {
            pod["topologySpreadConstraints"] = json!([{
                "maxSkew": 1,
                "topologyKey": "kubernetes.io/hostname",
                "whenUnsatisfiable": "DoNotSchedule",
                "nodeTaintsPolicy": "Honor",
                "labelSelector": selector,
            }]);
        }
        let mut spec = json!({
            "replicas": if name == MANY { 3 } else { 1 },
            "selector": selector,
            "template": { "metadata": { "labels": { "app": name, "fails": self.victim } }, "spec": pod },
        });
        if name != STATEFUL {
            return object("apps/v1", "Deployment", name, spec);
        }
        spec["serviceName"] = json!(name);
        spec["volumeClaimTemplates"] = json!([{
            "metadata": { "name": "data" },
            "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } },
        }]);
        object("apps/v1", "StatefulSet", name, spec)
    }
}

fn service(name: &str, port: u16) -> Value {
    let ports = json!([{ "port": 8080, "nodePort": port }]);
    let spec = json!({ "type": "NodePort", "selector": { "app": name }, "ports": ports });
    object("v1", "Service", name, spec)
}

fn object(version: &str, kind: &str, name: &str, spec: Value) -> Value {
    let metadata = json!({ "name": name, "namespace": NAMESPACE });
    json!({ "apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec })
}
