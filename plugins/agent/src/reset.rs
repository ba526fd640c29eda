//! Removes what the agent itself has created: fences, tokens and its state.

use crate::config::Config;
use crate::units::{self, FOLDER};
use crate::{plan, settings};
use arcus_sdk::prelude::*;

const STATE: &str = "/var/lib/arcus-agent";

pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) {
    let nodes = settings::nodes(cluster);
    let seen = cluster.ask_each(nodes.iter().copied(), probe::directory(FOLDER));
    for node in nodes {
        if !seen.of(node).is_known_and(Option::is_some) {
            continue;
        }
        let stopped = plan::stop(cluster, node, plan);
        // While Kubernetes ends, the agent can still take other nodes for lost.
        let unfenced = settings::fence(cluster).map(|_| {
            let requests = [
                probe::query("fences", []).on(node),
                probe::service(units::AGENT).on(node),
            ];
            plan.command(
                "unfence",
                node,
                ["nft", "delete", "table", "inet", "arcus_fence"],
            )
            .ignore_exit_status()
            .until(requests, "the node has no fences", 10)
            .title("remove the fences")
            .after(&stopped)
        });
        plan.command(
            "clean",
            node,
            ["rm", "-rf", "--one-file-system", STATE, FOLDER],
        )
        .until(
            [probe::directory(FOLDER).on(node)],
            "the agent has no files",
            10,
        )
        .title("remove the tokens and the state of the agent")
        .after(stopped.iter().chain(&unfenced));
    }
}

/// Evaluates `unfence`. A node without `nft` has no fences.
pub fn has_no_fences(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let runs = case
        .get::<Option<ServiceFact>>(1)?
        .as_ref()
        .is_some_and(|it| it.active);
    match runs || case.get::<Output>(0).is_ok_and(OutputText::is_ok) {
        true => unmet("the node can have fences"),
        false => met(),
    }
}

/// Evaluates `clean`.
pub fn is_clean(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<DirectoryFact>>(0)? {
        Some(_) => unmet(format!("{FOLDER} exists")),
        None => met(),
    }
}
