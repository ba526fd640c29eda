//! Adds replica sets to the volumes, and moves the bricks of replaced machines. Files never move between sets.

use crate::config::Config;
use crate::config::layout::{Brick, gluster};
use crate::facts::change::Change;
use crate::facts::pool::{self, error_line};
use crate::facts::state::State;
use crate::facts::{identity, volume};
use crate::steps::volumes::{self, access, placement};
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

/// `ready`: the steps after which the pool is complete, and all nodes have closed the storage. Returns the last step.
pub fn plan(
    cluster: &Cluster<Config>,
    states: &[State],
    ready: &[Planned],
    plan: &mut Plan,
) -> Option<Planned> {
    let mut steps = Vec::new();
    for state in states {
        if let Some(change) = &state.change {
            steps.extend(replace(state, change, plan));
            steps.extend(add(&cluster.config, state, change, plan));
            steps.extend(access::disallow(cluster, state, plan));
            if change.new_bricks().next().is_some() {
                let (layout, driver) = (state.layout, state.driver().node);
                let status = [probe::query("bricks", [layout.volume.as_str()]).on(driver)];
                let expect = "the new bricks are online";
                steps.push(plan.wait(&layout.id("online"), driver, status, expect, 90));
            }
        }
    }
    // New bricks serve at once, so their nodes must enforce fences before, and the controllers must count them.
    let has_fence = cluster.offers.agent.is_some()
        && shared::attached(cluster).is_some()
        && states[0].layout.has_majority();
    for step in steps.iter().filter(|_| has_fence) {
        let agents = cluster.any_role(&["storage", "control-plane"]);
        step.clone().needs(milestone::AGENT_RUNNING, agents);
    }
    steps.extend(detach(&states[0], plan));
    if let [first, second] = states {
        steps.extend(placement::plan(first, second, plan));
    }
    // One after another, because they lock a volume. A node that is off would return with the old bricks.
    steps.into_iter().fold(None, |last, step| {
        let servers = states[0].servers.iter();
        let step = servers.fold(step, |step, it| step.known(&it.os));
        Some(step.after(ready).after(&last))
    })
}

/// The other bricks then count the new one as out of date, and heal it. The old one keeps its files.
fn replace(state: &State, change: &Change, plan: &mut Plan) -> Vec<Planned> {
    let (name, mut hosts, mut steps) = (&state.layout.volume, BTreeSet::new(), Vec::new());
    for (old, new) in &change.moved {
        let (host, from, to) = (&old.host, old.word(), new.word());
        if hosts.insert(host) {
            let words = [
                "set",
                name,
                &format!("{}{host}", identity::FORMER),
                &old.uuid,
            ];
            let step = volumes::change(state, "retire", &words, &retired(&old.uuid), plan);
            steps.push(
                step.of(host)
                    .title(format!("give up the copies of {name} on {host}"))
                    .disrupts(Disruption::Data),
            );
        }
        let argv = gluster(&[
            "volume",
            "replace-brick",
            name,
            &from,
            &to,
            "commit",
            "force",
        ]);
        let step = job(state, "replace", argv, &[new], plan).of(from.replace('/', "-"));
        steps.push(step.title(format!("replace the brick {from} with {to}, and heal it")));
    }
    steps
}

fn add(config: &Config, state: &State, change: &Change, plan: &mut Plan) -> Option<Planned> {
    let (name, bricks) = (&state.layout.volume, &change.added);
    let words = Vec::from_iter(bricks.iter().map(|it| it.word()));
    let title = format!("add bricks to the volume {name}: {}", words.join(", "));
    let mut argv = [gluster(&["volume", "add-brick", name]), words].concat();
    // Such a directory is from an interrupted attempt, or the plan is refused.
    let was_tried = |it: &&Brick| state.place(it).1.inner.is_known_and(Option::is_some);
    if config.accept_brick_on_root || bricks.iter().any(was_tried) {
        argv.push("force".into());
    }
    (!bricks.is_empty()).then(|| job(state, "add", argv, bricks, plan).of(name).title(title))
}

/// Runs a command that gives the volume these bricks.
fn job(
    state: &State,
    verb: &str,
    argv: Vec<String>,
    bricks: &[&Brick],
    plan: &mut Plan,
) -> Planned {
    let (layout, driver) = (state.layout, state.driver().node);
    let info = [volume::ask(layout).on(driver)];
    let step = plan
        .job(&layout.id(verb), driver, argv)
        .until(info, listed(&bricks[0].word()), 30)
        .timeout_s(300);
    // `force` skips the checks of gluster, so the plan must have made its own.
    let places = bricks.iter().map(|it| state.place(it));
    places.fold(step, |step, (server, place)| {
        step.known(&server.mounts).known(&place.directory)
    })
}

/// `force` allows that other replaced machines are off. gluster still detaches none that has bricks.
fn detach(state: &State, plan: &mut Plan) -> Vec<Planned> {
    let (identity, driver) = (&state.identity, state.driver());
    let peers = driver.known_peers().iter().filter(|it| !it.is_connected());
    let hosts = peers.filter_map(|peer| peer.names.iter().find(|it| identity.is_former(it)));
    Vec::from_iter(hosts.map(|host| {
        plan.command(
            "detach",
            driver.node,
            gluster(&["peer", "detach", host, "force"]),
        )
        .until([pool::ask().on(driver.node)], "it is no peer", 30)
        .of(host)
        .title(format!("remove {host} from the GlusterFS pool"))
        .timeout_s(120)
    }))
}

fn listed(brick: &str) -> String {
    format!("the volume has the brick {brick}")
}

fn retired(uuid: &str) -> String {
    format!("the volume lists the peer {uuid} as replaced")
}

/// Evaluates `add` and `replace`.
pub fn has_brick(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let bricks = volume::existing(cluster, case)?.bricks;
    match bricks.iter().any(|it| listed(&it.word()) == case.expect) {
        true => met(),
        false => unmet("the brick is not in the volume"),
    }
}

/// Evaluates `retire`.
pub fn is_retired(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let option = format!("{}{}", identity::FORMER, case.subject());
    match volume::existing(cluster, case)?.option(&option) {
        Some(uuid) if retired(uuid) == case.expect => met(),
        _ => unmet("the machine has left the cluster file"),
    }
}

/// Evaluates `detach`.
pub fn is_detached(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let output = case.query("peers")?;
    let peers = pool::peers(output).ok_or_else(|| error_line(output))?;
    match peers
        .iter()
        .flat_map(|it| &it.names)
        .any(|it| it == case.subject())
    {
        true => unmet("it is in the pool"),
        false => met(),
    }
}
