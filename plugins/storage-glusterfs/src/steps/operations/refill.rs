//! Resets the bricks that have lost their files, on a new disk or a reinstalled node. GlusterFS then heals them.

use crate::config::Config;
use crate::config::layout::{Brick, Layout, gluster};
use crate::facts::identity::{self, Identity};
use crate::facts::mounts::covering;
use crate::facts::server::Server;
use crate::facts::state::State;
use crate::facts::volume::Listed;
use crate::facts::{marks, repairs, status};
use crate::steps::refusals::places;
use crate::steps::volumes::acceptance;
use arcus_sdk::prelude::*;

/// Adds the steps for these nodes, one after another, because the commands lock a volume. Returns the last one.
pub fn plan(
    cluster: &Cluster<Config>,
    states: &[State],
    nodes: &[&Node],
    before: &[Planned],
    plan: &mut Plan,
) -> Option<Planned> {
    let mut last = None;
    for state in states {
        let lost = Vec::from_iter(nodes.iter().flat_map(|it| lost_on(state, it)));
        if lost.is_empty() {
            continue;
        }
        let answer = cluster.ask_one(state.driver().node, ask_status(state.layout));
        let ports = answer.known().map(status::ports).unwrap_or_default();
        let port = |brick: &Brick| ports.iter().find(|it| is(state, &it.0, brick))?.1;
        // glusterd gives no status while a peer lacks the volume. One with version 11 does until it takes the description.
        let lacks_volume = |it: &Server| !it.known_peers().is_empty() && it.volume().is_none();
        let has_status = !ports.is_empty() || !state.servers.iter().any(lacks_volume);
        // A glusterd that has started without any peer starts its bricks when the first one returns.
        let is_alone = state.servers.iter().filter(|it| !it.lacks_state()).count() == 1;
        for brick in state
            .layout
            .bricks
            .iter()
            .filter(|it| is_alone && state.is_intact(it))
        {
            let (server, _) = state.place(brick);
            if !server.lacks_state() {
                last = Some(
                    wait_until_online(state.layout, server.node, brick, plan)
                        .after(before)
                        .after(&last),
                );
            }
        }
        for (brick, word) in lost {
            let (server, place) = state.place(brick);
            let mounted = are_mounted(&states[0], state.layout.set_of(brick));
            if mounted.known().is_some() && has_status {
                places::report_lost(&cluster.config, state, brick, plan);
                // An earlier step starts the bricks that a reinstalled node has kept.
                let runs =
                    |it: &Brick| is_alone || port(it).is_some() || state.place(it).0.lacks_state();
                places::require_copy(state, brick, runs, plan);
            }
            let copies = state.copies_of(brick).filter(|it| state.is_intact(it));
            let copies = copies.filter_map(|it| Some((state.place(it).0.node, port(it)?)));
            // A reset mounts the volume on the node of the brick.
            let accepted = acceptance::wait(state.layout, server.node, copies, plan);
            let subject = repairs::subject(state.layout, brick);
            let [stopped, mut reset] = reset(state.layout, server.node, brick, &word, plan);
            // One consent covers all bricks of a reinstalled node.
            if subject == brick.node || !server.lacks_state() {
                reset = reset.disrupts(Disruption::Data);
            }
            for step in [accepted, stopped, reset] {
                let step = step.of(&subject).known(&mounted).known(&place.directory);
                let step = step.later_unless(has_status, "all peers have the volume");
                last = Some(step.known(&server.mounts).after(before).after(&last));
            }
        }
    }
    last
}

/// Unknown while the disk of one of these bricks is not mounted yet. Only the next plan sees what is on it. `first`: the
/// state that has the planned mounts.
pub fn are_mounted<'a>(first: &State, bricks: impl IntoIterator<Item = &'a Brick>) -> Observed<()> {
    let is_planned = |brick: &Brick| {
        let server = first.servers.iter().find(|it| it.node.name == brick.node);
        let disk = server.and_then(|it| covering(&brick.path, it.mounts.known()?));
        disk.is_some_and(|it| it.source.is_empty())
    };
    match bricks.into_iter().any(is_planned) {
        true => Unknown(problem("gluster.disk", "the disk is mounted")),
        false => Known(()),
    }
}

