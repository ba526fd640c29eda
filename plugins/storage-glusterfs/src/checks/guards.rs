//! Names the bricks that have gone back in time, and the guards that could not notice it.

use crate::config::Config;
use crate::config::layout::{Brick, Layout};
use crate::facts::reverts::{Reports, guarded, has};
use crate::steps::servers::guard;
use arcus_brick_guard::PORT;
use arcus_sdk::prelude::*;

/// Seconds in which a guard that has started hears from the others.
const START_S: u32 = 15;

probes! {
    pub struct Installed() {
        service: Observed<Option<ServiceFact>> = probe::service_with(guard::UNIT, [guard::PROGRAM]),
        program: Observed<Option<FileFact>> = probe::file(guard::PROGRAM),
    }
}

pub type Services = PerNode<Installed>;

pub fn ask_services(cluster: &Cluster<Config>, layout: &Layout) -> Survey<Services> {
    survey::each(guarded(cluster, layout), Installed::ask())
}

/// `services`: only `verify` asks for them.
pub fn check(
    cluster: &Cluster<Config>,
    layout: &Layout,
    reports: &Reports,
    services: Option<&Services>,
    checks: &mut Checks,
) {
    let behind = Vec::from_iter(layout.sets().flat_map(|it| reports.behind(it)));
    if !behind.is_empty() {
        let all = Vec::from_iter(
            behind
                .iter()
                .map(|it| format!("{} on {}", it.path, it.node)),
        );
        checks.of_cluster("reverted").failed(format!(
            "{} went back in time, as after a snapshot, so no client uses it",
            all.join(" and ")
        ));
    }
    for node in guarded(cluster, layout) {
        let is_silent = |copy: &&Brick| {
            let mut own = layout.on(node).filter_map(|it| reports.of(it));
            reports.of(copy).is_some() && own.any(|it| has(&it.silent, copy))
        };
        let is_behind = behind.iter().any(|it| it.node == node.name);
        let installed = services.map(|it| it.of(node));
        let service = installed.and_then(|it| it.service.known()?.as_ref());
        let is_lost = installed.is_some_and(|it| matches!(it.program, Known(None)));
        let silent = layout.bricks.iter().find(is_silent);
        checks
            .on(node, "guard")
            .evaluate(reports.0.of(node), |report| match (report, silent) {
                _ if is_lost => failed(format!("{} is missing", guard::PROGRAM)),
                (None, _) => failed(format!("{} does not run", guard::UNIT)),
                _ if service.is_some_and(|it| it.stale) => failed("runs an old program"),
                _ if service.is_some_and(|it| !it.enabled) => failed("does not start at a boot"),
                (_, Some(copy)) => pending(
                    START_S,
                    format!("it cannot reach the guard on {}", copy.node),
                )
                .help(format!(
                    "allow the TCP port {PORT} between the storage nodes"
                )),
                (Some(report), None) if report.closed && !is_behind => pending(
                    START_S,
                    "the bricks are closed, because no copy has confirmed them since the boot",
                )
                .help("start another storage node, then run `arcus apply`"),
                (Some(_), None) => passed("compares the bricks with their copies"),
            });
    }
}
