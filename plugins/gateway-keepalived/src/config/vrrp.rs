//! A VRRP instance, built from the cluster file only: its address, members, priorities and interval.

use crate::config::Config;
use crate::config::health::Check;
use crate::config::vip_kind::VipKind;
use arcus_sdk::net::{self, IpNet, Ipv4Net};
use arcus_sdk::prelude::*;
use std::net::{IpAddr, Ipv4Addr};

/// For a network that cannot have a virtual address.
pub const IN_A_CLOUD: &str = "in a cloud, use your load balancer: write `gateway: { use: existing, existing: { address: ADDRESS } }`";

/// Largest difference between two priorities.
const MAX_PRIORITY_STEP: u8 = 10;

/// Nodes that share a virtual address.
pub struct VrrpInstance<'a> {
    pub kind: VipKind,
    pub vip: Ipv4Addr,
    /// `None`: the address gets that of the interface.
    pub prefix_len: Option<u8>,
    /// Advertisement interval in milliseconds.
    pub advert: u32,
    /// By descending priority. The first one holds the address if all are healthy.
    pub members: Vec<Member<'a>>,
    /// A failed health check lowers the priority by this. Every healthy member is then above every unhealthy one.
    pub penalty: u8,
    /// The health check, if the platform defines one.
    pub check: Option<Check>,
    /// Further checks. If there are any, they cost `penalty`, and `check` twice as much.
    pub applications: Vec<Check>,
}

/// A node of the instance.
pub struct Member<'a> {
    pub node: &'a Node,
    /// Different for each member.
    pub priority: u8,
}

impl<'a> VrrpInstance<'a> {
    /// The gateways' instance and, if configured, the managers'; or every mistake that the cluster file shows.
    pub fn all(cluster: &'a Cluster<Config>) -> Result<Vec<Self>, Vec<Problem>> {
        let gateways = Self::of(cluster)?;
        let Some(managers) = &cluster.config.control_plane else {
            return Ok(vec![gateways]);
        };
        let Some(role) = role(cluster, VipKind::ControlPlane) else {
            let message = "no plugin says which nodes the control plane has";
            return Err(vec![
                problem("vip.no-control-plane", message)
                    .at("/control-plane")
                    .help("remove it, or choose a platform"),
            ]);
        };
        if let Some(both) = gateways.nodes().find(|node| node.has_role(role)) {
            let message = format!(
                "{} is a gateway and has the role `{role}`, so that role needs no second address",
                both.name
            );
            return Err(vec![
                problem("vip.one-serves", message)
                    .on(both)
                    .at("/control-plane")
                    .help("remove `control-plane`, or use other machines as gateways"),
            ]);
        }
        let managers = Self::group(cluster, VipKind::ControlPlane, cluster.role(role), managers)?;
        if managers.vip == gateways.vip {
            let message = format!(
                "{} is configured for the gateways and for the control plane",
                managers.vip
            );
            return Err(vec![
                problem("vip.twice", message)
                    .at("/control-plane")
                    .help("choose another free address"),
            ]);
        }
        Ok(vec![gateways, managers])
    }

    /// The gateways' instance, or every mistake that the cluster file shows.
    pub fn of(cluster: &'a Cluster<Config>) -> Result<Self, Vec<Problem>> {
        Self::group(
            cluster,
            VipKind::Users,
            gateways(cluster),
            &cluster.config.vip,
        )
    }

