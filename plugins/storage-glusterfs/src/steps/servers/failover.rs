//! What the volume does for a fast failover: short timeouts, a fence, and bricks that recover without a person.

use crate::config::Config;
use crate::config::layout::{Brick, Layout, storage};
use crate::facts::state::{State, UNIT};
use crate::facts::volume::Volume;
use arcus_sdk::prelude::*;

/// The ports that glusterd gives to bricks, unless `glusterd.vol` has others.
pub const PORTS: (u16, u16) = (49152, 60999);

/// Timeouts are in seconds. TCP repeats a packet after about 3.3 s and 6.6 s, so 5 is the least that survives a pause of 3.
/// An idle connection ends when the timeout passes without an answer, so its probes must begin early. Servers wait
/// longer, because they then release the client's locks.
pub const OPTIONS: [(&str, &str); 7] = [
    // This refuses nobody. If its file lacks the option, a brick keeps the value that it has started with. So one that
    // starts during a fence would refuse the node for ever.
    ("auth.reject", "0.0.0.0"),
    ("client.keepalive-interval", "1"),
    ("client.keepalive-time", "1"),
    ("client.tcp-user-timeout", "5"),
    ("server.keepalive-interval", "1"),
    ("server.keepalive-time", "2"),
    ("server.tcp-user-timeout", "8"),
];

const WATCHDOG: &str = "arcus-bricks.service";
const PROGRAM: &str = "/usr/local/sbin/arcus-bricks";
/// The agent runs it, so that the bricks themselves refuse a fenced node.
pub const FENCE: &str = "/usr/local/sbin/arcus-storage-fence";
/// With 0, a client records that a brick lacks a write before it acknowledges that write.
pub const DELAY: &str = "cluster.post-op-delay-secs";

/// A client needs two bricks of a set, so two that refuse it leave it none. Without a quorum, one brick is enough.
pub fn fence(layout: &Layout) -> Option<FenceOffer> {
    let group = |set: &[Brick]| FenceGroup {
        nodes: set.iter().map(|brick| brick.node.clone()).collect(),
        needed: 2,
    };
    layout.has_majority().then(|| FenceOffer {
        ports: vec![PORTS],
        groups: layout.sets().map(group).collect(),
        units: vec![UNIT.into()],
    })
}

/// Installs the program for fences on each storage node, and runs the watchdog once the volumes are started.
pub fn plan(cluster: &Cluster<Config>, states: &[State], started: &[Planned], plan: &mut Plan) {
    let volumes = Vec::from_iter(states.iter().map(|it| it.layout.volume.as_str())).join(" ");
    let path = format!("/etc/systemd/system/{WATCHDOG}");
    for node in storage(cluster) {
        let mut arguments = Vec::new();
        for State { layout, .. } in states {
            arguments.push(layout.volume.as_str());
            arguments.extend(layout.on(node).map(|brick| brick.path.as_str()));
        }
        let unit = format!(
            "# Written by Arcus.\n\
             [Unit]\n\
             Description=Watch the bricks of GlusterFS\n\
             After={UNIT}\n\
             \n\
             [Service]\n\
             ExecStart={PROGRAM} {}\n\
             ExecStartPre=/bin/mkdir -p /run/arcus-metrics\n\
             ExecStopPost=/bin/rm -f /run/arcus-metrics/glusterfs.prom\n\
             Restart=always\n\
             \n\
             [Install]\n\
             WantedBy=multi-user.target\n",
            arguments.join(" ")
        );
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
        let program = file(PROGRAM).content(include_str!("watchdog.sh"));
        let program = plan.file("watchdog-program", node, program.mode(0o755));
        let unit = file(&path).content(unit);
        let unit = plan.file("watchdog-unit", node, unit);
        plan.service("watchdog", node, WATCHDOG)
            .newer_than([PROGRAM, &path])
            .after([&program, &unit])
            .after(started);
    }
}

/// Warns if a fence can lose an acknowledged write. An operator who has set the option knows the risk.
pub fn verify_last_write(layout: &Layout, volumes: &[Volume], checks: &mut Checks) {
    if layout.fast && layout.has_majority() && volumes.iter().any(|it| it.option(DELAY).is_none()) {
        checks.of_cluster("last-write").warned(format!(
            "a fenced node can lose its last synced write; add `options: {{ {DELAY}: 0 }}` to `glusterfs` in the cluster file"
        ));
    }
}

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) {
    arcus_sdk::files::verify(cluster, checks, storage(cluster), |_| vec![PROGRAM, FENCE]);
    let services = cluster.ask_each(storage(cluster), probe::service_with(WATCHDOG, [PROGRAM]));
    for node in storage(cluster) {
        (checks.on(node, "watchdog")).evaluate(services.of(node), |found| match found {
            Some(service) if service.stale => failed("runs an old program; run `arcus apply`"),
            Some(service) if service.active && service.enabled => passed("running and enabled"),
            _ => failed(format!(
                "{WATCHDOG} is not running and enabled; run `arcus apply`"
            )),
        });
    }
}
