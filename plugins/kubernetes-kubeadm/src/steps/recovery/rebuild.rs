//! Starts etcd again from the data of its newest member, and gives machines their new addresses. The other members join
//! that one with empty data. If a majority still runs, they join that instead.

use crate::config::{Config, layout, paths};
use crate::facts::node_report::{NodeReport, Rebuild};
use crate::facts::state::State;
use crate::facts::{api_objects, releases};
use crate::steps::recovery::rebuild_scope::Scope;
use crate::steps::shared::{kubeadm_config, membership, programs};
use arcus_sdk::prelude::*;
use std::cmp::Reverse;

/// Time in seconds until a control plane or a kubelet works again.
const START_S: u32 = 360;

pub fn plan(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    scope: &Scope<'_>,
    plan: &mut Plan,
) -> Result<(), Vec<Problem>> {
    let obstacles = scope.obstacles(cluster, state);
    if !obstacles.is_empty() {
        return Err(obstacles);
    }
    plan.warn(
        scope
            .describe(state)
            .help("run `arcus apply` after this repair"),
    );
    let mut noted = Vec::new();
    for node in &scope.nodes {
        noted.push(programs::restore(node, plan));
        noted.extend(write_note(cluster, state, scope, node, plan)?);
    }
    let stopped = scope
        .nodes
        .iter()
        .map(|node| prepare(state, scope, node, plan).after(&noted));
    let mut done = Vec::from_iter(stopped);
    done.extend(start_members(state, scope, &done, plan)?);
    let started = done.clone();
    for node in &scope.nodes {
        let asked = if layout::is_control_plane(node) {
            node
        } else {
            state.leader
        };
        let expect = format!("the API lists {} at {}", node.name, node.address);
        let listed = plan.wait(
            "rebuilt",
            node,
            [api_objects::node(node).on(asked)],
            &expect,
            START_S,
        );
        done.push(
            listed
                .after(&started)
                .provides(milestone::KUBERNETES_INITIALISED),
        );
    }
    let known = have_stopped(state, scope);
    for node in &scope.nodes {
        plan.command("finish-rebuild", node, [paths::RESTORE, "finish"])
            .until([report(node)], "the repair has ended", 10)
            .title("move the old settings and certificates aside")
            .known(&known)
            .after(&done);
    }
    Ok(())
}

fn report(node: &Node) -> Request {
    probe::query("node-report", []).on(node)
}

fn progress(state: &State<'_>, node: &Node) -> Rebuild {
    state.report(node).rebuild().unwrap_or_default()
}

fn have_stopped(state: &State<'_>, scope: &Scope<'_>) -> Observed<()> {
    match scope
        .nodes
        .iter()
        .all(|it| progress(state, it).revision.is_some())
    {
        true => Known(()),
        false => Unknown(problem("kubernetes.changes", "etcd has stopped")),
    }
}

/// With this note, an interrupted repair continues.
fn write_note(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    scope: &Scope<'_>,
    node: &Node,
    plan: &mut Plan,
) -> Result<Option<Planned>, Problem> {
    if progress(state, node).revision.is_some() {
        return Ok(None);
    }
    let note = match scope.moves {
        true => {
            let version = releases::version(cluster, state)?;
            let settings = kubeadm_config::images(cluster, version, version, state.endpoint, node);
            file(format!("{}/moves", paths::REBUILD)).content(settings)
        }
        false => file(format!("{}/stays", paths::REBUILD)).content("The addresses stay.\n"),
    };
    let folder = plan.directory("rebuild-folder", node, paths::REBUILD, 0o700);
    Ok(Some(
        plan.file("rebuild-note", node, note)
            .title("note that the repair has begun")
            .after([&folder]),
    ))
}

