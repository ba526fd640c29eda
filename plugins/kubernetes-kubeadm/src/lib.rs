//! Runs Kubernetes on the nodes with kubeadm: control planes behind one address, and workers.

mod checks;
mod config;
mod facts;
mod steps;

pub use crate::config::Config;
use crate::config::layout::{self, Endpoint};
use crate::config::version::Version;
use crate::config::{downloads, paths, requirements};
use crate::facts::releases;
use crate::facts::state::State;
use crate::steps::addons::{coredns, metrics, system_pods};
use crate::steps::components::{change_endpoint, component_repair, failover, hardening, settings};
use crate::steps::keys::{certificates, encryption, serving};
use crate::steps::machine::programs::Programs;
use crate::steps::nodes::upgrade_scope::Upgrade;
use crate::steps::nodes::{init, join, labels_and_volumes, reboot, remove_node, reset, upgrade};
use crate::steps::recovery::{backup, repair};
use crate::steps::shared::{Prepared, adopt, obstacles, snapshot};
use crate::steps::{goals, machine};
use arcus_kubernetes::checks::still_there;
use arcus_sdk::prelude::*;

/// The plugin.
pub struct Kubeadm;

impl Plugin for Kubeadm {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let state = State::look(cluster, Endpoint::of(cluster)?);
        let version = releases::version(cluster, &state)?;
        let nodes = layout::all(cluster);
        let mut refused = state.foreign(cluster, &nodes);
        refused.extend(state.split());
        refused.extend(
            nodes
                .iter()
                .filter_map(|node| obstacles::of_node(&state, node)),
        );
        refused.extend(certificates::expired(&state));
        refused.extend(adopt::problems(cluster, version, &state));
        refused.extend(serving::problems(cluster, &state));
        if !refused.is_empty() {
            refused
                .into_iter()
                .for_each(|problem| plan.problem(problem));
            return Ok(());
        }
        if let Some(problem) = repair::without_majority(cluster, &state) {
            plan.warn(problem);
        }
        let upgrade = match Upgrade::of(cluster, version, &state) {
            Ok(upgrade) => upgrade,
            Err(problems) => {
                problems
                    .into_iter()
                    .for_each(|problem| plan.problem(problem));
                return Ok(());
            }
        };
        let mut prepared: Prepared = nodes
            .iter()
            .map(|node| {
                let programs = match upgrade.has(node) {
                    true => Programs::Upgraded,
                    false if state.may_differ(node) => Programs::Present,
                    false => Programs::Wanted,
                };
                let steps = machine::plan(cluster, version, &state, node, programs, plan);
                (node.name.clone(), steps)
            })
            .collect();
        encryption::plan(&state, &mut prepared, plan);
        backup::plan(cluster, &mut prepared, plan);
        hardening::prepare(cluster, &mut prepared, plan);
        serving::prepare(cluster, &mut prepared, plan);
        let restored = component_repair::plan(cluster, &state, &prepared, plan);
        let mut address = change_endpoint::plan(cluster, &state, &prepared, plan);
        // A snapshot of etcd needs `kubectl exec`.
        let approved = serving::plan(cluster, &state, &prepared, plan);
        address.done.extend(approved);
        let changed = settings::plan(cluster, &state, &mut prepared, &address.done, plan);
        address.done.extend(changed);
        let created = state.founder().map(|founder| {
            let own = &prepared[&founder.name];
            let created = init::plan(cluster, version, &state, founder, own, plan);
            match state.is_initialised() {
                true => created,
                false => serving::after(cluster, &state, founder, created, &prepared, plan),
            }
        });
        let created = created.as_ref();
        let (listed, is_saved) =
            join::plan(cluster, version, &state, &prepared, created, &address, plan);
        // Otherwise, a step before those changes saves it.
        if !is_saved && !upgrade.changes_settings() {
            let settled = [listed.clone(), address.done.clone()].concat();
            snapshot::save(&state, snapshot::RECENT, &settled, plan);
        }
        labels_and_volumes::plan(cluster, &state, &listed, plan);
        certificates::plan_timers(cluster, &prepared, plan);
        let mut started = Vec::from_iter(created.cloned());
        still_there(cluster, &state.listed, plan);
        layout::warn_of_one_address(cluster, state.endpoint.address, plan);
        adopt::warn(cluster, &state, plan);
        // An upgrade changes the same settings of the cluster.
        let leader = prepared.entry(state.leader.name.clone()).or_default();
        leader.extend(address.done.iter().cloned());
        let mut rewrites = address.done;
        match upgrade.is_done() {
            true => certificates::plan(cluster, &state, plan),
            // kubeadm also renews the certificates.
            false => rewrites.extend(upgrade::plan(
                cluster, version, &state, &upgrade, &prepared, plan,
            )),
        }
        let settled = match rewrites.is_empty() {
            true => Known(()),
            false => Unknown(problem(
                "kubernetes.changes",
                "kubeadm has rewritten the settings",
            )),
        };
        let joined = [listed.clone(), rewrites.clone()].concat();
        hardening::plan(cluster, &state, &prepared, &settled, &joined, plan);
        if cluster.fast_failover {
            let after = [started.clone(), rewrites.clone()].concat();
            started.extend(failover::addons(&state, &settled, &after, plan));
            started.extend(failover::plan(cluster, &state, &settled, &joined, plan));
        }
        started.extend(rewrites);
        started.extend(coredns::plan(cluster, &state, &listed, &started, plan));
        started.extend(listed);
        started.extend(restored);
        metrics::plan(cluster, &state, &started, plan);
        system_pods::wait(cluster, &state, &started, plan);
        Ok(())
    }

    fn goals() -> Goals<Config> {
        goals::all()
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        checks::verify(cluster, checks)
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

    fn remove_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        certificates::remove_timer(cluster, node, plan);
        remove_node::plan(cluster, node, plan)
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        Ok(vec![firewall::public(
            &layout::control_planes(cluster),
            layout::PORT,
        )])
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

arcus_sdk::export!(kubernetes + requirements + membership + firewall + maintenance + restore + downloads + pending + drills + preflight: Kubeadm);
