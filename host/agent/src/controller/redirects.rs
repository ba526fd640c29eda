//! Gives each Ingress with TLS the annotation with which its ingress controller redirects plain HTTP. The controller
//! may have no setting for that. The ingress class names the annotation.

use std::collections::BTreeMap;

use k8s_openapi::api::networking::v1::{Ingress, IngressClass};
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt as _};
use serde_json::{Value, json};

use super::{Controller, TICK, cache, together};

/// Of a class: `KEY=VALUE`. Of an Ingress: the same, if the agent has added it.
const REDIRECT: &str = "arcus/https-redirect";
/// Charts say with these what they want, whatever the class is.
const WANTED: &str = "nginx.ingress.kubernetes.io/ssl-redirect";
const FORCED: &str = "nginx.ingress.kubernetes.io/force-ssl-redirect";
/// Of a class: the key of an annotation with which an Ingress gets no redirect.
const UNLESS: &str = "arcus/https-redirect-unless";

pub async fn run(own: &Controller) {
    let classes = cache::watch(Api::<IngressClass>::all(own.client.clone()), |_| {});
    let ingresses = cache::watch(Api::all(own.client.clone()), |it: &mut Ingress| {
        it.annotations_mut()
            .remove("kubectl.kubernetes.io/last-applied-configuration");
        it.spec.get_or_insert_default().rules = None;
    });
    let _ = classes.wait_until_ready().await;
    let reconcile = async |own: &Controller| {
        let classes = classes.state();
        let patches = ingresses.state().into_iter().filter_map(|ingress| {
            let class = classes.iter().find(|it| is_of(&ingress, it));
            let annotations = change(&ingress, class.map(|it| it.annotations()))?;
            let version = ingress.resource_version();
            let patch =
                json!({ "metadata": { "resourceVersion": version, "annotations": annotations } });
            let api = Api::<Ingress>::namespaced(own.client.clone(), &ingress.namespace()?);
            Some(async move {
                let (name, params) = (ingress.name_any(), PatchParams::default());
                Ok(api.patch(&name, &params, &Patch::Merge(patch)).await?)
            })
        });
        together(patches).await.map(drop)
    };
    own.lead("redirects", 4 * TICK, reconcile).await
}

fn is_of(ingress: &Ingress, class: &IngressClass) -> bool {
    let name = ingress
        .spec
        .as_ref()
        .and_then(|it| it.ingress_class_name.as_ref());
    match name.or(ingress.annotations().get("kubernetes.io/ingress.class")) {
        Some(name) => class.metadata.name.as_ref() == Some(name),
        None => (class
            .annotations()
            .get("ingressclass.kubernetes.io/is-default-class"))
        .is_some_and(|it| it == "true"),
    }
}

/// The annotations to set or remove. `of_class`: those of its class. A value of the author stays.
fn change(ingress: &Ingress, of_class: Option<&BTreeMap<String, String>>) -> Option<Value> {
    let notes = ingress.annotations();
    let is_true = |key: &str| notes.get(key).map(|it| it.eq_ignore_ascii_case("true"));
    let has_tls = ingress
        .spec
        .iter()
        .flat_map(|it| &it.tls)
        .any(|it| !it.is_empty());
    let is_wanted = is_true(FORCED) == Some(true) || has_tls && is_true(WANTED) != Some(false);
    let get = |key| of_class?.get(key);
    let is_exempt = get(UNLESS).is_some_and(|it| notes.contains_key(it));
    let wanted = get(REDIRECT).filter(|_| is_wanted && !is_exempt);
    if let Some(added) = notes.get(REDIRECT) {
        let (key, value) = added.split_once('=').unwrap_or_default();
        return match notes.get(key).is_some_and(|it| it == value) {
            true if wanted == Some(added) => None,
            true => Some(json!({ REDIRECT: null, key: null })),
            false => Some(json!({ REDIRECT: null })),
        };
    }
    let (key, value) = wanted?.split_once('=')?;
    (!notes.contains_key(key)).then(|| json!({ REDIRECT: wanted, key: value }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_annotation_follows_the_tls_of_an_ingress_and_leaves_that_of_its_author() {
        let of_class = [(REDIRECT, "key=https"), (UNLESS, "ports")]
            .map(|it| (it.0.into(), it.1.into()))
            .into();
        let added = || json!({ REDIRECT: "key=https", "key": "https" });
        let removed = || json!({ REDIRECT: null, "key": null });
        for (has_tls, notes, expected) in [
            (true, json!({}), Some(added())),
            (true, added(), None),
            (false, json!({}), None),
            (false, json!({ FORCED: "true" }), Some(added())),
            (false, added(), Some(removed())),
            (true, json!({ WANTED: "false" }), None),
            (true, json!({ "ports": "web" }), None),
            (true, json!({ "key": "own" }), None),
            (false, json!({ "key": "https" }), None),
            (
                true,
                json!({ REDIRECT: "key=https", "key": "own" }),
                Some(json!({ REDIRECT: null })),
            ),
        ] {
            let spec = json!({ "tls": Vec::from_iter(has_tls.then(|| json!({}))) });
            let ingress = json!({ "metadata": { "annotations": notes }, "spec": spec });
            let ingress = serde_json::from_value(ingress).unwrap();
            assert_eq!(change(&ingress, Some(&of_class)), expected, "{notes}");
            let without_offer = (notes == added()).then(removed);
            assert!(
                notes["key"] == "own" || change(&ingress, None) == without_offer,
                "{notes}"
            );
        }
    }
}
