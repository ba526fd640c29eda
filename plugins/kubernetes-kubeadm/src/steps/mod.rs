//! The steps of the plugin. [`plan`] lists the phases of an apply, and each folder has the steps of one subject.

pub mod addons;
pub mod components;
pub mod goals;
pub mod keys;
pub mod machine;
pub mod nodes;
pub mod recovery;
pub mod shared;

use crate::config::Config;
use crate::config::layout::{self, Endpoint};
use crate::config::version::Version;
use crate::facts::releases;
use crate::facts::state::State;
use crate::steps::addons::{coredns, metrics, system_pods};
use crate::steps::components::change_endpoint::{self, Change};
use crate::steps::components::{api_files, component_repair, failover, hardening, settings};
use crate::steps::keys::{authorities, certificates, encryption, late_encryption, serving};
use crate::steps::machine::programs::Programs;
use crate::steps::nodes::upgrade_scope::Upgrade;
use crate::steps::nodes::{init, join, kubelet, labels_and_volumes, upgrade};
use crate::steps::recovery::rebuild_scope::Scope;
use crate::steps::recovery::{backup, repair};
use crate::steps::shared::{Prepared, adopt, obstacles, snapshot};
use arcus_kubernetes::checks::still_there;
use arcus_sdk::prelude::*;

/// Each phase adds its steps, and returns those that later phases wait for.
pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    let state = State::look(cluster, Endpoint::of(cluster)?);
    let version = releases::version(cluster, &state)?;
    let mut phases = match Phases::new(cluster, version, &state, plan) {
        Ok(phases) => phases,
        Err(problems) => {
            problems.into_iter().for_each(|it| plan.problem(it));
            return Ok(());
        }
    };
    phases.prepare_machines(plan);
    let repaired = phases.repair_components(plan);
    let mut changed = phases.change_settings(plan);
    phases.change_keys(&mut changed.done, &repaired, plan);
    let created = phases.create_cluster(plan);
    let joined = phases.join_nodes(created.as_ref(), &changed, plan);
    let mut upgraded = phases.upgrade(changed.done, plan);
    if component_repair::newer_addons(&state).is_some() {
        upgraded.extend(repaired.iter().cloned());
    }
    // This edits the manifests, so a missing one must be back.
    let complete = [&joined[..], &repaired].concat();
    let tuned = phases.harden_and_tune(created, &complete, upgraded, plan);
    // These must not keep the data from returning. The apply at the end of a restore has them.
    if !state.is_restoring() {
        phases.settle_addons(tuned, joined, repaired, plan);
    }
    Ok(())
}

/// What all phases need.
struct Phases<'a> {
    cluster: &'a Cluster<Config>,
    version: Version,
    state: &'a State<'a>,
    upgrade: Upgrade<'a>,
    prepared: Prepared,
}

impl<'a> Phases<'a> {
    /// `Err`: why Arcus changes nothing.
    fn new(
        cluster: &'a Cluster<Config>,
        version: Version,
        state: &'a State<'a>,
        plan: &mut Plan,
    ) -> Result<Self, Vec<Problem>> {
        let nodes = layout::all(cluster);
        if let Some(scope) = Scope::of(cluster, state) {
            return Err(scope
                .describe(state)
                .help("run `arcus repair`, then `arcus apply`")
                .into());
        }
        let mut refused = state.foreign(cluster, &nodes);
        refused.extend(state.split());
        refused.extend(backup::other_version(version, state));
        refused.extend(nodes.iter().filter_map(|it| obstacles::of_node(state, it)));
        refused.extend(certificates::expired(state));
        refused.extend(adopt::problems(cluster, version, state));
        refused.extend(serving::problems(cluster, state));
        if refused.is_empty() {
            refused.extend(
                nodes
                    .iter()
                    .filter_map(|it| obstacles::other_name(state, it)),
            );
        }
        if !refused.is_empty() {
            return Err(refused);
        }
        if let Some(problem) = repair::without_majority(cluster, state) {
            plan.warn(problem);
        }
        Ok(Self {
            cluster,
            version,
            state,
            upgrade: Upgrade::of(cluster, version, state)?,
            prepared: Prepared::new(),
        })
    }

    /// Installs what kubeadm needs, and the files of Arcus.
    fn prepare_machines(&mut self, plan: &mut Plan) {
        let Self { cluster, state, .. } = *self;
        for node in layout::all(cluster) {
            let programs = match self.upgrade.has(node) {
                true => Programs::Upgraded,
                false if state.may_differ(node) => Programs::Present,
                false => Programs::Wanted,
            };
            let steps = machine::plan(cluster, self.version, state, node, programs, plan);
            self.prepared.insert(node.name.clone(), steps);
        }
        encryption::plan(state, &mut self.prepared, plan);
        backup::plan(cluster, &mut self.prepared, plan);
        hardening::prepare(cluster, &mut self.prepared, plan);
        api_files::prepare(cluster, &mut self.prepared, plan);
        serving::prepare(cluster, &mut self.prepared, plan);
    }

    fn repair_components(&self, plan: &mut Plan) -> Vec<Planned> {
        component_repair::plan(self.cluster, self.state, &self.prepared, plan)
    }

