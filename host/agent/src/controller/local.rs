//! Finds the gateways that drop the requests for a Service with `externalTrafficPolicy: Local`: those without its pods.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;

use anyhow::Result;
use k8s_openapi::api::core::v1::{Pod, Service};
use kube::api::ListParams;
use kube::{Api, ResourceExt as _};
use tokio::time::Instant;

use super::{Controller, nodes, pods};
use crate::client::answer;

/// How long a list of pods is used.
const FRESH: Duration = Duration::from_secs(3);

/// The nodes with ready pods, by the id of the Service.
#[derive(Default)]
pub struct LocalPods(Mutex<HashMap<String, (Instant, Vec<String>)>>);

/// Why this Service does not answer on every gateway that is ready.
pub async fn fault(own: &Controller, service: &Service) -> Result<Option<String>> {
    let spec = service.spec.as_ref();
    let local = spec.filter(|it| it.external_traffic_policy.as_deref() == Some("Local"));
    // Without a selector, others write its endpoints.
    let Some(selector) = local.and_then(|it| it.selector.as_ref()) else {
        return Ok(None);
    };
    let id = service.uid().unwrap_or_default();
    let known = || own.local.0.lock().expect("a panic ends the program");
    known().retain(|_, (time, _)| time.elapsed() < FRESH);
    if !known().contains_key(&id) {
        let labels = selector.iter().map(|(key, value)| format!("{key}={value}"));
        let wanted = ListParams::default().labels(&Vec::from_iter(labels).join(","));
        let namespace = service.namespace().unwrap_or_default();
        let api = Api::<Pod>::namespaced(own.client.clone(), &namespace);
        let listed = answer(api.list(&wanted.match_any())).await?;
        let ready = listed.into_iter().filter(pods::is_ready);
        let places = ready.filter_map(|pod| pod.spec?.node_name).collect();
        known().insert(id.clone(), (Instant::now(), places));
    }
    let places = known()[&id].1.clone();
    let is_ready = |name: &str| {
        own.cache
            .node(name)
            .is_some_and(|it| !nodes::is_unready(&it))
    };
    let gateways = own.config.nodes.iter().filter(|it| it.gateway);
    let without = gateways.filter(|it| is_ready(&it.name) && !places.contains(&it.name));
    let without = Vec::from_iter(without.map(|it| it.name.as_str())).join(", ");
    Ok((!without.is_empty()).then(|| {
        format!(
            "with `externalTrafficPolicy: Local`, a gateway forwards only to its own pods, and there is no ready one on \
             {without}; run a pod on each gateway, or use the policy `Cluster`"
        )
    }))
}
