//! Checks the cluster: its nodes, etcd, the API on each control plane and at its address, certificates and snapshots.

pub mod drills;
pub mod pending;
pub mod preflight;

use crate::config::layout::{self, Endpoint, PORT};
use crate::config::version::Version;
use crate::config::{Config, paths};
use crate::facts::etcd;
use crate::facts::node_report::{NodeReport, PARTS};
use crate::facts::state::State;
use crate::steps::addons::{metrics, system_pods};
use crate::steps::components::{component_repair, failover, hardening, settings};
use crate::steps::keys::certificates::{self, days_left};
use crate::steps::keys::{encryption, serving};
use crate::steps::machine::{self, CONTAINERD_UNIT, KUBELET_UNIT, shutdown};
use crate::steps::recovery::repair;
use arcus_kubernetes::checks::{API_START_S, check_ready, reached, runs, succeeded, unlisted};
use arcus_kubernetes::{api, machines, test_pod};
use arcus_sdk::prelude::*;
use arcus_sdk::startup_time_left;

const DAY_S: u64 = 86_400;
/// A snapshot that is older, in days, gives a warning.
const OLD_SNAPSHOT_DAYS: u64 = 30;

type Units = (
    Observed<Option<ServiceFact>>,
    Observed<Option<ServiceFact>>,
    Observed<Reachability>,
);

/// Runs all checks.
pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
    let endpoint = Endpoint::of(cluster)?;
    let state = State::look(cluster, endpoint);
    // First, so that the pods start while other plugins wait, too.
    check_test_pods(cluster, &state, checks);
    let (planes, all) = (layout::control_planes(cluster), layout::all(cluster));
    let mut batch = cluster.batch();
    let units = batch.each_of(all.iter().map(|node| {
        let containerd = machine::containerd_files(&state.machine(node).facts);
        let probes = (
            probe::service_with(CONTAINERD_UNIT, containerd),
            probe::service_with(KUBELET_UNIT, machine::kubelet_files(cluster)),
            probe::reach(endpoint.address, PORT),
        );
        (*node, probes)
    }));
    let images = batch.each(
        all.iter().copied().filter(|_| cluster.config.image_bundle),
        probe::service_with(machine::IMAGES_UNIT, [paths::IMAGES]),
    );
    let own = batch.each_of(planes.iter().map(|node| {
        let api = layout::own_api(node);
        let probes = (
            probe::query("api", [api.as_str()]),
            probe::query("etcd-health", []),
        );
        (*node, probes)
    }));
    let swap = batch.each(all.iter().copied(), probe::service("swap.target"));
    let mut got = batch.send();
    let swap = got.take(swap);
    let (units, images, own) = (got.take(units), got.take(images), got.take(own));

    machines::verify(cluster, &all, "run `arcus apply`", checks);
    encryption::verify(cluster, &state, checks);
    certificates::verify_timers(cluster, checks);
    let starts = |node: &Node| startup_time_left(&units.of(node).1, API_START_S);
    let any_starts = planes.iter().filter_map(|node| starts(node)).max();
    for node in &all {
        check_node(&state, node, units.of(node), any_starts, checks);
        check_signs(cluster, &state, node, checks);
        if let Some(unit) = state.signs(node).first("bundle") {
            checks.on(node, "bundle").is(match unit {
                "active" => passed("the node serves them"),
                other => failed(format!("arcus-bundle.socket is {other}")),
            });
        }
        checks.on(node, "swap").evaluate(swap.of(node), |target| {
            state
                .machine(node)
                .facts
                .swap(&state.signs(node), target.as_ref())
        });
        if let Some(unit) = images.get(&node.name) {
            checks
                .on(node, "images")
                .evaluate(unit, |unit| runs(machine::IMAGES_UNIT, unit.as_ref()));
        }
    }
    for node in &planes {
        let (answer, health) = own.of(node);
        check_parts(&state, node, checks);
        checks.on(node, "api").evaluate(answer, |answer| {
            succeeded(answer, format!("ready on port {PORT}")).pending_for(starts(node))
        });
        checks
            .on(node, "etcd")
            .evaluate(health, |health| match etcd::is_healthy(health) {
                true => passed("healthy"),
                false => failed(format!("not healthy: {}", etcd::reason(health)))
                    .pending_for(starts(node)),
            });
        checks
            .on(node, "certificates")
            .evaluate(state.certificates(node), |output| {
                arcus_kubernetes::checks::certificates(
                    days_left(output),
                    "`arcus apply` renews them",
                )
            });
        if health.is_known_and(etcd::is_healthy) {
            checks.asset(node, "etcd", AssetKind::Member);
        }
        let snapshot = state.snapshot(node).known();
        let (now, saved) = snapshot.map(times).unwrap_or_default();
        if let Some(saved) = saved {
            checks.asset(node, "etcd", AssetKind::Snapshot(saved));
        }
        let days = state.certificates(node).known().and_then(days_left);
        if let (Some(now), Some(days)) = (now, days) {
            let expires = now + u64::from(days) * DAY_S;
            checks.asset(node, "Kubernetes", AssetKind::Certificate(expires));
        }
    }
    checks
        .of_cluster("version")
        .evaluate(&state.installed, |installed| {
            version(installed.version, &cluster.config)
        });
    check_members(cluster, &state, checks);
    serving::verify(cluster, checks);
    hardening::verify(cluster, checks);
    metrics::verify(cluster, &state, checks);
    shutdown::verify(cluster, &all, checks);
    system_pods::verify(cluster, &state, checks);
    arcus_sdk::files::verify(cluster, checks, all.iter().copied(), |node| {
        let mut files = machine::kubelet_files(cluster);
        let containerd = machine::containerd_files(&state.machine(node).facts);
        files.extend(
            containerd
                .into_iter()
                .find(|path| *path == paths::CONTAINERD),
        );
        files.extend(cluster.config.image_bundle.then_some(paths::IMAGES));
        files
    });
    let (parameters, modules) = machine::Facts::kernel();
    arcus_sdk::kernel::verify(cluster, checks, all.iter().copied(), &parameters, &modules);
    if cluster.fast_failover {
        failover::verify(cluster, &state, checks);
    }
    checks
        .of_cluster("unlisted")
        .evaluate(&state.listed, |nodes| unlisted(cluster, nodes));
    let ages = planes.iter().map(|node| state.snapshot(node));
    check_snapshot(ages.collect(), checks);
    Ok(())
}

