//! Checks of the control planes: the API, etcd, their programs, certificates and snapshots.

use crate::config::paths::KEY;
use crate::config::version::Version;
use crate::config::{Config, layout};
use crate::facts::node_report::{NodeReport, PARTS};
use crate::facts::state::State;
use crate::facts::{etcd, snapshot_age};
use crate::steps::components::{component_repair, failover};
use crate::steps::keys::{certificates, serving};
use crate::steps::recovery::repair;
use arcus_sdk::prelude::*;

pub fn version(installed: Version, config: &Config) -> arcus_sdk::Finding {
    if !config.accepts(installed) {
        failed(format!(
            "{installed}, not {}; `arcus apply` upgrades it",
            config.version
        ))
    } else if installed.minor == 34 && installed.patch < 2 {
        warned(format!(
            "Kubernetes {installed}, whose etcd cannot restore a snapshot; `arcus repair` must download the image etcd:3.6.5-0 for that"
        ))
    } else {
        passed(format!("Kubernetes {installed}"))
    }
}

/// Checks the programs of a control plane. They end and start again whenever they lose the API or an election.
pub fn check_programs(state: &State<'_>, node: &Node, checks: &mut Checks) {
    let report = state.report(node);
    checks.on(node, "parts").evaluate(state.parts(node), |output| match (report.second_manifest(), component_repair::faults(&NodeReport::of(output), &PARTS)) {
        (_, Some(faults)) if faults.contains("unknown flag") || faults.contains("is missing") => failed(faults),
        (_, Some(faults)) => pending(arcus_kubernetes::pods::START_S, faults),
        (Some(path), None) => failed(format!("{path} is a second manifest, which the kubelet can run instead of the right one")),
        (None, None) => passed("all run"),
    });
    if let Some(used) = NodeReport::seen(state.parts(node)).etcd_use() {
        checks.on(node, "etcd-space").is(match used < repair::NEARLY_FULL {
            true => passed(format!("{used:.0} % of its limit")),
            false => warned(format!("{used:.0} % of its limit, at which it refuses all changes; `arcus repair` frees space")),
        });
    }
}

/// All control planes vote, and no other machine does.
pub fn check_members(cluster: &Cluster<Config>, state: &State<'_>, checks: &mut Checks) {
    let planes = layout::control_planes(cluster);
    checks
        .of_cluster("etcd-members")
        .evaluate(&state.etcd, |members| {
            let votes =
                |node: &&&Node| etcd::find(members, &node.address).is_some_and(etcd::Member::votes);
            let missing: Vec<&str> = planes
                .iter()
                .filter(|node| !votes(node))
                .map(|node| node.name.as_str())
                .collect();
            let tolerated = members.len().saturating_sub(1) / 2;
            match missing.is_empty() {
                true => passed(format!(
                    "{} members; {tolerated} of them may fail",
                    members.len()
                )),
                false => failed(format!("{} is no voting member", missing.join(", "))),
            }
        });
}

/// The newest snapshot of all control planes.
pub fn check_snapshot(ages: Vec<&Observed<Output>>, checks: &mut Checks) {
    let check = checks.of_cluster("snapshot");
    let newest = ages
        .iter()
        .filter_map(|age| snapshot_age::days(age.known()?))
        .min();
    match (newest, ages.iter().find(|age| age.known().is_none())) {
        (Some(days), _) if days < snapshot_age::OLD_SNAPSHOT_DAYS => {
            check.passed(format!("{days} days old"))
        }
        (_, Some(Unknown(problem))) => check.unanswered(problem),
        (Some(days), _) => {
            check.warned(format!("{days} days old; `arcus apply` saves a new one"));
        }
        (None, _) => check.warned("none; `arcus apply` saves one"),
    }
}

/// Adds the check `encryption`.
pub fn check_encryption(cluster: &Cluster<Config>, state: &State<'_>, checks: &mut Checks) {
    let first = state.key(state.leader).known().and_then(Option::as_ref);
    for node in layout::control_planes(cluster)
        .into_iter()
        .filter(|_| state.exists() && state.encrypts())
    {
        checks
            .on(node, "encryption")
            .evaluate(state.key(node), |key| match key {
                None => failed(format!("{KEY} is missing, so the API cannot start again")),
                Some(key) if first.is_some_and(|first| first.sha256 != key.sha256) => {
                    failed(format!("{KEY} differs from that on {}", state.leader.name))
                }
                Some(_) => passed("Secrets are encrypted in etcd"),
            });
    }
}

/// Adds the checks `renewal` and `renewal-run`.
pub fn check_renewal(cluster: &Cluster<Config>, checks: &mut Checks) {
    let nodes = layout::control_planes(cluster);
    let service = probe::service("arcus-certificates.service");
    let services = cluster.ask_each(nodes.iter().copied(), service);
    for node in nodes {
        (checks.on(node, "renewal-run")).evaluate(services.of(node), |it| match it {
            Some(service) if service.failed => failed("it has failed, so nothing is renewed"),
            _ => passed("no failure"),
        });
    }
    let programs = Vec::from_iter(
        [certificates::program()]
            .into_iter()
            .chain(serving::program(cluster)),
    );
    certificates::timer(cluster).verify(cluster, "renewal", &programs, checks);
}

/// Checks the settings that an upgrade or an edit by hand can lose.
pub fn check_failover(cluster: &Cluster<Config>, state: &State<'_>, checks: &mut Checks) {
    let planes = layout::control_planes(cluster);
    let mut batch = cluster.batch();
    let manifests = batch.each(planes.iter().copied(), probe::query("election", []));
    let addons = failover::ADDONS.map(|(kind, name)| probe::query("environment", [kind, name]));
    let addons = batch.one(state.leader, addons.to_vec());
    let mut got = batch.send();
    let (manifests, addons) = (got.take(manifests), got.take(addons));
    for node in planes {
        (checks.on(node, "election")).evaluate(manifests.of(node), |found| {
            match failover::has_arguments(found) {
                true => passed("a new leader after 8 s"),
                false => failed(
                    "the controller manager or the scheduler elects slowly; run `arcus apply`",
                ),
            }
        });
    }
    let addons: Observed<Vec<&Output>> = addons.iter().map(Observed::as_ref).collect();
    checks.of_cluster("timeouts").evaluate(&addons, |found| {
        let mut each = failover::ADDONS.iter().zip(found);
        match each.try_for_each(|((_, name), found)| failover::timeouts(name, found)) {
            Ok(()) => passed("short"),
            Err(why) => failed(format!("{why}; run `arcus apply`")),
        }
    });
}
