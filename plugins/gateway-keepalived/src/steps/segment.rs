//! Looks for other machines in the network segment that use the addresses or the virtual router id.

use crate::config::Config;
use crate::config::vrrp::{IN_A_CLOUD, InterfaceNames, VrrpInstance};
use crate::facts::gateways::GatewayStates;
use crate::facts::vrid::{self, HeardRouters};
use crate::steps::{conf, further, unlisted};
use arcus_sdk::prelude::*;

probes! {
    /// What a gateway sees of other machines. Each of these probes takes about two seconds.
    struct Segment(interface: Option<&String>, address: Option<&String>, further: &[String]) {
        routers: Option<Observed<Vec<Vrrp>>> = interface.map(probe::vrrp_heard),
        /// The MAC address that answers for the virtual address.
        owner: Option<Observed<Option<String>>> = address.map(probe::neighbour),
        further_owners: Vec<Observed<Option<String>>> = Vec::from_iter(further.iter().map(probe::neighbour)),
    }
}

/// Adds conflicts with other machines to the plan, and chooses the virtual router id. `used` is that of the previous instance.
pub fn check(
    cluster: &Cluster<Config>,
    instance: &VrrpInstance,
    gateways: &GatewayStates,
    named: &[Observed<InterfaceNames>],
    used: Option<u8>,
    plan: &mut Plan,
) -> Option<u8> {
    let own = gateways.vrid(instance);
    // Other machines with this id are a conflict only before its first use. Later, they are a warning.
    let is_new = own.is_none()
        || vrid::asked_for(&cluster.config, instance).is_some_and(|it| Some(it) != own);
    let listens = is_new || own.is_some_and(|it| changes(cluster, instance, gateways, named, it));
    let address = is_new.then(|| instance.address());
    let further = further::new_addresses(cluster, instance, gateways, named, plan);
    let known = (instance.nodes().zip(named)).filter_map(|(node, it)| Some((node, it.known()?)));
    let seen = cluster.survey(survey::pairs(known.enumerate().map(
        |(place, (node, names))| {
            let further = if place == 0 { &further[..] } else { &[] };
            (
                node,
                Segment::ask(listens.then_some(&names.vrrp), address.as_ref(), further),
            )
        },
    )));
    let seen = Vec::from_iter(
        instance
            .nodes()
            .filter_map(|node| Some((node, seen.get(&node.name)?))),
    );

    let mut heard = Vec::new();
    for &(node, segment) in &seen {
        let owners = further.iter().zip(&segment.further_owners);
        for problem in owners.filter_map(|(address, owner)| taken(gateways, node, address, owner)) {
            plan.problem(problem.help(further::HELP));
        }
        if let Some(Known(routers)) = segment.routers.clone() {
            heard.push(HeardRouters { node, routers });
        }
    }
    let mut before = Vec::new();
    if is_new {
        check_first_start(instance, gateways, &seen, plan);
        before.append(&mut heard);
        before.extend(gateways.others(instance));
    }
    let vrid = vrid::choose(cluster, instance, own, used, &before);
    let vrid = vrid.map_err(|problem| plan.problem(problem)).ok()?;
    unlisted::plan(cluster, instance, gateways, vrid, &heard, plan);
    Some(vrid)
}

/// Whether keepalived starts or gets another configuration, on a gateway that answers. Only then does a plan listen.
fn changes(
    cluster: &Cluster<Config>,
    instance: &VrrpInstance,
    gateways: &GatewayStates,
    named: &[Observed<InterfaceNames>],
    vrid: u8,
) -> bool {
    instance.members.iter().zip(named).any(|(member, names)| {
        let state = gateways.at(member.node);
        let (Known(names), Known(files), Known(unit)) =
            (names, &state.configuration, &state.service)
        else {
            return false;
        };
        let place = state.place(&instance.address());
        let text = conf::text(cluster, instance, member, names, vrid, &place);
        unit.as_ref().is_none_or(|it| !it.active || it.stale)
            || files.file(place.path()) != Some(&text)
    })
}

/// Refuses a virtual address that another machine has. Warns of what cannot be checked.
fn check_first_start(
    instance: &VrrpInstance,
    gateways: &GatewayStates,
    seen: &[(&Node, &Segment)],
    plan: &mut Plan,
) {
    let address = instance.address();
    for &(node, segment) in seen {
        let mut warn = |code: &str, what: &str, why: &Problem| {
            let (name, why) = (&node.name, &why.message);
            let message = format!("cannot check whether {what} is free on {name}: {why}");
            plan.warn(problem(code, message).on(node));
        };
        if let Some(Unknown(why)) = &segment.owner {
            warn("vip.unchecked", &address, why);
        }
        if let Some(Unknown(why)) = &segment.routers {
            warn("vrid.unchecked", "the virtual router id", why);
        }
    }
    // One report is enough: all gateways see the same machine.
    let first =
        (seen.iter()).find_map(|(node, it)| taken(gateways, node, &address, it.owner.as_ref()?));
    if let Some(problem) = first {
        plan.problem(
            problem
                .at(instance.kind.pointer())
                .help(format!("choose a free address; {IN_A_CLOUD}")),
        );
    }
}

/// The conflict if a machine that is no gateway answers for the address.
fn taken(
    gateways: &GatewayStates,
    node: &Node,
    address: &str,
    owner: &Observed<Option<String>>,
) -> Option<Problem> {
    let (mac, name) = (owner.known()?.as_ref()?, &node.name);
    let message = format!("another machine already has {address}: {mac}, seen from {name}");
    (!gateways.macs().contains(&mac.to_lowercase())).then(|| problem("vip.taken", message).on(node))
}
