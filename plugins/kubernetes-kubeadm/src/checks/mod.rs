//! Checks the cluster: its nodes, etcd, the API on each control plane and at its address, certificates and snapshots.

pub mod addons;
pub mod benchmark;
pub mod control_plane;
pub mod drills;
pub mod nodes;
pub mod packages;
pub mod pending;
pub mod preflight;

use crate::config::layout::{self, Endpoint, PORT};
use crate::config::names::{CONTAINERD_UNIT, IMAGES_UNIT, KUBELET_UNIT};
use crate::config::{Config, paths};
use crate::facts::etcd;
use crate::facts::expiry::days_left;
use crate::facts::snapshot_age::{self, DAY_S};
use crate::facts::state::State;
use crate::facts::system::SystemFacts;
use crate::steps::machine::{containerd, programs};
use arcus_kubernetes::checks::{API_START_S, runs, succeeded, unlisted};
use arcus_kubernetes::machines;
use arcus_sdk::prelude::*;
use arcus_sdk::startup_time_left;

/// Runs all checks.
pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
    let endpoint = Endpoint::of(cluster)?;
    let state = State::look(cluster, endpoint);
    // First, so that the pods start while other plugins wait, too.
    nodes::check_test_pods(cluster, &state, checks);
    let (planes, all) = (layout::control_planes(cluster), layout::all(cluster));
    let mut batch = cluster.batch();
    let units = batch.each_of(all.iter().map(|node| {
        let containerd = containerd::files(&state.machine(node).system);
        let probes = (
            probe::service_with(CONTAINERD_UNIT, containerd),
            probe::service_with(KUBELET_UNIT, programs::kubelet_files(cluster)),
            probe::reach(endpoint.address, PORT),
        );
        (*node, probes)
    }));
    let images = batch.each(
        all.iter().copied().filter(|_| cluster.config.image_bundle),
        probe::service_with(IMAGES_UNIT, [paths::IMAGES]),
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
    control_plane::check_encryption(cluster, &state, checks);
    control_plane::check_renewal(cluster, checks);
    let starts = |node: &Node| startup_time_left(&units.of(node).1, API_START_S);
    let any_starts = planes.iter().filter_map(|node| starts(node)).max();
    for node in &all {
        nodes::check_node(&state, node, units.of(node), any_starts, checks);
        nodes::check_report(cluster, &state, node, checks);
        if let Some(unit) = state.report(node).first("bundle") {
            checks.on(node, "bundle").is(match unit {
                "active" => passed("the node serves them"),
                other => failed(format!("arcus-bundle.socket is {other}")),
            });
        }
        checks.on(node, "swap").evaluate(swap.of(node), |target| {
            state
                .machine(node)
                .system
                .swap(&state.report(node), target.as_ref())
        });
        if let Some(unit) = images.get(&node.name) {
            checks
                .on(node, "images")
                .evaluate(unit, |unit| runs(IMAGES_UNIT, unit.as_ref()));
        }
    }
    for node in &planes {
        let (answer, health) = own.of(node);
        control_plane::check_programs(&state, node, checks);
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
        let (now, saved) = snapshot.map(snapshot_age::times).unwrap_or_default();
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
            control_plane::version(installed.version, &cluster.config)
        });
    control_plane::check_members(cluster, &state, checks);
    nodes::check_serving_certificates(cluster, checks);
    benchmark::verify(cluster, checks);
    addons::check_metrics(cluster, &state, checks);
    nodes::check_end_pods(cluster, &all, checks);
    addons::check_system_pods(cluster, &state, checks);
    arcus_sdk::files::verify(cluster, checks, all.iter().copied(), |node| {
        let mut files = programs::kubelet_files(cluster);
        let containerd = containerd::files(&state.machine(node).system);
        files.extend(
            containerd
                .into_iter()
                .find(|path| *path == paths::CONTAINERD),
        );
        files.extend(cluster.config.image_bundle.then_some(paths::IMAGES));
        files
    });
    let (parameters, modules) = SystemFacts::kernel();
    arcus_sdk::kernel::verify(cluster, checks, all.iter().copied(), &parameters, &modules);
    if cluster.fast_failover {
        control_plane::check_failover(cluster, &state, checks);
    }
    checks
        .of_cluster("unlisted")
        .evaluate(&state.listed, |nodes| unlisted(cluster, nodes));
    let ages = planes.iter().map(|node| state.snapshot(node));
    control_plane::check_snapshot(ages.collect(), checks);
    Ok(())
}
