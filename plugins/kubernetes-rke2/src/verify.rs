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
use arcus_kubernetes::vitals::{self, Vitals};
use arcus_kubernetes::{machines, obstacles::Obstacles, pressure, registry::pull, test_pod::Test};
use arcus_sdk::prelude::*;
use arcus_sdk::{Finding, files, startup_time_left};

probes! {
    struct Running(cluster: &Cluster<Config>, state: &State<'_>, node: &Node) {
        service: Observed<Option<ServiceFact>> = probe::service_with(unit(node), machine::read_at_start(cluster, state, node)),
        reach: Observed<Reachability> = probe::reach(state.endpoint.address, PORT),
        machine: machines::Facts = machines::Facts::of(cluster),
        missing: Observed<Vec<&'static str>> = files::missing(vec![paths::SETTINGS]),
    }

    struct Server(endpoint: Endpoint<'_>) {
        ready: Observed<Output> = probe::query("ready", []),
        at_address: Observed<Output> = probe::query("ready-at", [format!("https://{}/", endpoint.authority()).as_str()]),
        snapshots: Observed<Output> = probe::query("snapshots", []),
    }
}

survey! {
    struct Facts(cluster: &Cluster<Config>, state: &State<'_>, test: Option<Test<'_>>) {
        test_pods: Option<Observed<Output>> = survey::one(state.leader, test.map(Test::start)),
        nodes: PerNode<Running> = survey::each_of(layout::all(cluster), |it| Running::ask(cluster, state, it)),
        servers: PerNode<Server> = survey::each(layout::control_planes(cluster), Server::ask(state.endpoint)),
        vitals: Vitals = survey::one(state.leader, Vitals::ask(None)),
        obstacles: Obstacles = survey::one(state.leader, Obstacles::ask(cluster)),
        images: Observed<Vec<pull::Images>> = survey::one(state.leader, probe::list::<pull::Images>()),
        dns: Observed<Vec<api::Name>> = survey::one(
            state.leader,
            probe::list::<api::Name>().resource("v1/services").namespace("kube-system").labels("k8s-app=kube-dns"),
        ),
    }
}

/// Runs all checks.
pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
    let state = State::look(cluster, Endpoint::of(cluster)?);
    let release = Release::supported(&cluster.config.version)?;
    let (servers, all) = (layout::control_planes(cluster), layout::all(cluster));
    let facts = look_and_test_pods(cluster, &state, checks);
    let starts = |node: &Node| startup_time_left(&facts.nodes.of(node).service, API_START_S);
    let any_starts = servers.iter().filter_map(|node| starts(node)).max();
    for node in &all {
        let seen = facts.nodes.of(node);
        seen.machine.check(checks, node, "run `arcus apply`");
        files::check(checks, node, &seen.missing);
        check_node(&state, node, &seen.service, checks);
        let address = state.endpoint.address;
        (checks.on(node, "api-reached")).evaluate(&seen.reach, |reach| {
            reached(address, PORT, *reach).pending_for(any_starts)
        });
    }
    for node in &servers {
        let seen = facts.servers.of(node);
        checks.on(node, "api").evaluate(&seen.ready, |answer| {
            succeeded(answer, format!("ready on port {PORT}")).pending_for(starts(node))
        });
        checks
            .on(node, "api-address")
            .evaluate(&seen.at_address, |answer| {
                succeeded(answer, state.endpoint.address).pending_for(any_starts)
            });
        if let Some(newest) = seen.snapshots.known().and_then(newest) {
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
    check_snapshot(&facts.servers, checks);
    let pulls = pull::Test {
        mirrors: &cluster.config.mirrors,
        access: cluster.config.access(),
        needed: None,
        images: facts.images.known().map_or(&[], Vec::as_slice),
    };
    pulls.verify(cluster, &all, checks);
    vitals::check([&facts.vitals], checks);
    if let Known(listed) = listed {
        pressure::check(
            cluster,
            state.leader,
            listed,
            |it| state.answers(it),
            checks,
        );
        facts.obstacles.check(cluster, state.leader, checks);
    }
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

/// The nodes answer all other probes while the test pods start.
fn look_and_test_pods(cluster: &Cluster<Config>, state: &State<'_>, checks: &mut Checks) -> Facts {
    let line = state.machine(state.leader).pause_image.as_ref();
    let line = line.and_then(|it| api::text(it).ok()).unwrap_or_default();
    let image = line.split(['"', '\'']).nth(1);
    if image.is_none() && state.listed.known().is_some() {
        (checks.of_cluster("test-pod")).unknown("the settings of containerd name no image for it");
    }
    let mut test = Test {
        leader: state.leader,
        listed: state.listed.known().map_or(&[], Vec::as_slice),
        image: image.unwrap_or_default(),
        has_names: false,
    };
    let tested = test.nodes(cluster, |node| image.is_some() && state.answers(node));
    let facts = Facts::ask(cluster, state, (!tested.is_empty()).then_some(test));
    let facts = cluster.survey(facts);
    if let Some(started) = &facts.test_pods {
        test.has_names = facts.dns.is_known_and(|it| !it.is_empty());
        test.finish(cluster, &tested, started, checks);
    }
    facts
}

pub fn valid(output: &Output) -> Finding {
    match certificates::first_expiry(output) {
        Some((time, false)) => passed(format!("valid until {time}")),
        Some((time, true)) => warned(format!(
            "valid until {time}; `arcus apply` restarts RKE2, which renews them"
        )),
        None => failed(api::reason(output)),
    }
}

/// All servers are healthy members of etcd.
pub fn members(servers: &[&Node], nodes: &[Listed]) -> Finding {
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
fn check_snapshot(servers: &PerNode<Server>, checks: &mut Checks) {
    let found = Vec::from_iter(servers.iter().map(|(_, it)| &it.snapshots));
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
