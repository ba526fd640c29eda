//! The quick checks of `arcus status`: one round trip to the servers, while the cluster is healthy.

use crate::config::Config;
use crate::{certificates, verify};
use arcus_kubernetes::api::{self, Listed};
use arcus_kubernetes::vitals::{self, Vitals};
use arcus_kubernetes::{checks::check_all_ready, layout, pressure};
use arcus_sdk::prelude::*;

probes! {
    struct Facts() {
        /// RKE2's kubeconfig names the API server of the node itself.
        listed: Observed<Vec<Listed>> = probe::list::<Listed>(),
        certificates: Observed<Output> = probe::query("certificates", []),
        vitals: Vitals = Vitals::ask(None),
    }
}

pub fn check(cluster: &Cluster<Config>, checks: &mut Checks) {
    let servers = layout::control_planes(cluster);
    let seen = cluster.ask_each(servers.clone(), Facts::ask());
    for node in &servers {
        let facts = seen.of(node);
        (checks.on(node, "api")).evaluate(&api::answered(facts.listed.as_ref()), |it| {
            it.as_ref().map_or_else(failed, |_| passed("it answers"))
        });
        (checks.on(node, "certificates")).evaluate(&facts.certificates, verify::valid);
    }
    let views = seen.iter().map(|(_, it)| &it.listed);
    if let Some(listed) = views.min_by_key(|it| it.known().is_none()) {
        check_all_ready(cluster, listed, checks);
        (checks.of_cluster("etcd-members")).evaluate(listed, |it| verify::members(&servers, it));
    }
    if let Some((node, listed)) =
        (servers.iter()).find_map(|it| Some((it, seen.of(it).listed.known()?)))
    {
        let is_ready =
            |it: &Node| api::find(listed, &it.name).is_some_and(|it| it.not_ready.is_none());
        pressure::check(cluster, node, listed, is_ready, checks);
    }
    vitals::check(seen.iter().map(|(_, it)| &it.vitals), checks);
    let expiry = |it: &Facts| certificates::first_expiry(it.certificates.known()?);
    let expiries = (seen.iter()).filter_map(|(node, it)| Some((expiry(it)?, node)));
    if let Some(((time, _), node)) = expiries.min() {
        (checks.of_cluster("certificates")).passed(format!("next to expire: on {node}, at {time}"));
    }
}
