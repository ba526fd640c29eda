//! The storage class `local-path` and its provisioner, as objects of Kubernetes.

use crate::config::{Config, paths};
use arcus_kubernetes::yaml;
use arcus_sdk::prelude::*;
use serde_json::{Value, json};

pub const CLASS: &str = "local-path";
pub const PROVISIONER: &str = "arcus/shared-directory";
/// Namespace and name of all other objects.
pub const NAMESPACE: &str = "arcus-storage";
/// Where the provisioner's pods have the shared directory.
const IN_POD: &str = "/shared";

pub fn has_agent(cluster: &Cluster<Config>) -> bool {
    let mut machines = cluster.requirements.machines.iter();
    machines.any(|it| it.installed_unit.as_deref() == Some("arcus-agent.service"))
}

/// The storage class comes last, and has an id of all other objects.
pub fn text(cluster: &Cluster<Config>) -> String {
    let objects = objects(cluster);
    let mut annotations = json!({ "arcus": cluster.stable_uuid(&objects) });
    // The provisioner of a class cannot change. And while the class is deleted, the operator would create its own.
    if has_agent(cluster) {
        annotations["arcus/served-by"] = "agent".into();
        annotations["arcus/exclusive"] = "rbd-system/rbd-db-rbd-db-0".into();
    }
    let class = yaml::document(&json!({
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": { "name": CLASS, "annotations": annotations },
        "provisioner": PROVISIONER,
        "reclaimPolicy": "Delete",
        // A healthy node creates the folder: the one that the first pod runs on.
        "volumeBindingMode": "WaitForFirstConsumer",
    }));
    format!("{objects}---\n{class}")
}

/// All objects except the storage class.
pub fn objects(cluster: &Cluster<Config>) -> String {
    let [helper, provisioner] = images(&cluster.config.images);
    let mut all =
        vec![json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": NAMESPACE } })];
    all.extend(permissions());
    all.push(settings(&helper, &cluster.config.shared_directory));
    all.push(deployment(&provisioner, u8::from(!has_agent(cluster))));
    yaml::documents(&all)
}

fn metadata() -> Value {
    json!({ "name": NAMESPACE, "namespace": NAMESPACE })
}

/// What the provisioner may do: create volumes, and pods in its own namespace.
fn permissions() -> [Value; 5] {
    let rule = |group: &str, resources: &[&str], verbs: &[&str]| json!({ "apiGroups": [group], "resources": resources, "verbs": verbs });
    let read = ["get", "list", "watch"];
    let write = [
        "get", "list", "watch", "create", "patch", "update", "delete",
    ];
    let group = "rbac.authorization.k8s.io";
    let version = format!("{group}/v1");
    let binding = |kind: &str, role: &str| {
        json!({
            "apiVersion": version,
            "kind": kind,
            "metadata": metadata(),
            "roleRef": { "apiGroup": group, "kind": role, "name": NAMESPACE },
            "subjects": [{ "kind": "ServiceAccount", "name": NAMESPACE, "namespace": NAMESPACE }],
        })
    };
    let mut cluster_binding = binding("ClusterRoleBinding", "ClusterRole");
    cluster_binding["metadata"] = json!({ "name": NAMESPACE });
    [
        json!({ "apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata() }),
        json!({
            "apiVersion": version,
            "kind": "ClusterRole",
            "metadata": { "name": NAMESPACE },
            "rules": [
                rule("", &["nodes", "persistentvolumeclaims"], &read),
                rule("", &["persistentvolumes"], &write),
                rule("", &["events"], &["create", "patch"]),
                rule("storage.k8s.io", &["storageclasses"], &read),
            ],
        }),
        cluster_binding,
        json!({
            "apiVersion": version,
            "kind": "Role",
            "metadata": metadata(),
            "rules": [rule("", &["pods", "pods/log"], &write)],
        }),
        binding("RoleBinding", "Role"),
    ]
}

/// Settings of the provisioner. It runs a pod for each volume that it creates or deletes.
fn settings(helper: &str, shared: &str) -> Value {
    let pod = json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "name": "volume" },
        "spec": {
            "containers": [{
                "name": "volume",
                "image": helper,
                "imagePullPolicy": "IfNotPresent",
                "env": [{ "name": "SHARED", "value": IN_POD }],
                "volumeMounts": [{ "name": "shared", "mountPath": IN_POD }],
            }],
            "volumes": [{ "name": "shared", "hostPath": { "path": shared, "type": "Directory" } }],
        },
    });
    json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": metadata(),
        "data": {
            "config.json": json!({ "sharedFileSystemPath": paths::VOLUMES }).to_string(),
            "helperPod.yaml": yaml::document(&pod),
            // Pods can run as any user.
            "setup": "#!/bin/sh\nset -eu\nmkdir -m 0777 -p \"$VOL_DIR\"\n",
            "teardown": include_str!("teardown.sh"),
        },
    })
}

/// The provisioner. Rainbond needs the same image, so it is wherever Rainbond's images are.
fn deployment(provisioner: &str, replicas: u8) -> Value {
    let labels = json!({ "name": NAMESPACE });
    let own_namespace = json!({ "fieldRef": { "fieldPath": "metadata.namespace" } });
    json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": metadata(),
        "spec": {
            "replicas": replicas,
            "selector": { "matchLabels": labels },
            "strategy": { "type": "Recreate" },
            "template": {
                "metadata": { "labels": labels },
                "spec": {
                    "serviceAccountName": NAMESPACE,
                    "containers": [{
                        "name": "provisioner",
                        "image": provisioner,
                        "imagePullPolicy": "IfNotPresent",
                        "command": [
                            "local-path-provisioner", "start",
                            "--config", "/etc/config/config.json",
                            "--helper-pod-file", "/etc/config/helperPod.yaml",
                            "--configmap-name", NAMESPACE,
                            "--provisioner-name", PROVISIONER,
                            "--service-account-name", NAMESPACE,
                        ],
                        "env": [
                            { "name": "CONFIG_MOUNT_PATH", "value": "/etc/config/" },
                            { "name": "POD_NAMESPACE", "valueFrom": own_namespace },
                        ],
                        "volumeMounts": [{ "name": "config", "mountPath": "/etc/config/" }],
                    }],
                    "volumes": [{ "name": "config", "configMap": { "name": NAMESPACE } }],
                },
            },
        },
    })
}

/// The images of the provisioner's helper and of itself. Rainbond's operator uses the first one too.
pub fn images(repository: &str) -> [String; 2] {
    ["alpine:3", "local-path-provisioner:v0.0.30"].map(|name| format!("{repository}/{name}"))
}
