//! Keeps new pods away from a node, and tells Kubernetes that a node is out of service.

use anyhow::Result;
use arcus_contract::pods::OUT_OF_SERVICE;
use k8s_openapi::api::core::v1::{Node, Pod, Taint};
use kube::api::{DeleteParams, Patch, PatchParams, PostParams};
use kube::{Api, Client, ResourceExt as _};
use serde_json::json;

use super::Controller;
use crate::client::{answer, done};
use crate::state::{DRIVER, NAMESPACE};

/// Its value says why: `lost` or `migration`.
const UNAVAILABLE: &str = "arcus/unavailable";
/// With the taint `out-of-service`, Kubernetes detaches volumes without asking the kubelet.
/// This is its value if the agent has set it. Any other is the operator's word that the machine is off.
const FENCED: &str = "fenced";

/// The taints that a node should have.
#[derive(Default)]
pub struct Marks {
    pub unavailable: Option<&'static str>,
    pub out_of_service: bool,
    /// The node has returned, so the operator's taint is out of date.
    pub has_returned: bool,
}

fn taints(node: &Node) -> &[Taint] {
    let taints = node.spec.as_ref().and_then(|spec| spec.taints.as_deref());
    taints.unwrap_or_default()
}

fn is_operators(taint: &Taint) -> bool {
    taint.key == OUT_OF_SERVICE && taint.value.as_deref() != Some(FENCED)
}

/// Whether the operator has declared that the machine is off.
pub fn is_declared_off(node: &Node) -> bool {
    taints(node).iter().any(is_operators)
}

/// The status of the condition Ready: `True`, `False` or `Unknown`.
pub fn readiness(node: &Node) -> Option<&str> {
    let mut all = node.status.as_ref()?.conditions.iter().flatten();
    Some(&all.find(|condition| condition.type_ == "Ready")?.status)
}

/// Whether Kubernetes will evict its pods.
pub fn is_unready(node: &Node) -> bool {
    readiness(node).is_some_and(|it| it != "True")
}

/// Lets Kubernetes detach the agent's volumes from a fenced node, and no others.
pub async fn release_volumes(own: &Controller, node: &Node) -> Result<()> {
    let used = node
        .status
        .as_ref()
        .and_then(|it| it.volumes_in_use.as_deref());
    let (used, prefix) = (
        used.unwrap_or_default(),
        format!("kubernetes.io/csi/{DRIVER}^"),
    );
    let others = Vec::from_iter(used.iter().filter(|it| !it.starts_with(&prefix)));
    if others.len() == used.len() {
        return Ok(());
    }
    let patch = Patch::Merge(json!({
        "metadata": { "resourceVersion": node.resource_version() },
        "status": { "volumesInUse": others },
    }));
    let nodes = Api::<Node>::all(own.client.clone());
    done(nodes.patch_status(&node.name_any(), &PatchParams::default(), &patch)).await
}

/// Sets and removes the agent's taints. Fails if the node has changed in between.
pub async fn mark(client: &Client, node: &Node, marks: &Marks) -> Result<()> {
    let taint = |key: &str, value: &str| Taint {
        key: key.into(),
        value: Some(value.into()),
        effect: "NoSchedule".into(),
        time_added: None,
    };
    let now = taints(node);
    let mut wanted = Vec::from_iter(marks.unavailable.map(|why| taint(UNAVAILABLE, why)));
    if marks.out_of_service && !is_declared_off(node) {
        wanted.push(taint(OUT_OF_SERVICE, FENCED));
    }
    let stays = |taint: &&Taint| match taint.key.as_str() {
        UNAVAILABLE => false,
        OUT_OF_SERVICE => is_operators(taint) && !marks.has_returned,
        _ => true,
    };
    wanted.extend(now.iter().filter(stays).cloned());
    if wanted.len() == now.len() && wanted.iter().all(|taint| now.contains(taint)) {
        return Ok(());
    }
    let name = node.name_any();
    // Before the taint goes, because only the taint shows that there may be a placeholder.
    if marks.unavailable.is_none() {
        vacate(client, &name).await?;
    }
    let patch = Patch::Merge(json!({
        "metadata": { "resourceVersion": node.resource_version() },
        "spec": { "taints": wanted },
    }));
    let nodes = Api::<Node>::all(client.clone());
    answer(nodes.patch(&name, &PatchParams::default(), &patch)).await?;
    Ok(())
}

fn placeholder(node: &str) -> String {
    format!("unavailable-{node}")
}

/// Deletes the pod of [`occupy`].
pub async fn vacate(client: &Client, node: &str) -> Result<()> {
    let pods = Api::<Pod>::default_namespaced(client.clone());
    done(pods.delete(&placeholder(node), &DeleteParams::default().grace_period(0))).await
}

/// Keeps also those pods away that tolerate all taints. The scheduler would prefer this node for them, because it is
/// empty. But it never puts a pod beside one that refuses all neighbours. This one never starts.
pub async fn occupy(own: &Controller, node: &str) -> Result<()> {
    let everybody = json!({
        "labelSelector": {},
        "namespaceSelector": {},
        "topologyKey": "kubernetes.io/hostname",
    });
    let pod: Pod = serde_json::from_value(json!({
        "metadata": { "name": placeholder(node), "namespace": NAMESPACE },
        "spec": {
            "nodeName": node,
            "affinity": { "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": [everybody] } },
            "tolerations": [{ "operator": "Exists" }],
            "automountServiceAccountToken": false,
            "securityContext": { "runAsNonRoot": true, "seccompProfile": { "type": "RuntimeDefault" } },
            "containers": [{
                "name": "placeholder",
                "image": "placeholder.invalid/never-starts",
                "imagePullPolicy": "Never",
                "securityContext": { "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } },
            }],
        },
    }))?;
    let pods = Api::<Pod>::default_namespaced(own.client.clone());
    done(pods.create(&PostParams::default(), &pod)).await
}
