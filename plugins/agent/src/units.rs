//! Files and systemd units of the agent. They are units, not pods: they must work while a kubelet does not.

use crate::config::Config;
use arcus_kubernetes::layout;
use arcus_sdk::{Unit, prelude::*};
use std::collections::BTreeMap;

pub const AGENT: &str = "arcus-agent.service";
pub const CONTROLLER: &str = "arcus-controller.service";
/// While it is stopped, the node runs no pods with volumes. A migration stops it.
pub const VOLUMES: &str = "arcus-volumes.service";

pub const PROGRAM: &str = "/usr/local/bin/arcus-agent";
pub const FOLDER: &str = "/etc/arcus-agent";
pub const SETTINGS: &str = "/etc/arcus-agent/config.json";
/// The settings that need a restart. Only Arcus reads this file.
pub const AT_START: &str = "/etc/arcus-agent/at-start.json";
pub const NODE_TOKEN: &str = "/etc/arcus-agent/node.json";
pub const CONTROLLER_TOKEN: &str = "/etc/arcus-agent/controller.json";

/// What a running service has read.
pub fn files(unit: &str) -> Vec<&'static str> {
    match unit {
        AGENT => vec![PROGRAM, SETTINGS, NODE_TOKEN],
        CONTROLLER => vec![PROGRAM, SETTINGS, CONTROLLER_TOKEN],
        _ => vec![],
    }
}

/// The files whose change restarts a service. It notices new workers in its settings by itself.
pub fn restarted_by(unit: &str) -> Vec<&'static str> {
    let instead = |path| if path == SETTINGS { AT_START } else { path };
    files(unit).into_iter().map(instead).collect()
}

/// The units of a node.
pub fn of(cluster: &Cluster<Config>, node: &Node) -> Vec<&'static str> {
    let has_volumes = cluster.config.volumes && layout::runs_pods(node);
    let units = [
        Some(AGENT),
        layout::is_control_plane(node).then_some(CONTROLLER),
        has_volumes.then_some(VOLUMES),
    ];
    units.into_iter().flatten().collect()
}

/// The state of each unit of a node, by its name.
pub type Services = BTreeMap<&'static str, Observed<Option<ServiceFact>>>;

pub fn ask(cluster: &Cluster<Config>, node: &Node) -> impl Probes<Answers = Services> + use<> {
    let ask = |unit| (unit, probe::service_with(unit, restarted_by(unit)));
    BTreeMap::from_iter(of(cluster, node).into_iter().map(ask))
}

/// It restarts for ever, and is among the last that the kernel kills or starves.
fn keeps_running(unit: Unit) -> Unit {
    unit.restart_after(1)
        .set("Nice", -5)
        .set("OOMScoreAdjust", -900)
        .set("CPUWeight", 1000)
        .at_boot()
}

/// `storage`: units that must not start before the fences are back.
pub fn agent(node: &Node, storage: &[String]) -> Unit {
    let unit = Unit::new("Agent of Arcus: volumes, fences and the shared directory")
        .set("After", "local-fs.target nftables.service")
        .set("Before", storage.join(" "))
        .set("StartLimitIntervalSec", 0)
        .section("Service")
        .set("Type", "notify")
        .set("ExecStart", format!("{PROGRAM} node {}", node.name))
        // However it ends, no pod stays frozen for a backup.
        .set("ExecStopPost", format!("-{PROGRAM} thaw"))
        .set("StandardInput", format!("file:{NODE_TOKEN}"))
        .set("StateDirectory", "arcus-agent")
        .set("UMask", "0077");
    keeps_running(unit)
}

pub fn controller(node: &Node) -> Unit {
    let unit = Unit::new("Controller of Arcus: volumes, addresses of Services and failover")
        .set("StartLimitIntervalSec", 0)
        .section("Service")
        .set("ExecStart", format!("{PROGRAM} controller {}", node.name))
        .set("StandardInput", format!("file:{CONTROLLER_TOKEN}"))
        .set("DynamicUser", "yes")
        .set("CapabilityBoundingSet", "")
        .set("NoNewPrivileges", "yes");
    keeps_running(unit)
}

/// Never change this text without need: a restart of the unit can restart pods.
pub fn volumes() -> Unit {
    Unit::new("Pods with volumes may run on this node")
        .oneshot()
        .set("ExecStart", format!("{PROGRAM} resume"))
        .set("ExecStop", format!("{PROGRAM} pause"))
        .set("StateDirectory", "arcus-agent")
        .at_boot()
}
