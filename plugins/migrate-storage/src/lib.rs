//! Moves the shared directory to another storage. The phases: a live copy, a freeze, the remaining changes with a
//! complete comparison, a switch of all nodes, a thaw. Until the switch, a rollback is immediate. After the thaw, it is
//! a migration in the other direction.

mod back;
mod confirm;
mod disks;
mod exports;
mod forward;
mod observations;
#[cfg(test)]
#[path = "../../../tests/odd_lines.rs"]
mod odd_lines;
mod phase;
mod route;
mod steps;
mod target;
mod users;
mod verify;

use arcus_sdk::prelude::*;
pub use route::Config;

use observations::Observations;
use phase::Phase;
use route::Route;

pub struct Migrate;

/// Plans a migration, a rollback or a confirmation.
type Planner = fn(&Route, &Observations, Phase, &mut Plan);

fn plan_with(
    cluster: &Cluster<Config>,
    plan: &mut Plan,
    planner: Planner,
) -> Result<(), Vec<Problem>> {
    let route = Route::read(cluster)?;
    let seen = Observations::observe(cluster, &route)?;
    match &seen.phase {
        Known(phase) => planner(&route, &seen, *phase, plan),
        Unknown(silent) => {
            let node = silent.node.as_deref().unwrap_or("a lock node");
            let mut problem = problem(
                "migrate.phase-unknown",
                format!("{node} did not answer, but may have the current phase of the migration"),
            )
            .help("wait for it, or add it to `exclude` if it stays down");
            problem.node = silent.node.clone();
            problem.retryable = true;
            plan.problem(problem);
        }
    }
    Ok(())
}

impl Plugin for Migrate {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        plan_with(cluster, plan, forward::plan)
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("quiet", shared::is_released)
            .on("quiet-disks", shared::is_released)
            .on(disks::TOUCH.verb, disks::is_done)
            .on(disks::MERGE.verb, disks::is_done)
            .on(disks::SPLIT.verb, disks::is_done)
            .on(disks::CHECK.verb, disks::is_done)
            .on("empty", target::is_empty)
            .on("seal", steps::is_sealed)
            .on("closed", exports::is_closed)
            .on("opened", exports::is_open)
            .on("let-go", exports::is_let_go)
            .on("switch", steps::is_mounted)
            .on("restore", steps::is_mounted)
    }

    fn pending(cluster: &Cluster<Config>) -> Result<Vec<Problem>, Vec<Problem>> {
        Ok(
            match Route::read(cluster)
                .and_then(|route| Observations::observe(cluster, &route).map(|seen| (route, seen)))
            {
                Err(problems) => problems,
                Ok((route, seen)) => verify::pending(&route, &seen),
            },
        )
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        let route = Route::read(cluster)?;
        let seen = Observations::observe(cluster, &route)?;
        verify::verify(&route, &seen, checks);
        Ok(())
    }
}

impl Migration for Migrate {
    fn rollback(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        plan_with(cluster, plan, back::plan)
    }

    fn confirm(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        plan_with(cluster, plan, confirm::plan)
    }
}

arcus_sdk::export!(migration + pending: Migrate);
