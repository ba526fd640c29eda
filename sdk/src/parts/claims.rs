//! Makes sure that no pod uses a claim while a restore replaces its files. A claim is written `NAMESPACE/NAME`.

use crate::objects::List;
use crate::prelude::*;

/// The goal, before the claim.
const UNUSED: &str = "no pod uses ";

crate::object! {
    /// A pod that has not ended.
    pub struct User in "v1/pods" {
        name: String = "metadata.name",
        claims: Vec<String> = "spec.volumes[*].persistentVolumeClaim.claimName",
    }
}

/// The probe for the pods that can use a claim of this namespace.
pub fn ask_users(namespace: &str) -> List<User> {
    (probe::list().namespace(namespace)).matching("status.phase!=Succeeded,status.phase!=Failed")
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
    Err(problem(code, format!("the pod {} uses {claim}", pod.name)).help(format!(
        "stop its application first, for example: kubectl --namespace {namespace} scale deployment NAME --replicas=0"
    )))
}

/// A step on `node` that fails if `leader` sees a pod with the claim. [`is_unused`] evaluates its goal.
pub fn wait(verb: &str, (node, leader): (&Node, &Node), claim: &str, plan: &mut Plan) -> Planned {
    let pods = [ask_users(claim.split('/').next().unwrap_or_default()).on(leader)];
    plan.wait(verb, node, pods, &format!("{UNUSED}{claim}"), 30)
}

/// Evaluates the goal of [`wait`].
pub fn is_unused(code: &str, case: &Case<'_>) -> GoalResult {
    let claim = case.expect.trim_start_matches(UNUSED);
    require_unused(code, &case.objects()?, claim).or_else(will_fail)
}
