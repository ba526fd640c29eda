//! Moves the pods of lost nodes, and those that a migration stops. [`super::phases`] has the rules.
//!
//! Each round lists the pods first, then stores its decisions, and deletes last. Storing fails if another controller has
//! decided in between. So a controller that was paused deletes only pods that were behind a fence.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use k8s_openapi::api::core::v1::{ConfigMap, Node};
use k8s_openapi::jiff::Timestamp;
use kube::Api;
use kube::api::PostParams;

use super::blocks::{self, Blocks};
use super::detector::ROUNDS;
use super::links::{self, CUT_ROUNDS};
use super::nodes::{self, Marks};
use super::phases::{self, Facts};
use super::pods::{self, Leaves, Placed};
use super::{Controller, attachments, now, removed, together};
use crate::client::answer;
use crate::config::{Config, Member};
use crate::state::{Lost, Phase, Report, STATE, State};

/// After an outage of the API, nodes get this time to report again.
const SETTLE: Duration = Duration::from_secs(3);

/// One node in one round.
struct Round<'a> {
    member: &'a Member,
    node: Option<Arc<Node>>,
    report: Report,
    facts: Facts,
    /// Listed only if it is lost, not Ready or paused.
    pods: Vec<Placed>,
    lost: Option<Lost>,
}

pub async fn reconcile(own: &Controller) -> Result<()> {
    let maps = Api::<ConfigMap>::default_namespaced(own.client.clone());
    let mut map = answer(maps.get(STATE)).await?;
    let mut state = State::of(&map)?;
    let mut blocks = std::mem::take(&mut state.blocks);
    let (had_blocks, before) = (!blocks.is_empty(), with_forgotten(own, state));
    blocks::collect(own, &mut blocks, &before);
    // Without an `await` in between: each node must be either removed or a member.
    let (mut after, members) = (
        removed::decide(own, &before, &blocks),
        own.config.pod_nodes(),
    );
    let holders = attachments::holders(own);
    let observe =
        |it: &'static Member| Round::observe(own, it, holders.get(&it.name), &before, &blocks);
    let mut rounds = together(members.map(observe)).await?;
    for round in &mut rounds {
        round.decide(own.config, now());
    }
    let named = |round: &Round<'_>| Some((round.member.name.clone(), round.lost.clone()?));
    after.extend(rounds.iter().filter_map(named));
    // Not in a round that begins a phase, because users wait for that.
    let phases = |all: &BTreeMap<String, Lost>| Vec::from_iter(all.values().map(|it| it.phase));
    if phases(&before) == phases(&after) {
        forget_moved_addresses(own, &mut after).await;
    }
    match own.config.outside() {
        Some(_) => blocks::follow(own, &mut blocks, &after),
        None => blocks.clear(),
    }
    if had_blocks || !blocks.is_empty() {
        let text = serde_json::to_string(&blocks)?;
        (map.data.get_or_insert_default()).insert("blocks".into(), text);
    }
    if had_blocks || !(before.is_empty() && after.is_empty()) {
        State::write_lost(&mut map, &after)?;
        answer(maps.replace(STATE, &PostParams::default(), &map)).await?;
    }
    let act = async |round: &Round<'_>| {
        let name = &round.member.name;
        round.announce(own, before.get(name));
        // A node that has joined again has a new object, whose taints do not show the placeholder.
        if round.lost.is_none() && before.contains_key(name) {
            nodes::vacate(&own.client, name).await?;
        }
        round.act(own).await.context(name.clone())
    };
    together(rounds.iter().map(act)).await.map(drop)
}

/// The lost nodes, with the fences that servers have kept through a restore of etcd. These need a new confirmation.
fn with_forgotten(own: &Controller, mut state: State) -> BTreeMap<String, Lost> {
    let servers = own
        .config
        .nodes
        .iter()
        .filter(|it| own.config.remembers(&it.name));
    let reports = servers.filter_map(|it| own.cache.report(&it.name));
    for (node, mut lost) in reports.flat_map(|it| it.forgotten) {
        if !state.knows(&node, &lost) {
            (lost.phase, lost.recovered) = (Phase::Fencing, true);
            state.last_fences.insert(node.clone(), lost.since.clone());
            state.lost.insert(node, lost);
        }
    }
    state.lost
}