fn prepare(state: &State<'_>, scope: &Scope<'_>, node: &Node, plan: &mut Plan) -> Planned {
    let (name, address) = (&node.name, node.address.as_str());
    let mut step = plan
        .job(
            "prepare-rebuild",
            node,
            [paths::RESTORE, "prepare", address, state.endpoint.address],
        )
        .until([report(node)], "it is ready to start again", 10)
        .title("stop etcd and the API");
    if !scope.gone.is_empty() {
        let gone = scope.gone.join(", ");
        let message = format!(
            "{name} may have been out of date, and Arcus cannot know that; changes that only the old machines had are lost"
        );
        plan.warn(problem("kubernetes.survivor", message).help(format!(
            "with `quorum`, you confirm that the old machines ({gone}) are off, and will be reinstalled before they start; they would form a second cluster"
        )));
        step = step
            .title(format!("stop etcd, and give up its members at {gone}"))
            .disrupts(Disruption::Quorum);
    }
    if scope.moves && progress(state, node).revision.is_none() {
        let needs = state
            .endpoint
            .milestone
            .into_iter()
            .chain([milestone::NETWORK_READY]);
        step = needs
            .fold(step, Planned::needs_anywhere)
            .title(format!(
                "end the pods of {name}, and give Kubernetes the address {address}"
            ))
            .disrupts(Disruption::Outage);
    }
    step
}

/// One after another, beginning with the member that the others get their data from.
fn start_members(
    state: &State<'_>,
    scope: &Scope<'_>,
    stopped: &[Planned],
    plan: &mut Plan,
) -> Result<Vec<Planned>, Problem> {
    let (mut members, known) = (state.members().to_vec(), have_stopped(state, scope));
    members.sort_by_key(|node| {
        let own = progress(state, node);
        let stays = !scope.nodes.contains(node);
        Reverse((
            stays,
            stays && state.runs_etcd(node),
            own.has_joined,
            own.revision,
        ))
    });
    let mut done = Vec::new();
    for node in members.iter().filter(|it| scope.nodes.contains(it)) {
        let source = members[0];
        if known.known().is_some() && progress(state, source).revision == Some(0) {
            return Err(problem("kubernetes.no-data", "no control plane has readable data of etcd")
                .help("restore a snapshot: `arcus repair --artifact etcd-snapshot=FILE`, with a file of `.arcus/kept`"));
        }
        let (argv, title) = match *node == source {
            true => (
                vec![paths::RESTORE, "seed"],
                "start etcd with its own data".into(),
            ),
            false => (
                vec![paths::RESTORE, "rejoin", &source.address],
                format!(
                    "move the data of etcd aside, and get that of {}",
                    source.name
                ),
            ),
        };
        let mut started = plan
            .job("rebuild", node, argv)
            .until([report(node)], "its etcd has started", 10)
            .of(format!("etcd@{}", node.name))
            .title(known.known().map_or(
                "start etcd with the data of the newest member".into(),
                |()| title,
            ))
            .known(&known)
            .after(stopped)
            .after(&done);
        if scope.is_whole(state) {
            started = started.disrupts(Disruption::Data);
        }
        done.push(membership::wait(node, node, START_S, plan).after([&started]));
    }
    Ok(done)
}

/// Evaluates `prepare-rebuild`, `rebuild` and `finish-rebuild`.
pub fn has_run(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let report = NodeReport::of(case.get(0)?);
    report.rebuild_stays.first()?;
    match (case.verb(), report.rebuild()) {
        (
            "prepare-rebuild",
            Some(Rebuild {
                revision: Some(_), ..
            }),
        )
        | (
            "rebuild",
            Some(Rebuild {
                has_joined: true, ..
            }),
        )
        | ("finish-rebuild", None) => met(),
        _ => unmet("the repair has not come so far"),
    }
}

/// Evaluates `rebuilt`.
pub fn is_listed(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let listed = api_objects::node_in(case)?;
    match listed.addresses.contains(&case.node()?.address) {
        true => met(),
        false => unmet(format!("it has {}", listed.addresses.join(", "))),
    }
}
