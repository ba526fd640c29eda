//! Runs RKE2: on one server after the other, then on the agents. A node waits until the one before is Ready.

use crate::certificates;
use crate::config::Config;
use crate::release::Release;
use crate::settings::SUPERVISOR;
use crate::state::{State, first_file, unit};
use crate::{machine, paths, snapshot};
use arcus_kubernetes::local_volumes::LocalVolumes;
use arcus_kubernetes::{admin, api, layout};
use arcus_sdk::prelude::*;

/// Servers restart one at a time, and only if all of them answer: etcd needs a majority.
const SERVERS: &str = "servers";
/// Agents that have joined restart one at a time.
const AGENTS: &str = "agents";
/// Condition of a node that is a member of etcd.
const VOTER: &str = "EtcdIsVoter";
/// Time limit of a start in seconds. RKE2 imports or downloads its images first.
const START_S: u32 = 1800;
/// Time in seconds until a started node is Ready.
const READY_S: u32 = 600;
/// Time in seconds until the cluster's address answers.
const ADDRESS_S: u32 = 60;

/// Adds the steps. Returns the last one of each node that answers.
pub fn plan(
    cluster: &Cluster<Config>,
    release: Release,
    state: &State<'_>,
    plan: &mut Plan,
) -> Vec<Planned> {
    let (mut servers, agents): (Vec<&Node>, Vec<&Node>) = layout::all(cluster)
        .into_iter()
        .partition(|node| layout::is_control_plane(node));
    // New servers join through the others, whose certificates need the address first.
    servers.sort_by_key(|node| (!state.has_started(node), !state.creates(node)));
    let mut done = start_stopped(cluster, state, &servers, plan);
    let is_risky = |node: &Node| state.is_old(node, release) || state.is_replaced(node);
    let mut all = servers.iter().chain(&agents);
    let local = all
        .any(|it| is_risky(it) || state.is_closed(it))
        .then(|| LocalVolumes::read(cluster, state.admin()));
    let mut is_saved = servers.iter().chain(&agents).any(|node| is_risky(node));
    if is_saved {
        done.push(snapshot::plan(state, snapshot::FRESH, &done, plan));
    }
    for node in servers {
        // A new server becomes a member of etcd.
        let is_new = state.answers(node) && !state.has_started(node);
        if is_new && state.joins(node) && !is_saved {
            done.push(snapshot::plan(state, snapshot::FRESH, &done, plan));
            is_saved = true;
        }
        let last = run(cluster, release, state, local.as_ref(), node, &done, plan);
        if node.name == state.leader.name {
            answers(node, &last, plan);
        }
        if state.answers(node) {
            done.push(last);
        }
    }
    let before = done.clone();
    for node in agents {
        let last = run(cluster, release, state, local.as_ref(), node, &before, plan);
        if state.answers(node) {
            done.push(last);
        }
    }
    if !is_saved {
        snapshot::plan(state, snapshot::RECENT, &done, plan);
    }
    done
}

/// Without a majority of etcd, no server becomes Ready. So stopped servers start together, before all other steps.
fn start_stopped(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    servers: &[&Node],
    plan: &mut Plan,
) -> Vec<Planned> {
    let mut members = servers.to_vec();
    members.retain(|node| state.has_started(node));
    if state.listed.known().is_some() || members.len() < 2 {
        return Vec::new();
    }
    let units = cluster.ask_each(members.iter().copied(), probe::service(unit(members[0])));
    members.retain(|node| {
        units
            .of(node)
            .is_known_and(|unit| unit.as_ref().is_some_and(|unit| !unit.active))
    });
    let start = |node: &Node| plan.service("start", node, unit(node)).timeout_s(START_S);
    members.into_iter().map(start).collect()
}

/// Other plugins can use the API from here on.
fn answers(leader: &Node, after: &Planned, plan: &mut Plan) {
    plan.wait(
        "answers",
        leader,
        [probe::list::<api::Listed>().on(leader)],
        "the API answers",
        ADDRESS_S,
    )
    .after([after])
    .provides(milestone::KUBERNETES_INITIALISED);
}

/// Evaluates `answers`.
pub fn has_api(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    api::nodes_of(case, 0).map(drop)
}

