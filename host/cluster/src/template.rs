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
    /// The virtual address. A trial on one machine has none.
    pub vip: Option<String>,
    /// For SSH.
    pub user: Option<String>,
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
            vip: Some("192.0.2.100/24".into()),
            user: None,
            network: "routes".into(),
            rainbond: false,
        }
    }
}

impl Choices {
    /// The first range from `10.FIRST.0.0/16` on that has no address of a machine.
    fn free_range(&self, first: u8) -> String {
        let vip = self
            .vip
            .as_ref()
            .and_then(|it| it.split('/').next()?.parse().ok());
        let is_used = |second| {
            self.nodes
                .iter()
                .chain(&vip)
                .any(|it: &Ipv4Addr| it.octets()[..2] == [10, second])
        };
        let second = (first..=u8::MAX).find(|it| !is_used(*it));
        format!("10.{}.0.0/16", second.unwrap_or(first))
    }

    /// The network `routes` takes the block of a node from the end of its address, so equal ends need a line.
    fn blocks(&self) -> String {
        let ends = Vec::from_iter(self.nodes.iter().map(|it| it.octets()[3]));
        let repeated = (0..ends.len())
            .filter(|at| self.network == "routes" && ends[..*at].contains(&ends[*at]));
        // Later machines are unlikely to have the last addresses.
        let free = (0..=u8::MAX).rev().filter(|it| !ends.contains(it));
        let line = |(at, block)| format!("node{}: {block}", at + 1);
        match Vec::from_iter(repeated.zip(free).map(line)).join(", ") {
            none if none.is_empty() => none,
            blocks => format!("\n    blocks: {{ {blocks} }}"),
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
            true if choices.vip.is_none() => "control-plane, worker, gateway",
            true => "control-plane, worker, gateway, storage",
            false => "worker",
        };
        format!("  - {{ name: node{number}, address: {address}, roles: [{roles}] }}\n")
    };
    let user = choices.user.as_deref().map(arcus_contract::text::quoted);
    let ssh = user.map(|it| format!("ssh:\n  user: {it} # needs sudo\n\n"));
    let services = Some(choices.free_range(96)).filter(|it| it != "10.96.0.0/16");
    let services = services.map(|it| format!("    services: {it}\n"));
    let template = match choices.vip {
        Some(_) => include_str!("template.yaml"),
        None => include_str!("trial.yaml"),
    };
    template
        .replace("{services}", &services.unwrap_or_default())
        .replace("{pods}", &(choices.free_range(244) + &choices.blocks()))
        .replace("{nodes}\n", &(1..).zip(nodes).map(line).collect::<String>())
        .replace("{vip}", choices.vip.as_deref().unwrap_or_default())
        .replace("{network}", &choices.network)
        .replace("{applications}", applications)
        .replace("{id}", &id.to_string())
        .replace("{name}", name)
        .replace("{ssh}", &ssh.unwrap_or_default())
}
