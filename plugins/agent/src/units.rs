//! Files and systemd units of the agent. They are units, not pods: they must work while a kubelet does not.

use arcus_sdk::prelude::*;

pub const AGENT: &str = "arcus-agent.service";
pub const CONTROLLER: &str = "arcus-controller.service";
/// While it is stopped, the node runs no pods with volumes. A migration stops it.
pub const VOLUMES: &str = "arcus-volumes.service";

pub const PROGRAM: &str = "/usr/local/bin/arcus-agent";
pub const FOLDER: &str = "/etc/arcus-agent";
pub const SETTINGS: &str = "/etc/arcus-agent/config.json";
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

pub fn path(unit: &str) -> String {
    format!("/etc/systemd/system/{unit}")
}

/// It restarts for ever, and is among the last that the kernel kills or starves.
const KEEPS_RUNNING: &str =
    "Restart=always\nRestartSec=1\nNice=-5\nOOMScoreAdjust=-900\nCPUWeight=1000\n";
const INSTALL: &str = "\n[Install]\nWantedBy=multi-user.target\n";

/// `storage`: units that must not start before the fences are back.
pub fn agent(node: &Node, storage: &[String]) -> String {
    format!(
        "# Written by Arcus.\n\
         [Unit]\n\
         Description=Agent of Arcus: volumes, fences and the shared directory\n\
         After=local-fs.target nftables.service\n\
         Before={}\n\
         StartLimitIntervalSec=0\n\
         \n\
         [Service]\n\
         Type=notify\n\
         ExecStart={PROGRAM} node {}\n\
         StandardInput=file:{NODE_TOKEN}\n\
         StateDirectory=arcus-agent\n\
         UMask=0077\n\
         {KEEPS_RUNNING}{INSTALL}",
        storage.join(" "),
        node.name
    )
}

pub fn controller(node: &Node) -> String {
    format!(
        "# Written by Arcus.\n\
         [Unit]\n\
         Description=Controller of Arcus: volumes, addresses of Services and failover\n\
         StartLimitIntervalSec=0\n\
         \n\
         [Service]\n\
         ExecStart={PROGRAM} controller {}\n\
         StandardInput=file:{CONTROLLER_TOKEN}\n\
         DynamicUser=yes\n\
         CapabilityBoundingSet=\n\
         NoNewPrivileges=yes\n\
         {KEEPS_RUNNING}{INSTALL}",
        node.name
    )
}

/// Never change this text without need: a restart of the unit can restart pods.
pub fn volumes() -> String {
    format!(
        "# Written by Arcus.\n\
         [Unit]\n\
         Description=Pods with volumes may run on this node\n\
         \n\
         [Service]\n\
         Type=oneshot\n\
         RemainAfterExit=yes\n\
         ExecStart={PROGRAM} resume\n\
         ExecStop={PROGRAM} pause\n\
         StateDirectory=arcus-agent\n\
         {INSTALL}"
    )
}
