//! Finds the addresses that the table trusts: all addresses of the nodes, and the list `trusted`.

use super::Facts;
use crate::Config;
use arcus_sdk::net::{self, IpNet};
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Beginnings of the names of interfaces that lead to pods and containers, not to other machines.
const INSIDE: [&str; 12] = [
    "arcus-vxlan",
    "cali",
    "cilium",
    "cni",
    "docker",
    "flannel",
    "kube-",
    "lxc",
    "tunl",
    "veth",
    "vxlan.calico",
    "weave",
];

object! {
    pub struct Member in "v1/nodes" {
        name: String = "metadata.name",
        addresses: Vec<String> = "status.addresses[*].address",
    }
}

/// The nodes that have `kubectl`, in an order that does not depend on the cluster file.
fn control_planes(cluster: &Cluster<Config>) -> Vec<&Node> {
    let offer = cluster.offers.kubernetes.as_ref();
    let mut nodes = offer.map_or_else(Vec::new, |it| cluster.named(&it.nodes));
    nodes.sort_by_key(|it| &it.name);
    nodes
}

/// Kubernetes can have nodes that the cluster file does not list.
pub fn ask_members(cluster: &Cluster<Config>) -> Option<Survey<Observed<Vec<Member>>>> {
    let first = *control_planes(cluster).first()?;
    Some(survey::one(first, probe::list::<Member>()))
}

/// The addresses of the nodes, by their origin. The rules have them as comments, for the next plan.
#[derive(Default)]
pub struct Addresses {
    /// In the cluster file.
    listed: BTreeSet<IpAddr>,
    /// Those that move between the gateways.
    moving: BTreeSet<IpAddr>,
    /// Further ones on the interfaces of the nodes.
    further: BTreeSet<IpAddr>,
    /// Of Kubernetes' nodes that are not in the cluster file.
    unlisted: BTreeSet<IpAddr>,
    /// Not trusted. They were `moving`, and a gateway has them until the apply ends.
    retired: BTreeSet<IpAddr>,
}

impl Addresses {
    /// From the comments of one or several files with rules.
    pub fn read(rules: &str) -> Self {
        let all = |kind: &str| {
            let lines = rules.lines();
            let values = lines.filter_map(|it| it.strip_prefix("# ")?.strip_prefix(kind));
            BTreeSet::from_iter(values.filter_map(|it| it.trim().parse().ok()))
        };
        Self {
            listed: all("node"),
            moving: all("vip"),
            further: all("further"),
            unlisted: all("unlisted"),
            retired: all("retired"),
        }
    }

    pub fn comments(&self) -> String {
        let kinds = [
            ("node", &self.listed),
            ("vip", &self.moving),
            ("further", &self.further),
            ("unlisted", &self.unlisted),
            ("retired", &self.retired),
        ];
        let lines = kinds.map(|(kind, all)| all.iter().map(move |it| format!("# {kind} {it}\n")));
        String::from_iter(lines.into_iter().flatten())
    }

    pub fn all(&self) -> BTreeSet<IpAddr> {
        let kinds = [&self.listed, &self.moving, &self.further, &self.unlisted];
        BTreeSet::from_iter(kinds.into_iter().flatten().copied())
    }
}

/// Who may connect.
pub struct Trust {
    pub nodes: Addresses,
    /// The list `trusted`.
    pub others: Vec<IpNet>,
    /// The list `storage-clients`.
    pub clients: Vec<IpNet>,
    pub pods: Option<IpNet>,
}

impl Trust {
    pub fn of(
        cluster: &Cluster<Config>,
        seen: &PerNode<Facts>,
        members: Option<Observed<Vec<Member>>>,
    ) -> Self {
        let written = seen.iter().filter_map(|(_, it)| it.written());
        let before = Addresses::read(&String::from_iter(written));
        let listed = cluster.nodes.iter().filter_map(|it| address(&it.address));
        let (listed, moving) = (BTreeSet::from_iter(listed), moving(cluster));
        let retired = &(&(&before.moving | &before.retired) - &moving) - &listed;
        let named = &(&listed | &moving) | &retired;

        let found = seen.iter().flat_map(|(_, it)| on_interfaces(it));
        let ranges = inner_ranges(cluster);
        let mut further =
            BTreeSet::from_iter(found.filter(|it| !ranges.iter().any(|range| range.contains(it))));
        let has_answered =
            |node: &Node| (seen.get(&node.name)).is_some_and(|it| it.interfaces.known().is_some());
        // A node that is away keeps its addresses.
        if !cluster.nodes.iter().all(has_answered) {
            further.extend(before.further);
        }
        let further = &further - &named;
        let unlisted = unlisted(cluster, members).unwrap_or(before.unlisted);
        let unlisted = &(&unlisted - &named) - &further;

        let pods = pods(cluster);
        let networks = |list: &[String]| {
            let all = list.iter().filter_map(|it| network(it));
            Vec::from_iter(all.flat_map(|it| without(it, pods)))
        };
        Self {
            nodes: Addresses {
                listed,
                moving,
                further,
                unlisted,
                retired,
            },
            others: networks(&cluster.config.trusted),
            clients: networks(&cluster.config.storage_clients),
            pods,
        }
    }

    /// The trusted addresses that this node has, without those that move.
    pub fn addresses_of(&self, node: &Node, facts: &Facts) -> BTreeSet<IpAddr> {
        let mut own = &on_interfaces(facts) & &self.nodes.further;
        own.extend(address(&node.address));
        own
    }

