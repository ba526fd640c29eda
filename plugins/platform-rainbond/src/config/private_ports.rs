//! The service that closes Rainbond's private ports, and leads requests to the gates.

use crate::config::Config;
use crate::config::gate::Gate;
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Unit};

pub const UNIT: &str = "arcus-rainbond-ports.service";
pub const UNIT_FILE: &str = "/etc/systemd/system/arcus-rainbond-ports.service";
pub const PROGRAM: &str = "/usr/local/sbin/arcus-rainbond-ports";
/// Ports of the gateway without a login: the API's for browsers, the admin API of the proxy, and the store of routes.
pub const PRIVATE: [u16; 3] = [6060, 9180, 12379];

/// The unit of a node.
pub fn ask() -> Ask<Option<ServiceFact>> {
    probe::service_with(UNIT, [PROGRAM])
}

/// Whether the node needs the service.
pub fn is_on(cluster: &Cluster<Config>, node: &Node) -> bool {
    Gate::ALL.iter().any(|gate| gate.is_on(cluster, node))
}

/// The program and its unit.
pub fn files(cluster: &Cluster<Config>, node: &Node) -> [FileSpec; 2] {
    let kubelets =
        "kubelet.service rke2-server.service rke2-agent.service k3s.service k3s-agent.service";
    let variables = variables(cluster, node).map(|(name, value)| format!("\"{name}={value}\""));
    let unit = Unit::new("Close the private ports of Rainbond")
        .set("Before", kubelets)
        .set("StartLimitIntervalSec", 0)
        .section("Service")
        .set_each("Environment", variables)
        .set("ExecStartPre", format!("{PROGRAM} close"))
        .set("ExecStart", format!("{PROGRAM} keep"))
        .set(
            "ExecStopPost",
            Unit::only_at_stop(format!("{PROGRAM} open")),
        )
        .restart_after(1)
        .at_boot();
    [
        file(PROGRAM).content(include_str!("ports.sh")).mode(0o755),
        unit.file(UNIT),
    ]
}

fn variables(cluster: &Cluster<Config>, node: &Node) -> [(&'static str, String); 6] {
    let is_gateway = Gate::Console.is_on(cluster, node);
    let private = PRIVATE.iter().filter(|_| is_gateway).map(u16::to_string);
    let kubernetes = cluster.offers.kubernetes.as_ref();
    let services = kubernetes.map(|it| it.services.clone());
    // Others create the administrator of their own Rainbond.
    let waits = is_gateway && !cluster.config.existing;
    [
        ("ADDRESS", node.address.clone()),
        ("BUILDS_PORT", Gate::Builds.port().to_string()),
        ("AT_START", if waits { "closed" } else { "open" }.into()),
        ("GATE_PORT", Gate::Console.port().to_string()),
        ("PRIVATE_PORTS", Vec::from_iter(private).join(",")),
        ("SERVICES", services.unwrap_or_default()),
    ]
}
