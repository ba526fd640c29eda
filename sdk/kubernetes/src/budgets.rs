//! Finds disruption budgets that would stop the drain of a node.

use arcus_sdk::prelude::*;

/// A problem for each budget that lets no pod leave. The manifest needs the query `budgets`.
pub fn blocking<C>(cluster: &Cluster<C>, leader: &Node) -> Vec<Problem> {
    let text = match crate::api::text(&cluster.ask_one(leader, probe::query("budgets", []))) {
        Ok(text) => text,
        Err(why) => {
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
    let blocks = |line: &str| match line.split(' ').collect::<Vec<_>>()[..] {
        [name, "0", pods] if pods != "0" => {
            let message = format!(
                "the disruption budget {name} lets none of its {pods} pods leave a node, so Arcus would stop there"
            );
            let help = "add a replica, or lower the budget for that time; `kubectl get pdb -A` shows all budgets";
            Some(problem("kubernetes.budget", message).help(help))
        }
        _ => None,
    };
    text.lines().filter_map(blocks).collect()
}
