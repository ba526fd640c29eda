//! Takes the bricks out that have gone back in time. The next plan fills them again, as on a new disk. Healing would not do:
//! it copies only the writes that a brick is known to have missed.

use crate::config::Config;
use crate::config::layout::{Brick, Layout, storage};
use crate::facts::mounts::{covering, found};
use crate::facts::repairs;
use crate::facts::reverts::{Reports, has};
use crate::steps::servers::guard::PROGRAM;
use arcus_sdk::prelude::*;
use std::path::Path;

/// Seconds to delete a brick.
const DELETE_S: u32 = 3600;

pub fn plan(
    cluster: &Cluster<Config>,
    layouts: &[Layout],
    reports: &Reports,
    plan: &mut Plan,
) -> Result<(), Problem> {
    let mounts = cluster.ask_each(storage(cluster), probe::mounts());
    let mounts = |it: &Brick| {
        let own = mounts.get(&it.node).cloned();
        own.map_or(Ok(Vec::new()), Observed::or_problem)
    };
    for set in layouts[0].sets() {
        let old = choose(set, reports)?;
        if old.is_empty() {
            continue;
        }
        let mut kept = Vec::new();
        for brick in set.iter().filter(|it| !old.contains(it)) {
            match reports.exists(brick) {
                true => kept.push(brick),
                false => require_disk(brick, &mounts(brick)?)?,
            }
        }
        let behind = reports.behind(set);
        kept.retain(|it| !behind.contains(it));
        if kept.iter().all(|it| it.arbiter) {
            let message = format!(
                "no brick of the set of {} has the latest files; the newest one stays, and later writes are lost",
                old[0].node
            );
            plan.warn(problem("gluster.data-loss", message));
        }
        for brick in old {
            let mounts = mounts(brick)?;
            let disk = covering(&brick.path, &mounts);
            let has_room = disk.is_some_and(|it| it.free_bytes >= it.size_bytes / 20 * 11);
            if !has_room && kept.len() < 2 {
                return Err(no_room(layouts, brick));
            }
            take_out(cluster, layouts, brick, has_room, plan);
        }
    }
    Ok(())
}

/// An empty directory is no sign of a new disk while the real one is not mounted. That can have the only current files.
fn require_disk(Brick { node, path, .. }: &Brick, mounts: &[Mounted]) -> Result<(), Problem> {
    let is_missing = |it: &&Mounted| {
        Path::new(path).starts_with(&it.target) && found(&it.target, mounts).0.is_none()
    };
    let Some(Mounted { target, .. }) = mounts.iter().find(is_missing) else {
        return Ok(());
    };
    let message = format!(
        "a brick went back in time, and {node} has not mounted the disk of its copy {path}"
    );
    Err(problem("gluster.no-copy", message).help(format!(
        "run `mount {target}` on {node}; if that disk is dead, delete its line in /etc/fstab; then run this command again"
    )))
}

/// The bricks of this set that must go. The newest one with data stays, also if the arbiter is newer.
fn choose<'a>(set: &'a [Brick], reports: &Reports) -> Result<Vec<&'a Brick>, Problem> {
    let behind = reports.behind(set);
    let (Some(first), silent) = (
        behind.first(),
        set.iter().find(|it| reports.of(it).is_none()),
    ) else {
        return Ok(behind);
    };
    let refuse = |why: String| {
        let message = format!(
            "{} on {} went back in time, and {why}",
            first.path, first.node
        );
        problem("gluster.no-copy", message)
    };
    if let Some(Brick { node, .. }) = silent {
        return Err(
            refuse(format!("the guard on {node} does not answer")).help(format!(
                "start {node}, and arcus-brick-guard.service there; then run this command again"
            )),
        );
    }
    let exists = |it: &&Brick| reports.exists(it);
    let full = Vec::from_iter(set.iter().filter(exists).filter(|it| !it.arbiter));
    if full.iter().any(|it| !behind.contains(it)) {
        return Ok(behind);
    }
    let newer = |own: &Brick| {
        let is_newer = |it: &&&Brick| reports.of(own).is_some_and(|own| has(&own.newer, it));
        full.iter().filter(is_newer).count()
    };
    let kept = full.iter().min_by_key(|it| newer(it)).ok_or_else(|| {
        refuse("no brick of its set has data".into())
            .help("mount the disks of the other storage nodes")
    })?;
    Ok(set.iter().filter(exists).filter(|it| it != kept).collect())
}

/// The bricks of all volumes on its disk. Its own is the last, because that has the evidence.
fn on_same_disk<'a>(layouts: &'a [Layout], brick: &Brick) -> Vec<(&'a Layout, &'a Brick)> {
    let place = layouts[0]
        .bricks
        .iter()
        .take_while(|it| *it != brick)
        .count();
    Vec::from_iter(layouts.iter().rev().map(|it| (it, &it.bricks[place])))
}

/// Arcus deletes an old brick only beside two current ones.
fn no_room(layouts: &[Layout], brick: &Brick) -> Problem {
    let Brick { node, path, .. } = brick;
    let all = on_same_disk(layouts, brick).into_iter();
    let commands = Vec::from_iter(all.map(|(_, it)| format!("`{PROGRAM} discard {}`", it.path)));
    problem(
        "gluster.no-room",
        format!("{node} has no room for a new brick beside the old {path}"),
    )
    .help(format!(
        "enlarge its disk; or delete the old files with {} on {node}; then run this command again",
        commands.join(" and ")
    ))
}

fn take_out(
    cluster: &Cluster<Config>,
    layouts: &[Layout],
    brick: &Brick,
    has_room: bool,
    plan: &mut Plan,
) {
    let Some(node) = cluster.node(&brick.node) else {
        return;
    };
    let mut last = None;
    for (layout, own @ Brick { path, .. }) in on_same_disk(layouts, brick) {
        // Another verb, so that consent to a move never covers a deletion.
        let (verb, task, title) = match has_room {
            true => (
                "move-aside",
                "set-aside",
                format!("move the old brick {path} to {path}.old-TIME"),
            ),
            false => (
                "discard",
                "discard",
                format!("delete the old brick {path}, because its disk has no room for two"),
            ),
        };
        let step = plan
            .job(&layout.id(verb), node, [PROGRAM, task, path])
            .until(
                [probe::directory(path).on(node)],
                format!("{path} is free"),
                10,
            )
            .of(repairs::subject(layout, own))
            .title(title)
            .timeout_s(DELETE_S);
        last = Some(step.disrupts(Disruption::Data).after(&last));
    }
    let message = format!(
        "{} on {} is filled again from the newest copy",
        brick.path, node.name
    );
    let help = "when `arcus verify` passes, delete the directories `*.old-*` beside it";
    plan.warn(problem("gluster.old-copy", message).on(node).help(help));
}
