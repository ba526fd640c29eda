//! The cluster file that `arcus init` writes. It is valid as soon as it has real addresses.

use std::net::Ipv4Addr;

use uuid::Uuid;

use crate::edition::NEWEST_EDITION;

/// The help for a file without a virtual address.
pub(crate) const ADD_GATEWAY: &str =
    "add `gateway: { use: keepalived, keepalived: { vip: ADDRESS/PREFIX } }`";

/// So many machines get every role. Further ones are workers.
pub const FIRST_NODES: usize = 3;

const INGRESS: &str = "\
# Brings HTTP and HTTPS at the virtual address to applications that have an Ingress.
ingress:
  use: traefik

# Rainbond is a platform for applications. It has its own gateway: to install it, delete the section `ingress`.
# platform:
#   use: rainbond";

const RAINBOND: &str = "\
# Rainbond, a platform for applications. Its gateway serves HTTP and HTTPS, so this file has no section `ingress`.
# Arcus downloads Helm and Rainbond's chart from their publishers.
platform:
  use: rainbond";

/// `defaults` turns this on only for `routes`, because a released edition never changes.
const POLICIES: &str = "    # Enforce network policies.\n    policies: true\n";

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
    let policies = match choices.network.as_str() {
        "flannel" => POLICIES,
        _ => "",
    };
    include_str!("template.yaml")
        .replace("{policies}\n", policies)
        .replace("{nodes}\n", &(1..).zip(nodes).map(line).collect::<String>())
        .replace("{vip}", &choices.vip)
        .replace("{edition}", &NEWEST_EDITION.to_string())
        .replace("{network}", &choices.network)
        .replace("{applications}", applications)
        .replace("{id}", &id.to_string())
        .replace("{name}", name)
}
