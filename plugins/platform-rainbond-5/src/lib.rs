//! Installs Rainbond 5.0 or 5.1 with its own tool, `grctl`: first one manager, then every other node. Then it points everything that
//! leads to the first manager to the virtual address.
//!
//! `grctl` returns 0 when it fails, and a second `grctl init` damages a cluster. So each step has a goal that checks the result on the
//! nodes, and [`facts::bootstrap`] decides where, and whether, `init` may run.

mod checks;
mod config;
mod facts;
mod steps;

use crate::checks::{drills, pending, preflight};
use crate::config::{mistakes, openings, requirements};
use crate::steps::goals;
use crate::steps::nodes::{remove_node, repair};
use arcus_sdk::prelude::*;

#[cfg(test)]
#[path = "../../../tests/odd_lines.rs"]
mod odd_lines;

pub use config::Config;

/// The plugin.
pub struct Rainbond;

impl Plugin for Rainbond {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        Ok(steps::plan(cluster, plan)?)
    }

    fn pending(cluster: &Cluster<Config>) -> Result<Vec<Problem>, Vec<Problem>> {
        pending::find(cluster)
    }

    fn repair(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        repair::plan(cluster, plan)
    }

    fn roll_back(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        repair::plan(cluster, plan)
    }

    fn remove_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        remove_node::plan(cluster, node, plan)
    }

    fn goals() -> Goals<Config> {
        goals::goals()
            .on("quorum", drills::has_quorum)
            .on("answers", drills::lists_nodes)
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        Ok(checks::verify(cluster, checks)?)
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        cluster
            .survey(checks::Pages::ask(cluster))
            .check(cluster, checks);
        Ok(())
    }

    fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
        drills::drills(cluster)
    }

    fn requirements(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        let mistakes = mistakes::in_file(cluster);
        if mistakes.is_empty() {
            Ok(requirements::all(cluster))
        } else {
            Err(mistakes)
        }
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        Ok(openings::all(cluster))
    }

    fn check_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
        mistakes::in_offers(cluster)
    }
}

impl Preflight for Rainbond {
    type Config = Config;

    fn inspect(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        preflight::inspect(cluster, checks);
        Ok(())
    }
}

arcus_sdk::export!(platform + requirements + membership + roll_back + firewall + pending + drills + preflight + health: Rainbond);
