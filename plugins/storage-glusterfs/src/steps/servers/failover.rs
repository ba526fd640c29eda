//! What the volume does for a failover: a fence, and bricks that recover without a person.

use crate::config::Config;
use crate::config::layout::{has_fences, storage};
use crate::config::offers::UNIT;
use crate::facts::state::State;
use arcus_sdk::{Unit, prelude::*};

pub const WATCHDOG: &str = "arcus-bricks.service";
pub const PROGRAM: &str = "/usr/local/sbin/arcus-bricks";
/// The agent runs it, so that the bricks themselves refuse a fenced node.
pub const FENCE: &str = "/usr/local/sbin/arcus-storage-fence";

/// The storage nodes, if the cluster has an agent.
fn nodes(cluster: &Cluster<Config>) -> impl Iterator<Item = &Node> {
    storage(cluster).into_iter().filter(|_| has_fences(cluster))
}

pub fn install_fence(
    cluster: &Cluster<Config>,
    states: &[State],
    started: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let volumes = Vec::from_iter(states.iter().map(|it| it.layout.volume.as_str())).join(" ");
    Vec::from_iter(nodes(cluster).map(|node| {
        let fence = include_str!("fence.sh").replace("<volume>", &volumes);
        let fence = plan.file(
            "fence-program",
            node,
            file(FENCE).content(fence).mode(0o700),
        );
        // The agent may run already. No volume is added that its fences would miss.
        for (state, start) in states.iter().zip(started).skip(1) {
            if state
                .driver()
                .volume()
                .is_none_or(|it| it.status == "Created")
            {
                start.clone().after([&fence]);
            }
        }
        fence
    }))
}

/// `started`: the steps after which all bricks exist.
pub fn run_watchdog(
    cluster: &Cluster<Config>,
    states: &[State],
    started: &[Planned],
    plan: &mut Plan,
) {
    let path = format!("/etc/systemd/system/{WATCHDOG}");
    for node in nodes(cluster) {
        let mut arguments = Vec::new();
        for State { layout, .. } in states {
            arguments.push(layout.volume.as_str());
            arguments.extend(layout.on(node).map(|brick| brick.path.as_str()));
        }
        let unit = Unit::new("Watch the bricks of GlusterFS")
            .set("After", UNIT)
            .set("StartLimitIntervalSec", 0)
            .section("Service")
            .set("ExecStart", format!("{PROGRAM} {}", arguments.join(" ")))
            .set("ExecStartPre", "/bin/mkdir -p /run/arcus-metrics")
            .set(
                "ExecStopPost",
                "/bin/rm -f /run/arcus-metrics/glusterfs.prom",
            )
            .restart_after(1)
            .at_boot();
        let program = file(PROGRAM).content(include_str!("watchdog.sh"));
        let program = plan.file("watchdog-program", node, program.mode(0o755));
        let unit = plan.file("watchdog-unit", node, unit.file(WATCHDOG));
        plan.service("watchdog", node, WATCHDOG)
            .newer_than([PROGRAM, &path])
            .after([&program, &unit])
            .after(started);
    }
}
