//! Deletes the volumes in a reset. Only directories that are their bricks are deleted: `delete.sh` checks that again.

use crate::config::layout::{self, Layout, storage};
use crate::config::{Config, shards};
use crate::facts::state::{FOLDER, UNIT};
use crate::steps::refusals::conflicts::wrong_place;
use crate::steps::servers::failover;
use arcus_sdk::prelude::*;

const PROGRAM: &str = "/usr/local/sbin/arcus-delete-volume";
const DELETE_S: u32 = 3600;

/// Without `delete_data`, bricks and pool stay on the disks, and the next apply finds the volume again.
pub fn plan(
    cluster: &Cluster<Config>,
    delete_data: bool,
    plan: &mut Plan,
) -> Result<(), Vec<Problem>> {
    let (config, layouts) = (&cluster.config, layout::read(cluster)?);
    if !delete_data {
        unfence(cluster, &layouts, plan);
        return Ok(());
    }
    let folder = |layout: &Layout| probe::directory(format!("{FOLDER}/vols/{}", layout.volume));
    let probes = (
        probe::directory(format!("{FOLDER}/vols")),
        Vec::from_iter(layouts.iter().map(folder)),
        probe::service(UNIT),
        probe::mounts(),
    );
    let mut batch = cluster.batch();
    let seen = batch.each(storage(cluster), probes);
    let traces = batch.each(storage(cluster), shards::ask(cluster));
    let mut got = batch.send();
    shards::require_listed(config, &got.take(traces))?;
    let seen = got.take(seen);
    for node in storage(cluster) {
        let (all, folders, unit, mounts) = seen.of(node);
        let all = all
            .as_ref()
            .or_problem()?
            .as_ref()
            .map_or(0, |it| it.entries);
        let mut present = Vec::new();
        for (layout, folder) in layouts.iter().zip(folders) {
            present.extend(folder.as_ref().or_problem()?.as_ref().map(|_| layout));
        }
        let has_others = all > present.len() as u64;
        for layout in &present {
            if let Some(problem) = refusal(cluster, layout, node, has_others, mounts)? {
                plan.problem(problem);
            }
        }
        if !present.is_empty() {
            delete(
                config,
                &present,
                node,
                unit.is_known_and(Option::is_some),
                plan,
            );
        }
    }
    Ok(())
}

/// Why the node may not delete this volume.
fn refusal(
    cluster: &Cluster<Config>,
    layout: &Layout,
    node: &Node,
    has_others: bool,
    mounts: &Observed<Vec<Mounted>>,
) -> Result<Option<Problem>, Problem> {
    let (config, volume) = (&cluster.config, &layout.volume);
    let paths: Vec<&str> = layout.on(node).map(|brick| brick.path.as_str()).collect();
    let misplaced = |path: &&str| wrong_place(config, path, mounts.known()?);
    let (why, help) = if has_others {
        (
            format!("{} has other volumes, too", node.name),
            format!("run `gluster volume delete {volume}`, and delete its bricks by hand"),
        )
    } else if paths.iter().find_map(misplaced).is_some() {
        (
            format!("{} has not mounted the disk of its brick", node.name),
            "mount it, then run this command again".into(),
        )
    } else if let Some(why) = other_directory(cluster, volume, node, &paths)? {
        (
            why,
            format!(
                "correct `brick` in the cluster file; {FOLDER}/vols/{volume}/bricks on the node lists them"
            ),
        )
    } else {
        return Ok(None);
    };
    let message = format!("the volume {volume} is not deleted, because {why}");
    Ok(Some(
        problem("gluster.not-deleted", message).on(node).help(help),
    ))
}

/// One job deletes all volumes, because they share the state of glusterd. Its consent has the name in the cluster file.
fn delete(config: &Config, layouts: &[&Layout], node: &Node, has_unit: bool, plan: &mut Plan) {
    let volumes = Vec::from_iter(layouts.iter().map(|it| it.volume.as_str()));
    let bricks = layouts.iter().flat_map(|it| it.on(node));
    let paths = Vec::from_iter(bricks.map(|brick| brick.path.as_str()));
    let what = match volumes[..] {
        [volume] => format!("the volume {volume} with all its files"),
        _ => format!("the volumes {} with all their files", volumes.join(" and ")),
    };
    let mut stopped = None;
    if has_unit {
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
        [PROGRAM].iter().chain(&volumes).chain(&paths).copied(),
    )
    .until(gone, "the bricks are deleted", 10)
    .of(format!("{}@{}", config.volume, node.name))
    .title(format!("delete {what}: {} and {FOLDER}", paths.join(", ")))
    .timeout_s(DELETE_S)
    .disrupts(Disruption::Data)
    .after(stopped.iter().chain([&program]));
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
    volume: &str,
    node: &Node,
    paths: &[&str],
) -> Result<Option<String>, Problem> {
    let info = probe::content(format!("{FOLDER}/vols/{volume}/info"), 65_536);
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
fn unfence(cluster: &Cluster<Config>, layouts: &[Layout], plan: &mut Plan) {
    let nodes = storage(cluster);
    let seen = cluster.ask_each(nodes.iter().copied(), probe::file(failover::FENCE));
    for node in nodes
        .into_iter()
        .filter(|it| seen.of(it).is_known_and(Option::is_some))
    {
        plan.command("unfence", node, [failover::FENCE])
            .until(
                layouts
                    .iter()
                    .map(|it| probe::query("fences", [it.volume.as_str()]).on(node)),
                "the bricks refuse no node",
                10,
            )
            .title("remove the fences from the bricks");
    }
}

/// Evaluates `unfence`.
pub fn has_no_fences(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let mut lists = case.all::<Output>()?.into_iter().map(|(_, it)| it.text());
    match lists.find(|it| !it.trim().is_empty()) {
        None => met(),
        Some(addresses) => unmet(format!("they refuse {}", addresses.trim())),
    }
}
