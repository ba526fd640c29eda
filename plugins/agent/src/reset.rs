//! Removes what the agent itself has created: its tables of nftables, tokens and its state.

use crate::config::Config;
use crate::units::{self, FOLDER};
use crate::{plan, settings};
use arcus_sdk::prelude::*;

const STATE: &str = "/var/lib/arcus-agent";

probes! {
    struct Facts(cluster: &Cluster<Config>, node: &Node) {
        folder: Observed<Option<DirectoryFact>> = probe::directory(FOLDER),
        services: units::Services = units::ask(cluster, node),
    }
}

pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) {
    let nodes = settings::nodes(cluster);
    let seen = cluster.survey(survey::each_of(nodes.clone(), |it| Facts::ask(cluster, it)));
    let tables = [
        settings::fence(cluster).map(|_| ("unfence", "fences", "arcus_fence", "remove the fences")),
        cluster.fast_failover.then_some((
            "unreject",
            "rejections",
            "arcus_lost",
            "remove the rules for pods of lost nodes",
        )),
    ];
    for node in nodes {
        if !seen.of(node).folder.is_known_and(Option::is_some) {
            continue;
        }
        let stopped = plan::stop(node, &seen.of(node).services, plan);
        // While Kubernetes ends, the agent can still take other nodes for lost.
        let mut before = stopped.clone();
        for (verb, query, table, title) in tables.iter().flatten() {
            let requests = [
                probe::query(*query, []).on(node),
                probe::service(units::AGENT).on(node),
            ];
            let removed = plan
                .command(verb, node, ["nft", "delete", "table", "inet", table])
                .ignore_exit_status()
                .until(requests, format!("the node has no table {table}"), 10)
                .title(*title)
                .after(&stopped);
            before.push(removed);
        }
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
        .after(&before);
    }
}

/// Evaluates `unfence` and `unreject`. A node without `nft` has no tables.
pub fn has_no_table(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let runs = matches!(case.service(units::AGENT)?, Some(it) if it.active);
    let table = case.query("fences").or_else(|_| case.query("rejections"));
    match runs || table.is_ok_and(OutputText::is_ok) {
        true => unmet("the node can have this table"),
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
