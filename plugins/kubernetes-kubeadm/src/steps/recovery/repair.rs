//! Chooses the repair. It removes a control plane that failed to join from etcd, replaces a damaged member, and frees
//! the space of etcd. The other files here have the larger repairs.

use crate::config::layout::{self, Endpoint};
use crate::config::{Config, names, paths};
use crate::facts::etcd;
use crate::facts::node_report::NodeReport;
use crate::facts::parts::Parts;
use crate::facts::state::{Standing, State};
use crate::steps::keys::{authorities, certificates, serving};
use crate::steps::machine::node_name;
use crate::steps::recovery::rebuild_scope::Scope;
use crate::steps::recovery::{kubelet_certificates, rebuild, restore, runtime};
use crate::steps::shared::{membership, obstacles, programs, snapshot};
use arcus_sdk::{prelude::*, recovery};

/// Time in seconds until the API answers with new certificates.
const START_S: u32 = 360;
/// From this percentage of its limit on, etcd should be compacted.
pub const NEARLY_FULL: f64 = 80.0;

/// The repairs, each with its condition. One needs those above it, and `arcus repair` plans again after each.
pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    let state = &State::look(cluster, Endpoint::of(cluster)?);
    if cluster
        .artifacts
        .iter()
        .any(|it| it == names::SNAPSHOT_ARTIFACT)
    {
        restore::plan(cluster, state, restore::Source::Operator, plan)?;
        return Ok(());
    }
    keep_names(cluster, state, plan)?;
    let (scope, damaged) = (Scope::of(cluster, state), runtime::damaged(cluster, state));
    if !damaged.is_empty() {
        runtime::plan(cluster, state, &damaged, scope.is_none(), plan);
    } else if certificates::expired(state).is_some() {
        renew_all(state, scope.is_none(), plan);
    } else if let Some(scope) = scope {
        rebuild::plan(cluster, state, &scope, plan)?;
    } else if let Some(problem) = without_majority(cluster, state) {
        if !kubelet_certificates::were_just_signed(cluster, state, START_S) {
            return Err(problem.into());
        }
        // Arcus was interrupted, and the control planes are still starting. Only the waits are left.
        renew_all(state, true, plan);
    } else {
        with_majority(cluster, state, plan)?;
    }
    Ok(())
}

/// Gives the kubelets their names back, after a change of the host name.
fn keep_names(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    plan: &mut Plan,
) -> Result<(), Problem> {
    for node in layout::all(cluster) {
        obstacles::other_name(state, node).map_or(Ok(()), Err)?;
        if node_name::is_lost(state, node) {
            node_name::plan(state, node, &[], plan);
        }
    }
    Ok(())
}

/// The repairs that need the API. Each adds steps only for its own fault.
fn with_majority(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    plan: &mut Plan,
) -> Result<(), Vec<Problem>> {
    free_space(cluster, state, plan);
    kubelet_certificates::request(cluster, state, plan)?;
    serving::repair(cluster, state, plan);
    if !expel_half_joined(cluster, state, plan)
        && let Some(node) = state.members().iter().find(|node| is_damaged(state, node))
    {
        replace_member(state, node, plan);
    }
    Ok(())
}

/// The only repair that follows a failed apply by itself.
pub fn roll_back(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    expel_half_joined(cluster, &State::look(cluster, Endpoint::of(cluster)?), plan);
    Ok(())
}

/// Returns whether there is such a member.
fn expel_half_joined(cluster: &Cluster<Config>, state: &State<'_>, plan: &mut Plan) -> bool {
    let nodes = half_joined(cluster, state);
    if nodes.is_empty() {
        return false;
    }
    let mut before = vec![snapshot::save(state, snapshot::FRESH, &[], plan)];
    for node in nodes {
        before.extend(membership::expel(state, node, &before, plan));
    }
    true
}

/// All control planes at once: etcd has no majority, so none becomes healthy alone. `can_start`: it needs no rebuild.
fn renew_all(state: &State<'_>, can_start: bool, plan: &mut Plan) {
    let mut done = Vec::new();
    for node in state.members() {
        let mut renewed = Vec::from_iter(authorities::renew(state, node, &[], plan));
        renewed.extend(certificates::renew(state, node, &renewed, plan));
        done.extend(kubelet_certificates::sign(state, node, plan).map(|it| it.after(&renewed)));
        done.extend(renewed);
    }
    for node in state.members().iter().filter(|_| can_start) {
        let serves = membership::wait(node, node, START_S, plan).after(&done);
        let asked = [probe::query("ready", []).on(node)];
        plan.wait(
            "reach",
            node,
            asked,
            "the API answers at its address",
            START_S,
        )
        .after([&serves]);
    }
}

