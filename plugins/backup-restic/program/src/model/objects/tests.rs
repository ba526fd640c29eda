use super::*;

fn object(api: &str, kind: &str, rest: Value) -> Value {
    let mut all = json!({ "apiVersion": api, "kind": kind, "metadata": { "name": "a", "namespace": "shop", "uid": "1" } });
    for (key, value) in rest.as_object().unwrap() {
        match key.as_str() {
            "owner" => {
                all["metadata"]["ownerReferences"] =
                    json!([{ "kind": value, "uid": value, "controller": true }])
            }
            _ => all[key] = value.clone(),
        }
    }
    all
}

fn copy(saved: &Value) -> Value {
    let mut object = renewed(saved, "staging", &BTreeSet::new());
    make_idle(&mut object);
    object
}

#[test]
fn what_a_controller_creates_or_has_ended_is_left_out() {
    let service = [object(
        "v1",
        "Service",
        json!({ "spec": { "selector": {} } }),
    )];
    let ended = json!({ "status": { "conditions": [{ "type": "Complete", "status": "True" }] } });
    for (api, kind, rest, is_left_out) in [
        ("v1", "Pod", json!({ "owner": "ReplicaSet" }), true),
        (
            "v1",
            "Pod",
            json!({ "status": { "phase": "Succeeded" } }),
            true,
        ),
        ("v1", "Pod", json!({}), false),
        ("batch/v1", "Job", json!({ "owner": "CronJob" }), true),
        ("batch/v1", "Job", ended, true),
        ("batch/v1", "Job", json!({}), false),
        ("v1", "Endpoints", json!({}), true),
        (
            "v1",
            "PersistentVolumeClaim",
            json!({ "owner": "Pod" }),
            true,
        ),
        (
            "v1",
            "PersistentVolumeClaim",
            json!({ "owner": "StatefulSet" }),
            false,
        ),
        (
            "example.org/v1",
            "Pod",
            json!({ "owner": "Database" }),
            false,
        ),
    ] {
        let object = object(api, kind, rest);
        assert_eq!(is_derived(&object, &service), is_left_out, "{object}");
    }
    assert!(!is_derived(&object("v1", "Endpoints", json!({})), &[]));
}

#[test]
fn an_object_loses_its_id_its_status_its_volume_and_dead_owners() {
    let rest = json!({ "owner": "StatefulSet", "spec": { "volumeName": "pvc-1", "accessModes": [] }, "status": {} });
    let mut saved = object("v1", "PersistentVolumeClaim", rest);
    annotate(&mut saved, "pv.kubernetes.io/bind-completed", "yes");
    annotate(&mut saved, "team", "shop");
    let new = renewed(&saved, "shop", &BTreeSet::new());
    let metadata = json!({ "name": "a", "namespace": "shop", "ownerReferences": [], "labels": null, "annotations": { "team": "shop" } });
    assert_eq!(new["metadata"], metadata);
    assert_eq!(
        (&new["spec"], &new["status"]),
        (&json!({ "accessModes": [] }), &Value::Null)
    );
    let owned = renewed(&saved, "shop", &BTreeSet::from(["StatefulSet".into()]));
    assert_eq!(
        owned["metadata"]["ownerReferences"],
        saved["metadata"]["ownerReferences"]
    );
}

#[test]
fn a_copy_runs_nothing_and_takes_no_address() {
    for (api, kind, rest) in [
        ("networking.k8s.io/v1", "Ingress", json!({})),
        ("rbac.authorization.k8s.io/v1", "RoleBinding", json!({})),
        ("example.org/v1", "Deployment", json!({})),
        ("apps/v1", "DaemonSet", json!({})),
        ("batch/v1", "Job", json!({})),
        ("v1", "Pod", json!({})),
        ("v1", "Endpoints", json!({})),
        (
            "v1",
            "Service",
            json!({ "spec": { "type": "ExternalName" } }),
        ),
        ("v1", "Secret", json!({ "type": "helm.sh/release.v1" })),
    ] {
        assert!(!is_copied(&object(api, kind, rest)), "{kind}");
    }
    let of = |api, kind, spec: Value| {
        let saved = object(api, kind, json!({ "spec": spec }));
        assert!(is_copied(&saved));
        copy(&saved)["spec"].take()
    };
    assert_eq!(
        of("apps/v1", "StatefulSet", json!({ "replicas": 3 }))["replicas"],
        0
    );
    assert_eq!(of("batch/v1", "CronJob", json!({}))["suspend"], true);
    let public = json!({ "type": "LoadBalancer", "clusterIP": "10.96.0.9", "externalIPs": ["10.0.0.5"], "ports": [{ "port": 80, "nodePort": 30080 }] });
    let mut private = of("v1", "Service", public);
    private
        .as_object_mut()
        .unwrap()
        .retain(|_, it| !it.is_null());
    assert_eq!(private, json!({ "ports": [{ "port": 80 }] }));
}

#[test]
fn the_namespaces_of_plugins_and_of_the_cluster_are_protected() {
    let labels = ["kubernetes.io/metadata.name=paas", "managed-by=paas"];
    let labels = labels.map(|it| ("paas".to_owned(), it.to_owned()));
    let of = |manager| json!({ "metadata": { "labels": { "managed-by": manager } } });
    assert_eq!(keeper("team", Some(&of("paas")), &labels), Some("paas"));
    assert_eq!(keeper("paas", None, &labels), Some("paas"));
    assert_eq!(keeper("kube-system", None, &[]), Some("the cluster itself"));
    assert_eq!(keeper("shop", Some(&of("Helm")), &labels), None);
}