fn version(installed: Version, config: &Config) -> arcus_sdk::Finding {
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

/// `starts`: seconds that control planes still have to start.
fn check_node(
    state: &State<'_>,
    node: &Node,
    units: &Units,
    starts: Option<u32>,
    checks: &mut Checks,
) {
    let (containerd, kubelet, answer) = units;
    for (id, unit, service) in [
        ("containerd", CONTAINERD_UNIT, containerd),
        ("kubelet", KUBELET_UNIT, kubelet),
    ] {
        checks
            .on(node, id)
            .evaluate(service, |service| runs(unit, service.as_ref()));
    }
    let address = state.endpoint.address;
    checks.on(node, "api-reached").evaluate(answer, |answer| {
        reached(address, PORT, *answer).pending_for(starts)
    });
    if let Some(listed) = state
        .listed
        .known()
        .and_then(|nodes| api::find(nodes, &node.name))
    {
        let version = AssetKind::Software(listed.version.clone());
        checks.asset(node, "Kubernetes", version);
    }
    check_ready(&state.listed, node, kubelet, checks);
}

/// Checks what no service and no condition of the node shows.
fn check_signs(cluster: &Cluster<Config>, state: &State<'_>, node: &Node, checks: &mut Checks) {
    let (seen, signs) = (&state.machine(node).signs, state.signs(node));
    checks
        .on(node, "resolver")
        .evaluate(seen, preflight::resolver);
    checks
        .on(node, "service-rules")
        .evaluate(seen, |_| match signs.lacks_rules() {
            true => failed("the table nat was flushed, so Services do not work here"),
            false => passed("none is missing"),
        });
    checks.on(node, "settings").evaluate(
        &state.machine(node).settings,
        |_| match settings::differ(&cluster.config, state, node) {
            true => failed("the cluster file has settings that this node does not have yet"),
            false => passed("applied"),
        },
    );
    match signs.expiry() {
        Some((day, true)) => checks
            .on(node, "kubelet-certificate")
            .failed(format!("expired on {day}")),
        Some((day, false)) => checks
            .on(node, "kubelet-certificate")
            .passed(format!("valid until {day}")),
        None => {}
    }
    if state.answers(node) && state.installed.known().is_some() {
        checks
            .on(node, "kubelet-version")
            .is(match component_repair::newer_kubelet(state, node) {
                Some(version) => failed(format!("{version}, which is newer than the API")),
                None => passed("not newer than the API"),
            });
    }
}

/// Checks the programs of a control plane. They end and start again whenever they lose the API or an election.
fn check_parts(state: &State<'_>, node: &Node, checks: &mut Checks) {
    let signs = state.signs(node);
    checks.on(node, "parts").evaluate(state.parts(node), |output| match (signs.second_manifest(), component_repair::faults(&NodeReport::of(output), &PARTS)) {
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

fn check_test_pods(cluster: &Cluster<Config>, state: &State<'_>, checks: &mut Checks) {
    let (Known(listed), Known(installed)) = (&state.listed, &state.installed) else {
        return;
    };
    let (repository, pause) = (
        &cluster.config.image_repository(),
        installed.version.pause(),
    );
    let image = state.machine(state.leader).facts.pause_image();
    let test = test_pod::Test {
        leader: state.leader,
        listed,
        image: &image.unwrap_or_else(|| format!("{repository}/pause:{pause}")),
        has_names: component_repair::has_addon(state, "coredns"),
    };
    test.verify(cluster, |node| state.answers(node), checks);
}

/// All control planes vote, and no other machine does.
fn check_members(cluster: &Cluster<Config>, state: &State<'_>, checks: &mut Checks) {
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

/// The node's time, and that of its snapshot of etcd, in seconds since 1970.
fn times(output: &Output) -> (Option<u64>, Option<u64>) {
    let text = output.text();
    let mut times = text
        .lines()
        .filter_map(|line| line.trim().parse::<u64>().ok());
    (times.next(), times.next())
}

/// The age in days of the snapshot with these [`times`].
fn days(output: &Output) -> Option<u64> {
    let (now, saved) = times(output);
    Some(now?.saturating_sub(saved?) / DAY_S)
}

/// Whether a control plane has no snapshot of etcd, or only an old one.
pub fn lacks_snapshot(output: &Output) -> bool {
    days(output).is_none_or(|days| days >= OLD_SNAPSHOT_DAYS)
}

/// The newest snapshot of all control planes.
fn check_snapshot(ages: Vec<&Observed<Output>>, checks: &mut Checks) {
    let check = checks.of_cluster("snapshot");
    let newest = ages.iter().filter_map(|age| days(age.known()?)).min();
    match (newest, ages.iter().find(|age| age.known().is_none())) {
        (Some(days), _) if days < OLD_SNAPSHOT_DAYS => check.passed(format!("{days} days old")),
        (_, Some(Unknown(problem))) => check.unanswered(problem),
        (Some(days), _) => {
            check.warned(format!("{days} days old; `arcus apply` saves a new one"));
        }
        (None, _) => check.warned("none; `arcus apply` saves one"),
    }
}