/// Some pod networks let a pod take its address to another node. Each round looks at the pods of one such node.
async fn forget_moved_addresses(own: &Controller, lost: &mut BTreeMap<String, Lost>) {
    let others = own.config.pod_nodes();
    let others = Vec::from_iter(others.filter(|it| !lost.contains_key(&it.name)));
    let turn = now().as_second().unsigned_abs() as usize % others.len().max(1);
    let is_needed = lost.values().any(|it| !it.pod_addresses.is_empty());
    let Some(other) = others.get(turn).filter(|_| is_needed) else {
        return;
    };
    // The failover must not depend on this.
    let pods = pods::list(own, &other.name).await.unwrap_or_default();
    for address in pods.iter().filter_map(pods::address) {
        for lost in lost.values_mut() {
            lost.pod_addresses.remove(&address);
        }
    }
}

/// The fence follows a machine that gets a new address, and leaves an old one that another node has now.
fn follow_addresses(config: &Config, name: &str, lost: &mut Lost, report: &Report) {
    if !lost.replaced {
        lost.addresses.extend(&report.addresses);
        let is_free = |address: &IpAddr| {
            (config.nodes.iter()).all(|it| it.address != *address || it.name == name)
        };
        lost.addresses.retain(is_free);
    }
}

/// Why a node counts as lost.
fn loss(own: &Controller, name: &str, node: Option<&Node>) -> Option<String> {
    let fast = own.config.fast_failover;
    match node {
        None => Some("Kubernetes does not list it".into()),
        // Without a report, the agent has never run there.
        Some(_) if fast && own.detector.is_silent(name) && own.cache.report(name).is_some() => {
            Some(format!("no connection and no report for {ROUNDS} s"))
        }
        Some(node) if nodes::readiness(node) == Some("Unknown") => {
            Some("its kubelet does not report".into())
        }
        Some(_) => None,
    }
}

/// Whether a node may be declared lost now. Not while most seem lost: then the fault is probably elsewhere.
fn may_declare(own: &Controller) -> bool {
    let (mut all, mut lost) = (0, 0);
    for Member { name, .. } in own.config.pod_nodes() {
        if let Some(node) = own.cache.node(name) {
            all += 1;
            lost += usize::from(loss(own, name, Some(&node)).is_some());
        }
    }
    own.election.api_works_for() >= SETTLE && 2 * lost <= all
}

impl<'a> Round<'a> {
    async fn observe(
        own: &Controller,
        member: &'a Member,
        held: Option<&BTreeSet<IpAddr>>,
        all_lost: &BTreeMap<String, Lost>,
        blocks: &Blocks,
    ) -> Result<Self> {
        let name = &member.name;
        let lost = all_lost.get(name);
        let node = own.cache.node(name);
        let (mut report, has_volumes) =
            (own.cache.report(name).unwrap_or_default(), held.is_some());
        let is_outside = own.config.outside().is_some();
        // A node that has lost its route to the storage no longer reports the address that its mount uses.
        report
            .addresses
            .extend(held.filter(|_| is_outside).into_iter().flatten());
        let loss = loss(own, name, node.as_deref());
        let declared_off = node.as_deref().is_some_and(nodes::is_declared_off);
        let matters = node.is_some() || has_volumes;
        let is_cut = own.detector.link(name).is_cut() && report.disconnected && loss.is_none();
        let begins = declared_off || (loss.is_some() || is_cut) && matters && may_declare(own);
        let without_storage = lost.map_or(is_cut, |it| it.without_storage);
        let mut lost = lost.cloned().or_else(|| begins.then(Lost::default));
        if let Some(lost) = &mut lost {
            follow_addresses(own.config, name, lost, &report);
        }
        let is_unready = node.as_deref().is_some_and(nodes::is_unready);
        let pods = match lost.is_some() || is_unready || report.paused {
            true => pods::on(own, name).await?,
            false => Vec::new(),
        };
        let has = |leaves| pods.iter().any(|pod| pod.leaves == leaves);
        let enforced_by = lost
            .as_ref()
            .map(|lost| blocks::enforcers(own, blocks, name, lost));
        let enforced_by = enforced_by.unwrap_or_default();
        let runs = |server: &&String| {
            own.config.is_server(server)
                && !own.detector.is_silent(server)
                && !all_lost.contains_key(*server)
        };
        let is_ready = node.as_deref().and_then(nodes::readiness) == Some("True");
        let has_storage = links::has_storage(&report);
        let is_steady = !(without_storage && own.config.fence_without_storage)
            || own.detector.link(name).is_steady();
        let addresses = lost.iter().flat_map(|it| it.addresses.clone()).collect();
        let facts = Facts {
            obstacle: blocks::obstacle(blocks, &addresses),
            lacks_storage: without_storage && !has_storage && loss.is_none(),
            // Without its object, other nodes can get its range of addresses.
            is_silent: loss.is_some() && node.is_some() && own.detector.is_silent(name),
            loss,
            declared_off,
            is_replaced: lost.as_ref().is_some_and(|it| it.replaced),
            is_recovered: lost.as_ref().is_some_and(|it| it.recovered),
            needs_fence: has(Leaves::AfterFence)
                || has_volumes && attachments::may_move_from(own, name, &pods),
            has_foreign_volumes: has(Leaves::AfterOperator),
            refused_by: match blocks::refuse(blocks, &addresses) {
                true => vec![blocks::STORAGE.into()],
                false => enforced_by.iter().filter(runs).cloned().collect(),
            },
            enforced_by,
            has_pods: pods.iter().any(|pod| is_released(pod, declared_off)),
            is_clean: (lost.as_ref()).is_some_and(|it| report.cleaned == Some(it.cleanup_id())),
            works: is_ready && has_storage && is_steady && own.detector.reports(name),
        };
        Ok(Self {
            member,
            node,
            report,
            facts,
            pods,
            lost,
        })
    }

