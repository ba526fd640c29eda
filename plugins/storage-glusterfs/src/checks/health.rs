//! The quick checks of `arcus status`. They run a command of gluster only while all bricks serve: it would wait for a node that is off.

use crate::checks::clients::{self, Attached};
use crate::checks::{copies, guards, links, space};
use crate::config::Config;
use crate::config::layout::{Brick, Layout, storage};
use crate::facts::mounts::{self, covering};
use crate::facts::reverts::Reports;
use crate::facts::{room, status};
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

probes! {
    struct Vitals(layouts: &[Layout], node: &Node) {
        processes: Observed<Output> = probe::query("processes", []),
        mounts: Observed<Vec<Mounted>> = probe::mounts(),
        inodes: Vec<Observed<Output>> = space::ask_inodes(&layouts[0], node),
        /// By the path of the brick.
        backlogs: BTreeMap<String, Observed<Option<DirectoryFact>>> = BTreeMap::from_iter(
            layouts.iter().flat_map(|it| it.on(node)).map(|it| (it.path.clone(), status::ask_backlog(it))),
        ),
    }
}

survey! {
    struct Facts(cluster: &Cluster<Config>, layouts: &[Layout]) {
        servers: PerNode<Vitals> = survey::each_of(storage(cluster), |it| Vitals::ask(layouts, it)),
        mounted: Vec<PerNode<Attached>> = clients::ask(cluster, layouts),
        reports: Reports = Reports::ask(cluster, &layouts[0]),
    }
}

pub fn check(cluster: &Cluster<Config>, layouts: &[Layout], checks: &mut Checks) {
    let Facts {
        servers,
        mounted,
        reports,
    } = cluster.survey(Facts::ask(cluster, layouts));
    let vitals = |brick: &Brick| {
        servers
            .get(&brick.node)
            .expect("all storage nodes were asked")
    };
    guards::check(cluster, &layouts[0], &reports, None, checks);
    let bricks = || layouts.iter().flat_map(|it| &it.bricks);

    let faults = Vec::from_iter(bricks().filter_map(|it| fault(it, vitals(it))));
    let all = bricks().count();
    let is_down = |it: &Brick| fault(it, vitals(it)).is_some();
    links::check(layouts, clients::links(&mounted), is_down, checks);
    let summary = format!("{} of {all} bricks run", all - faults.len());
    checks.of_cluster("bricks").is(match faults.is_empty() {
        true => passed(summary),
        false => failed(format!("{summary}: {}", faults.join("; "))),
    });

    // Each good copy lists the file.
    let backlog = |it: &Brick| vitals(it).backlogs[&it.path].known().map(status::backlog);
    let sets = layouts.iter().flat_map(Layout::sets);
    match sets
        .filter_map(|it| it.iter().filter_map(backlog).max())
        .reduce(u64::saturating_add)
    {
        None => {}
        Some(0) if reports.any(&layouts[0]) => {}
        Some(0) => checks.of_cluster("heal").passed("nothing to heal"),
        Some(count) => (checks.of_cluster("heal")).is(warned(status::need_healing(count)).help(
            "wait, because GlusterFS heals them by itself; `arcus verify` says if it cannot",
        )),
    }
    // A file in split-brain waits for healing, too.
    let waiting = layouts
        .iter()
        .filter(|it| it.bricks.iter().any(|it| backlog(it) > Some(0)));
    if let (true, Some(speaker)) = (faults.is_empty(), storage(cluster).first()) {
        copies::check_quickly(cluster, &Vec::from_iter(waiting), speaker, checks);
    }

    let used = |it: &Brick| mounts::percent_used(covering(&it.path, vitals(it).mounts.known()?)?);
    if let Some(percent) = bricks().filter_map(used).max() {
        checks
            .of_cluster("space")
            .passed(format!("fullest disk at {percent} %"));
    }
    let full = room::full(cluster, layouts, |node| &servers.of(node).mounts);
    for node in storage(cluster) {
        let mounts = &servers.of(node).mounts;
        (checks.on(node, "space"))
            .evaluate(mounts, |it| space::finding(&layouts[0], node, it, &full));
        space::check_inodes(&layouts[0], node, &servers.of(node).inodes, checks);
    }
    for (layout, seen) in layouts.iter().zip(&mounted) {
        let (nodes, path) = clients::of(cluster, layout);
        let is_volume = |it: &Mounted| mounts::server(layout, it).is_some();
        for node in nodes {
            clients::verify_mounted(layout, node, path, seen.of(node), is_volume, checks);
        }
    }
}

/// Why a brick does not serve.
fn fault(Brick { node, path, .. }: &Brick, seen: &Vitals) -> Option<String> {
    // A process with several bricks names only its first.
    let runs = |text: &str| {
        text.contains(&format!(" --brick-name {path} ")) || text.contains(" --brick-mux")
    };
    let why = match (&seen.processes, &seen.backlogs[path]) {
        (Unknown(problem), _) if problem.code != "query.missing" => "does not answer",
        (Known(output), _) if !runs(&output.text()) => "is stopped",
        (_, Unknown(_) | Known(None)) => "has lost its disk",
        _ => return None,
    };
    Some(format!("{path} on {node} {why}"))
}
