//! The service that closes the gateway's private ports.

use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Unit};

pub const UNIT: &str = "arcus-rainbond-ports.service";
pub const UNIT_FILE: &str = "/etc/systemd/system/arcus-rainbond-ports.service";
pub const PROGRAM: &str = "/usr/local/sbin/arcus-rainbond-ports";

/// The unit of a node.
pub fn ask() -> Ask<Option<ServiceFact>> {
    probe::service_with(UNIT, [PROGRAM])
}

/// The program and its unit.
pub fn files() -> [FileSpec; 2] {
    let kubelets =
        "kubelet.service rke2-server.service rke2-agent.service k3s.service k3s-agent.service";
    let unit = Unit::new("Close the private ports of Rainbond's gateway")
        .set("Before", kubelets)
        .set("StartLimitIntervalSec", 0)
        .section("Service")
        .set("ExecStartPre", format!("{PROGRAM} close"))
        .set("ExecStart", format!("{PROGRAM} keep"))
        .set(
            "ExecStopPost",
            Unit::only_at_stop(format!("{PROGRAM} open")),
        )
        .restart_after(1)
        .at_boot();
    [
        file(PROGRAM).content(include_str!("ports.sh")).mode(0o755),
        unit.file(UNIT),
    ]
}
