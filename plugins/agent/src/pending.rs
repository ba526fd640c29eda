//! The check `pending`: Services without an address and claims without a volume, with the reasons from their events.

use crate::config::Config;
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::{api, checks};
use arcus_sdk::prelude::*;

/// Reasons of the events that say why waiting does not help.
const REFUSALS: [&str; 3] = ["NoAddress", "ProvisioningFailed", "FailedBinding"];
const NO_BALANCER: &str = "nothing gives it an address; write `load-balancer: true` below `agent:`";

/// `listed`: the answer to the query `pending`.
pub fn verify(
    cluster: &Cluster<Config>,
    addon: Addon<'_>,
    listed: &Observed<Output>,
    all: &mut Checks,
) {
    all.of_cluster("pending").evaluate(listed, |listed| {
        if !listed.is_ok() {
            return warned(format!("not checked: {}", api::reason(listed)));
        }
        let (text, mut troubles) = (listed.text(), Vec::new());
        for (kind, state) in [
            ("Service", "LoadBalancer"),
            ("PersistentVolumeClaim", "Pending"),
        ] {
            let waiting = Vec::from_iter(text.lines().filter_map(|line| {
                let rest = line.strip_prefix(state)?.strip_prefix(' ')?;
                rest.split_once(' ')
            }));
            if waiting.is_empty() {
                continue;
            }
            let selector = format!("involvedObject.kind={kind}");
            let ask = probe::query("events", [addon.offer.kubeconfig.as_str(), &selector]);
            let events = match cluster.ask_one(addon.leader, ask) {
                Known(events) if events.is_ok() => events.text().to_string(),
                Known(events) => return warned(format!("not checked: {}", api::reason(&events))),
                Unknown(problem) => return unknown(problem.message),
            };
            let otherwise =
                (kind == "Service" && !cluster.config.load_balancer).then_some(NO_BALANCER);
            for (uid, name) in waiting {
                let why = last_refusal(&events, uid).or(otherwise);
                troubles.extend(why.map(|why| format!("{kind} {name}: {why}")));
            }
        }
        checks::of_applications(troubles, "none is refused")
    });
}

/// The message of the newest refusal of this object, from the query `events`.
fn last_refusal<'a>(events: &'a str, uid: &str) -> Option<&'a str> {
    let refusals =
        events
            .lines()
            .filter_map(|line| match Vec::from_iter(line.splitn(4, '|'))[..] {
                [of, reason, time, message] if of == uid && REFUSALS.contains(&reason) => {
                    Some((time, message))
                }
                _ => None,
            });
    refusals.max().map(|(_, message)| message)
}