    fn group(
        cluster: &'a Cluster<Config>,
        kind: VipKind,
        mut nodes: Vec<&'a Node>,
        address: &str,
    ) -> Result<Self, Vec<Problem>> {
        let mut problems = Vec::new();
        // Sort by name, so that priorities do not depend on the order in the cluster file.
        nodes.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        let vip = collect(vip(cluster, kind, address), &mut problems);
        let advert = collect(advert(&cluster.config), &mut problems);
        let applications = Check::of_applications(&cluster.requirements, kind);
        let applications = collect(applications, &mut problems).unwrap_or_default();
        let levels = if applications.is_empty() { 2 } else { 4 };
        let step = collect(
            priority_step(cluster.config.priority, nodes.len(), levels),
            &mut problems,
        );
        let check = match Check::of(&cluster.requirements, kind) {
            Some(check) => collect(check.map(Some), &mut problems),
            None => Some(None),
        };
        if cluster.config.unicast {
            for node in nodes
                .iter()
                .filter(|node| node.address.parse::<Ipv4Addr>().is_err())
            {
                let message = format!(
                    "{} has the address {}, but gateways need IPv4 to reach each other",
                    node.name, node.address
                );
                problems.push(
                    problem("vrrp.address", message)
                        .at("/unicast")
                        .help("write the IPv4 address of each gateway"),
                );
            }
        }
        match (vip, advert, step, check) {
            (Some((vip, prefix_len)), Some(advert), Some(step), Some(check))
                if problems.is_empty() =>
            {
                let priority = |place: usize| cluster.config.priority - step * place as u8;
                let penalty = step * nodes.len() as u8;
                let members = nodes
                    .into_iter()
                    .enumerate()
                    .map(|(place, node)| Member {
                        node,
                        priority: priority(place),
                    })
                    .collect();
                Ok(VrrpInstance {
                    kind,
                    vip,
                    prefix_len,
                    advert,
                    members,
                    penalty,
                    check,
                    applications,
                })
            }
            _ => Err(problems),
        }
    }

    /// The id of a step or check, with a prefix for the control plane's instance: `one-holder`, `control-plane-one-holder`.
    pub fn id(&self, id: &str) -> String {
        match self.kind {
            VipKind::Users => id.to_owned(),
            VipKind::ControlPlane => format!("control-plane-{id}"),
        }
    }

    /// The kind of its members, for messages.
    pub fn member(&self) -> &'static str {
        match self.kind {
            VipKind::Users => "gateway",
            VipKind::ControlPlane => "control plane",
        }
    }

    /// The milestone that is reached when the address answers.
    pub fn milestone(&self) -> &'static str {
        match self.kind {
            VipKind::Users => milestone::VIP_ANSWERING,
            VipKind::ControlPlane => milestone::CONTROL_PLANE_ANSWERING,
        }
    }

    /// The queries that run the health checks, the most important first.
    pub fn health_queries(&self) -> Vec<Ask<Output>> {
        let ids = [
            self.check.is_some().then_some("healthy"),
            (!self.applications.is_empty()).then_some("serves-applications"),
        ];
        let ids = ids.into_iter().flatten();
        ids.map(|id| probe::query(id, [])).collect()
    }

    pub fn address(&self) -> String {
        self.vip.to_string()
    }

    /// The members' nodes, by descending priority.
    pub fn nodes(&self) -> impl Iterator<Item = &'a Node> {
        self.members.iter().map(|member| member.node)
    }
}

/// The nodes that users connect to.
pub fn gateways(cluster: &Cluster<Config>) -> Vec<&Node> {
    cluster.role(role(cluster, VipKind::Users).unwrap_or("gateway"))
}

/// The role of the nodes that can hold an address, if a plugin has a health check for it.
pub fn role(cluster: &Cluster<Config>, kind: VipKind) -> Option<&str> {
    let health = &cluster.requirements.health;
    let check = health
        .iter()
        .find(|check| check.purpose == kind.purpose())?;
    Some(&check.role)
}

fn collect<T>(result: Result<T, Problem>, problems: &mut Vec<Problem>) -> Option<T> {
    result.map_err(|problem| problems.push(problem)).ok()
}

