//! Decides which saved objects of a namespace a restore creates, and in which form.

use std::collections::BTreeSet;

use serde_json::{Value, json};

/// Their controllers write them again, or they only describe the past.
pub const UNSAVED: [&str; 5] = [
    "events",
    "events.events.k8s.io",
    "leases.coordination.k8s.io",
    "controllerrevisions.apps",
    "bindings",
];
pub const CLAIM: (&str, &str) = ("", "PersistentVolumeClaim");
pub const NAMESPACE: (&str, &str) = ("", "Namespace");

/// Groups and kinds that pods need, in their order. Custom resources follow the workloads.
const FIRST: [(&str, &str); 9] = [
    ("", "LimitRange"),
    ("", "ServiceAccount"),
    ("", "Secret"),
    ("", "ConfigMap"),
    ("rbac.authorization.k8s.io", "Role"),
    ("rbac.authorization.k8s.io", "RoleBinding"),
    ("networking.k8s.io", "NetworkPolicy"),
    ("", "Service"),
    ("", "Endpoints"),
];
const SCALED: [(&str, &str); 4] = [
    ("apps", "Deployment"),
    ("apps", "StatefulSet"),
    ("apps", "ReplicaSet"),
    ("", "ReplicationController"),
];
/// The further kinds that a copy gets. Any other could run something, take a host, or give rights.
const COPIED: [(&str, &str); 12] = [
    CLAIM,
    NAMESPACE,
    ("", "LimitRange"),
    ("", "ResourceQuota"),
    ("", "ServiceAccount"),
    ("", "Secret"),
    ("", "ConfigMap"),
    ("", "Service"),
    ("batch", "CronJob"),
    ("rbac.authorization.k8s.io", "Role"),
    ("networking.k8s.io", "NetworkPolicy"),
    ("policy", "PodDisruptionBudget"),
];

pub fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    (object.pointer(pointer).and_then(Value::as_str)).unwrap_or_default()
}

pub fn name(object: &Value) -> &str {
    text(object, "/metadata/name")
}

/// Its group and kind.
pub fn kind(object: &Value) -> (&str, &str) {
    let group = text(object, "/apiVersion").split_once('/');
    (group.map_or("", |it| it.0), text(object, "/kind"))
}

/// Such as `Deployment.apps/shop`, which is unique in a namespace.
pub fn title(object: &Value) -> String {
    match kind(object) {
        ("", kind) => format!("{kind}/{}", name(object)),
        (group, kind) => format!("{kind}.{group}/{}", name(object)),
    }
}

fn list<'a>(object: &'a Value, pointer: &str) -> &'a [Value] {
    (object.pointer(pointer).and_then(Value::as_array)).map_or(&[], |it| it)
}

fn remove(object: &mut Value, pointer: &str, keys: &[&str]) {
    if let Some(Value::Object(map)) = object.pointer_mut(pointer) {
        map.retain(|key, _| !keys.contains(&&**key));
    }
}

fn set(object: &mut Value, pointer: &str, key: &str, value: Value) {
    if let Some(Value::Object(map)) = object.pointer_mut(pointer) {
        map.insert(key.into(), value);
    }
}

pub fn annotate(object: &mut Value, key: &str, value: &str) {
    if object
        .pointer("/metadata/annotations")
        .is_none_or(Value::is_null)
    {
        set(object, "/metadata", "annotations", json!({}));
    }
    set(object, "/metadata/annotations", key, value.into());
}

/// Whether it has ended, or Kubernetes or its controller creates it again. `all`: the saved objects of its namespace.
pub fn is_derived(object: &Value, all: &[Value]) -> bool {
    let mut owners = list(object, "/metadata/ownerReferences").iter();
    let controller = owners.find(|it| it["controller"] == true);
    let has_ended = list(object, "/status/conditions")
        .iter()
        .any(|it| ["Complete", "Failed"].contains(&text(it, "/type")) && it["status"] == "True");
    let selects = |it: &Value| {
        kind(it) == ("", "Service")
            && name(it) == name(object)
            && it["spec"]["selector"].is_object()
    };
    !object["metadata"]["deletionTimestamp"].is_null()
        || match kind(object) {
            ("", "Pod") => {
                controller.is_some()
                    || ["Succeeded", "Failed"].contains(&text(object, "/status/phase"))
            }
            ("batch", "Job") => controller.is_some() || has_ended,
            ("apps", "ReplicaSet") | ("discovery.k8s.io", "EndpointSlice") => controller.is_some(),
            ("", "Endpoints") => all.iter().any(selects),
            ("", "ConfigMap") => name(object) == "kube-root-ca.crt",
            CLAIM => controller.is_some_and(|it| it["kind"] == "Pod"),
            _ => false,
        }
}

/// Whether a copy of the namespace gets it. With the records of Helm, `helm uninstall` could delete the originals.
pub fn is_copied(object: &Value) -> bool {
    (SCALED.contains(&kind(object)) || COPIED.contains(&kind(object)))
        && text(object, "/spec/type") != "ExternalName"
        && !text(object, "/type").starts_with("helm.sh/")
}

