//! Checks the agent: its services, its reports, and lost nodes.

use crate::config::Config;
use crate::state::State;
use crate::volumes::{self, Volume};
use crate::{addresses, pending, plan, settings, space, units};
use arcus_kubernetes::addon::{self, Addon};
use arcus_kubernetes::layout;
use arcus_sdk::prelude::*;
use arcus_sdk::{Finding, files, outside, startup_time_left};
use std::collections::BTreeSet;

pub const NO_REPORT: &str =
    "no report in the last 20 s; see `journalctl -u arcus-agent` on the node";
pub const NO_LEADER: &str =
    "no controller leads; see `journalctl -u arcus-controller` on a control plane";
pub const NO_DRIVER: &str =
    "the kubelet does not know the driver; see `journalctl -u arcus-agent` on the node";
pub const WITHOUT_FENCE: &str = "after a loss, switch the machine off and run `arcus node fence NODE`; GlusterFS with three copies or an arbiter needs no person";

/// Time in seconds in which an agent that has started reports, and in which a node that is back rejoins.
const START_S: u32 = 120;

probes! {
    struct Installed(cluster: &Cluster<Config>, node: &Node) {
        services: units::Services = units::ask(cluster, node),
        fence: Option<Observed<Output>> = settings::is_outside(cluster).then(|| probe::query("fence-program", [])),
        missing: Observed<Vec<&'static str>> =
            files::missing(Vec::from_iter(BTreeSet::from_iter(units::of(cluster, node).into_iter().flat_map(units::files)))),
    }
}

survey! {
    /// `writer` has the file of the objects.
    struct Facts(cluster: &Cluster<Config>, leader: &Node, writer: Addon<'_>) {
        nodes: PerNode<Installed> = survey::each_of(settings::nodes(cluster), |it| Installed::ask(cluster, it)),
        state: Observed<State> = survey::one(leader, State::ask()),
        difference: Observed<Output> = survey::one(writer.leader, writer.query("difference")),
        pending: pending::Facts = survey::one(leader, pending::Facts::ask()),
        volumes: Option<Observed<Vec<Volume>>> = survey::one(leader, shared(cluster).map(|_| probe::list::<Volume>())),
        gateways: addresses::Facts = addresses::ask(cluster),
    }
}

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
    let (writer, Addon { leader, .. }) = Addon::with_file_and_api(cluster, plan::OBJECTS)?;
    let facts = cluster.survey(Facts::ask(cluster, leader, writer));
    let (state, difference) = (facts.state, facts.difference);
    let starting = (facts.nodes.iter().flat_map(|(_, it)| it.services.values()))
        .filter_map(|it| startup_time_left(it, START_S.into()))
        .max();
    for node in settings::nodes(cluster) {
        let Installed {
            services,
            missing,
            fence,
        } = facts.nodes.of(node);
        if let Some(answer) = fence {
            let check = checks.on(node, "fence-program");
            match answer.problem().filter(|it| it.code == "query.missing") {
                Some(_) => check.failed(format!("{} is missing", outside::PROGRAM)),
                None => check.evaluate(answer, may_fence),
            }
        }
        files::check(checks, node, missing);
        let mut own = services.iter().filter(|it| *it.0 != units::CONTROLLER);
        (checks.on(node, "agent")).is(own.find_map(trouble).unwrap_or_else(|| match &state {
            Known(state) if state.reports(node) => passed("running, and reports"),
            Known(_) => failed(NO_REPORT).pending_for(starting),
            Unknown(_) => unknown("running, but the API does not show its report"),
        }));
        if let Some(controller) = services.get_key_value(units::CONTROLLER) {
            let finding = trouble(controller).unwrap_or_else(|| passed("running and enabled"));
            checks.on(node, "controller").is(finding);
        }
        if needs_driver(cluster, node) {
            (checks.on(node, "driver")).evaluate(&state, |it| match it.report(node).registered {
                true => passed("the kubelet knows it"),
                false => pending(START_S, NO_DRIVER),
            });
        }
    }
    (checks.of_cluster("leader")).evaluate(&state, |state| match state.leader() {
        Some(node) => passed(format!("on {node}")),
        None => failed(NO_LEADER).pending_for(starting),
    });
    (checks.of_cluster("lost")).evaluate(&state, |state| lost(cluster, state, "none"));
    (checks.of_cluster("objects")).evaluate(&difference, |output| match addon::is_same(output) {
        Ok(()) => passed("as Arcus wrote them"),
        Err(why) => failed(why),
    });
    pending::verify(cluster, leader, facts.pending, checks);
    checks.of_cluster("fence").is(match missing_fence(cluster) {
        Some(why) => warned(format!("{why}; {WITHOUT_FENCE}")),
        None => passed("the storage can shut a node out"),
    });
    if let Some((shared, volumes)) = shared(cluster).zip(facts.volumes) {
        space::verify(cluster, leader, shared, &volumes, &state, checks);
    }
    addresses::verify(cluster, &facts.gateways, checks);
    Ok(())
}

