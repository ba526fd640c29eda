//! Deletes the volume in a reset, and waits for healed copies around a reboot.

use crate::config::{self, Config};
use crate::layout::{self, Layout, storage};
use crate::state::{FOLDER, State, UNIT};
use crate::{bricks, drills, pool};
use arcus_sdk::prelude::*;

/// Time in seconds in which files that changed during a reboot are copied.
const HEAL_S: u32 = 3600;

/// Without `delete_data`, bricks and pool stay on the disks, and the next apply finds the volume again.
pub fn reset(
    cluster: &Cluster<Config>,
    delete_data: bool,
    plan: &mut Plan,
) -> Result<(), Vec<Problem>> {
    let (config, layout) = (&cluster.config, layout::read(cluster)?);
    if !delete_data {
        return Ok(());
    }
    let (volume, nodes) = (&config.volume, storage(cluster));
    let folders = [format!("{FOLDER}/vols"), format!("{FOLDER}/vols/{volume}")];
    let probes = (
        folders.map(probe::directory).to_vec(),
        probe::service(UNIT),
        probe::mounts(),
    );
    let seen = cluster.ask_each(nodes.iter().copied(), probes);
    for node in nodes {
        let (folders, unit, mounts) = seen.of(node);
        let all = folders[0]
            .as_ref()
            .or_problem()?
            .as_ref()
            .map_or(0, |it| it.entries);
        if folders[1].as_ref().or_problem()?.is_none() {
            continue;
        }
        let mut paths: Vec<&str> = layout.on(node).map(|brick| brick.path.as_str()).collect();
        let misplaced = |path: &&str| crate::conflicts::wrong_place(config, path, mounts.known()?);
        let refusal = match paths.iter().find_map(misplaced) {
            _ if all > 1 => Some((
                "has other volumes, too",
                format!("run `gluster volume delete {volume}`, and delete its bricks by hand"),
            )),
            Some(_) => Some((
                "has not mounted the disk of its brick",
                "mount it, then run this command again".into(),
            )),
            None => None,
        };
        if let Some((why, help)) = refusal {
            let message = format!(
                "the volume {volume} is not deleted, because {} {why}",
                node.name
            );
            plan.problem(problem("gluster.not-deleted", message).on(node).help(help));
            continue;
        }
        let mut stopped = None;
        if unit.is_known_and(Option::is_some) {
            let daemon = plan.service("stop", node, UNIT).stopped().disabled();
            let bricks = plan.command(
                "stop-bricks",
                node,
                ["systemctl", "kill", "--signal=KILL", UNIT],
            );
            let open = paths.iter().map(|path| probe::open_files(*path).on(node));
            stopped = Some(
                bricks
                    .ignore_exit_status()
                    .until(open, "no program uses the bricks", 30)
                    .title("stop the bricks")
                    .after([&daemon]),
            );
        }
        // Last, so that an interrupted run still knows the volume.
        paths.push(FOLDER);
        let gone = paths.iter().map(|path| probe::directory(*path).on(node));
        plan.job(
            "delete",
            node,
            ["rm", "-rf", "--one-file-system"]
                .iter()
                .chain(&paths)
                .copied(),
        )
        .until(gone, "the bricks are deleted", 10)
        .of(format!("{volume}@{}", node.name))
        .title(format!("delete the volume {volume} with all its files"))
        .timeout_s(HEAL_S)
        .disrupts(Disruption::Data)
        .after(&stopped);
    }
    Ok(())
}

/// Evaluates `stop-bricks`.
pub fn are_unused(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let all = case.all::<Vec<FileUser>>()?;
    let used = all.into_iter().find(|(_, users)| !users.is_empty());
    used.map_or(met(), |(_, users)| unmet(shared::in_use_by(users)))
}

/// Evaluates `delete`.
pub fn is_deleted(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case
        .all::<Option<DirectoryFact>>()?
        .iter()
        .all(|(_, it)| it.is_none())
    {
        true => met(),
        false => unmet("the volume exists"),
    }
}

pub fn before_reboot(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) {
    if storage(cluster).iter().any(|own| own.name == node.name) {
        healed(cluster, node, plan);
    }
}

/// glusterd starts the bricks when it has found its pool. It can lose their ports then, so that nothing would heal.
pub fn after_reboot(cluster: &Cluster<Config>, layout: &Layout, node: &Node, plan: &mut Plan) {
    let Some(place) = storage(cluster)
        .iter()
        .position(|own| own.name == node.name)
    else {
        return;
    };
    let state = State::observe(cluster, layout);
    let within = config::after_restore(&cluster.config) + pool::CONNECT_S;
    let peers = [pool::ask().on(node)];
    let joined = plan.wait("glusterd", node, peers, pool::MAJORITY, within);
    let online = bricks::plan(cluster, layout, &state, node, &joined, plan);
    // Only the next plan can see whether the bricks need these steps.
    match &state.servers[place].peers {
        Known(Some(peers)) if pool::has_majority(peers) => healed(cluster, node, plan),
        _ => plan.deferred("healed", node, "glusterd has found its pool", &["wait"]),
    }
    .after([&joined, &online]);
}

/// Waits until all copies are complete. A storage node can have the only current one.
fn healed(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) -> Planned {
    let probes = drills::heal_probes(&cluster.config, node);
    let within = config::after_restore(&cluster.config) + HEAL_S;
    let expect = "every brick is online, and no file needs healing";
    plan.wait("healed", node, probes, expect, within)
}
