//! Installs Rainbond 5.0 or 5.1 with its own tool, `grctl`: first one manager, then every other node. Then it points everything that
//! leads to the first manager to the virtual address.
//!
//! `grctl` returns 0 when it fails, and a second `grctl init` damages a cluster. So each step has a goal that checks the result on the
//! nodes, and [`bootstrap`] decides where, and whether, `init` may run.

mod checks;
mod config;
mod facts;
mod steps;

use crate::checks::{drills, pending, verify};
use crate::config::{member, mistakes, paths, requirements, role};
use crate::facts::{bootstrap, installed};
use crate::steps::failover::{apiserver, certificate, domain, endpoints, names, region};
use crate::steps::first::{self, database, network};
use crate::steps::goals;
use crate::steps::nodes::{join, remove_node, repair};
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
        let bootstrap = bootstrap::find(cluster)?;
        if let bootstrap::Stage::Unknown(problem) = &bootstrap.stage
            && problem.code != "node.conflict"
        {
            let silent = problem.node.as_deref().unwrap_or("a manager");
            plan.warn(
                self::problem(
                    "rainbond.bootstrap-unknown",
                    format!(
                        "{silent} did not answer, and Rainbond may have been installed from it"
                    ),
                )
                .help("Arcus installs nothing until every manager answers"),
            );
        }
        let settings = installed::InstalledSettings::read(cluster);
        network::plan(cluster, &bootstrap, &settings, plan);
        domain::refuse_change(&cluster.config, &bootstrap, plan);
        warn_of_single_points(cluster, bootstrap.node, plan);
        database::warn(cluster, bootstrap.node, plan);
        let first = first::plan(cluster, &bootstrap, plan)?;
        certificate::plan(cluster, &bootstrap, plan);
        region::plan(cluster, &bootstrap, &first, plan);
        domain::plan(cluster, &bootstrap, &first, plan);
        join::plan(cluster, &bootstrap, &first, plan)?;
        names::plan(cluster, &settings, plan);
        endpoints::plan(cluster, &bootstrap, &settings, plan);
        apiserver::plan(cluster, plan);
        Ok(())
    }

    fn pending(cluster: &Cluster<Config>) -> Result<Vec<Problem>, Vec<Problem>> {
        pending::find(cluster)
    }

    fn repair(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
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
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::verify(cluster, checks)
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

    fn check_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
        mistakes::in_offers(cluster)
    }
}

/// Warns of what stays on one machine, however many managers there are.
fn warn_of_single_points(cluster: &Cluster<Config>, bootstrap: &Node, plan: &mut Plan) {
    if member::managers(cluster).len() > 1 {
        let (what, help) = match cluster.config.database {
            None => (
                "the console and its database are",
                "if it is down, applications run but cannot be changed; use an external database, as Rainbond's documents recommend",
            ),
            Some(_) => (
                "the console is",
                "if it is down, applications run but cannot be changed; Rainbond's documents describe how to run the console as an application",
            ),
        };
        plan.warn(
            problem(
                "rainbond.single-console",
                format!("{what} on {} only", bootstrap.name),
            )
            .on(bootstrap)
            .help(help),
        );
    }
    if cluster.config.version.first_node_is_a_gateway()
        && !member::roles(cluster, bootstrap).contains(&role::Role::Gateway)
    {
        plan.warn(
            problem("rainbond.first-gateway", format!("the installer requires a gateway on the first node, so {} runs one that gets no traffic", bootstrap.name)).on(bootstrap),
        );
    }
    if cluster.offers.storage.is_empty() {
        plan.warn(
            problem(
                "rainbond.own-storage",
                format!(
                    "no storage plugin is used: the installer will export {} over NFS from {}",
                    paths::SHARED,
                    bootstrap.name
                ),
            )
            .on(bootstrap)
            .help("without that node no application can use its files; choose a storage plugin, such as glusterfs"),
        );
    }
}

arcus_sdk::export!(platform + requirements + membership + pending + drills + preflight: Rainbond);