/// The quick checks of `arcus status`, from the reports of the nodes. Only failed volumes need a second round trip.
pub fn health(cluster: &Cluster<Config>, checks: &mut Checks) {
    let state = &cluster.survey(addon::ask_any(cluster, State::ask()));
    (checks.of_cluster("lost")).evaluate(state, |it| lost(cluster, it, "no lost node"));
    if shared(cluster).is_some() {
        (checks.of_cluster("volumes")).evaluate(state, |it| {
            match it.failures().is_empty() && it.full_disks().is_empty() {
                true => passed("no failed volume"),
                false => volumes::finding(it, &volumes::look(cluster), &[]),
            }
        });
    }
    // Without a controller or a report, the checks above would pass in spite of a failure.
    if let Known(state) = state {
        if state.leader().is_none() {
            checks.of_cluster("leader").failed(NO_LEADER);
        }
        for node in settings::nodes(cluster) {
            if !state.reports(node) && !state.lost.contains_key(&node.name) {
                checks.on(node, "agent").failed(NO_REPORT);
            }
        }
    }
}

/// What is wrong with a unit.
fn trouble((unit, found): (&&str, &Observed<Option<ServiceFact>>)) -> Option<Finding> {
    let why = match found {
        Unknown(problem) => return Some(unknown(problem.message.clone())),
        Known(None) => "is not installed",
        // A migration has stopped it.
        Known(Some(service)) if service.blocked => return None,
        Known(Some(service)) if !service.active => "does not run",
        Known(Some(service)) if !service.enabled => "does not start at boot",
        Known(Some(service)) if service.stale => "runs with old files",
        Known(Some(_)) => return None,
    };
    Some(failed(format!("{unit} {why}")))
}

/// `none`: the text if no node is lost.
fn lost(cluster: &Cluster<Config>, state: &State, none: &str) -> Finding {
    let (over, lost): (Vec<_>, Vec<_>) = state.lost.iter().partition(|(_, lost)| lost.is_over());
    let reporting = |name: &String| cluster.node(name).filter(|node| state.reports(node));
    let is_cut =
        |node: &Node| state.lost[&node.name].without_storage && state.report(node).disconnected;
    let help = |name: &String| match reporting(name) {
        None => Some(format!(
            "start the node; if it stays off, run `arcus node fence {name}` to move its pods"
        )),
        Some(node) if is_cut(node) => Some(format!(
            "restore the connection from {name} to the servers of the storage"
        )),
        Some(_) => None,
    };
    let over = String::from_iter(
        over.iter()
            .map(|(node, _)| format!("; {node} was removed, and stays fenced")),
    );
    match Vec::from_iter(
        lost.iter()
            .map(|(node, lost)| crate::state::describe(node, lost)),
    )
    .join("; ")
    {
        text if text.is_empty() => passed(format!("{none}{over}")),
        text => match lost.iter().find_map(|(name, _)| help(name)) {
            Some(help) => failed(text).help(help),
            None => pending(START_S, text)
                .help("wait until the node has rejoined, then run `arcus verify` again"),
        },
    }
}

fn may_fence(answer: &Output) -> Finding {
    match answer.is_ok() {
        true => passed("the storage takes its orders"),
        false => failed(format!(
            "{} fails: {}",
            outside::PROGRAM,
            arcus_kubernetes::api::reason(answer)
        )),
    }
}

/// Why pods with state will not move by themselves.
pub fn missing_fence(cluster: &Cluster<Config>) -> Option<&'static str> {
    settings::fence(cluster).is_none().then_some(
        "no storage of this cluster can fence a lost node, so its pods with state will wait",
    )
}

/// Where the agent has volumes. Also without `volumes`, the storage class of a platform can use it.
fn shared(cluster: &Cluster<Config>) -> Option<&str> {
    Some(&cluster.requirements.shared.as_ref()?.path)
}

pub fn needs_driver(cluster: &Cluster<Config>, node: &Node) -> bool {
    shared(cluster).is_some() && layout::runs_pods(node)
}
