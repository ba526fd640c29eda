//! The quick checks of `arcus status`: one round trip while the cluster is healthy.

use super::{control_plane, nodes};
use crate::config::Config;
use crate::config::layout::{self, PORT};
use crate::config::names::{CONTAINERD_UNIT, KUBELET_UNIT};
use crate::facts::etcd;
use crate::facts::expiry::Expiry;
use crate::facts::node_report::NodeReport;
use arcus_kubernetes::api::{self, Listed};
use arcus_kubernetes::checks::{check_all_ready, runs};
use arcus_kubernetes::pressure;
use arcus_kubernetes::vitals::{self, Vitals};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

probes! {
    struct Facts() {
        /// From the node's own API server, which also answers while the virtual address moves.
        listed: Observed<Vec<Listed>> = probe::list::<Listed>().local(PORT),
        etcd: Observed<Output> = probe::query("etcd-health", []),
        certificates: Observed<Output> = probe::query("certificates", []),
        vitals: Vitals = Vitals::ask(Some(PORT)),
    }

    struct Services() {
        containerd: Observed<Option<ServiceFact>> = probe::service(CONTAINERD_UNIT),
        kubelet: Observed<Option<ServiceFact>> = probe::service(KUBELET_UNIT),
    }
}

survey! {
    struct All(cluster: &Cluster<Config>) {
        seen: PerNode<Facts> = survey::each(layout::control_planes(cluster), Facts::ask()),
        services: PerNode<Services> = survey::each(layout::all(cluster), Services::ask()),
    }
}

pub fn check(cluster: &Cluster<Config>, checks: &mut Checks) {
    let planes = layout::control_planes(cluster);
    let All { seen, services } = cluster.survey(All::ask(cluster));
    check_services(cluster, &services, checks);
    for node in &planes {
        let facts = seen.of(node);
        (checks.on(node, "api")).evaluate(&api::answered(facts.listed.as_ref()), |it| {
            it.as_ref().map_or_else(failed, |_| passed("it answers"))
        });
        (checks.on(node, "etcd")).evaluate(&facts.etcd, control_plane::etcd_health);
        (checks.on(node, "certificates")).evaluate(&facts.certificates, control_plane::validity);
    }
    // Without a list, the checks of the API say why.
    if let Some((node, listed)) =
        (planes.iter()).find_map(|it| Some((it, seen.of(it).listed.known()?)))
    {
        check_all_ready(cluster, &seen.of(node).listed, checks);
        let answers = |it: &Node| services.of(it).kubelet.known().is_some();
        pressure::check(cluster, node, listed, answers, checks);
    }
    vitals::check(seen.iter().map(|(_, it)| &it.vitals), checks);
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

/// Other flaws of a service than that it does not run stop no pod now.
fn check_services(cluster: &Cluster<Config>, seen: &PerNode<Services>, checks: &mut Checks) {
    let is_down = |it: &Observed<Option<ServiceFact>>| {
        it.is_known_and(|it| !it.as_ref().is_some_and(|it| it.active))
    };
    let all = layout::all(cluster);
    let broken = all
        .iter()
        .copied()
        .filter(|it| is_down(&seen.of(it).containerd));
    let reports = cluster.ask_each(broken, probe::query("node-report", []));
    for node in all {
        let Services {
            containerd,
            kubelet,
        } = seen.of(node);
        (checks.on(node, "containerd")).evaluate(containerd, |it| match reports.get(&node.name) {
            Some(Known(report)) => nodes::runtime(it.as_ref(), &NodeReport::of(report)),
            Some(Unknown(_)) => runs(CONTAINERD_UNIT, it.as_ref())
                .help("run `arcus verify --read-only`, which waits longer for the cause"),
            None => passed("it runs"),
        });
        (checks.on(node, "kubelet")).evaluate(kubelet, |it| match is_down(kubelet) {
            true => runs(KUBELET_UNIT, it.as_ref()),
            false => passed("it runs"),
        });
    }
}

/// A member is healthy only while etcd has a quorum.
fn quorum(healthy: usize, all: usize) -> Finding {
    match healthy {
        0 => failed(format!("none of {all} members reports a quorum")),
        _ => passed(format!("{healthy} of {all} members are healthy")),
    }
}
