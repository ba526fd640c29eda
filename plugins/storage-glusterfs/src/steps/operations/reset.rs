//! Deletes the volumes in a reset. Only directories that are their bricks are deleted: `delete.sh` checks that again.

use crate::config::Config;
use crate::config::layout::{self, Layout, storage};
use crate::config::offers::UNIT;
use crate::facts::server::{self, FOLDER};
use crate::facts::{marks, state};
use crate::steps::refusals::places::wrong_place;
use crate::steps::servers::{failover, guard};
use arcus_sdk::prelude::*;

const PROGRAM: &str = "/usr/local/sbin/arcus-delete-volume";
const DELETE_S: u32 = 3600;

probes! {
    struct Facts(cluster: &Cluster<Config>, layouts: &[Layout], node: &Node) {
        all: Observed<Option<DirectoryFact>> = probe::directory(format!("{FOLDER}/vols")),
        volumes: Vec<Stored> = Vec::from_iter(layouts.iter().map(|it| Stored::ask(it, node))),
        unit: Observed<Option<ServiceFact>> = probe::service(UNIT),
        mounts: Observed<Vec<Mounted>> = probe::mounts(),
        has_unlisted_disks: bool = server::has_unlisted_disks(cluster),
    }

    /// What a node has of one volume.
    struct Stored(layout: &Layout, node: &Node) {
        exists: Observed<bool> = server::exists(format!("{FOLDER}/vols/{}", layout.volume)),
        info: Observed<Option<FileFact>> = probe::content(format!("{FOLDER}/vols/{}/info", layout.volume), 65_536),
        bricks: Vec<Directory> = Vec::from_iter(layout.on(node).map(|it| Directory::ask(&it.path))),
    }

    struct Directory(path: &str) {
        has_files: Observed<bool> = server::has_entries(path.into()),
        inner: Observed<Option<DirectoryFact>> = marks::ask_folder(path),
        id: Observed<Output> = probe::query("volume-id", [path]),
    }
}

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
    let ask = |node| Facts::ask(cluster, &layouts, node);
    let seen = cluster.survey(survey::each_of(storage(cluster), ask));
    if seen.iter().any(|(_, it)| it.has_unlisted_disks) {
        return Err(state::unlisted_disks(config).into());
    }
    for node in storage(cluster) {
        let own = seen.of(node);
        let all = own.all.clone().or_problem()?.map_or(0, |it| it.entries);
        let ours = own.volumes.iter().filter(|it| it.exists == Known(true));
        let has_others = all > ours.count() as u64;
        let mut present = Vec::new();
        for (layout, stored) in layouts.iter().zip(&own.volumes) {
            if stored.exists.clone().or_problem()? {
                present.push(layout);
                let found = refusal(config, layout, stored, node, has_others, &own.mounts)?;
                found.into_iter().for_each(|it| plan.problem(it));
            }
        }
        if !present.is_empty() {
            let has_unit = own.unit.is_known_and(Option::is_some);
            let unguarded = guard::stop(cluster, node, plan);
            delete(config, &present, node, has_unit, plan).after(&unguarded);
        }
    }
    Ok(())
}

/// Why the node may not delete this volume.
fn refusal(
    config: &Config,
    layout: &Layout,
    stored: &Stored,
    node: &Node,
    has_others: bool,
    mounts: &Observed<Vec<Mounted>>,
) -> Result<Option<Problem>, Problem> {
    let volume = &layout.volume;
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
    } else if let Some(why) = other_directory(stored, node, &paths)? {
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
fn delete(
    config: &Config,
    layouts: &[&Layout],
    node: &Node,
    has_unit: bool,
    plan: &mut Plan,
) -> Planned {
    let volumes = Vec::from_iter(layouts.iter().map(|it| it.volume.as_str()));
    let bricks = layouts.iter().flat_map(|it| it.on(node));
    let paths = Vec::from_iter(bricks.map(|brick| brick.path.as_str()));
    let what = match volumes[..] {
        [volume] => format!("the volume {volume} with all its files"),
        _ => format!("the volumes {} with all their files", volumes.join(" and ")),
    };
    let stopped = has_unit.then(|| {
        let [_, bricks] = stop(node, &paths, plan);
        bricks
    });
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
    .after(stopped.iter().chain([&program]))
}

/// Stops glusterd, and then the bricks.
pub fn stop(node: &Node, paths: &[&str], plan: &mut Plan) -> [Planned; 2] {
    let daemon = plan.service("stop", node, UNIT).stopped().disabled();
    let open = paths.iter().map(|path| probe::open_files(*path).on(node));
    let argv = ["systemctl", "kill", "--signal=KILL", UNIT];
    let bricks = plan
        .command("stop-bricks", node, argv)
        .ignore_exit_status()
        .until(open, "no program uses the bricks", 30)
        .title("stop the bricks")
        .after([&daemon]);
    [daemon, bricks]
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
    stored: &Stored,
    node: &Node,
    paths: &[&str],
) -> Result<Option<String>, Problem> {
    let info = stored.info.as_ref().or_problem()?;
    let info = info.as_ref().map(FileText::text).unwrap_or_default();
    let id = info.lines().find_map(|it| it.strip_prefix("volume-id="));
    let mark = format!("=0x{}\n", id.unwrap_or_default().replace('-', ""));
    for (path, found) in paths.iter().zip(&stored.bricks) {
        let end = format!(":{}", path.replace('/', "-"));
        // Only an interrupted deletion removes the list.
        let is_listed = info.is_empty()
            || info
                .lines()
                .any(|it| it.starts_with("brick-") && it.ends_with(&end));
        let has_files = found.has_files.clone().or_problem()?;
        // An earlier reset can have removed the program that reads the mark.
        let is_brick = found.inner.is_known_and(Option::is_some)
            && found.id.known().is_none_or(|it| it.text().contains(&mark));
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