    fn decide(&mut self, config: &Config, now: Timestamp) {
        let Some(mut lost) = self.lost.take() else {
            return;
        };
        let (name, facts) = (&self.member.name, &self.facts);
        let fence = config.fence.as_ref().filter(|_| !self.report.migrated);
        // The taint of an earlier `arcus node fence` is still on the node. It does not report a new loss.
        let is_stale = lost.phase == Phase::Rejoining && lost.declared && facts.declared_off;
        let next = phases::next(lost.phase, facts, fence);
        let Some(phase) = (if is_stale { Some(lost.phase) } else { next }) else {
            return;
        };
        if lost.since.is_empty() || (lost.phase, phase) == (Phase::Rejoining, Phase::Lost) {
            let without_storage = facts.lacks_storage && !facts.declared_off;
            let other = || match without_storage {
                true => format!("no connection to the storage for {CUT_ROUNDS} s"),
                false => "the operator has declared that it is off".into(),
            };
            lost = Lost {
                since: format!("{now:.0}"),
                reason: facts.loss.clone().unwrap_or_else(other),
                without_storage,
                addresses: self.report.addresses.clone(),
                ..Lost::default()
            };
            lost.addresses.insert(self.member.address);
        }
        follow_addresses(config, name, &mut lost, &self.report);
        if facts.is_silent && !lost.silent {
            (lost.pod_addresses).extend(self.pods.iter().filter_map(|pod| pod.address));
        }
        (lost.phase, lost.silent) = (phase, facts.is_silent);
        (lost.declared, lost.removed) = (facts.declared_off, false);
        // A node that only lacks the storage learns of its fence with the others, and they may need its brick.
        let knows =
            facts.enforced_by.contains(name) || facts.lacks_storage && phase != Phase::Fenced;
        lost.avoid = config.is_server(name) && !knows;
        if phase == Phase::Fenced {
            lost.pods.extend(self.released().map(|pod| pod.uid.clone()));
        }
        lost.blocks_pods = match phase {
            Phase::Lost if lost.replaced => false,
            Phase::Lost | Phase::Fencing => facts.needs_fence || facts.has_foreign_volumes,
            Phase::Fenced => facts.has_foreign_volumes && !facts.declared_off,
            Phase::Rejoining => false,
        };
        lost.waits = phases::waits(name, &lost, facts, fence);
        self.lost = Some(lost);
    }

    /// The pods that leave once the node is fenced.
    fn released(&self) -> impl Iterator<Item = &Placed> {
        (self.pods.iter()).filter(|pod| is_released(pod, self.facts.declared_off))
    }

