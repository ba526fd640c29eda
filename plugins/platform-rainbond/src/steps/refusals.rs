//! What stops an installation or a change before its first step.

use crate::config::requirements::PORTS;
use crate::config::{Config, layout};
use crate::facts::leader::Observations;
use crate::facts::running;
use arcus_kubernetes::pods::Pod;
use arcus_sdk::prelude::*;

pub fn check(cluster: &Cluster<Config>, leader: &Node, observed: &Observations, plan: &mut Plan) {
    let operator = observed.operator.known().and_then(Option::as_ref);
    if operator.is_some_and(|it| it.installed.is_empty()) {
        let message = "others have installed Rainbond on this Kubernetes";
        let help = "write `rainbond: { existing: true }` below `use: rainbond`, and Arcus keeps its settings";
        plan.problem(problem("rainbond.existing", message).help(help));
    }
    // Asking for all pods takes time, so only the first installation does. Later, `verify` finds them.
    if observed.is_first() {
        used_ports(cluster, leader, plan);
    }
}

survey! {
    struct PortUsers(leader: &Node, gateways: &[&Node]) {
        pods: Observed<Vec<Pod>> = survey::one(leader, probe::list::<Pod>()),
        sockets: PerNode<Observed<Vec<Socket>>> = survey::each(gateways.iter().copied(), probe::sockets()),
    }
}

/// Preflight cannot tell Rainbond's gateway from other programs on a node that runs pods.
fn used_ports(cluster: &Cluster<Config>, leader: &Node, plan: &mut Plan) {
    let gateways = layout::gateways(cluster);
    let PortUsers { pods, sockets } = cluster.survey(PortUsers::ask(leader, &gateways));
    if let Known(pods) = pods
        && let Some(taken) = running::taken_port(&pods, &gateways)
    {
        let message = format!("{taken}, which Rainbond's gateway needs");
        plan.problem(problem("rainbond.ports", message).help(running::FREE_PORT));
    }
    for node in gateways {
        let on = |port: &u16| sockets.of(node).known()?.tcp(*port);
        if let Some(Socket { process, port, .. }) = PORTS.iter().find_map(on) {
            let message = format!(
                "the program {process} uses port {port} on {}, which Rainbond's gateway needs",
                node.name
            );
            let help = "stop and disable it, or give the role `gateway` to other nodes";
            plan.problem(problem("rainbond.ports", message).on(node).help(help));
        }
    }
}
