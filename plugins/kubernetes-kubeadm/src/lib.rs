//! Runs Kubernetes on the nodes with kubeadm: control planes behind one address, and workers.

mod checks;
mod config;
mod facts;
mod steps;

pub use crate::config::Config;
use crate::config::layout::{self, Endpoint};
use crate::config::version::Version;
use crate::config::{downloads, paths, requirements};
use crate::steps::goals;
use crate::steps::keys::certificates;
use crate::steps::nodes::{reboot, remove_node, reset};
use crate::steps::recovery::{backup, repair};
use arcus_sdk::prelude::*;

/// The plugin.
pub struct Kubeadm;

impl Plugin for Kubeadm {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        steps::plan(cluster, plan)
    }

    fn goals() -> Goals<Config> {
        goals::all()
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        checks::verify(cluster, checks)
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        checks::health::check(cluster, checks);
        Ok(())
    }

    fn requirements(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        requirements::all(cluster)
    }

    fn check_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
        let mut found = requirements::mistakes_in_offers(cluster);
        found.extend(requirements::metrics_mistake(&cluster.config));
        found
    }

    fn repair(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        repair::plan(cluster, plan)
    }

    fn roll_back(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        repair::roll_back(cluster, plan)
    }

    fn remove_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        if !layout::runs_pods(node) {
            return Ok(());
        }
        certificates::remove_timer(cluster, node, plan);
        remove_node::plan(cluster, node, plan)
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        let (servers, all) = (layout::control_planes(cluster), layout::all(cluster));
        let internal = |nodes, port| firewall::internal(nodes, Protocol::Tcp, port..=port);
        // etcd, the controller manager and the scheduler; then the kubelet.
        let mut openings = Vec::from([2379, 2380, 10257, 10259].map(|it| internal(&servers, it)));
        openings.push(internal(&all, 10250));
        // Metrics without a login, which listen at 127.0.0.1 by default.
        if cluster.config.etcd.contains_key("listen-metrics-urls") {
            openings.push(internal(&servers, 2381));
        }
        if cluster.config.kube_proxy.contains_key("metricsBindAddress") {
            openings.push(internal(&all, 10249));
        }
        openings.push(firewall::public(&servers, layout::PORT));
        Ok(openings)
    }

    fn reset(cluster: &Cluster<Config>, _: bool, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        reset::reset(cluster, plan)
    }

    fn before_reboot(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        reboot::before(cluster, node, plan)
    }

    fn after_reboot(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        reboot::after(cluster, node, plan)
    }

    fn restore(
        cluster: &Cluster<Config>,
        request: &RestoreRequest,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        Ok(backup::restore(cluster, request, plan)?)
    }

    fn downloads(cluster: &Cluster<Config>) -> Result<DownloadSet, Vec<Problem>> {
        Ok(downloads::all(
            &cluster.config,
            Version::supported(&cluster.config.version)?,
        ))
    }

    fn pending(cluster: &Cluster<Config>) -> Result<Vec<Problem>, Vec<Problem>> {
        checks::pending::find(cluster)
    }

    fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
        checks::drills::drills(cluster)
    }
}

impl Preflight for Kubeadm {
    type Config = Config;

    fn inspect(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        checks::preflight::inspect(cluster, checks)
    }
}

impl Kubernetes for Kubeadm {
    fn offer(cluster: &Cluster<Config>) -> Result<KubernetesOffer, Vec<Problem>> {
        let endpoint = Endpoint::of(cluster).map_err(|problem| vec![problem])?;
        Ok(KubernetesOffer {
            version: cluster.config.version.clone(),
            api: format!("https://{}", endpoint.authority()),
            pods: layout::pods(cluster).into(),
            services: cluster.config.services.clone(),
            kubeconfig: paths::ADMIN.into(),
            nodes: layout::control_planes(cluster)
                .into_iter()
                .map(|node| node.name.clone())
                .collect(),
        })
    }
}

arcus_sdk::export!(kubernetes + requirements + membership + roll_back + firewall + maintenance + restore + downloads + pending + health + drills + preflight: Kubeadm);
