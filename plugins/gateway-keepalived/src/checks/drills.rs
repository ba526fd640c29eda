//! Drills: the gateway that holds the address stops, is isolated, loses power, or only its gateway process is killed.
//! The outage is measured from the operator's machine, or from a node that the operator chooses.

use crate::config::health::Check;
use crate::config::paths;
use crate::config::vrrp::VrrpInstance;
use crate::config::{Config, Health};
use crate::facts::gateways::GatewayStates;
use crate::steps::holder;
use arcus_sdk::prelude::*;

/// Milliseconds between two connection attempts.
const EVERY: u32 = 20;
/// Seconds that an isolation continues after the longest allowed outage, to check that the new holder stays.
const SETTLES: u32 = 8;
/// Fallback port: sshd also listens on the virtual address.
const SSH: u16 = 22;

/// The drills that are possible on this cluster.
pub fn list(
    cluster: &Cluster<Config>,
    instance: &VrrpInstance,
) -> Result<Vec<Drill>, Vec<Problem>> {
    if instance.members.len() < 2 {
        // No other gateway could take over.
        return Ok(Vec::new());
    }
    let gateways = cluster.survey(GatewayStates::ask(&cluster.config, instance));
    if let Some(problem) = instance
        .nodes()
        .find_map(|node| gateways.at(node).interfaces.problem())
    {
        return Err(problem.clone().into());
    }
    let holders = gateways.holders(instance);
    let address = instance.address();
    let [current] = holders.as_slice() else {
        let message = format!(
            "{} gateways hold {address}; a drill starts from exactly one",
            holders.len()
        );
        return Err(problem("vip.holders", message)
            .help("see `arcus verify`")
            .into());
    };
    let other = instance
        .nodes()
        .find(|node| node.name != current.name)
        .expect("an instance with two members has another one");
    let endpoint = find_endpoint(cluster, other, &address);
    let check = endpoint.check(&cluster.config, &address);
    let (stop, loss) = limits(&cluster.config, instance.advert);

    let local = Node {
        name: "local".into(),
        address: String::new(),
        roles: vec![],
        labels: vec![],
    };
    let title = |what: &str| format!("{what} {}, which has {address}", current.name);
    let drill = |builder: DrillBuilder, at_most: u32| {
        builder
            .monitor("address", &local, check.clone(), EVERY, at_most)
            .during_fault(
                "holder",
                other,
                holder::probes(instance),
                format!("only the best gateway holds {address}"),
                holder::settle_time(&cluster.config),
            )
            .drill()
    };
    let mut drills = vec![
        drill(
            DrillBuilder::stop(
                "vip-stop",
                title("stop keepalived on"),
                current,
                paths::UNIT,
            ),
            stop,
        ),
        drill(
            DrillBuilder::isolate(
                "vip-isolate",
                title("isolate"),
                current,
                loss.div_ceil(1000) + SETTLES,
            ),
            loss,
        ),
        drill(
            DrillBuilder::power("vip-power", title("power off"), current),
            loss,
        ),
    ];
    // Kill only the gateway's process: keepalived still runs, and only the health check can notice. This needs the
    // users' port, because SSH still answers.
    let unit = instance.check.as_ref().and_then(Check::unit);
    if let (Some(unit), Endpoint::Users) = (unit, endpoint) {
        let kill = DrillBuilder::kill(
            "gateway-kill",
            title(&format!("kill {unit} on")),
            current,
            unit,
        );
        drills.push(drill(kill, detection_time(&cluster.config.health) + loss));
    }
    Ok(drills)
}

/// What answers at the virtual address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Endpoint {
    Users,
    Ssh,
    Nothing,
}

impl Endpoint {
    fn check(self, config: &Config, address: &str) -> AvailabilityCheck {
        match self {
            Endpoint::Users => connect(address, config.port),
            Endpoint::Ssh => connect(address, SSH),
            Endpoint::Nothing => ping(address),
        }
    }
}

/// Tries the users' port, then SSH.
fn find_endpoint(cluster: &Cluster<Config>, from: &Node, address: &str) -> Endpoint {
    let ports = cluster.ask_node(from, Ports::ask(address, cluster.config.port));
    match (ports.users, ports.ssh) {
        (Known(Reachability::Open), _) => Endpoint::Users,
        (_, Known(Reachability::Open)) => Endpoint::Ssh,
        _ => Endpoint::Nothing,
    }
}

probes! {
    struct Ports(address: &str, port: u16) {
        users: Observed<Reachability> = probe::reach(address, port),
        ssh: Observed<Reachability> = probe::reach(address, SSH),
    }
}

/// Milliseconds until the health check has failed often enough. One more interval is for a check that passed just
/// before the fault.
fn detection_time(health: &Health) -> u32 {
    1000 * health.interval * (health.fall + 1)
}

/// Longest allowed outage in milliseconds, after a clean stop and after a sudden loss: VRRP's own timeouts, and some
/// time until neighbours learn the new MAC address.
fn limits(config: &Config, advert: u32) -> (u32, u32) {
    if config.version == 2 {
        (advert + 500, 4 * advert)
    } else {
        (advert + 50, 4 * advert + 200)
    }
}
