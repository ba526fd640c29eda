//! Volumes that work on all nodes, in the shared directory.
//!
//! Rainbond's code names the storage class `local-path` for volumes of applications. The class that its operator creates
//! ties each volume to one node. But the operator keeps a class that exists. So Arcus creates it first, with the same
//! program as provisioner, and lets it use the shared directory.
//!
//! If the cluster has the agent, that serves the class in place of this program: `host/agent/src/controller/classes.rs`.

use crate::config::layout::{self, Kubernetes};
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

fn has_agent(cluster: &Cluster<Config>) -> bool {
    let mut machines = cluster.requirements.machines.iter();
    machines.any(|it| it.installed_unit.as_deref() == Some("arcus-agent.service"))
}

/// Lets a step wait until the agent serves claims on all nodes. A new agent starts in a later round, and a wait for
/// Rainbond's pods would keep this round from ending.
pub fn after_agent(cluster: &Cluster<Config>, step: Planned) -> Planned {
    match cluster.config.has_volumes() && has_agent(cluster) {
        true => step.needs(milestone::AGENT_RUNNING, layout::all(cluster)),
        false => step,
    }
}

/// Refuses a node that has something else in the place of the link. The kubelet creates a folder there if a pod starts
/// before the link exists. `found`: the answer to the query `no-link`.
pub fn refuse_folder(
    cluster: &Cluster<Config>,
    node: &Node,
    found: &Observed<Output>,
    plan: &mut Plan,
) {
    if found.is_known_and(|it| !it.stdout.is_empty()) {
        let (link, name) = (paths::VOLUMES, &node.name);
        let message = format!(
            "{link} on {name} is a folder or file, and must be a link to {}: pods may have written to the node's own disk",
            target(cluster)
        );
        plan.problem(problem("rainbond.link", message).on(node).help(format!(
            "run `mv {link} {link}.local` on {name}, then `arcus apply`; then delete the pods of {name} that have volumes, and copy what you need from that folder"
        )));
    }
}

/// Prepares a node, so that its pods find the volumes.
pub fn prepare(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) {
    // Where the shared directory is not mounted, the link leads nowhere. So pods wait there, and do not write to the
    // machine's own disk.
    let target = target(cluster);
    let argv = ["ln", "--symbolic", "--force", "--no-target-directory"];
    plan.command(
        "link",
        node,
        argv.into_iter().chain([target.as_str(), paths::VOLUMES]),
    )
    .until(
        [probe::query("link", []).on(node)],
        "the link leads to the shared directory",
        10,
    )
    .title("link to the volumes in the shared directory");
}

/// The folder of all volumes in the shared directory.
fn target(cluster: &Cluster<Config>) -> String {
    format!("{}/rainbond", cluster.config.shared_directory)
}

/// Whether this output of `readlink` is right.
pub fn is_link(cluster: &Cluster<Config>, output: &Output) -> bool {
    output.text().trim() == target(cluster)
}

/// Evaluates `link`.
pub fn is_linked(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match is_link(cluster, case.get::<Output>(0)?) {
        true => met(),
        false => unmet(format!("{} does not lead there", paths::VOLUMES)),
    }
}

/// Adds the steps that create the storage class, and returns the last one. `class`: what the query of this name found.
pub fn plan(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    class: &Observed<Output>,
    folder: &Planned,
    plan: &mut Plan,
) -> Planned {
    let leader = kubernetes.leader;
    if let Known(output) = class
        && let Some(other) = provisioner(output).filter(|other| other != PROVISIONER)
    {
        let message = format!("Kubernetes already has a storage class `{CLASS}`, of {other}");
        plan.problem(problem("rainbond.storage-class", message).help(format!(
            "write `storage-class: {CLASS}` to keep it, with volumes that belong to one node each; or delete it with `kubectl delete storageclass {CLASS}`, which keeps its volumes"
        )));
    }
    let volumes = plan
        .directory("volumes", leader, target(cluster), 0o755)
        .needs(milestone::STORAGE_MOUNTED, [leader]);
    let objects = file(paths::STORAGE).content(text(cluster));
    let written = plan
        .file("storage", leader, objects.clone())
        .title("write the storage class")
        .after([folder]);
    let applied = plan
        .command("apply-storage", leader, kubernetes.apply(paths::STORAGE))
        .until(
            [
                probe::file_is(objects).on(leader),
                kubernetes.query("class").on(leader),
            ],
            "the storage class exists",
            10,
        )
        .title(format!(
            "create the storage class {CLASS} for volumes that work on all nodes"
        ))
        .after([&volumes, &written])
        .needs(milestone::KUBERNETES_JOINED, [leader]);
    after_agent(cluster, applied)
}

/// Refuses another class for Rainbond's own volumes once they exist. `used`: what the query `used-class` found.
pub fn refuse_other_class(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    used: &Observed<Output>,
    plan: &mut Plan,
) {
    let new = cluster.config.storage_class.as_deref().unwrap_or(CLASS);
    let old = used.known().map(|output| output.text().trim().to_owned());
    let Some(old) = old.filter(|old| !old.is_empty() && old != new) else {
        return;
    };
    let claims = cluster.ask_one(kubernetes.leader, kubernetes.query("claims"));
    if claims.is_known_and(|claims| {
        claims.is_ok() && !claims.text().split_whitespace().any(|class| class == old)
    }) {
        return;
    }
    let message =
        format!("Rainbond's volumes have the storage class {old}, which cannot change to {new}");
    let help = match old == CLASS {
        true => {
            "restore the earlier value of `storage-class`, or remove it if there was none".into()
        }
        false => format!("write `storage-class: {old}`"),
    };
    plan.problem(
        problem("rainbond.fixed", message)
            .at("/storage-class")
            .help(help),
    );
}

/// The provisioner in the output of the query `class`.
pub fn provisioner(output: &Output) -> Option<String> {
    output.text().split_whitespace().next().map(str::to_owned)
}

/// Evaluates `apply-storage`. The requests are the file's comparison and the query `class`.
pub fn is_applied(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let id = cluster.stable_uuid(&objects(cluster));
    let has_id = case.get::<Output>(1)?.text().trim().ends_with(&id);
    match has_id && *case.get::<FileMatch>(0)? == FileMatch::Same {
        true => met(),
        false => unmet("the storage class does not exist, or has other settings"),
    }
}

/// Adds the check `deleted-claims`, unless the agent's plugin has it.
pub fn verify_deleted(cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>, checks: &mut Checks) {
    if !cluster.config.has_volumes() || has_agent(cluster) {
        return;
    }
    let deleted = format!("{}/deleted-claims", cluster.config.shared_directory);
    let found = cluster.ask_one(kubernetes.leader, probe::directory(&deleted));
    (checks.of_cluster("deleted-claims")).evaluate(&found, |found| match found {
        Some(found) if found.entries > 0 => warned(format!(
            "{deleted} has a folder for each day with deleted claims: {}; remove those that nobody needs",
            found.entries
        )),
        _ => passed("none"),
    });
}

/// The storage class comes last, and has an id of all other objects.
fn text(cluster: &Cluster<Config>) -> String {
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
fn objects(cluster: &Cluster<Config>) -> String {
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
