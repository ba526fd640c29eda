//! Corrects the unit of glusterd, which every update of its package restarts. Debian's unit ends the bricks with it, and
//! allows six starts in an hour.

use crate::config::Config;
use crate::config::offers::UNIT;
use arcus_sdk::prelude::*;

const PROGRAM: &str = "/usr/local/sbin/arcus-end-bricks";
/// Arcus restarts no service for a drop-in with this name.
const DROP_IN: &str = "glusterd.service.d/arcus-no-restart.conf";
/// Without it, one command soon after the power loss of a peer locks its volume until TCP gives up, after 15 minutes.
const OPTIONS: &str =
    "\"GLUSTERD_OPTIONS=--xlator-option management.transport.tcp-user-timeout=15\"";

/// Returns the last step.
pub fn plan(node: &Node, installed: &Planned, plan: &mut Plan) -> Planned {
    let unit = arcus_sdk::Unit::drop_in()
        .section("Service")
        .set("Environment", OPTIONS)
        .set("KillMode", "process")
        .set("ExecStopPost", format!("-{PROGRAM}"))
        .set("Restart", "on-failure")
        .set("RestartSec", 5)
        // CentOS 7 knows only this old spelling.
        .set("StartLimitInterval", 0);
    let program = file(PROGRAM).content(include_str!("end-bricks.sh"));
    let folder = format!("/etc/systemd/system/{UNIT}.d");
    let before = [
        plan.directory("unit-folder", node, folder, 0o755),
        plan.file("unit-program", node, program.mode(0o755)),
    ];
    let written = plan.file("unit", node, unit.file(DROP_IN)).after(&before);
    let shown = [probe::query("drop-ins", []).on(node)];
    plan.command("unit-loaded", node, ["systemctl", "daemon-reload"])
        .until(shown, "systemd has read the drop-in", 10)
        .title("let the bricks survive a restart of glusterd")
        .after([installed, &written])
}

/// Evaluates `unit-loaded`.
pub fn is_loaded(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.query("drop-ins")?.text().contains(DROP_IN) {
        true => met(),
        false => unmet("a restart of glusterd can end the bricks"),
    }
}
