//! The cluster file that `arcus init` writes. It is valid as soon as it has real addresses.

use std::net::Ipv4Addr;

use uuid::Uuid;

/// The help for a file without a virtual address.
pub(crate) const ADD_GATEWAY: &str =
    "add `gateway: { use: keepalived, keepalived: { vip: ADDRESS/PREFIX } }`";

/// So many machines get every role. Further ones are workers.
pub const FIRST_NODES: usize = 3;

const INGRESS: &str = "\
# HTTP and HTTPS for applications. Rainbond has its own gateway: for it, write `platform: rainbond` instead.
ingress:
  use: traefik";

const RAINBOND: &str = "\
# Rainbond, a platform for applications. Its gateway serves HTTP and HTTPS.
platform:
  use: rainbond";

/// What the operator chooses for a new cluster file.
#[derive(Debug, Clone)]
pub struct Choices {
    pub nodes: Vec<Ipv4Addr>,
    /// The virtual address.
    pub vip: String,
    /// `routes`, `flannel` or `calico`.
    pub network: String,
    pub rainbond: bool,
}

/// The addresses are reserved for examples.
impl Default for Choices {
    fn default() -> Self {
        Self {
            nodes: [11, 12, 13]
                .map(|last| Ipv4Addr::new(192, 0, 2, last))
                .into(),
            vip: "192.0.2.100/24".into(),
            network: "routes".into(),
            rainbond: false,
        }
    }
}

/// A cluster file with this name and id, and the default choices.
pub fn template(name: &str, id: Uuid) -> String {
    template_for(name, id, &Choices::default())
}

/// A cluster file with these choices.
pub fn template_for(name: &str, id: Uuid, choices: &Choices) -> String {
    let (nodes, applications) = (
        &choices.nodes,
        if choices.rainbond { RAINBOND } else { INGRESS },
    );
    let line = |(number, address): (usize, &Ipv4Addr)| {
        let roles = match number <= FIRST_NODES {
            true => "control-plane, worker, gateway, storage",
            false => "worker",
        };
        format!("  - {{ name: node{number}, address: {address}, roles: [{roles}] }}\n")
    };
    include_str!("template.yaml")
        .replace("{nodes}\n", &(1..).zip(nodes).map(line).collect::<String>())
        .replace("{vip}", &choices.vip)
        .replace("{network}", &choices.network)
        .replace("{applications}", applications)
        .replace("{id}", &id.to_string())
        .replace("{name}", name)
}
