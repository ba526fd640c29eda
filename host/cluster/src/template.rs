//! The cluster file that `arcus init` writes. It is valid as soon as it has real addresses.

use std::net::Ipv4Addr;

use uuid::Uuid;

/// So many machines get every role. Further ones are workers.
pub const FIRST_NODES: usize = 3;

/// A cluster file with this name and id. Its addresses are reserved for examples.
pub fn template(name: &str, id: Uuid) -> String {
    let nodes = [11, 12, 13].map(|last| Ipv4Addr::new(192, 0, 2, last));
    template_for(name, id, &nodes, "192.0.2.100/24")
}

/// A cluster file for these machines, and this virtual address.
pub fn template_for(name: &str, id: Uuid, nodes: &[Ipv4Addr], vip: &str) -> String {
    let line = |(number, address): (usize, &Ipv4Addr)| {
        let roles = match number <= FIRST_NODES {
            true => "control-plane, worker, gateway, storage",
            false => "worker",
        };
        format!("  - {{ name: node{number}, address: {address}, roles: [{roles}] }}\n")
    };
    include_str!("template.yaml")
        .replace("{nodes}\n", &(1..).zip(nodes).map(line).collect::<String>())
        .replace("{vip}", vip)
        .replace("{id}", &id.to_string())
        .replace("{name}", name)
}
