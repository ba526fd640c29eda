//! Finds disruption budgets that would stop the drain of a node.

use arcus_sdk::prelude::*;

object! {
    pub(crate) struct Budget in "policy/v1/poddisruptionbudgets" {
        pub namespace: String = "metadata.namespace",
        pub name: String = "metadata.name",
        pub allowed: i32 = "status.disruptionsAllowed",
        pub pods: i32 = "status.expectedPods",
    }
}

/// A problem for each budget that lets no pod leave. The manifest must permit to read `policy/v1/poddisruptionbudgets`,
/// and for Kubernetes 1.20 also `policy/v1beta1/poddisruptionbudgets`.
pub fn blocking<C>(cluster: &Cluster<C>, leader: &Node) -> Vec<Problem> {
    let mut answer = cluster.ask_node(leader, probe::list::<Budget>());
    if matches!(&answer, Unknown(it) if it.code == "kubernetes.no-resource") {
        let beta = probe::list::<Budget>().resource("policy/v1beta1/poddisruptionbudgets");
        answer = cluster.ask_node(leader, beta);
    }
    let budgets = match answer {
        Known(budgets) => budgets,
        Unknown(Problem { message: why, .. }) => {
            let message = format!(
                "cannot read the disruption budgets, which could keep pods on a node: {why}"
            );
            let help = "plan again when `kubectl get pdb -A` works";
            return vec![
                problem("kubernetes.budget", message)
                    .on(leader)
                    .retryable()
                    .help(help),
            ];
        }
    };
    let refusal = |it: &Budget| {
        let message = format!(
            "the disruption budget {}/{} lets none of its {} pods leave a node, so Arcus would stop there",
            it.namespace, it.name, it.pods
        );
        let help = "add a replica, or lower the budget for that time; `kubectl get pdb -A` shows all budgets";
        problem("kubernetes.budget", message).help(help)
    };
    let blocking = budgets.iter().filter(|it| it.allowed == 0 && it.pods != 0);
    blocking.map(refusal).collect()
}
