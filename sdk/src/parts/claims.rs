//! Makes sure that nothing writes to a claim while a restore replaces its files. A claim is written `NAMESPACE/NAME`.
//!
//! The manifest must permit to read `v1/pods`, `v1/persistentvolumeclaims` and `storage.k8s.io/v1/volumeattachments`. For
//! host paths, it also needs `v1/nodes`.

use crate::contract::pods::OUT_OF_SERVICE;
use crate::objects::List;
use crate::prelude::*;

/// The goal, before the claim.
const UNUSED: &str = "no pod uses ";

crate::object! {
    /// A pod that has not ended.
    pub struct User in "v1/pods" {
        name: String = "metadata.name",
        node: String = "spec.nodeName",
        deleted: Option<String> = "metadata.deletionTimestamp",
        owner_kind: String = "metadata.ownerReferences[0].kind",
        owner: String = "metadata.ownerReferences[0].name",
        template: String = "metadata.labels.pod-template-hash",
        claims: Vec<String> = "spec.volumes[*].persistentVolumeClaim.claimName",
    }

    struct Claim in "v1/persistentvolumeclaims" {
        volume: String = "spec.volumeName",
    }

    /// It outlives a pod that was deleted by force, until the node has unmounted the volume or is fenced.
    struct Attachment in "storage.k8s.io/v1/volumeattachments" {
        node: String = "spec.nodeName",
        volume: String = "spec.source.persistentVolumeName",
    }

    struct Member in "v1/nodes" {
        name: String = "metadata.name",
        ready: String = "status.conditions[type=Ready].status",
        is_cordoned: bool = "spec.unschedulable",
        taints: Vec<String> = "spec.taints[*].key",
    }
}

impl Member {
    /// Whether it can still run a pod that was deleted by force.
    fn may_hide_pods(&self) -> bool {
        let is_fenced = self.taints.iter().any(|it| it == OUT_OF_SERVICE);
        self.ready != "True" && !is_fenced && !self.is_cordoned
    }
}

/// How Kubernetes gives a volume to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// An attachment shows each node that has it.
    Driver,
    /// Only a pod shows that.
    HostPath,
}

/// The probe for the pods that can use a claim of this namespace.
pub fn ask_users(namespace: &str) -> List<User> {
    (probe::list().namespace(namespace)).matching("status.phase!=Succeeded,status.phase!=Failed")
}

fn fence(node: &str) -> String {
    format!(
        "if {node} works, try again in a minute; otherwise switch it off, and run `arcus node fence {node}`"
    )
}

/// How to end the pod so that no other replaces it.
fn stop(namespace: &str, pod: &User) -> String {
    let (kind, owner) = (pod.owner_kind.as_str(), pod.owner.as_str());
    let scale = |kind: &str, name| format!("scale {} {name} --replicas=0", kind.to_lowercase());
    let words = match (kind, owner.strip_suffix(&format!("-{}", pod.template))) {
        ("", _) => format!("delete pod {}", pod.name),
        ("ReplicaSet", Some(name)) => scale("Deployment", name),
        ("ReplicaSet" | "StatefulSet", _) => scale(kind, owner),
        // Deleting such an owner can delete its claims.
        _ => return format!("stop the {kind} {owner} first"),
    };
    format!("stop its application first: kubectl --namespace {namespace} {words}")
}

/// Fails with this code if one of the pods uses the claim.
pub fn require_unused(code: &str, pods: &[User], claim: &str) -> Result<(), Problem> {
    let (namespace, name) = claim.split_once('/').unwrap_or_default();
    let Some(pod) = pods
        .iter()
        .find(|pod| pod.claims.iter().any(|it| it == name))
    else {
        return Ok(());
    };
    let help = match pod.deleted {
        Some(_) => fence(&pod.node),
        None => stop(namespace, pod),
    };
    Err(problem(code, format!("the pod {} uses {claim}", pod.name)).help(help))
}

/// A step on `node` that fails if `leader` sees a pod or a node with the claim. [`is_unused`] evaluates its goal.
pub fn wait(
    verb: &str,
    (node, leader): (&Node, &Node),
    claim: &str,
    source: Source,
    plan: &mut Plan,
) -> Planned {
    let (namespace, name) = claim.split_once('/').unwrap_or_default();
    let mut requests = vec![
        ask_users(namespace).on(leader),
        probe::get::<Claim>(name).namespace(namespace).on(leader),
        probe::list::<Attachment>().on(leader),
    ];
    requests.extend((source == Source::HostPath).then(|| probe::list::<Member>().on(leader)));
    plan.wait(verb, node, requests, &format!("{UNUSED}{claim}"), 45)
}

/// Evaluates the goal of [`wait`].
pub fn is_unused(code: &str, case: &Case<'_>) -> GoalResult {
    let claim = case.expect.trim_start_matches(UNUSED);
    require_unused(code, &case.list(0)?, claim).or_else(will_fail)?;
    if case.len() > 3
        && let Some(Member { name, .. }) = case.list(3)?.into_iter().find(Member::may_hide_pods)
    {
        return unmet(format!(
            "{name} is not Ready, and may still write to {claim}; switch it off, and run `kubectl cordon {name}`"
        ));
    }
    let volume = case.object::<Claim>(1)?.map(|it| it.volume);
    let mut attached = case.list::<Attachment>(2)?.into_iter();
    match attached.find(|it| Some(&it.volume) == volume.as_ref()) {
        Some(Attachment { node, .. }) => unmet(format!(
            "{node} may still write to {claim}; {}",
            fence(&node)
        )),
        None => met(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_node_may_write_until_it_is_fenced_or_cordoned() {
        for (ready, taint, is_cordoned, wanted) in [
            ("True", "", false, false),
            ("Unknown", "node.kubernetes.io/unreachable", false, true),
            ("Unknown", OUT_OF_SERVICE, false, false),
            ("Unknown", "", true, false),
        ] {
            let node = Member {
                name: "k3".into(),
                ready: ready.into(),
                is_cordoned,
                taints: vec![taint.into()],
            };
            assert_eq!(node.may_hide_pods(), wanted, "{ready} {taint}");
        }
    }

    #[test]
    fn the_advice_names_what_owns_the_pod() {
        for (kind, owner, end) in [
            ("ReplicaSet", "web-5d8", "scale deployment web --replicas=0"),
            ("ReplicaSet", "a-b", "scale replicaset a-b --replicas=0"),
            ("StatefulSet", "db", "scale statefulset db --replicas=0"),
            ("Cluster", "db", "stop the Cluster db first"),
            ("", "", "--namespace shop delete pod one"),
        ] {
            let pod = User {
                name: "one".into(),
                node: "k1".into(),
                deleted: None,
                owner_kind: kind.into(),
                owner: owner.into(),
                template: "5d8".into(),
                claims: vec!["data".into()],
            };
            let help = require_unused("x", &[pod], "shop/data").unwrap_err().help;
            assert!(
                help.as_ref().is_some_and(|it| it.ends_with(end)),
                "{help:?}"
            );
        }
    }
}
