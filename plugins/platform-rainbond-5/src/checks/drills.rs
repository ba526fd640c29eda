//! Drills: the manager that Rainbond was installed from fails. etcd must keep its quorum, and `grctl` must answer on another manager.

use crate::config::{Config, member};
use crate::facts::{bootstrap, etcd, grctl};
use arcus_sdk::prelude::*;

/// `grctl node list`: interval and maximum outage in milliseconds. The virtual address may have to move.
const GRCTL: (u32, u32) = (500, 15_000);
/// The same for etcd, which may have to elect a leader.
const ETCD: (u32, u32) = (200, 5_000);
/// Duration of the network isolation, in seconds.
const ISOLATION: u32 = 25;
/// Time limit in seconds until the other managers are healthy, and until the failed one is healthy again.
const SETTLES: u32 = 120;

/// The drills that are possible now.
pub fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
    let managers = member::managers(cluster);
    if managers.len() < 3 {
        // Two members of etcd tolerate no failure.
        return Ok(Vec::new());
    }
    let bootstrap = bootstrap::find(cluster)?;
    if bootstrap.stage != bootstrap::Stage::Done {
        return Ok(Vec::new());
    }
    let lost = bootstrap.node;
    let others: Vec<&Node> = managers
        .iter()
        .copied()
        .filter(|node| node.name != lost.name)
        .collect();
    let Some((asks, rest)) = others.split_first() else {
        return Ok(Vec::new());
    };
    let title = |what: &str| {
        format!(
            "{what} {}, the manager that Rainbond was installed from",
            lost.name
        )
    };
    let drill = |trial: DrillBuilder| {
        trial
            .monitor_from(
                "grctl",
                asks,
                rest.iter().copied(),
                responds("nodes", []),
                GRCTL.0,
                GRCTL.1,
            )
            .monitor_from(
                "etcd",
                asks,
                rest.iter().copied(),
                responds("etcd-health", []),
                ETCD.0,
                ETCD.1,
            )
            .during_fault(
                "quorum",
                asks,
                probe::query("etcd-health", []).on_each(managers.iter().copied()),
                "etcd is healthy on every remaining manager",
                SETTLES,
            )
            .during_fault(
                "answers",
                asks,
                probe::query("nodes", []).on_each([*asks]),
                format!("grctl answers on {}", asks.name),
                SETTLES,
            )
            .drill()
    };
    Ok(vec![
        drill(DrillBuilder::isolate(
            "manager-isolate",
            title("isolate"),
            lost,
            ISOLATION,
        )),
        drill(DrillBuilder::power(
            "manager-power",
            title("power off"),
            lost,
        )),
    ])
}

/// Evaluates `quorum`. A member of etcd is healthy only with a quorum.
pub fn has_quorum(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let answers = case.all::<Output>()?;
    match answers.iter().find(|(_, output)| !etcd::is_healthy(output)) {
        Some((node, _)) => unmet(format!("etcd on {node} is not healthy")),
        None => met(),
    }
}

/// Evaluates `answers`.
pub fn lists_nodes(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match grctl::nodes_of(case)?.is_empty() {
        true => unmet("`grctl` lists no nodes"),
        false => met(),
    }
}
