//! Installs the operator's Helm charts and manifests, one after the other.

mod checks;
mod config;
mod facts;
mod steps;

use arcus_kubernetes::helm;
use arcus_sdk::prelude::*;
pub use config::Config;

/// The plugin.
pub struct Addons;

impl Plugin for Addons {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        Ok(steps::plan(cluster, plan)?)
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("helm-version", helm::is_supported)
            .on("compare", steps::install::is_compared)
            .on("install", steps::install::is_installed)
            .on("undo", steps::edits::are_undone)
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        Ok(checks::verify(cluster, checks)?)
    }

    fn check_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
        config::mistakes(cluster)
    }

    fn downloads(cluster: &Cluster<Config>) -> Result<DownloadSet, Vec<Problem>> {
        Ok(config::downloads(cluster))
    }
}

arcus_sdk::export!(addons + requirements + downloads: Addons);
