//! Installs Rainbond 6 on Kubernetes with its Helm chart, and prepares the nodes for it.

mod checks;
mod config;
mod facts;
mod steps;

use crate::checks::{drills, verify};
use crate::config::layout::{self, Kubernetes};
use crate::config::{compat, hub, paths, requirements};
use crate::facts::components;
use crate::steps::release::{self, Observations};
use crate::steps::{
    backup, chart, console, definitions, existing, names, placement, ports, standby, storage,
};
use arcus_sdk::prelude::*;

pub use config::Config;

/// The plugin.
pub struct Rainbond;

impl Plugin for Rainbond {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let kubernetes = Kubernetes::of(cluster)?;
        let nodes = layout::all(cluster);
        let mut batch = cluster.batch();
        let hosts = batch.each(nodes.iter().copied(), probe::file_change(paths::HOSTS));
        let installs = |_: &&Node| !cluster.config.existing;
        let units = batch.each(nodes.iter().copied().filter(installs), ports::ask());
        let observed = batch.one(kubernetes.leader, Observations::ask(cluster, kubernetes));
        let charts = batch.each(
            cluster.named(kubernetes.names).into_iter().filter(installs),
            chart::ask(cluster),
        );
        let derived = batch.each(compat::searched(cluster), compat::search(cluster));
        let linked = nodes.iter().filter(|_| cluster.config.has_volumes());
        let no_links = batch.each(linked.copied(), probe::query("no-link", []));
        let mut got = batch.send();
        let no_links = got.take(no_links);
        let fallback = compat::fallback(cluster, &got.take(derived), plan);
        let (hosts, observed) = (got.take(hosts), Observations::of(got.take(observed)));

        let config = &cluster.config;
        let has_volumes = config.has_volumes();
        for node in nodes {
            if names::is_managed(cluster) {
                names::plan(cluster, node, hosts.of(node), plan);
            }
            if has_volumes {
                storage::refuse_folder(cluster, node, no_links.of(node), plan);
                storage::prepare(cluster, node, plan);
            }
        }
        backup::plan(cluster, kubernetes, plan);
        if !config.existing {
            let closed = ports::plan(cluster, &got.take(units), plan);
            let mut answering = layout::gateways(cluster);
            answering.retain(|node| hosts.of(node).known().is_some());
            let gateways = (closed, answering.as_slice());
            release::plan(
                cluster,
                kubernetes,
                (&observed, &got.take(charts)),
                fallback.as_deref(),
                gateways,
                plan,
            );
        } else if let Some(pointed) = existing::plan(cluster, kubernetes, &observed, plan) {
            components::wait(kubernetes, &[pointed], plan);
        }
        if config.database.is_none() {
            let message = "Rainbond's database runs in the cluster, without a copy: if its files are damaged, users, settings and applications of Rainbond are lost";
            plan.warn(problem("rainbond.database", message).help(
                "set `database` to a MySQL with copies; a section `backup` saves a dump of either",
            ));
        }
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("link", storage::is_linked)
            .on("apply-storage", storage::is_applied)
            .on("helm-version", arcus_kubernetes::helm::is_supported)
            .on("definitions", definitions::is_defined)
            .on("recover", release::is_recovered)
            .on("install", release::is_installed)
            .on("point", existing::is_pointed)
            .on("started", components::has_started)
            .on("place", placement::is_placed)
            .on("prioritise", placement::has_priority)
            .on("standby", standby::is_kept)
            .on("console", console::answers)
            .on("spread", placement::is_spread)
            .on("move-gateway", placement::has_moved)
            .on("admin", console::has_admin)
            .on("test-login", drills::is_prepared)
            .on("test-registry", drills::is_prepared)
            .on("test-pod", drills::pod_runs)
            .on("answers", drills::all_answer)
            .on("load-database", backup::is_loaded)
            .on("ready", components::are_ready)
            .on("login", hub::is_accepted)
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        // Applications, the console and its WebSocket.
        let gateways = layout::gateways(cluster);
        Ok([80, 443, 6060, 7070]
            .map(|port| firewall::public(&gateways, port))
            .into())
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::verify(cluster, checks)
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
        Ok(release::downloads(&cluster.config))
    }

    fn check_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
        requirements::mistakes_in_offers(cluster)
    }
}

arcus_sdk::export!(platform + requirements + downloads + firewall + drills + restore + maintenance: Rainbond);
