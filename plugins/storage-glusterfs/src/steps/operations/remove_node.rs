//! Removing a node: unmounts the volumes, and stops its bricks. They stay in the volumes until a new node replaces it.

use crate::config::Config;
use crate::config::layout::{self, Brick, Layout};
use crate::facts::identity::{self, Identity};
use crate::facts::state::State;
use crate::facts::status;
use crate::steps::operations::reset;
use crate::steps::servers::failover::WATCHDOG;
use crate::steps::servers::guard;
use crate::steps::volumes::{healing, tls};
use arcus_sdk::prelude::*;

/// Seconds in which processes must close their files.
const RELEASE_S: u32 = 180;

pub fn plan(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    let layouts = layout::read(cluster)?;
    let mut before = Vec::new();
    let shared = cluster.requirements.shared.as_ref();
    if let Some(shared) = shared.filter(|it| it.nodes.contains(&node.name)) {
        for layout in &layouts {
            let path = layout.target(shared);
            let open = [probe::open_files(path).on(node)];
            let expect = format!("no process has files open below {path}");
            let released = plan.wait(&layout.id("released"), node, open, &expect, RELEASE_S);
            let unmounted = plan.unmount(&layout.id("unmount"), node, path);
            before.push(unmounted.after([&released]));
        }
    }
    if node.has_role("storage") {
        stop_bricks(
            cluster,
            &State::observe(cluster, &layouts)?,
            node,
            before,
            plan,
        )?;
    }
    tls::forget(&cluster.config, node, plan);
    Ok(())
}

fn stop_bricks(
    cluster: &Cluster<Config>,
    states: &[State],
    node: &Node,
    mut before: Vec<Planned>,
    plan: &mut Plan,
) -> Result<(), Problem> {
    let (name, server) = (&node.name, states[0].server(node));
    if is_detached(&states[0], node) {
        return Ok(());
    }
    for state in states {
        let mut copies = state.layout.on(node).flat_map(|it| state.copies_of(it));
        if let Some(Brick {
            node: other, path, ..
        }) = copies.find(|it| !state.is_intact(it) || state.place(it).0.volume().is_none())
        {
            let message = format!(
                "{name} must stay, because the other copy of its files in {path} on {other} is not available"
            );
            let help = format!(
                "start {other} and run `arcus apply`; if its disk is new, run `arcus repair`"
            );
            return Err(problem("gluster.storage-stays", message)
                .on(node)
                .help(help));
        }
        before.extend(wait_for_copies(cluster, state, node, plan));
    }
    let message =
        format!("the files on {name} have one copy less until a new storage node replaces it");
    let help = "write the new node in its place in the cluster file, then run `arcus apply`";
    plan.warn(problem("gluster.needs-successor", message).help(help));
    if server.service.is_known_and(Option::is_some) {
        if crate::config::layout::has_fences(cluster) {
            let watchdog = plan.service("stop-watchdog", node, WATCHDOG);
            before.push(watchdog.stopped().disabled().after(&before));
        }
        before.extend(guard::stop(cluster, node, plan).map(|it| it.after(&before)));
        let bricks = states.iter().flat_map(|it| it.layout.on(node));
        for step in reset::stop(
            node,
            &Vec::from_iter(bricks.map(|it| it.path.as_str())),
            plan,
        ) {
            step.disrupts(Disruption::Quorum).after(&before);
        }
    }
    Ok(())
}

/// `None`: the node is off, or has lost all its disks.
fn wait_for_copies(
    cluster: &Cluster<Config>,
    state: &State,
    node: &Node,
    plan: &mut Plan,
) -> Option<Planned> {
    let layout = state.layout;
    let (intact, lost): (Vec<_>, Vec<_>) = layout.on(node).partition(|it| state.is_intact(it));
    if lost.is_empty() && state.server(node).volume().is_some() {
        return Some(healing::wait(cluster, layout, node, plan));
    }
    let speaker = state.place(state.copies_of(intact.first()?).next()?).0.node;
    let mut probes = vec![probe::query("bricks", [layout.volume.as_str()]).on(speaker)];
    let copies = layout.on(node).flat_map(|it| state.copies_of(it));
    probes.extend(copies.map(|it| identity::ask().on(state.place(it).0.node)));
    probes.extend(intact.iter().map(|it| status::ask_backlog(it).on(node)));
    let expect = "the other bricks are online, and have all files of this node";
    let within = healing::within_s(&cluster.config, layout);
    Some(plan.wait(&layout.id("copied"), node, probes, expect, within))
}

/// Evaluates `copied`. It replaces `healed`, which is never met without the node's glusterd or one of its disks.
pub fn is_copied(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (layout, node) = (Layout::of_case(cluster, case)?, case.node()?);
    let (name, identity) = (&node.name, Identity::of_case(cluster, case));
    let Some(online) = status::online(case.query("bricks")?) else {
        return unmet("cannot read the state of the bricks");
    };
    let mut copies = layout.on(node).flat_map(|it| layout.set_of(it));
    if let Some(it) = copies.find(|it| it.node != *name && !status::runs(&identity, it, &online)) {
        return unmet(format!("the brick {} on {} is offline", it.path, it.node));
    }
    let mut count = 0;
    for (_, index) in case.answers(|it| matches!(it.probe, Probe::Directory(_))) {
        count = status::backlog(index?).saturating_add(count);
    }
    match count {
        0 => met(),
        _ => remaining(
            count,
            format!(
                "{} from {name}; if its glusterd is down, start it",
                status::need_healing(count)
            ),
        ),
    }
}

/// Whether it has been replaced already. gluster detaches no peer that has bricks.
fn is_detached(state: &State, node: &Node) -> bool {
    let driver = state.driver();
    let mut peers = driver.known_peers().iter();
    driver.node.name != node.name
        && peers.len() > 0
        && !peers.any(|peer| state.identity.is(peer, node))
}
