//! Checks of the control planes: the API, etcd, their programs, certificates and snapshots.

use crate::config::Config;
use crate::config::layout::{self, PORT};
use crate::config::paths::KEY;
use crate::config::version::Version;
use crate::facts::answers::ControlPlane;
use crate::facts::parts::{PARTS, Parts};
use crate::facts::snapshot_age::{self, DAY_S};
use crate::facts::state::State;
use crate::facts::{etcd, expiry};
use crate::steps::components::{component_repair, failover};
use crate::steps::keys::{certificates, serving};
use crate::steps::recovery::repair;
use arcus_kubernetes::checks::succeeded;
use arcus_kubernetes::pods;
use arcus_sdk::prelude::*;
use arcus_sdk::{Finding, timer};

probes! {
    pub struct Facts(cluster: &Cluster<Config>, node: &Node) {
        api: Observed<Output> = probe::query("api", [layout::own_api(node).as_str()]),
        etcd: Observed<Output> = probe::query("etcd-health", []),
        renewal: Observed<Option<ServiceFact>> = probe::service("arcus-certificates.service"),
        timer: timer::Installed = timer::Installed::ask(
            &certificates::timer(cluster),
            node,
            &Vec::from_iter([certificates::program()].into_iter().chain(serving::program(cluster))),
        ),
    }
}

/// `starts`: seconds that the API and etcd still have to start.
pub fn check_health(node: &Node, facts: &Facts, starts: Option<u32>, checks: &mut Checks) {
    checks.on(node, "api").evaluate(&facts.api, |it| {
        succeeded(it, format!("ready on port {PORT}")).pending_for(starts)
    });
    (checks.on(node, "etcd")).evaluate(&facts.etcd, |it| etcd_health(it).pending_for(starts));
    if facts.etcd.is_known_and(etcd::is_healthy) {
        checks.asset(node, "etcd", AssetKind::Member);
    }
}

pub fn etcd_health(answer: &Output) -> Finding {
    match etcd::is_healthy(answer) {
        true => passed("healthy"),
        false => failed(format!("not healthy: {}", etcd::reason(answer))),
    }
}

/// Checks the certificates, their renewal, and the key that encrypts Secrets.
pub fn check_keys(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    node: &Node,
    facts: &Facts,
    checks: &mut Checks,
) {
    let plane = state.plane(node);
    (checks.on(node, "certificates")).evaluate(&plane.certificates, validity);
    certificates::timer(cluster).check(checks, node, "renewal", &facts.timer);
    (checks.on(node, "renewal-run")).evaluate(&facts.renewal, |it| match it {
        Some(service) if service.failed => failed("it has failed, so nothing is renewed"),
        _ => passed("no failure"),
    });
    if state.exists() && state.encrypts() {
        let of_leader = &state.plane(state.leader).key;
        (checks.on(node, "encryption")).evaluate(&plane.key, |key| match (key, of_leader) {
            _ if state.lacks_encryption() => failed("Secrets are in clear in etcd")
                .help("run `arcus apply`, which encrypts them"),
            (None, _) => failed(format!("{KEY} is missing, so the API cannot start again"))
                .help("run `arcus apply`, which copies it from another control plane"),
            (Some(key), Known(Some(other))) if other.sha256 != key.sha256 => {
                failed(format!("{KEY} differs from that on {}", state.leader.name))
            }
            (Some(_), _) => passed("Secrets are encrypted in etcd"),
        });
    }
}

pub fn validity(certificates: &Output) -> Finding {
    let days = expiry::days_left(certificates);
    arcus_kubernetes::checks::certificates(days, "`arcus apply` renews them")
}

/// The snapshot and the certificates, for `arcus report`.
pub fn add_assets(plane: &ControlPlane, node: &Node, checks: &mut Checks) {
    let (now, saved) = (plane.snapshot.known().map(snapshot_age::times)).unwrap_or_default();
    if let Some(saved) = saved {
        checks.asset(node, "etcd", AssetKind::Snapshot(saved));
    }
    if let (Some(now), Some(days)) = (now, plane.certificates.known().and_then(expiry::days_left)) {
        let expires = now + u64::from(days) * DAY_S;
        checks.asset(node, "Kubernetes", AssetKind::Certificate(expires));
    }
}

pub fn version(installed: Version, config: &Config) -> Finding {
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
    let (plane, report) = (state.plane(node), state.report(node));
    let parts = Parts::seen(&plane.parts);
    let faults = component_repair::faults(&parts, &PARTS);
    let finding = match (report.second_manifest(), faults) {
        (_, Some(it)) if it.contains("unknown flag") || it.contains("is missing") => failed(it),
        (_, Some(faults)) => pending(pods::START_S, faults),
        (Some(path), None) => failed(format!(
            "{path} is a second manifest, which the kubelet can run instead of the right one"
        ))
        .help(format!("move {path} on {} to another folder", node.name)),
        (None, None) => passed("all run"),
    };
    let finding = if repair::is_damaged(state, node) {
        finding.help(
            "run `arcus repair`, which removes the damaged member of etcd, then `arcus apply`",
        )
    } else if !component_repair::broken(&parts).is_empty() {
        finding.help("run `arcus apply`, which writes the manifest again")
    } else {
        finding
    };
    checks.on(node, "parts").evaluate(&plane.parts, |_| finding);
    if let Some(used) = parts.etcd_use() {
        let advice = "at which it refuses all changes; `arcus repair` frees space";
        (checks.on(node, "etcd-space")).is(match used < repair::NEARLY_FULL {
            true => passed(format!("{used:.0} % of its limit")),
            false => warned(format!("{used:.0} % of its limit, {advice}")),
        });
    }
    if let Some(election) = &plane.election {
        let slow = "the controller manager or the scheduler elects slowly; run `arcus apply`";
        (checks.on(node, "election")).evaluate(&election.arguments, |it| {
            match failover::has_arguments(it) {
                true => passed("a new leader after 8 s"),
                false => failed(slow),
            }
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
pub fn check_snapshot(cluster: &Cluster<Config>, state: &State<'_>, checks: &mut Checks) {
    let planes = layout::control_planes(cluster).into_iter();
    let ages = Vec::from_iter(planes.map(|it| &state.plane(it).snapshot));
    let check = checks.of_cluster("snapshot");
    let newest = ages
        .iter()
        .filter_map(|age| snapshot_age::days(age.known()?))
        .min();
    match (newest, ages.iter().find(|age| age.known().is_none())) {
        (Some(days), _) if days < snapshot_age::OLD_SNAPSHOT_DAYS => {
            check.passed(format!("{days} days old"));
        }
        (_, Some(Unknown(problem))) => check.unanswered(problem),
        (Some(days), _) => {
            check.warned(format!("{days} days old; `arcus apply` saves a new one"));
        }
        (None, _) => check.warned("none; `arcus apply` saves one"),
    }
}