fn is(state: &State, listed: &Listed, brick: &Brick) -> bool {
    status::runs(&state.identity, brick, std::slice::from_ref(listed))
}

/// The lost bricks of a started volume on a node, each with its name in gluster.
pub fn lost_on<'a>(state: &State<'a>, node: &Node) -> Vec<(&'a Brick, String)> {
    let volume = state.driver().volume().filter(|it| it.is_started());
    let own = state.lost().into_iter().filter(|it| it.node == node.name);
    Vec::from_iter(own.filter_map(|brick| {
        let listed = volume?.bricks.iter().find(|it| is(state, it, brick))?;
        Some((brick, listed.word()))
    }))
}

fn ask_status(layout: &Layout) -> Ask<Output> {
    probe::query("bricks", [layout.volume.as_str()])
}

/// After the reset, the other bricks count this one as out of date. So no client reads from it until it is healed.
fn reset(layout: &Layout, node: &Node, brick: &Brick, word: &str, plan: &mut Plan) -> [Planned; 2] {
    let argv =
        |end: &[&str]| gluster(&[&["volume", "reset-brick", &layout.volume, word], end].concat());
    let path = &brick.path;
    let requests = [
        ask_status(layout).on(node),
        identity::ask().on(node),
        marks::ask_folder(path).on(node),
        repairs::ask_reset(layout, brick).on(node),
    ];
    [
        plan.command(&layout.id("vacate"), node, argv(&["start"]))
            .until(requests.clone(), stopped(path), 30)
            .title(format!("stop the old process of the brick {path}")),
        plan.job(&layout.id("refill"), node, argv(&[word, "commit", "force"]))
            .until(requests, online(path), 60)
            .title(format!(
                "reset the brick {path}, and heal it from the other copies"
            )),
    ]
    .map(|step| step.timeout_s(180))
}

/// glusterd itself starts a brick whose disk has survived.
pub fn wait_until_online(layout: &Layout, node: &Node, brick: &Brick, plan: &mut Plan) -> Planned {
    let requests = [ask_status(layout).on(node), identity::ask().on(node)];
    let waited = plan.wait(
        &layout.id("restore"),
        node,
        requests,
        &online(&brick.path),
        60,
    );
    waited.of(repairs::subject(layout, brick))
}

fn online(path: &str) -> String {
    format!("the brick {path} is online")
}

fn stopped(path: &str) -> String {
    format!("the brick {path} is stopped")
}

/// Whether the brick of a goal runs. `describe` gives the text of the goal from the path of the brick.
fn runs(
    cluster: &Cluster<Config>,
    case: &Case<'_>,
    describe: fn(&str) -> String,
) -> GoalResult<bool> {
    let bricks = status::online(case.query("bricks")?).unwrap_or_default();
    let node = case.raw(0).map(|(request, _)| request.node.as_str());
    let identity = Identity::of_case(cluster, case);
    Ok(bricks
        .iter()
        .any(|it| identity.keeper(it) == node && describe(&it.path) == case.expect))
}

fn is_reset(case: &Case<'_>) -> GoalResult<bool> {
    let folder = case
        .answers::<Option<DirectoryFact>>(|it| matches!(it.probe, Probe::Directory(_)))
        .pop();
    let is_brick = matches!(
        folder.map(|(_, answer)| answer).transpose()?,
        Some(Some(DirectoryFact { entries: 1.., .. }))
    );
    Ok(is_brick && case.job()?.as_ref().is_some_and(|it| it.status == Some(0)))
}

/// Evaluates `vacate`.
pub fn is_vacant(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    // A glusterd that does not answer yet starts each brick that has the id of its volume.
    let may_run = status::online(case.query("bricks")?).is_none() || runs(cluster, case, stopped)?;
    match may_run && !is_reset(case)? {
        true => unmet("it runs without its files"),
        false => met(),
    }
}

/// Evaluates `refill`.
pub fn is_refilled(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match is_reset(case)? {
        true => is_online(cluster, case),
        false => unmet("the brick is not reset"),
    }
}

/// Evaluates `restore`: the brick that the goal names runs on the node that was asked.
pub fn is_online(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match runs(cluster, case, online)? {
        true => met(),
        false => unmet("the brick is not online"),
    }
}
