//! The check `pending`: Services without an address and claims without a volume, with the reasons from their events.

use crate::config::Config;
use arcus_kubernetes::layout;
use arcus_kubernetes::{api, checks};
use arcus_sdk::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// Reasons of the events that say why waiting does not help.
const REFUSALS: [&str; 3] = ["NoAddress", "ProvisioningFailed", "FailedBinding"];
const NO_BALANCER: &str = "nothing gives it an address; write `load-balancer: true` below `agent:`";
const OUTSIDE: &str =
    "nothing gives it an address; let your load balancer forward to its node port";

object! {
    /// A Service or a claim.
    struct Candidate in "v1/services" {
        uid: String = "metadata.uid",
        namespace: String = "metadata.namespace",
        name: String = "metadata.name",
        service_type: String = "spec.type",
        addresses: Vec<serde_json::Value> = "status.loadBalancer.ingress",
        phase: String = "status.phase",
    }

    struct Event in "v1/events" {
        of: String = "involvedObject.uid",
        reason: String = "reason",
        time: String = "lastTimestamp",
        message: String = "message",
    }
}

probes! {
    pub struct Facts() {
        services: Observed<Vec<Candidate>> = probe::list::<Candidate>(),
        claims: Observed<Vec<Candidate>> = probe::list::<Candidate>().resource("v1/persistentvolumeclaims"),
    }
}

pub fn verify(cluster: &Cluster<Config>, leader: &Node, facts: Facts, all: &mut Checks) {
    let found = api::answered(troubles(cluster, leader, facts).map_or_else(Unknown, Known));
    (all.of_cluster("pending")).evaluate(&found, |found| match found {
        Ok(troubles) => checks::of_applications(troubles.clone(), "none is refused"),
        Err(why) => warned(format!("not checked: {why}")),
    });
}

/// Reads events only if something waits, because a cluster can have many.
fn troubles(
    cluster: &Cluster<Config>,
    leader: &Node,
    facts: Facts,
) -> Result<Vec<String>, Problem> {
    let all = [facts.services.or_problem()?, facts.claims.or_problem()?];
    let waiting = Vec::from_iter(all.iter().flatten().filter_map(
        |it| match it.service_type.as_str() {
            "LoadBalancer" => it.addresses.is_empty().then_some(("Service", it)),
            _ => (it.phase == "Pending").then_some(("PersistentVolumeClaim", it)),
        },
    ));
    let kinds = BTreeSet::from_iter(waiting.iter().map(|(kind, _)| kind));
    let ask = |kind| probe::list::<Event>().matching(format!("involvedObject.kind={kind}"));
    let mut events = Vec::new();
    for answer in cluster.ask_node(leader, Vec::from_iter(kinds.iter().map(ask))) {
        events.extend(answer.or_problem()?);
    }
    events.retain(|it| REFUSALS.contains(&it.reason.as_str()));
    events.sort_by(|a, b| a.time.cmp(&b.time));
    let mut newest = BTreeMap::new();
    newest.extend(events.iter().map(|it| (&it.of, it.message.as_str())));
    let trouble = |&(kind, it): &(&str, &Candidate)| {
        let otherwise = match kind {
            "Service" if layout::has_load_balancer(cluster) => Some(OUTSIDE),
            "Service" if !cluster.config.load_balancer => Some(NO_BALANCER),
            _ => None,
        };
        let why = newest.get(&it.uid).copied().or(otherwise)?;
        Some(format!("{kind} {}/{}: {why}", it.namespace, it.name))
    };
    Ok(waiting.iter().filter_map(trouble).collect())
}