    /// Records an event if the phase has changed.
    fn announce(&self, own: &Controller, before: Option<&Lost>) {
        let Some(node) = self.node.as_deref() else {
            return;
        };
        let record = |kind, reason, message: &str| own.events.record(node, kind, reason, message);
        let Some(lost) = &self.lost else {
            if before.is_some() {
                record("Normal", "NodeRejoined", "it is back, and accepts pods");
            }
            return;
        };
        if before.is_none_or(|before| before.since != lost.since) {
            record("Warning", "NodeLost", &format!("lost: {}", lost.reason));
        }
        match lost.phase {
            phase if before.is_some_and(|before| before.phase == phase) => {}
            Phase::Fenced => record(
                "Warning",
                "NodeFenced",
                "fenced, so its pods with state move",
            ),
            Phase::Rejoining => {
                record("Normal", "FenceLifted", "its old pods and mount have ended")
            }
            Phase::Lost | Phase::Fencing => {}
        }
    }

    async fn act(&self, own: &Controller) -> Result<()> {
        let phase = self.lost.as_ref().map(|lost| lost.phase);
        let is_fenced = phase == Some(Phase::Fenced);
        let is_lost = phase.is_some() && self.facts.loss.is_some();
        let leaves = |pod: &&Placed| match pod.leaves {
            _ if is_fenced => is_released(pod, self.facts.declared_off),
            Leaves::Never => false,
            _ if is_lost => pod.leaves == Leaves::AtOnce,
            _ => self.report.paused && pod.uses_shared,
        };
        let leaving: Vec<&Placed> = self.pods.iter().filter(leaves).collect();
        // First the requests that users wait for. One that fails must not keep the others back.
        let unready = match is_lost {
            true => pods::mark_unready(own, &self.pods).await,
            false => Ok(()),
        };
        let is_unready = self.node.as_deref().is_some_and(nodes::is_unready);
        let held = match is_unready || phase.is_some() {
            true => pods::hold(own, self.pods.iter().filter(|pod| !leaves(pod))).await,
            false => Ok(()),
        };
        let marks = Marks {
            unavailable: match phase {
                Some(_) => Some("lost"),
                None => self.report.paused.then_some("migration"),
            },
            // The taint would also release the volumes of other drivers, and delete a pod that is not held.
            out_of_service: is_fenced && !self.facts.has_foreign_volumes && held.is_ok(),
            has_returned: (self.lost.as_ref())
                .is_some_and(|lost| lost.phase == Phase::Rejoining && lost.declared),
        };
        if let Some(node) = &self.node {
            nodes::mark(&own.client, node, &marks).await?;
            if is_fenced && is_lost && !marks.out_of_service {
                nodes::release_volumes(own, node).await?;
            }
            if leaving.iter().any(|pod| pod.tolerates_all) {
                nodes::occupy(own, &self.member.name).await?;
            }
        }
        pods::delete(own, &leaving, is_fenced)
            .await
            .and(unready)
            .and(held)
    }
}

