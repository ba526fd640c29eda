//! Checks what a fence needs.

use crate::config::layout::Layout;
use crate::config::options::DELAY;
use crate::facts::volume::Volume;
use crate::steps::servers::failover::{self, WATCHDOG};
use arcus_sdk::prelude::*;

/// Warns if a fence can lose an acknowledged write. An operator who has set the option knows the risk.
pub fn verify_last_write(layout: &Layout, volumes: &[Volume], checks: &mut Checks) {
    if layout.fences && layout.has_majority() && volumes.iter().any(|it| it.option(DELAY).is_none())
    {
        checks.of_cluster("last-write").warned(format!(
            "a fenced node can lose its last synced write; add `options: {{ {DELAY}: 0 }}` to `glusterfs` in the cluster file"
        ));
    }
}

probes! {
    pub struct Watchdog() {
        missing: Observed<Vec<&'static str>> = arcus_sdk::files::missing(vec![failover::PROGRAM, failover::FENCE]),
        service: Observed<Option<ServiceFact>> = probe::service_with(WATCHDOG, [failover::PROGRAM]),
    }
}

pub fn verify(node: &Node, seen: &Watchdog, checks: &mut Checks) {
    arcus_sdk::files::check(checks, node, &seen.missing);
    (checks.on(node, "watchdog")).evaluate(&seen.service, |found| match found {
        Some(service) if service.stale => failed("runs an old program; run `arcus apply`"),
        Some(service) if service.active && service.enabled => passed("running and enabled"),
        _ => failed(format!(
            "{WATCHDOG} is not running and enabled; run `arcus apply`"
        )),
    });
}
