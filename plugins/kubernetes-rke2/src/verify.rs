//! Checks the cluster: its nodes, etcd, the API on each server and at its address, certificates and snapshots.

use crate::certificates;
use crate::config::Config;
use crate::nodes::votes;
use crate::release::Release;
use crate::state::{State, unit};
use crate::{machine, paths, programs};
use arcus_kubernetes::api::{self, Listed};
use arcus_kubernetes::checks::{API_START_S, check_ready, reached, runs, succeeded, unlisted};
use arcus_kubernetes::layout::{self, Endpoint, PORT};
use arcus_kubernetes::{machines, test_pod};
use arcus_sdk::prelude::*;
use arcus_sdk::{Finding, startup_time_left};

/// Runs all checks.
pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
    let state = State::look(cluster, Endpoint::of(cluster)?);
    let release = Release::supported(&cluster.config.version)?;
    let (servers, all) = (layout::control_planes(cluster), layout::all(cluster));
    let mut batch = cluster.batch();
    let services = batch.each_of(all.iter().map(|node| {
        let files = machine::read_at_start(cluster, &state, node);
        let probes = (
            probe::service_with(unit(node), files),
            probe::reach(state.endpoint.address, PORT),
        );
        (*node, probes)
    }));
    let url = format!("https://{}/", state.endpoint.authority());
    let own = batch.each(
        servers.iter().copied(),
        (
            probe::query("ready", []),
            probe::query("ready-at", [url.as_str()]),
            probe::query("snapshots", []),
        ),
    );
    let mut got = batch.send();
    let (services, own) = (got.take(services), got.take(own));

    machines::verify(cluster, &all, "run `arcus apply`", checks);
    arcus_sdk::files::verify(cluster, checks, all.iter().copied(), |_| {
        vec![paths::SETTINGS]
    });
    let starts = |node: &Node| startup_time_left(&services.of(node).0, API_START_S);
    let any_starts = servers.iter().filter_map(|node| starts(node)).max();
    for node in &all {
        let (service, reach) = services.of(node);
        check_node(&state, node, service, checks);
        let address = state.endpoint.address;
        checks.on(node, "api-reached").evaluate(reach, |reach| {
            reached(address, PORT, *reach).pending_for(any_starts)
        });
    }
    for node in &servers {
        let (ready, at_address, snapshots) = own.of(node);
        checks.on(node, "api").evaluate(ready, |answer| {
            succeeded(answer, format!("ready on port {PORT}")).pending_for(starts(node))
        });
        checks
            .on(node, "api-address")
            .evaluate(at_address, |answer| {
                succeeded(answer, state.endpoint.address).pending_for(any_starts)
            });
        if let Some(newest) = snapshots.known().and_then(newest) {
            checks.asset(node, "etcd", AssetKind::Snapshot(newest));
        }
    }
    let listed = &state.listed;
    checks.of_cluster("etcd-members").evaluate(listed, |nodes| {
        members(&servers, nodes).pending_for(any_starts)
    });
    checks
        .of_cluster("version")
        .evaluate(listed, |nodes| same_release(release, nodes));
    checks
        .of_cluster("unlisted")
        .evaluate(listed, |nodes| unlisted(cluster, nodes));
    check_test_pods(cluster, &state, checks);
    check_snapshot(servers.iter().map(|node| &own.of(node).2).collect(), checks);
    Ok(())
}

fn check_node(
    state: &State<'_>,
    node: &Node,
    service: &Observed<Option<ServiceFact>>,
    checks: &mut Checks,
) {
    checks
        .on(node, "rke2")
        .evaluate(service, |service| runs(unit(node), service.as_ref()));
    let facts = &state.machine(node).facts;
    checks
        .on(node, "programs")
        .evaluate(&facts.os, |os| programs::finding(os, &facts.programs));
    let certificates = &state.machine(node).certificates;
    checks
        .on(node, "certificates")
        .evaluate(certificates, valid);
    let expiry = certificates.known().and_then(certificates::first_expiry);
    if let Some(expires) = expiry.and_then(|(time, _)| parse::utc_time(&time)) {
        checks.asset(node, "RKE2", AssetKind::Certificate(expires));
    }
    if let Some(entry) = state.entry(node) {
        let version = AssetKind::Software(entry.version.clone());
        checks.asset(node, "RKE2", version);
        if votes(entry).is_ok() {
            checks.asset(node, "etcd", AssetKind::Member);
        }
    }
    check_ready(&state.listed, node, service, checks);
}

fn check_test_pods(cluster: &Cluster<Config>, state: &State<'_>, checks: &mut Checks) {
    let Known(listed) = &state.listed else {
        return;
    };
    let probes = (
        probe::query("pause-image", []),
        probe::query("name-servers", []),
    );
    let answers = cluster.ask_each([state.leader], probes);
    let (line, names) = answers.of(state.leader);
    let line = api::text(line).unwrap_or_default();
    let Some(image) = line.split(['"', '\'']).nth(1) else {
        let why = "the settings of containerd name no image for it";
        return checks.of_cluster("test-pod").is(unknown(why));
    };
    let test = test_pod::Test {
        leader: state.leader,
        listed,
        image,
        has_names: api::text(names).is_ok_and(|names| !names.is_empty()),
    };
    test.verify(cluster, |node| state.answers(node), checks);
}

fn valid(output: &Output) -> Finding {
    match certificates::first_expiry(output) {
        Some((time, false)) => passed(format!("valid until {time}")),
        Some((time, true)) => warned(format!(
            "valid until {time}; `arcus apply` restarts RKE2, which renews them"
        )),
        None => failed(api::reason(output)),
    }
}

/// All servers are healthy members of etcd.
fn members(servers: &[&Node], nodes: &[Listed]) -> Finding {
    let wrong: Vec<String> = servers
        .iter()
        .filter_map(|node| match api::find(nodes, &node.name) {
            Some(entry) => votes(entry).err(),
            None => Some(format!("{} is no member of etcd", node.name)),
        })
        .collect();
    let tolerated = servers.len().saturating_sub(1) / 2;
    match wrong.is_empty() {
        true => passed(format!(
            "{} members; {tolerated} of them may fail",
            servers.len()
        )),
        false => failed(wrong.join("; ")),
    }
}

fn same_release(release: Release, nodes: &[Listed]) -> Finding {
    let is_other = |entry: &&Listed| Release::parse(&entry.version) != Some(release);
    match nodes.iter().find(is_other) {
        None => passed(format!("RKE2 {release}")),
        Some(entry) => failed(format!(
            "{} runs {}, not {release}; `arcus apply` upgrades it",
            entry.name, entry.version
        )),
    }
}

/// The time of the newest snapshot in seconds since 1970, from the query `snapshots`.
fn newest(output: &Output) -> Option<u64> {
    let text = output.text();
    let times = text.lines().filter_map(|line| line.split('.').next());
    times.filter_map(|time| time.trim().parse().ok()).max()
}

/// RKE2 saves a snapshot on each server every 12 hours.
fn check_snapshot(found: Vec<&Observed<Output>>, checks: &mut Checks) {
    let check = checks.of_cluster("snapshot");
    let with = found
        .iter()
        .filter(|output| output.known().and_then(newest).is_some())
        .count();
    let silent = found.iter().find_map(|output| output.problem());
    match (with, silent) {
        (0, Some(problem)) => check.unanswered(problem),
        (0, None) => check.warned(
            "none of the last 25 hours; `journalctl --unit rke2-server` on a server shows why",
        ),
        _ => check.passed(format!(
            "{with} of {} servers have one of the last 25 hours",
            found.len()
        )),
    }
}
