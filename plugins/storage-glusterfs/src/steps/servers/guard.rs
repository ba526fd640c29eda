//! Runs the guard, which closes a brick that has gone back in time.

use crate::config::Config;
use crate::config::layout::{Brick, Layout};
use crate::config::{offers, shards};
use crate::facts::reverts::{ask, guarded, report};
use arcus_brick_guard::NAME;
use arcus_sdk::{Unit, prelude::*};

pub const UNIT: &str = "arcus-brick-guard.service";
pub const PROGRAM: &str = "/usr/local/sbin/arcus-brick-guard";
/// The agent runs it for backups.
pub const CLONE: &str = "/usr/local/sbin/arcus-storage-clone";

probes! {
    struct Facts() {
        os: Observed<Os> = probe::os(),
        service: Observed<Option<ServiceFact>> = probe::service(UNIT),
    }
}

/// `layout`: the first volume. The second one has the same disks. `started`: the steps after which all bricks exist.
pub fn plan(cluster: &Cluster<Config>, layout: &Layout, started: &[Planned], plan: &mut Plan) {
    let nodes = guarded(cluster, layout);
    let seen = cluster.ask_each(nodes.clone(), Facts::ask());
    for node in nodes {
        let installed = plan.package("nftables", node, "nftables");
        run(layout, node, &seen.of(node).os, plan)
            .after([&installed])
            .after(started);
        if shards::are_wanted(cluster) {
            let volume = shards::volume(&cluster.config);
            let script =
                format!("#!/bin/sh\n# Written by Arcus.\nexec {PROGRAM} clone {volume} \"$@\"\n");
            plan.file(
                "clone-program",
                node,
                file(CLONE).content(script).mode(0o700),
            );
        }
    }
}

/// For a repair. A brick that has booted stays closed until its guard reaches the others, also new and moved machines.
pub fn reconnect(cluster: &Cluster<Config>, layout: &Layout, plan: &mut Plan) -> Vec<Planned> {
    let mut nodes = guarded(cluster, layout);
    let seen = cluster.ask_each(nodes.clone(), Facts::ask());
    let is_used = seen
        .iter()
        .any(|it| it.1.service.is_known_and(Option::is_some));
    nodes.retain(|it| is_used && seen.of(it).os.known().is_some());
    Vec::from_iter(nodes.into_iter().map(|node| {
        let own = seen.of(node);
        let installed =
            (own.service == Known(None)).then(|| plan.package("nftables", node, "nftables"));
        run(layout, node, &own.os, plan).after(&installed)
    }))
}

/// It must not write to a brick that is deleted, or that has left its set.
pub fn stop(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) -> Option<Planned> {
    let exists = cluster
        .ask_one(node, probe::service(UNIT))
        .is_known_and(Option::is_some);
    exists.then(|| plan.service("stop-guard", node, UNIT).stopped().disabled())
}

fn run(layout: &Layout, node: &Node, os: &Observed<Os>, plan: &mut Plan) -> Planned {
    let words = layout.on(node).flat_map(|own| {
        let copies = layout.set_of(own).iter().filter(move |it| *it != own);
        [own.path.clone()]
            .into_iter()
            .chain(copies.map(Brick::word))
    });
    let unit = Unit::new("Close a brick of GlusterFS that has gone back in time")
        .set("After", "local-fs.target nftables.service")
        .set("Before", offers::UNIT)
        .set("StartLimitIntervalSec", 0)
        .section("Service")
        .set("ExecStartPre", format!("{PROGRAM} close"))
        .set(
            "ExecStart",
            format!("{PROGRAM} watch {}", Vec::from_iter(words).join(" ")),
        )
        .set("RuntimeDirectory", NAME)
        .set("OOMScoreAdjust", -900)
        .restart_after(1)
        .at_boot();
    let artifact = match os.known().map(|it| it.arch.as_str()) {
        Some("aarch64") => "agent-arm64",
        _ => "agent-amd64",
    };
    let program = plan.file(
        "guard-program",
        node,
        file(PROGRAM).artifact(artifact).mode(0o755),
    );
    let files = [
        program.known(os).timeout_s(600),
        plan.file("guard-unit", node, unit.file(UNIT)),
    ];
    plan.service("run-guard", node, UNIT)
        .newer_than([PROGRAM])
        .until([ask().on(node)], "the guard reports", 20)
        .after(&files)
}

/// Evaluates `run-guard`.
pub fn reports(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match report(case.query("guard")?) {
        Some(_) => met(),
        None => unmet(format!("it has no report; see `journalctl -u {NAME}`")),
    }
}
