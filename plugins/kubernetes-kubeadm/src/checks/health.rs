//! The quick checks of `arcus status`: one round trip, and only to the control planes.

use super::control_plane;
use crate::config::Config;
use crate::config::layout::{self, PORT};
use crate::facts::etcd;
use crate::facts::expiry::Expiry;
use arcus_kubernetes::api::{self, Listed};
use arcus_kubernetes::checks::check_all_ready;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

probes! {
    struct Facts() {
        /// From the node's own API server, which also answers while the virtual address moves.
        listed: Observed<Vec<Listed>> = probe::list::<Listed>().local(PORT),
        etcd: Observed<Output> = probe::query("etcd-health", []),
        certificates: Observed<Output> = probe::query("certificates", []),
    }
}

pub fn check(cluster: &Cluster<Config>, checks: &mut Checks) {
    let planes = layout::control_planes(cluster);
    let seen = cluster.ask_each(planes.iter().copied(), Facts::ask());
    for node in &planes {
        let facts = seen.of(node);
        (checks.on(node, "api")).evaluate(&api::answered(facts.listed.as_ref()), |it| {
            it.as_ref().map_or_else(failed, |_| passed("it answers"))
        });
        (checks.on(node, "etcd")).evaluate(&facts.etcd, control_plane::etcd_health);
        (checks.on(node, "certificates")).evaluate(&facts.certificates, control_plane::validity);
    }
    // Without a list, the checks of the API say why.
    if let Some(listed) = seen
        .iter()
        .map(|(_, it)| &it.listed)
        .find(|it| it.known().is_some())
    {
        check_all_ready(cluster, listed, checks);
    }
    let healthy = (seen.iter()).filter(|(_, it)| it.etcd.is_known_and(etcd::is_healthy));
    (checks.of_cluster("etcd-quorum")).is(quorum(healthy.count(), planes.len()));
    let expiries =
        (seen.iter()).filter_map(|(node, it)| Some((Expiry::of(it.certificates.known()?)?, node)));
    if let Some((next, node)) = expiries.min().filter(|(it, _)| it.seconds_left > 0) {
        let (file, days) = (&next.file, next.days_left());
        (checks.of_cluster("certificates"))
            .passed(format!("next to expire: {file} on {node}, in {days} days"));
    }
}

/// A member is healthy only while etcd has a quorum.
fn quorum(healthy: usize, all: usize) -> Finding {
    match healthy {
        0 => failed(format!("none of {all} members reports a quorum")),
        _ => passed(format!("{healthy} of {all} members are healthy")),
    }
}