/// Objects with a lower number are created first.
pub fn order(object: &Value) -> usize {
    let is_custom = |group: &str| group.contains('.') && !group.ends_with(".k8s.io");
    match kind(object) {
        // It would count the pods before it knows the use.
        ("", "ResourceQuota") => FIRST.len() + 2,
        (group, _) if is_custom(group) => FIRST.len() + 1,
        own => FIRST
            .iter()
            .position(|it| *it == own)
            .unwrap_or(FIRST.len()),
    }
}

/// The object without what its former cluster had given to it. `living`: the ids of the objects that still exist.
pub fn renewed(saved: &Value, namespace: &str, living: &BTreeSet<String>) -> Value {
    let mut object = saved.clone();
    let owners = list(saved, "/metadata/ownerReferences").iter();
    let owners = Vec::from_iter(owners.filter(|it| living.contains(text(it, "/uid"))));
    let mut metadata =
        json!({ "name": name(saved), "namespace": namespace, "ownerReferences": owners });
    for key in ["labels", "annotations"] {
        metadata[key] = saved["metadata"][key].clone();
    }
    set(&mut object, "", "metadata", metadata);
    remove(&mut object, "", &["status"]);
    match kind(saved) {
        NAMESPACE => {
            remove(&mut object, "/metadata", &["namespace"]);
            set(&mut object, "/metadata", "name", namespace.into());
        }
        CLAIM => {
            remove(
                &mut object,
                "/spec",
                &["volumeName", "dataSource", "dataSourceRef"],
            );
            if let Some(Value::Object(all)) = object.pointer_mut("/metadata/annotations") {
                let starts = [
                    "pv.kubernetes.io/",
                    "volume.kubernetes.io/",
                    "volume.beta.kubernetes.io/storage-pro",
                ];
                all.retain(|key, _| !starts.iter().any(|it| key.starts_with(it)));
            }
        }
        ("", "Service") if text(saved, "/spec/clusterIP") != "None" => {
            remove(&mut object, "/spec", &["clusterIP", "clusterIPs"]);
        }
        ("", "Pod") => remove(
            &mut object,
            "/spec",
            &["nodeName", "priority", "ephemeralContainers"],
        ),
        ("", "Secret") if text(saved, "/type") == "kubernetes.io/service-account-token" => {
            remove(&mut object, "", &["data"]);
            remove(
                &mut object,
                "/metadata/annotations",
                &["kubernetes.io/service-account.uid"],
            );
        }
        ("batch", "Job") if saved["spec"]["manualSelector"] != true => {
            remove(&mut object, "/spec", &["selector"]);
            for place in ["/metadata/labels", "/spec/template/metadata/labels"] {
                remove(
                    &mut object,
                    place,
                    &["controller-uid", "batch.kubernetes.io/controller-uid"],
                );
            }
        }
        _ => {}
    }
    object
}

/// Keeps a renewed object from acting as its original.
pub fn make_idle(object: &mut Value) {
    // Helm would take the copy for a part of the release, and `kubectl apply` would read the old namespace here.
    let marks = [
        "meta.helm.sh/release-name",
        "meta.helm.sh/release-namespace",
        "kubectl.kubernetes.io/last-applied-configuration",
    ];
    remove(object, "/metadata/annotations", &marks);
    match kind(object) {
        own if SCALED.contains(&own) => set(object, "/spec", "replicas", 0.into()),
        ("batch", "CronJob") => set(object, "/spec", "suspend", true.into()),
        ("", "Service") => {
            let mut spec = json!({});
            for key in [
                "selector",
                "ports",
                "clusterIP",
                "sessionAffinity",
                "publishNotReadyAddresses",
            ] {
                spec[key] = object["spec"][key].take();
            }
            for port in spec["ports"].as_array_mut().into_iter().flatten() {
                remove(port, "", &["nodePort"]);
            }
            set(object, "", "spec", spec);
            // They can ask for names and addresses.
            remove(object, "/metadata", &["annotations"]);
        }
        _ => {}
    }
}

/// The plugin or the cluster that this namespace belongs to: Arcus neither restores nor fills it.
/// `labels`: each plugin with a `KEY=VALUE` of its namespaces.
pub fn keeper<'a>(
    name: &str,
    namespace: Option<&Value>,
    labels: &'a [(String, String)],
) -> Option<&'a str> {
    let own = [
        "kube-system",
        "kube-public",
        "kube-node-lease",
        "arcus-system",
    ];
    let has = |label: &str| match label.split_once('=') {
        Some(("kubernetes.io/metadata.name", value)) => value == name,
        Some((key, value)) => namespace.is_some_and(|it| it["metadata"]["labels"][key] == value),
        None => false,
    };
    let plugin = labels.iter().find(|it| has(&it.1)).map(|it| it.0.as_str());
    plugin.or(own.contains(&name).then_some("the cluster itself"))
}

#[cfg(test)]
mod tests;