/// The address, and its prefix length if the text has one.
fn vip(
    cluster: &Cluster<Config>,
    kind: VipKind,
    text: &str,
) -> Result<(Ipv4Addr, Option<u8>), Problem> {
    let pointer = kind.pointer();
    let bare = text.parse::<IpAddr>().ok();
    let net = bare.map_or_else(|| net::cidr(text, pointer), |bare| Ok(bare.into()));
    let IpNet::V4(net) = net.map_err(|problem| problem.help("write it like 10.99.0.100/24"))?
    else {
        let message = format!("{text} is IPv6; the virtual address must be IPv4");
        return Err(problem("vip.ipv6", message).at(pointer));
    };
    require_host(net, kind)?;
    if let Some(node) = cluster
        .nodes
        .iter()
        .find(|node| node.address.parse() == Ok(net.addr()))
    {
        let message = format!(
            "{} is the address of {}, but the virtual address must be free",
            net.addr(),
            node.name
        );
        return Err(problem("vip.is-a-node", message)
            .at(pointer)
            .help("choose a free address"));
    }
    Ok((net.addr(), bare.is_none().then_some(net.prefix_len())))
}

fn require_host(net: Ipv4Net, kind: VipKind) -> Result<(), Problem> {
    if net.prefix_len() < 31 && (net.addr() == net.network() || net.addr() == net.broadcast()) {
        let message = format!(
            "{} is the network or broadcast address, not an address for a machine",
            net.addr()
        );
        return Err(problem("vip.not-a-host", message)
            .at(kind.pointer())
            .help(format!("choose a free address inside {}", net.trunc())));
    }
    Ok(())
}

fn advert(config: &Config) -> Result<u32, Problem> {
    let wrong =
        |message: &str, help: &str| Err(problem("vrrp.advert", message).at("/advert").help(help));
    let time = match (&config.advert, config.version) {
        (None, 2) => Some(1000),
        (None, _) => Some(250),
        (Some(advert), _) => advert.milliseconds(),
    };
    match (time, config.version) {
        (None, _) => wrong("this is not a valid time", "write it like 250ms or 1s"),
        (Some(time), 2) if time == 0 || !time.is_multiple_of(1000) || time > 255_000 => wrong(
            "VRRP version 2 needs whole seconds, from 1 to 255",
            "write 1s, or use `version: 3`",
        ),
        (Some(time), version)
            if version != 2 && (!time.is_multiple_of(10) || !(10..=40_950).contains(&time)) =>
        {
            wrong(
                "VRRP version 3 needs a multiple of 10ms, from 10ms to 40950ms",
                "write it like 250ms",
            )
        }
        (Some(time), _) => Ok(time),
    }
}

/// Difference between two priorities. The last gateway must keep a priority of at least 1 when its health checks fail.
/// `levels`: the number of their combined results.
fn priority_step(first: u8, count: usize, levels: usize) -> Result<u8, Problem> {
    if count == 0 {
        return Err(problem("vrrp.no-gateway", "no node has the role `gateway`")
            .help("give it to the nodes that users connect to"));
    }
    let room = usize::from(first - 1) / (levels * count - 1);
    match u8::try_from(room).unwrap_or(u8::MAX).min(MAX_PRIORITY_STEP) {
        0 => {
            let message = format!("a first priority of {first} is too low for {count} gateways");
            Err(problem("vrrp.priority", message)
                .at("/priority")
                .help(format!("use at least {}", levels * count)))
        }
        step => Ok(step),
    }
}

/// Names of a gateway's interfaces. They differ if that of the virtual address has no address of its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InterfaceNames {
    /// For the virtual address.
    pub vip: String,
    /// For advertisements.
    pub vrrp: String,
    /// Of the virtual address on this gateway.
    pub prefix_len: u8,
    /// Whether the node's address is the first of `vrrp`, from which keepalived sends by itself.
    pub is_first_address: bool,
}

