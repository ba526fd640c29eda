//! The desired state of all nodes, and problems that are found before anything is changed.

use crate::layout::Layout;
use crate::master::{self, Data};
use crate::{Config, layout, mounting, servers};
use arcus_sdk::prelude::*;

probes! {
    struct Server() {
        mounts: Observed<Vec<Mounted>> = probe::mounts(),
        disks: Observed<Option<FileFact>> = probe::content(servers::DISKS, 4096),
    }
}

survey! {
    struct Facts(config: &Config, servers: &[&Node], clients: &[&Node]) {
        data: PerNode<Data> = survey::each(servers.iter().copied(), Data::ask(config)),
        servers: PerNode<Server> = survey::each(servers.iter().copied(), Server::ask()),
        mounts: PerNode<Observed<Vec<Mounted>>> = survey::each(clients.iter().copied(), probe::mounts()),
    }
}

/// Plans all nodes.
pub fn plan(cluster: &Cluster<Config>, layout: &Layout<'_>, plan: &mut Plan) {
    let config = &cluster.config;
    let shared = cluster.requirements.shared.as_ref();
    let clients = shared
        .map(|shared| cluster.named(&shared.nodes))
        .unwrap_or_default();
    let facts = cluster.survey(Facts::ask(config, &layout.servers, &clients));

    master::report_problems(layout, &facts.data, plan);
    report_problems(config, layout, &facts.servers, plan);
    for node in &layout.servers {
        if let Known(Some(disks)) = &facts.servers.of(node).disks
            && let Some(problem) = servers::other_disk(config, node, disks)
        {
            plan.problem(problem);
        }
    }
    plan.warn(
        problem("moosefs.one-master", format!("{} is the only master; without it, files cannot be read or written, even with {} copies", layout.master.name, config.copies))
            .on(layout.master)
            .help("the metaloggers on other storage nodes have a copy of its metadata; the plugin's README describes how to replace it"),
    );
    // A node that does not answer may have the metadata, so do not create new metadata then.
    let problem_of = |node: &&Node| facts.servers.of(node).mounts.problem().cloned();
    let silent = layout.servers.iter().find_map(problem_of);
    let all_answered: Observed<()> = silent.map_or(Known(()), Unknown);
    let ready = master::plan(cluster, layout, &all_answered, plan);
    let running: Vec<Planned> = layout
        .servers
        .iter()
        .map(|node| servers::plan(config, layout, node, &ready, plan))
        .collect();
    let all = plan.join("all-servers", layout.master, running.iter());
    let expect = format!(
        "at least {} storage nodes are connected to the master",
        config.copies
    );
    let connected = plan
        .wait(
            "connected",
            layout.master,
            servers::asks(layout, &["servers", "space"]),
            &expect,
            90,
        )
        .after([&all])
        .provides(milestone::STORAGE_READY);

    let mut first = None;
    for node in &clients {
        let client = plan
            .package("client", node, "moosefs-client")
            .provides(milestone::STORAGE_CLIENT);
        // During a storage migration nothing is mounted.
        let Some(shared) = shared.filter(|shared| shared.attach) else {
            continue;
        };
        if let Known(mounts) = facts.mounts.of(node)
            && let Some(problem) = mounting::conflicting_mount(layout, node, &shared.path, mounts)
        {
            plan.problem(problem);
        }
        let mount = plan
            .mount(
                "mount",
                node,
                mount(layout.source(), &shared.path, layout::TYPE).options(layout.options()),
            )
            .after([&client, &connected])
            .until(
                [probe::mounts().on(node)],
                "the shared directory is mounted",
                30,
            )
            .provides(milestone::STORAGE_MOUNTED);
        first.get_or_insert((*node, mount, shared.path.as_str()));
    }
    if let Some((node, mount, path)) = first {
        plan.command(
            "copies",
            node,
            ["mfssetgoal", "-r", &config.copies.to_string(), path],
        )
        .until(
            [probe::query("copies", []).on(node)],
            format!("new files have {} copies", config.copies),
            10,
        )
        .title(format!("keep {} copies of every file", config.copies))
        .group("moosefs-copies")
        .after([&mount])
        .timeout_s(600);
    }
}

fn report_problems(config: &Config, layout: &Layout<'_>, seen: &PerNode<Server>, plan: &mut Plan) {
    for node in &layout.servers {
        let Known(mounts) = &seen.of(node).mounts else {
            continue;
        };
        let below = |mounted: &&Mounted| {
            mounted.live
                && mounted.target != "/"
                && (config.disk == mounted.target
                    || config.disk.starts_with(&format!("{}/", mounted.target)))
        };
        if !config.accept_disk_on_root && !mounts.iter().any(|mounted| below(&mounted)) {
            let message = format!(
                "{} of {} is on the system disk; the system can fail when this disk is full",
                config.disk, node.name
            );
            plan.problem(
                problem("moosefs.disk-on-root", message)
                    .on(node)
                    .at("/disk")
                    .help("mount another disk there, or write `accept-disk-on-root: true`"),
            );
        }
    }
}
