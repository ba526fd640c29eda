//! Checks of each node: its services, files, settings and certificates.

use super::preflight;
use crate::config::Config;
use crate::config::layout::PORT;
use crate::config::names::{CONTAINERD_UNIT, END_PODS_UNIT, KUBELET_UNIT};
use crate::facts::applied;
use crate::facts::state::State;
use crate::steps::components::component_repair;
use crate::steps::keys::serving;
use arcus_kubernetes::checks::{check_ready, reached, runs};
use arcus_kubernetes::{api, test_pod};
use arcus_sdk::prelude::*;

type Units = (
    Observed<Option<ServiceFact>>,
    Observed<Option<ServiceFact>>,
    Observed<Reachability>,
);

/// `starts`: seconds that control planes still have to start.
pub fn check_node(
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
pub fn check_report(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    node: &Node,
    checks: &mut Checks,
) {
    let (seen, report) = (&state.machine(node).report, state.report(node));
    checks
        .on(node, "resolver")
        .evaluate(seen, preflight::resolver);
    checks
        .on(node, "service-rules")
        .evaluate(seen, |_| match report.lacks_rules() {
            true => failed("the table nat was flushed, so Services do not work here"),
            false => passed("none is missing"),
        });
    checks
        .on(node, "settings")
        .evaluate(&state.machine(node).settings, |_| {
            match applied::differ(&cluster.config, state, node) {
                true => failed("the cluster file has settings that this node does not have yet"),
                false => passed("applied"),
            }
        });
    match report.expiry() {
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

pub fn check_test_pods(cluster: &Cluster<Config>, state: &State<'_>, checks: &mut Checks) {
    let (Known(listed), Known(installed)) = (&state.listed, &state.installed) else {
        return;
    };
    let (repository, pause) = (
        &cluster.config.image_repository(),
        installed.version.pause(),
    );
    let image = state.machine(state.leader).system.pause_image();
    let test = test_pod::Test {
        leader: state.leader,
        listed,
        image: &image.unwrap_or_else(|| format!("{repository}/pause:{pause}")),
        has_names: component_repair::has_addon(state, "coredns"),
    };
    test.verify(cluster, |node| state.answers(node), checks);
}

/// Adds the check `end-pods`.
pub fn check_end_pods(cluster: &Cluster<Config>, nodes: &[&Node], checks: &mut Checks) {
    let seen = cluster.ask_each(nodes.iter().copied(), probe::service(END_PODS_UNIT));
    for node in nodes {
        (checks.on(node, "end-pods")).evaluate(seen.of(node), |unit| match unit {
            Some(unit) if unit.active && unit.enabled => {
                passed("before the storage and the network")
            }
            // At a boot, it waits for the shared directory.
            Some(unit) if unit.enabled => pending(120, format!("{END_PODS_UNIT} does not run")),
            _ => warned(format!(
                "{END_PODS_UNIT} is not enabled, so a reboot kills pods; run `arcus apply`"
            )),
        });
    }
}

/// Adds the check `serving-certificate`.
pub fn check_serving_certificates(cluster: &Cluster<Config>, checks: &mut Checks) {
    for (node, answer) in serving::connections(cluster) {
        (checks.on(node, "serving-certificate")).evaluate(&answer, |answer| {
            match serving::has_certificate(answer) {
                Ok(()) => passed("from the authority of the cluster"),
                Err(why) if serving::UNTRUSTED.contains(&answer.status) => failed(why),
                Err(why) => pending(arcus_kubernetes::pods::START_S, why),
            }
        });
    }
}