fn is_released(pod: &Placed, declared_off: bool) -> bool {
    match pod.leaves {
        Leaves::Never => false,
        Leaves::AfterOperator => declared_off,
        Leaves::AtOnce | Leaves::WithMount | Leaves::AfterFence => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulation::{Resource, client, in_empty_cluster, world};

    const EARLIER: &str = "1970-01-01T00:00:01Z";
    const NOW: &str = "1970-01-01T00:01:00Z";

    /// Decides for k1, which reports a second address and has a pod of each kind.
    fn decide(before: Lost, facts: Facts, migrated: bool) -> Option<Lost> {
        let config = Config::example("k2");
        let kinds = [Leaves::Never, Leaves::AfterFence, Leaves::AfterOperator];
        let mut round = Round {
            member: config.nodes.iter().next().unwrap(),
            node: None,
            report: Report {
                addresses: ["10.1.0.11".parse().unwrap()].into(),
                migrated,
                ..Report::default()
            },
            facts,
            pods: kinds.map(Placed::example).into(),
            lost: Some(before),
        };
        round.decide(&config, NOW.parse().unwrap());
        round.lost
    }

    fn earlier(phase: Phase) -> Lost {
        Lost {
            since: EARLIER.into(),
            phase,
            pods: ["deleted".into()].into(),
            ..Lost::default()
        }
    }

    fn silent(enforced_by: &[&str]) -> Facts {
        Facts {
            loss: Some("silent".into()),
            needs_fence: true,
            enforced_by: enforced_by.iter().map(ToString::to_string).collect(),
            ..Facts::default()
        }
    }

    #[test]
    fn a_new_fence_has_all_addresses_and_releases_no_pod() {
        let lost = decide(Lost::default(), silent(&[]), false).unwrap();
        assert_eq!(
            (lost.phase, &*lost.since, &*lost.reason),
            (Phase::Fencing, NOW, "silent")
        );
        let addresses = Vec::from_iter(lost.addresses.iter().map(ToString::to_string));
        assert_eq!(addresses, ["10.1.0.11", "10.99.0.11"]);
        assert!(lost.blocks_pods && lost.pods.is_empty());
    }

    #[test]
    fn a_confirmed_fence_keeps_its_id_and_adds_the_pods_that_it_covers() {
        let lost = decide(earlier(Phase::Fencing), silent(&["k2", "k3"]), false).unwrap();
        assert_eq!((lost.phase, &*lost.since), (Phase::Fenced, EARLIER));
        assert_eq!(Vec::from_iter(&lost.pods), ["AfterFence", "deleted"]);
        assert!(!lost.blocks_pods);
    }

    #[test]
    fn only_the_operator_releases_pods_of_another_storage() {
        for declared_off in [false, true] {
            let facts = Facts {
                declared_off,
                has_foreign_volumes: true,
                ..silent(&["k2", "k3"])
            };
            let lost = decide(earlier(Phase::Fencing), facts, false).unwrap();
            assert_eq!(lost.pods.contains("AfterOperator"), declared_off);
            assert_eq!(lost.blocks_pods, !declared_off);
        }
    }

    #[test]
    fn a_brick_is_avoided_until_its_node_enforces_its_own_fence() {
        let avoids = |servers| {
            decide(earlier(Phase::Fenced), silent(servers), false)
                .unwrap()
                .avoid
        };
        assert!(avoids(&["k2", "k3"]));
        assert!(!avoids(&["k1", "k2", "k3"]));
    }

    #[test]
    fn the_fence_of_the_old_storage_proves_nothing_after_a_migration() {
        let lost = decide(earlier(Phase::Fencing), silent(&["k2", "k3"]), true).unwrap();
        assert_eq!(lost.phase, Phase::Fencing);
    }

    #[test]
    fn an_address_that_a_pod_of_another_node_has_is_no_longer_rejected() {
        in_empty_cluster(async {
            let pod = serde_json::json!({
                "metadata": { "name": "moved" },
                "spec": { "nodeName": "k3" },
                "status": { "podIP": "10.244.0.5" },
            });
            world(|world| world.objects.create(Resource::Pods, pod)).unwrap();
            let (client, _process) = client(1);
            let own = Controller::new(Box::leak(Box::new(Config::example("k2"))), client);
            let [moved, other] = ["10.244.0.5", "10.244.0.6"].map(|it| it.parse().unwrap());
            let lost = Lost {
                pod_addresses: [moved, other].into(),
                ..Lost::default()
            };
            let mut lost = BTreeMap::from([("k1".into(), lost)]);
            for _ in 0..3 {
                forget_moved_addresses(&own, &mut lost).await;
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            assert_eq!(lost["k1"].pod_addresses, [other].into());
        });
    }

    #[test]
    fn a_second_loss_needs_a_new_fence() {
        let lost = decide(earlier(Phase::Rejoining), silent(&["k2", "k3"]), false).unwrap();
        assert_eq!((lost.phase, &*lost.since), (Phase::Lost, NOW));
        assert!(lost.pods.is_empty());
    }

    #[test]
    fn the_operators_old_taint_does_not_fence_a_node_again() {
        let before = Lost {
            declared: true,
            ..earlier(Phase::Rejoining)
        };
        let facts = |declared_off| Facts {
            declared_off,
            works: true,
            ..Facts::default()
        };
        let lost = decide(before.clone(), facts(true), false).unwrap();
        assert_eq!(lost.phase, Phase::Rejoining);
        assert_eq!(decide(before, facts(false), false), None);
    }
}
