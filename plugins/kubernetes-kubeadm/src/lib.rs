//! Runs Kubernetes on the nodes with kubeadm: control planes behind one address, and workers.

mod checks;
mod config;
mod facts;
mod steps;

pub use crate::config::Config;
use crate::config::layout::{self, Endpoint};
use crate::config::version::Version;
use crate::config::{paths, requirements};
use crate::facts::releases;
use crate::facts::state::State;
use crate::steps::addons::{coredns, metrics, system_pods};
use crate::steps::components::{change_endpoint, component_repair, failover, hardening, settings};
use crate::steps::keys::{certificates, encryption, serving};
use crate::steps::machine::{self, Programs, repository};
use crate::steps::nodes::join::{self, Prepared};
use crate::steps::nodes::upgrade::{self, Upgrade};
use crate::steps::nodes::{init, labels_and_volumes, remove_node, reset, taints};
use crate::steps::recovery::{backup, repair, restore};
use crate::steps::shared::{adopt, membership, obstacles};
use arcus_kubernetes::checks::still_there;
use arcus_kubernetes::{admin, test_app};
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
            membership::snapshot(&state, membership::RECENT, &settled, plan);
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
        Goals::new()
            .on("mask-swap", machine::is_swap_masked)
            .on("swapoff", machine::is_without_swap)
            .on("repository", repository::is_offered)
            .on("docker-repository", repository::is_offered)
            .on("renew-key", repository::has_valid_key)
            .on("reset", reset::is_reset)
            .on("rebooted", upgrade::is_restarted)
            .on("settle", admin::has_settled)
            .on("address", init::has_address)
            .on("init", init::is_initialised)
            .on("pull", join::has_pulled)
            .on("token", join::has_token)
            .on("certificates", join::has_certificates)
            .on("snapshot", membership::is_saved)
            .on("keep-snapshot", membership::is_saved)
            .on("keep-key", membership::is_saved)
            .on("expel", membership::is_expelled)
            .on("delete", admin::is_deleted)
            .on("clean", membership::is_clean)
            .on("join", join::has_joined)
            .on("member", membership::is_member)
            .on("revoke", join::is_revoked)
            .on("ready", join::is_ready)
            .on("returned", join::has_returned)
            .on("apply-objects", labels_and_volumes::are_applied)
            .on("name-servers", coredns::have_settled)
            .on("spread-name-servers", coredns::are_spread)
            .on("system-pods", system_pods::are_ready)
            .on("reach", change_endpoint::is_valid)
            .on("certify", change_endpoint::is_valid)
            .on("announce", change_endpoint::is_announced)
            .on("timeouts", failover::has_timeouts)
            .on("store-election", failover::is_stored)
            .on("election", failover::elects_fast)
            .on("renew", certificates::are_valid)
            .on("hold", machine::are_held)
            .on("settings", settings::are_changed)
            .on("presettings", settings::are_prepared)
            .on("approve", serving::is_approved)
            .on("apply-metrics", arcus_kubernetes::addon::is_applied)
            .on("metrics", metrics::is_ready)
            .on("delete-metrics", metrics::is_deleted)
            .on("protect", hardening::is_protected)
            .on("taints", taints::are_set)
            .on("parts", component_repair::are_restored)
            .on("service-rules", component_repair::have_rules)
            .on("older-kubelet", component_repair::is_older)
            .on("register", join::is_registered)
            .on("move-data", repair::is_moved)
            .on("shrink", repair::has_space)
            .on("disarm", checks::drills::has_quorum)
            .on("bootstrap", repair::has_certificate)
            .on("drain", admin::is_drained)
            .on("others-before-upgrade", checks::drills::has_quorum)
            .on("others-before-restart", checks::drills::has_quorum)
            .on("upgrade", upgrade::is_upgraded)
            .on("restart-kubelet", upgrade::is_restarted)
            .on("uncordon", upgrade::is_uncordoned)
            .on("read-snapshot", restore::is_read)
            .on("stop-etcd", restore::is_stopped)
            .on("restore", restore::is_restored)
            .on("quorum", checks::drills::has_quorum)
            .on("test-app", test_app::answers)
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        checks::verify(cluster, checks)
    }

    fn requirements(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        requirements::all(cluster)
    }

    fn check_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
        let mut found = requirements::mistakes_in_offers(cluster);
        found.extend(metrics::mistake(&cluster.config));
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
        reset::before_reboot(cluster, node, plan)
    }

    fn after_reboot(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        reset::after_reboot(cluster, node, plan)
    }

    fn restore(
        cluster: &Cluster<Config>,
        request: &RestoreRequest,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        Ok(backup::restore(cluster, request, plan)?)
    }

    fn downloads(cluster: &Cluster<Config>) -> Result<DownloadSet, Vec<Problem>> {
        Ok(repository::downloads(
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
