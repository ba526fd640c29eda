//! Finds the holder of the address by the interfaces of all gateways, not by keepalived's own state.

use crate::config::Config;
use crate::config::paths;
use crate::config::vrrp::{IN_A_CLOUD, VrrpInstance};
use arcus_sdk::prelude::*;

/// Nodes that hold the address.
fn holders<'a>(case: &Case<'a>, address: &str) -> GoalResult<Vec<&'a str>> {
    let seen = case.all::<Vec<NetworkInterface>>()?;
    let holds = |interfaces: &Vec<NetworkInterface>| interfaces.with_address(address).is_some();
    Ok(seen
        .into_iter()
        .filter(|(_, interfaces)| holds(interfaces))
        .map(|(node, _)| node)
        .collect())
}

/// Evaluates `run` and `leave`: at least one node holds the address. More than one can hold it while some members still
/// use old settings.
pub fn is_held(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let instance = instance(cluster, case)?;
    let address = instance.address();
    if holders(case, &address)?.is_empty() {
        unmet(format!("no {} has {address}", instance.member()))
    } else {
        met()
    }
}

/// The probes for [`is_on_best_gateway`].
pub fn probes(instance: &VrrpInstance) -> Vec<Request> {
    let mut requests = probe::interfaces().on_each(instance.nodes());
    requests.extend(probe::service(paths::UNIT).on_each(instance.nodes()));
    for query in instance.health_queries() {
        requests.extend(query.on_each(instance.nodes()));
    }
    requests
}

/// A refusal also shows that packets arrive. sshd would block a client that often connects without a login.
const TEST_PORT: u16 = 1;

/// Further probes for [`is_on_best_gateway`]: another gateway connects to the address, and to its holder. The election also
/// succeeds in a network that delivers nothing to it.
pub fn delivery(instance: &VrrpInstance, holder: &Node, other: &Node) -> [Request; 2] {
    [instance.address(), holder.address.clone()].map(|it| probe::reach(it, TEST_PORT).on(other))
}

/// Longest time in seconds until the address is on the best gateway: its health check must pass often enough first.
pub fn settle_time(config: &Config) -> u32 {
    30 + config.health.interval * (config.health.rise + 1)
}

/// Evaluates `answering` and `holder`: only one of the probed gateways holds the address, and it is the best one on
/// which keepalived runs. So the address no longer moves after a restart or a drill.
pub fn is_on_best_gateway(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let instance = instance(cluster, case)?;
    let address = instance.address();
    // A drill does not probe the node that it isolates.
    let (mut holders, mut running, mut failures) = (Vec::new(), Vec::new(), Vec::new());
    let mut reached = Vec::new();
    for place in 0..case.len() {
        let Some((request, _)) = case.raw(place) else {
            continue;
        };
        let node = request.node.as_str();
        match &request.probe {
            Probe::Interfaces
                if case
                    .get::<Vec<NetworkInterface>>(place)?
                    .with_address(&address)
                    .is_some() =>
            {
                holders.push(node)
            }
            Probe::Service(_)
                if case
                    .get::<Option<ServiceFact>>(place)?
                    .as_ref()
                    .is_some_and(|service| service.active) =>
            {
                running.push(node)
            }
            Probe::Query(_) => failures.push((node, case.get::<Output>(place)?.status != 0)),
            Probe::Reach(_) => {
                let answer = case.get::<Reachability>(place).ok();
                reached.push((node, answer.map(|it| *it != Reachability::Silent)));
            }
            _ => {}
        }
    }
    let members: Vec<&str> = instance
        .nodes()
        .map(|node| node.name.as_str())
        .filter(|node| running.contains(node))
        .collect();
    let best = members.iter().min_by_key(|node| {
        let own = failures.iter().filter(|(own, _)| own == *node);
        Vec::from_iter(own.map(|(_, has_failed)| has_failed))
    });
    match (holders.as_slice(), best) {
        ([holder], Some(best)) if holder == best => match reached[..] {
            [(node, Some(false)), (_, Some(true))] => unmet(format!(
                "{holder} has {address}, but the network does not deliver the packets of {node} to it; allow this address for all gateways, or, {IN_A_CLOUD}"
            )),
            _ => met(),
        },
        ([holder], Some(best)) => {
            unmet(format!("{holder} has {address}, but {best} should have it"))
        }
        ([_], None) => unmet("keepalived does not run on any gateway"),
        ([], _) => unmet(format!("no {} has {address}", instance.member())),
        (several, _) => unmet(format!(
            "{} have {address}; see `journalctl -u keepalived` on them",
            several.join(" and ")
        )),
    }
}

/// The VRRP instance that a step belongs to. The step's subject is the instance's id or one of its members.
fn instance<'a>(cluster: &'a Cluster<Config>, case: &Case<'_>) -> GoalResult<VrrpInstance<'a>> {
    let mut instances = VrrpInstance::all(cluster)?;
    let own = |instance: &VrrpInstance<'_>| {
        instance.id("vip") == case.subject()
            || instance.nodes().any(|node| node.name == case.subject())
    };
    let place = instances.iter().position(own).unwrap_or_default();
    Ok(instances.swap_remove(place))
}
