//! Installs Rainbond 6 on Kubernetes with its Helm chart, and prepares the nodes for it.

mod checks;
mod config;
mod facts;
mod steps;

use crate::checks::{drills, platform, test_app};
use crate::config::layout::Kubernetes;
use crate::config::{gate, paths, requirements};
use crate::steps::{backup, chart};
use arcus_sdk::prelude::*;

pub use config::Config;

/// The plugin.
pub struct Rainbond;

impl Plugin for Rainbond {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        Ok(steps::plan(cluster, plan)?)
    }

    fn goals() -> Goals<Config> {
        steps::goals()
            .on("test-login", drills::is_prepared)
            .on("test-registry", drills::is_prepared)
            .on("test-pod", test_app::pod_runs)
            .on("answers", test_app::all_answer)
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        Ok(gate::openings(cluster))
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        Ok(checks::verify(cluster, checks)?)
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        Ok(platform::health(cluster, checks)?)
    }

    /// Removes the marker files. Otherwise, the next installation would plan no administrator.
    fn reset(cluster: &Cluster<Config>, _: bool, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        for node in cluster.named(Kubernetes::of(cluster)?.names) {
            plan.absent("forget-admin", node, paths::ADMIN_CREATED);
            plan.absent("forget-pending", node, paths::ADMIN_PENDING);
            plan.absent("forget-definitions", node, paths::DEFINED);
        }
        Ok(())
    }

    fn restore(
        cluster: &Cluster<Config>,
        request: &RestoreRequest,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        Ok(backup::restore(cluster, request, plan)?)
    }

    fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
        drills::drills(cluster)
    }

    fn requirements(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        Ok(requirements::all(cluster))
    }

    fn downloads(cluster: &Cluster<Config>) -> Result<DownloadSet, Vec<Problem>> {
        Ok(chart::downloads(&cluster.config))
    }

    fn check_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
        requirements::mistakes_in_offers(cluster)
    }
}

arcus_sdk::export!(platform + requirements + downloads + firewall + drills + restore + maintenance + health: Rainbond);