    /// Gives a running cluster the address and the settings of the cluster file.
    fn change_settings(&mut self, plan: &mut Plan) -> Change {
        let Self { cluster, state, .. } = *self;
        let is_upgrading = !self.upgrade.is_done();
        let shares = change_endpoint::shares_api(cluster, self.version, state, is_upgrading, plan);
        let mut change = change_endpoint::plan(cluster, state, shares, &self.prepared, plan);
        // A snapshot of etcd needs `kubectl exec`.
        let approved = serving::plan(cluster, state, &self.prepared, plan);
        change.done.extend(approved);
        let changed = settings::plan(cluster, state, &mut self.prepared, &change.done, plan);
        change.done.extend(changed);
        change
    }

    /// Renews the authorities, and encrypts the Secrets of a running cluster. Adds the steps to `done`.
    fn change_keys(&self, done: &mut Vec<Planned>, repaired: &[Planned], plan: &mut Plan) {
        let Self { cluster, state, .. } = *self;
        let mut before = [done, repaired].concat();
        let renewed = authorities::plan(cluster, state, &self.prepared, &before, plan);
        before.extend(renewed.clone());
        done.extend(renewed);
        done.extend(late_encryption::plan(state, &self.prepared, &before, plan));
    }

    /// `None`: the cluster exists without its first control plane.
    fn create_cluster(&self, plan: &mut Plan) -> Option<Planned> {
        let Self { cluster, state, .. } = *self;
        let founder = state.founder()?;
        let prepared = &self.prepared[&founder.name];
        let created = init::plan(cluster, self.version, state, founder, prepared, plan);
        Some(match state.is_initialised() {
            true => created,
            false => serving::after(cluster, state, founder, created, &self.prepared, plan),
        })
    }

    /// Returns the steps after which the API lists all nodes that answer.
    fn join_nodes(
        &self,
        created: Option<&Planned>,
        change: &Change,
        plan: &mut Plan,
    ) -> Vec<Planned> {
        let Self { cluster, state, .. } = *self;
        let (version, prepared) = (self.version, &self.prepared);
        let joined = join::plan(cluster, version, state, prepared, created, change, plan);
        let listed = kubelet::plan(cluster, state, prepared, created, joined, change, plan);
        // A new control plane and an upgrade save their own snapshot, before they begin.
        if !join::adds_control_plane(cluster, state) && !self.upgrade.changes_settings() {
            let after = [&listed[..], &change.done].concat();
            let saved = snapshot::save(state, snapshot::RECENT, &after, plan);
            // It needs a kubelet that does not restart.
            for step in &change.leaving {
                step.clone().after([&saved]);
            }
        }
        labels_and_volumes::plan(cluster, state, prepared, &listed, plan);
        certificates::plan_timers(cluster, prepared, plan);
        still_there(cluster, &state.listed, plan);
        layout::warn_of_one_address(cluster, state.endpoint.address, plan);
        adopt::warn(cluster, state, plan);
        listed
    }

    /// Upgrades nodes, or else renews certificates. Returns all steps in which kubeadm rewrites settings.
    fn upgrade(&mut self, mut changed: Vec<Planned>, plan: &mut Plan) -> Vec<Planned> {
        let Self { cluster, state, .. } = *self;
        // An upgrade changes the same settings of the cluster.
        let leader = self.prepared.entry(state.leader.name.clone()).or_default();
        leader.extend(changed.iter().cloned());
        let (version, nodes, prepared) = (self.version, &self.upgrade, &self.prepared);
        match nodes.is_done() {
            true => certificates::plan(cluster, state, plan),
            // kubeadm also renews the certificates.
            false => changed.extend(upgrade::plan(
                cluster, version, state, nodes, prepared, plan,
            )),
        }
        changed
    }

    /// Sets what kubeadm would overwrite, for `hardening` and `failover: fast`. Returns all steps so far that can replace
    /// the pods of CoreDNS.
    fn harden_and_tune(
        &self,
        created: Option<Planned>,
        joined: &[Planned],
        upgraded: Vec<Planned>,
        plan: &mut Plan,
    ) -> Vec<Planned> {
        let Self { cluster, state, .. } = *self;
        let settled = shared::known_after(&upgraded, "kubeadm has rewritten the settings");
        let after = [joined, &upgraded].concat();
        hardening::plan(cluster, state, &self.prepared, &settled, &after, plan);
        let mut done = Vec::from_iter(created);
        if cluster.fast_failover {
            let started = [&done[..], &upgraded].concat();
            done.extend(failover::addons(state, &settled, &started, plan));
            done.extend(failover::plan(cluster, state, &settled, &after, plan));
        }
        [done, upgraded].concat()
    }

    /// Spreads CoreDNS, runs metrics-server, and waits until their pods are ready.
    fn settle_addons(
        &self,
        mut after: Vec<Planned>,
        joined: Vec<Planned>,
        repaired: Vec<Planned>,
        plan: &mut Plan,
    ) {
        let Self { cluster, state, .. } = *self;
        after.extend(coredns::plan(cluster, state, &joined, &after, plan));
        after.extend(joined.into_iter().chain(repaired));
        metrics::plan(cluster, state, &after, plan);
        system_pods::wait(cluster, state, &after, plan);
    }
}
