//! Deletes the volume in a reset. Only directories that are its bricks are deleted: `delete.sh` checks that again.

use crate::config::Config;
use crate::failover;
use crate::layout::{self, storage};
use crate::state::{FOLDER, UNIT};
use arcus_sdk::prelude::*;

const PROGRAM: &str = "/usr/local/sbin/arcus-delete-volume";
const DELETE_S: u32 = 3600;

/// Without `delete_data`, bricks and pool stay on the disks, and the next apply finds the volume again.
pub fn plan(
    cluster: &Cluster<Config>,
    delete_data: bool,
    plan: &mut Plan,
) -> Result<(), Vec<Problem>> {
    let (config, layout) = (&cluster.config, layout::read(cluster)?);
    if !delete_data {
        unfence(cluster, plan);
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
        let paths: Vec<&str> = layout.on(node).map(|brick| brick.path.as_str()).collect();
        let misplaced = |path: &&str| crate::conflicts::wrong_place(config, path, mounts.known()?);
        let refusal = match paths.iter().find_map(misplaced) {
            _ if all > 1 => Some((
                format!("{} has other volumes, too", node.name),
                format!("run `gluster volume delete {volume}`, and delete its bricks by hand"),
            )),
            Some(_) => Some((
                format!("{} has not mounted the disk of its brick", node.name),
                "mount it, then run this command again".into(),
            )),
            None => other_directory(cluster, node, &paths)?.map(|why| {
                (why, format!("correct `brick` in the cluster file; {FOLDER}/vols/{volume}/bricks on the node lists them"))
            }),
        };
        if let Some((why, help)) = refusal {
            let message = format!("the volume {volume} is not deleted, because {why}");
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
        let program = file(PROGRAM).content(include_str!("delete.sh")).mode(0o700);
        let program = plan.file("delete-program", node, program);
        let gone = paths
            .iter()
            .chain(&[FOLDER])
            .map(|path| probe::directory(*path).on(node));
        plan.job(
            "delete",
            node,
            [PROGRAM, volume].iter().chain(&paths).copied(),
        )
        .until(gone, "the bricks are deleted", 10)
        .of(format!("{volume}@{}", node.name))
        .title(format!(
            "delete the volume {volume} with all its files: {} and {FOLDER}",
            paths.join(", ")
        ))
        .timeout_s(DELETE_S)
        .disrupts(Disruption::Data)
        .after(stopped.iter().chain([&program]));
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

/// Why one of these directories may not be deleted. They come from the cluster file, which can have a mistake.
fn other_directory(
    cluster: &Cluster<Config>,
    node: &Node,
    paths: &[&str],
) -> Result<Option<String>, Problem> {
    let info = probe::content(
        format!("{FOLDER}/vols/{}/info", cluster.config.volume),
        65_536,
    );
    let probes = paths.iter().map(|path| {
        (
            probe::directory(*path),
            probe::directory(format!("{path}/.glusterfs")),
            probe::query("volume-id", [*path]),
        )
    });
    let seen = cluster.ask_each([node], (info, Vec::from_iter(probes)));
    let (info, seen) = seen.of(node);
    let info = info
        .as_ref()
        .or_problem()?
        .as_ref()
        .map(FileText::text)
        .unwrap_or_default();
    let id = info.lines().find_map(|it| it.strip_prefix("volume-id="));
    let mark = format!("=0x{}\n", id.unwrap_or_default().replace('-', ""));
    for (path, (directory, own, id)) in paths.iter().zip(seen) {
        let end = format!(":{}", path.replace('/', "-"));
        // Only an interrupted deletion removes the list.
        let is_listed = info.is_empty()
            || info
                .lines()
                .any(|it| it.starts_with("brick-") && it.ends_with(&end));
        let has_files = directory
            .as_ref()
            .or_problem()?
            .as_ref()
            .is_some_and(|it| it.entries > 0);
        // An earlier reset can have removed the program that reads the mark.
        let is_brick = own.is_known_and(Option::is_some)
            && id.known().is_none_or(|it| it.text().contains(&mark));
        if !is_listed || has_files && !is_brick {
            return Ok(Some(format!(
                "{path} on {} is not one of its bricks",
                node.name
            )));
        }
    }
    Ok(None)
}

/// The bricks would keep the fences that the agent has left.
fn unfence(cluster: &Cluster<Config>, plan: &mut Plan) {
    let nodes = storage(cluster);
    let seen = cluster.ask_each(nodes.iter().copied(), probe::file(failover::FENCE));
    for node in nodes
        .into_iter()
        .filter(|it| seen.of(it).is_known_and(Option::is_some))
    {
        plan.command("unfence", node, [failover::FENCE])
            .until(
                [probe::query("fences", [cluster.config.volume.as_str()]).on(node)],
                "the bricks refuse no node",
                10,
            )
            .title("remove the fences from the bricks");
    }
}

/// Evaluates `unfence`.
pub fn has_no_fences(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Output>(0)?.text().trim() {
        "" => met(),
        addresses => unmet(format!("they refuse {addresses}")),
    }
}