/// Adds the steps of one node after those in `before`. Returns the last one. `local`: read only if a node is upgraded
/// or replaced.
fn run(
    cluster: &Cluster<Config>,
    release: Release,
    state: &State<'_>,
    local: Option<&LocalVolumes<'_>>,
    node: &Node,
    before: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let mut done = machine::plan(cluster, release, state, node, plan);
    done.extend(before.iter().cloned());
    let group = match layout::is_control_plane(node) {
        true => Some(SERVERS),
        false => state.has_started(node).then_some(AGENTS),
    };
    let in_turn = |step: Planned| match group {
        Some(group) => step.rolling(group),
        None => step,
    };
    if let Some(local) = local.filter(|_| state.is_replaced(node)) {
        local.warn_of_loss(node, plan);
        done.push(forget(state, node, &done, plan));
    }
    let is_old = state.is_old(node, release);
    let reopens = !state.stays_closed(node) && (is_old || state.is_closed(node));
    if let Some(local) = local.filter(|_| is_old) {
        if reopens {
            done = vec![in_turn(admin::close(node, "upgrade", &done, plan))];
            let noted = local.before_drain(
                node,
                [paths::KUBECTL, paths::KUBELET_KUBECONFIG],
                &done,
                plan,
            );
            done.extend(noted.into_iter().map(in_turn));
        } else if let Some(problem) = local.refuse_cordoned(node) {
            plan.problem(problem);
        }
        let drained = local.drains.for_a_while(node, &done, plan);
        done = drained.into_iter().map(in_turn).collect();
    }
    for step in machine::install(&cluster.config, release, node, plan) {
        done.push(in_turn(step).after(&done));
    }
    if state.joins(node) && !state.has_started(node) {
        done.push(reach(state, node, &done, plan));
    }
    let mut last = in_turn(start(cluster, state, node, &done, plan));
    // Until the restart, the copy shows that one is needed.
    if machine::drops_registries(cluster, state, node) {
        last =
            in_turn(plan.absent("forget-registries", node, paths::OWN_REGISTRIES)).after([&last]);
    }
    if certificates::expire(&state.machine(node).certificates) {
        last = in_turn(certificates::renew(state, node, &last, plan));
    }
    if let Some(local) = local.filter(|_| reopens) {
        last = in_turn(state.admin().uncordon(node, &[last], plan));
        for step in local.after_uncordon(node, &last, plan) {
            last = in_turn(step);
        }
        let opened = plan
            .absent("opened", node, paths::CLOSED)
            .title("remove the note about new pods");
        last = in_turn(opened).after([&last]);
        last = in_turn(
            state
                .admin()
                .settle(node, crate::state::unit(node), &[last], plan),
        );
    }
    last
}

/// Deletes the entry of an earlier machine with this name, whose password the new one does not have.
fn forget(state: &State<'_>, node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
    let deleted = state.admin().delete(node, after, plan);
    if !layout::is_control_plane(node) {
        // The name can still belong to another machine that works.
        let works = |entry: &api::Listed| {
            entry.not_ready.is_none() && !entry.addresses.contains(&node.address)
        };
        return match state.entry(node).is_some_and(works) {
            true => deleted.disrupts(Disruption::Data),
            false => deleted,
        };
    }
    let name = &node.name;
    let message = format!(
        "{name} is a server of the cluster, but the machine has no RKE2; perhaps it was reinstalled, or a disk is missing"
    );
    plan.warn(problem("kubernetes.replaced", message).on(node).help(format!(
        "`arcus apply --accept data-loss:{name}` removes the old member from etcd and adds the machine as a new one; if a disk is missing, mount it instead"
    )));
    deleted.disrupts(Disruption::Data)
}

/// Waits until a new node reaches the cluster at its address.
fn reach(state: &State<'_>, node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
    let address = state.endpoint.address;
    let waited = plan
        .wait(
            "reach",
            node,
            [probe::reach(address, SUPERVISOR).on(node)],
            &format!("{address} port {SUPERVISOR} answers"),
            ADDRESS_S,
        )
        .after(after);
    match state.endpoint.milestone {
        Some(milestone) => waited.needs_anywhere(milestone),
        None => waited,
    }
}

/// Evaluates `reach`.
pub fn is_reached(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Reachability>(0)? {
        Reachability::Open => met(),
        Reachability::Refused => unmet("the port is closed"),
        Reachability::Silent => unmet("no answer"),
    }
}

/// Runs the service, and restarts it if one of its files has changed.
fn start(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    node: &Node,
    after: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let mut requests = is_ready_requests(state, node);
    let started = plan
        .service("run", node, unit(node))
        .newer_than(machine::read_at_start(cluster, state, node))
        .timeout_s(START_S)
        .after(after)
        .provides(milestone::KUBERNETES_JOINED);
    let started = match state.creates(node) {
        true => {
            // Each of them can know that the cluster exists.
            let others = layout::control_planes(cluster).into_iter();
            let others = others.filter(|other| other.name != node.name);
            requests.extend(others.map(|other| probe::file(first_file(other)).on(other)));
            started.once().title("create the cluster")
        }
        false => started,
    };
    started.until(requests, format!("{} is Ready", node.name), READY_S)
}

/// The probes for [`is_ready`]. A server answers for itself, so its API must work too.
pub fn is_ready_requests(state: &State<'_>, node: &Node) -> Vec<Request> {
    let asked = match layout::is_control_plane(node) {
        true => node,
        false => state.leader,
    };
    vec![probe::get::<api::Listed>(&node.name).on(asked)]
}

/// Evaluates `run`.
pub fn is_ready(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    let nodes = case.objects()?;
    let Some(entry) = api::find(&nodes, &node.name) else {
        return unmet(format!("the API does not list {}", node.name));
    };
    if let Some(why) = &entry.not_ready {
        return unmet(format!("{}: {why}", node.name));
    }
    match layout::is_control_plane(node) {
        true => votes(entry).map_or_else(unmet, |()| met()),
        false => met(),
    }
}

/// Whether etcd counts the server as a member, healthy or not.
pub fn is_member(entry: &api::Listed) -> bool {
    entry.condition(VOTER).is_some()
}

/// Whether the server is a healthy member of etcd. `Err`: why it is not.
pub fn votes(entry: &api::Listed) -> Result<(), String> {
    match entry.condition(VOTER) {
        Some(condition) if condition.status == "True" => Ok(()),
        Some(condition) => Err(format!("{}: {}", entry.name, condition.message)),
        None => Err(format!("{} is no member of etcd", entry.name)),
    }
}
