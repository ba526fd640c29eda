//! Asks before the policies of users, which have had no effect so far, begin to block connections.

use super::{DaemonSet, daemon_set};
use arcus_kubernetes::api::Name;
use arcus_sdk::prelude::*;

/// Number of policies in one warning. A plan shows all warnings of this code.
const PER_WARNING: usize = 10;

probes! {
    pub(super) struct Seen() {
        installed: Observed<Option<DaemonSet>> = daemon_set(),
        of_users: Observed<Vec<Name>> = probe::list::<Name>()
            .resource("networking.k8s.io/v1/networkpolicies")
            .labels("app.kubernetes.io/managed-by!=arcus"),
    }
}

/// Adds the risk to the step that installs kube-router, and names the policies.
pub(super) fn guard(
    seen: &Seen,
    offer: &KubernetesOffer,
    step: Planned,
    plan: &mut Plan,
) -> Planned {
    let policies = match (&seen.installed, &seen.of_users) {
        (Known(Some(_)), _) => return step,
        (Known(None), Known(policies)) => policies,
        (Unknown(why), _) | (_, Unknown(why)) => {
            return step.later_unless(is_new(why, offer), "the API lists the network policies");
        }
    };
    if policies.is_empty() {
        return step;
    }
    for some in policies.chunks(PER_WARNING) {
        let names = Vec::from_iter(some.iter().map(Name::to_string)).join(", ");
        let message = format!(
            "these network policies have had no effect, and begin to block what they do not allow: {names}"
        );
        let help = "read them with `kubectl describe networkpolicies --all-namespaces`; first correct or delete those that are wrong";
        plan.warn(problem("policies.changes", message).help(help));
    }
    step.disrupts(Disruption::Outage)
}

/// Whether the node lacks `kubectl` or its kubeconfig. Such a cluster has no policies, and needs no further round.
fn is_new(why: &Problem, offer: &KubernetesOffer) -> bool {
    why.code == "query.missing" || why.message.contains(&offer.kubeconfig)
}