/// Finds the node's interfaces for the virtual address and for VRRP, and the prefix length.
pub fn interfaces(
    config: &Config,
    instance: &VrrpInstance,
    node: &Node,
    interfaces: &[NetworkInterface],
) -> Result<InterfaceNames, Problem> {
    let (vip, vrrp) = names(config, instance, node, interfaces)?;
    let own = |name: &str| {
        let all = interfaces
            .named(name)
            .into_iter()
            .flat_map(|it| &it.addresses);
        all.filter_map(|cidr| cidr.parse::<Ipv4Net>().ok())
            .filter(|net| net.addr() != instance.vip)
    };
    let is_first_address =
        (own(&vrrp).next()).is_some_and(|it| it.addr().to_string() == node.address);
    if let Some(prefix_len) = instance.prefix_len {
        return Ok(InterfaceNames {
            vip,
            vrrp,
            prefix_len,
            is_first_address,
        });
    }
    let networks = own(&vip).filter(|net| net.contains(&instance.vip));
    let Some(prefix_len) = networks.map(|net| net.prefix_len()).max() else {
        let message = format!(
            "{} needs a prefix length, because {vip} on {} has no address of its own",
            instance.vip, node.name
        );
        let help = format!("write it like {}/24", instance.vip);
        return Err(problem("vip.no-prefix", message)
            .on(node)
            .at(instance.kind.pointer())
            .help(help));
    };
    require_host(Ipv4Net::new_assert(instance.vip, prefix_len), instance.kind)?;
    Ok(InterfaceNames {
        vip,
        vrrp,
        prefix_len,
        is_first_address,
    })
}

/// The names of the interfaces for the virtual address and for VRRP.
fn names(
    config: &Config,
    instance: &VrrpInstance,
    node: &Node,
    interfaces: &[NetworkInterface],
) -> Result<(String, String), Problem> {
    let vip = instance.vip;
    // The virtual address itself on an interface does not prove that the interface is in its network.
    let network = |cidr: &String| cidr.parse::<Ipv4Net>().ok().filter(|net| net.addr() != vip);
    let holds = |interface: &&NetworkInterface| {
        interface
            .addresses
            .iter()
            .filter_map(network)
            .any(|net| net.contains(&vip))
    };
    let outside = |message: String| {
        let networks: Vec<String> = interfaces
            .iter()
            .flat_map(|interface| {
                interface
                    .addresses
                    .iter()
                    .filter_map(network)
                    .map(|net| net.trunc().to_string())
            })
            .filter(|net| !net.starts_with("127."))
            .collect();
        let help = format!(
            "choose an address in a network that all gateways share; {} is in {}; {}",
            node.name,
            networks.join(", "),
            IN_A_CLOUD
        );
        problem("vip.outside-subnet", message)
            .on(node)
            .at(instance.kind.pointer())
            .help(help)
    };
    let Some(name) = &config.interface else {
        // If two interfaces are in the network, use the one with the node's address.
        let own = interfaces.with_address(&node.address).filter(holds);
        let found = own
            .or_else(|| interfaces.iter().find(holds))
            .map(|interface| (interface.name.clone(), interface.name.clone()));
        return found.ok_or_else(|| outside(format!("{vip} is not in a network of {}", node.name)));
    };
    match interfaces.named(name) {
        None => {
            let names: Vec<&str> = interfaces
                .iter()
                .map(|interface| interface.name.as_str())
                .filter(|name| *name != "lo")
                .collect();
            let message = format!("{} has no interface {name}", node.name);
            Err(problem("vip.no-interface", message)
                .on(node)
                .at("/interface")
                .help(format!("it has {}", names.join(", "))))
        }
        Some(found) if holds(&found) => Ok((name.clone(), name.clone())),
        // Advertisements need an address.
        Some(found) if found.addresses.iter().filter_map(network).next().is_none() => {
            let own = interfaces.with_address(&node.address);
            Ok((name.clone(), own.map_or(name, |own| &own.name).clone()))
        }
        Some(_) => Err(outside(format!(
            "{vip} is not in the network of {name} on {}",
            node.name
        ))),
    }
}