    /// A line for each address of a node, then one for each entry of `trusted`.
    pub fn list(&self) -> String {
        let nodes = self.nodes.all().into_iter();
        let nodes = nodes.map(|it| format!("node {it}\n"));
        let others = BTreeSet::from_iter(&self.others).into_iter();
        String::from_iter(nodes.chain(others.map(|it| format!("other {}\n", word(*it)))))
    }
}

/// Also from a text with a prefix length.
pub fn address(text: &str) -> Option<IpAddr> {
    let address: IpAddr = text.split('/').next()?.parse().ok()?;
    Some(address.to_canonical())
}

/// Also from a single address.
pub fn network(text: &str) -> Option<IpNet> {
    let network = text.parse().ok().map(|it: IpNet| it.trunc());
    network.or_else(|| address(text).map(IpNet::from))
}

fn word(network: IpNet) -> String {
    match network.prefix_len() == network.max_prefix_len() {
        true => network.addr().to_string(),
        false => network.to_string(),
    }
}

/// An entry of a list as firewalls print it.
pub fn source(entry: &str) -> Option<String> {
    let network = network(entry)?;
    Some(if network.prefix_len() == 0 {
        "any".into()
    } else {
        word(network)
    })
}

/// The parts of a network outside the range of the pods. So `10.0.0.0/8` does not trust them.
fn without(network: IpNet, pods: Option<IpNet>) -> Vec<IpNet> {
    match pods {
        Some(pods) if pods.contains(&network) => Vec::new(),
        Some(range) if network.contains(&range) => {
            let halves = network.subnets(network.prefix_len() + 1).into_iter();
            Vec::from_iter(halves.flatten().flat_map(|it| without(it, pods)))
        }
        _ => vec![network],
    }
}

fn pods(cluster: &Cluster<Config>) -> Option<IpNet> {
    let offers = &cluster.offers;
    let of_kubernetes = offers.kubernetes.as_ref().and_then(|it| network(&it.pods));
    of_kubernetes.or_else(|| network(&offers.network.as_ref()?.pods))
}

/// The ranges of pods and Services. Addresses in them appear on a node while the cluster is built.
fn inner_ranges(cluster: &Cluster<Config>) -> Vec<IpNet> {
    let required = cluster.requirements.ranges.iter();
    let all = required.filter_map(|it| network(&it.range));
    let all = all.chain(pods(cluster));
    Vec::from_iter(all.filter(|it| net::nodes_inside(cluster, it).is_empty()))
}

/// The VIPs. A load balancer outside is not trusted: it forwards the connections of others.
pub fn vips(cluster: &Cluster<Config>) -> Vec<IpAddr> {
    let gateway = cluster.offers.gateway.iter();
    let gateway = gateway.filter(|it| !it.nodes.is_empty());
    let all = gateway.flat_map(|it| [&it.address].into_iter().chain(&it.control_plane));
    Vec::from_iter(all.filter_map(|it| address(it)))
}

fn moving(cluster: &Cluster<Config>) -> BTreeSet<IpAddr> {
    let of_services = net::service_addresses(cluster).into_iter().map(IpAddr::V4);
    BTreeSet::from_iter(of_services.chain(vips(cluster)))
}

/// `None`: no API has answered.
fn unlisted(
    cluster: &Cluster<Config>,
    first: Option<Observed<Vec<Member>>>,
) -> Option<BTreeSet<IpAddr>> {
    let members = match first {
        None => Vec::new(),
        Some(Known(members)) => members,
        Some(Unknown(problem)) if problem.code.starts_with("node.") => {
            let silent = cluster.silent();
            let other = (control_planes(cluster).into_iter()).find(|it| !silent.contains(it))?;
            let members = cluster.ask_node(other, probe::list::<Member>());
            members.or_problem().ok()?
        }
        Some(Unknown(_)) => return None,
    };
    let others = members.iter().filter(|it| cluster.node(&it.name).is_none());
    let addresses = others.flat_map(|it| &it.addresses);
    Some(BTreeSet::from_iter(addresses.filter_map(|it| address(it))))
}

/// The entries of [`INSIDE`], unless the node's own address is on such an interface.
pub fn inside(node: &Node, facts: &Facts) -> Vec<&'static str> {
    let has_address = |it: &&NetworkInterface| {
        (it.addresses.iter()).any(|it| address(it) == address(&node.address))
    };
    let own = facts
        .interfaces
        .known()
        .into_iter()
        .flatten()
        .find(has_address);
    let mut all = INSIDE.to_vec();
    all.retain(|it| own.is_none_or(|own| !own.name.starts_with(it)));
    all
}

/// The addresses that other machines can see of a node.
fn on_interfaces(facts: &Facts) -> BTreeSet<IpAddr> {
    let is_local = |name: &str| {
        let is_of_docker = name.starts_with("br-") && name.len() == "br-0123456789ab".len();
        is_of_docker || name.starts_with("virbr") || INSIDE.iter().any(|it| name.starts_with(it))
    };
    let interfaces = facts.interfaces.known().into_iter().flatten();
    let all = (interfaces.filter(|it| !is_local(&it.name))).flat_map(|it| &it.addresses);
    let is_global = |it: &IpAddr| match it {
        IpAddr::V4(it) => !it.is_loopback() && !it.is_link_local(),
        IpAddr::V6(it) => !it.is_loopback() && !it.is_unicast_link_local(),
    };
    BTreeSet::from_iter(all.filter_map(|it| address(it)).filter(is_global))
}