/// What the operator can do if the API answers nowhere.
pub fn without_majority(cluster: &Cluster<Config>, state: &State<'_>) -> Option<Problem> {
    let mut answering = state.members().iter();
    if !state.is_initialised() || answering.any(|node| state.knows_nodes(node)) {
        return None;
    }
    let members: Vec<&Node> = match &state.etcd {
        Known(listed) => layout::control_planes(cluster)
            .into_iter()
            .filter(|node| etcd::find(listed, &node.address).is_some())
            .collect(),
        Unknown(_) => state.members().to_vec(),
    };
    let silent = members.iter().filter(|node| !state.runs_etcd(node));
    let silent: Vec<&str> = silent.map(|node| node.name.as_str()).collect();
    let message = match recovery::lacks_majority(silent.len(), members.len()) {
        true => format!(
            "etcd does not answer on {}, so it has no majority",
            silent.join(", ")
        ),
        false => "the API answers on no control plane".into(),
    };
    Some(problem("kubernetes.no-quorum", message).retryable().help(format!(
        "start the control planes that are down; if they are gone for good, install new machines with their names, accept each with `arcus trust --replace NAME`, and run `arcus repair`; if no control plane has the data, restore a snapshot: `arcus repair --artifact {}=FILE`, with a file of `.arcus/kept`",
        names::SNAPSHOT_ARTIFACT
    )))
}

/// Control planes that etcd counts as members, but that have never worked.
pub fn half_joined<'a>(cluster: &'a Cluster<Config>, state: &State<'_>) -> Vec<&'a Node> {
    let members = state.etcd.known().map_or(&[][..], Vec::as_slice);
    let is_half = |node: &Node| {
        let member = etcd::find(members, &node.address);
        state.standing(node) == Standing::Left && member.is_some_and(|member| !member.votes())
    };
    layout::control_planes(cluster)
        .into_iter()
        .filter(|node| is_half(node))
        .collect()
}

/// Whether etcd on this control plane ends at its start or has no manifest, while the others work.
pub fn is_damaged(state: &State<'_>, node: &Node) -> bool {
    let parts = Parts::seen(&state.plane(node).parts);
    let ends = parts
        .etcd
        .evidence()
        .is_some_and(|log| log == "missing" || log.contains("panic") || log.contains("fatal"));
    ends && state.standing(node) == Standing::Joined && state.runs_etcd(state.leader)
}

/// Removes a member and moves its data aside. `arcus apply` adds the node again, as after a restore.
fn replace_member(state: &State<'_>, node: &Node, plan: &mut Plan) {
    let saved = snapshot::save(state, snapshot::FRESH, &[], plan);
    let expelled =
        membership::expel(state, node, &[saved], plan).map(|step| step.disrupts(Disruption::Data));
    let program = programs::restore(node, plan).after(&expelled);
    plan.job("move-data", node, [paths::RESTORE, "stop"])
        .until(
            [probe::query("node-report", []).on(node)],
            "its data is moved aside",
            10,
        )
        .title("move the damaged data of etcd aside")
        .after(expelled.iter().chain([&program]));
    let message = format!(
        "etcd on {} does not start, so its member is removed; the others have all data",
        node.name
    );
    plan.warn(
        problem("kubernetes.damaged-member", message)
            .on(node)
            .help("afterwards, run `arcus apply`, which adds a new member there"),
    );
}

/// Evaluates `move-data`.
pub fn is_moved(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match NodeReport::of(case.get(0)?).etcd_files.has("member")? {
        true => unmet("etcd still has its data"),
        false => met(),
    }
}

/// Compacts etcd, defragments one member at a time, and ends the alarm.
fn free_space(cluster: &Cluster<Config>, state: &State<'_>, plan: &mut Plan) {
    let is_full = |node: &&Node| {
        Parts::seen(&state.plane(node).parts)
            .etcd_use()
            .is_some_and(|used| used >= NEARLY_FULL)
    };
    let health = cluster.ask_one(state.leader, probe::query("etcd-health", []));
    if !state.members().iter().any(is_full)
        && !health.is_known_and(|health| health.text().contains("NOSPACE"))
    {
        return;
    }
    let mut done = Vec::new();
    for node in state.members().iter().filter(|node| state.runs_etcd(node)) {
        let written = programs::repair("shrink-program", node, &[], plan);
        let shrunk = plan.job("shrink", node, [paths::REPAIR, "shrink"]).until(
            [probe::query("parts", []).on(node)],
            "etcd has free space",
            30,
        );
        let shrunk = shrunk
            .title("compact and defragment etcd")
            .after(&done)
            .after([&written]);
        done.extend([written, shrunk]);
    }
    plan.command("disarm", state.leader, [paths::REPAIR, "disarm"])
        .until(
            [probe::query("etcd-health", []).on(state.leader)],
            "etcd is healthy",
            30,
        )
        .title("end the alarm of etcd")
        .after(&done);
}

/// Evaluates `shrink`.
pub fn has_space(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match Parts::of(case.get(0)?).etcd_use() {
        Some(used) if used < NEARLY_FULL => met(),
        Some(used) => unmet(format!(
            "etcd takes {used:.0} % of its limit; delete objects, or raise `quota-backend-bytes`"
        )),
        None => unmet("etcd does not report its size"),
    }
}
