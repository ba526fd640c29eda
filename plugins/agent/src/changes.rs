//! Compares the cluster file with the settings of a running agent, to find what applications would lose.

use crate::config::Config;
use crate::volumes::Volume;
use crate::{settings, units};
use arcus_sdk::prelude::*;
use serde_json::Value;

/// Number of Services that a message names.
const MAX_NAMED: usize = 5;

object! {
    struct Balanced in "v1/services" {
        namespace: String = "metadata.namespace",
        name: String = "metadata.name",
        addresses: Vec<String> = "status.loadBalancer.ingress[*].ip",
    }
}

/// The settings of a node's agent. `null`: it has none, or does not answer.
pub fn ask() -> Asks<Value> {
    probe::content(units::AT_START, 65_536).convert(|file| {
        let text = file.known().and_then(|it| Some(it.as_ref()?.text()));
        serde_json::from_str(&text.unwrap_or_default()).unwrap_or_default()
    })
}

/// Running pods would keep the old mount, which the agent no longer renews after a fence. Backups have its paths.
pub fn moved_directory(cluster: &Cluster<Config>, leader: &Node, had: &Value) -> Option<Problem> {
    let new = &cluster.requirements.shared.as_ref()?.path;
    let old = had["shared"].as_str().filter(|old| old != new)?;
    let volumes = cluster.ask_node(leader, probe::list::<Volume>());
    if volumes.is_known_and(|all| !all.iter().any(Volume::has_folder)) {
        return None;
    }
    let message = format!("the volumes are in {old}, so `shared-directory` cannot become {new}");
    let refusal = problem("agent.fixed", message).at("/shared-directory");
    Some(refusal.help(format!("write `shared-directory: {old}` again")))
}

/// Says which Services lose their address. `None`: no Service has one that goes.
pub fn lost_addresses(cluster: &Cluster<Config>, leader: &Node, had: &Value) -> Option<Problem> {
    let mut kept = Vec::from_iter(
        net::service_addresses(cluster)
            .iter()
            .map(ToString::to_string),
    );
    kept.extend(settings::load_balancer(cluster).map(|(address, _)| address.to_owned()));
    let had = &had["load-balancer"];
    let further = had["further"].as_array().into_iter().flatten();
    let old = further.chain([&had["address"]]).filter_map(Value::as_str);
    let gone = Vec::from_iter(old.filter(|old| !kept.iter().any(|it| it == old)));
    let first = gone.first()?;
    let message = match cluster.ask_node(leader, probe::list::<Balanced>()) {
        Known(services) => {
            let lost = |service: &Balanced| {
                let address = (service.addresses.iter()).find(|it| gone.contains(&it.as_str()))?;
                Some(format!(
                    "{}/{} ({address})",
                    service.namespace, service.name
                ))
            };
            let all = Vec::from_iter(services.iter().filter_map(lost));
            let more = match all.len() {
                0 => return None,
                1..=MAX_NAMED => String::new(),
                count => format!(" and {} more", count - MAX_NAMED),
            };
            let named = all[..all.len().min(MAX_NAMED)].join(", ");
            format!("these Services lose their address: {named}{more}")
        }
        Unknown(why) => format!("Services can lose {first}: {}", why.message),
    };
    let help = "to keep an address, write `load-balancer`, `addresses` and the VIP as before";
    Some(problem("agent.addresses-in-use", message).help(help))
}
