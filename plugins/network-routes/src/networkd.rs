//! Keeps direct routes when systemd-networkd restarts. By default, it removes the routes of others from its interfaces.

use crate::Config;
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Finding};

const UNIT: &str = "systemd-networkd.service";
const FOLDER: &str = "/etc/systemd/networkd.conf.d";
pub const FILE: &str = "/etc/systemd/networkd.conf.d/arcus-vxlan.conf";

fn settings() -> FileSpec {
    file(FILE).content("# Written by Arcus (network-routes).\n[Network]\nManageForeignRoutes=no\n")
}

probes! {
    pub struct Manager() {
        service: Observed<Option<ServiceFact>> = probe::service(UNIT),
        written: Observed<FileMatch> = probe::file_is(settings()),
    }
}

fn runs(service: &Option<ServiceFact>) -> bool {
    service.as_ref().is_some_and(|service| service.active)
}

/// networkd reads the file when it starts, before it removes routes. So it needs no restart now.
pub fn plan(config: &Config, node: &Node, Manager { service, written }: &Manager, plan: &mut Plan) {
    if !config.direct {
        if written.is_known_and(|written| *written != FileMatch::Absent) {
            plan.absent("forget-networkd", node, FILE);
        }
    } else if service.known().is_none_or(runs) {
        let folder = plan
            .directory("networkd-folder", node, FOLDER, 0o755)
            .known(service);
        plan.file("networkd", node, settings())
            .title("tell systemd-networkd to keep the routes to other nodes' pods")
            .known(service)
            .after([&folder]);
    }
}

/// Adds the check `networkd` where the file is needed.
pub fn check(
    config: &Config,
    node: &Node,
    Manager { service, written }: &Manager,
    checks: &mut Checks,
) {
    if config.direct && service.is_known_and(runs) {
        checks.on(node, "networkd").evaluate(written, keeps_routes);
    }
}

fn keeps_routes(written: &FileMatch) -> Finding {
    match written {
        FileMatch::Same => passed(format!("{FILE} has ManageForeignRoutes=no")),
        FileMatch::Differs => failed(format!("{FILE} has other content")),
        FileMatch::Absent => failed(format!(
            "{FILE} does not exist, so a restart of systemd-networkd removes the routes"
        )),
    }
}
