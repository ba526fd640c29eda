//! The address of each node. One that answers may lead to the machine through address translation, and not be its own.

use crate::observations::Observations;
use arcus_sdk::prelude::*;
use std::net::IpAddr;

/// The check `address`.
pub fn check(observed: &Observations<'_>, checks: &mut Checks) {
    let node = observed.node;
    let Ok(wanted) = node.address.parse::<IpAddr>() else {
        return;
    };
    checks
        .on(node, "address")
        .evaluate(&observed.facts.interfaces, |interfaces| {
            let holder = interfaces
                .iter()
                .find(|interface| addresses(interface).any(|address| address == wanted));
            if let Some(holder) = holder {
                return passed(format!("{} on {}", node.address, holder.name));
            }
            let missing = format!("no interface of {} has {}", node.name, node.address);
            match own_address(observed, interfaces, wanted.is_ipv4()) {
                Some(own) => failed(format!(
                    "{missing}; write {own}, and the floating one under `ssh.address`"
                )),
                None => failed(format!("{missing}; give the machine this address")),
            }
        });
}

/// The address that the machine itself uses: on the interface of the default route, or else on the first one.
fn own_address(
    observed: &Observations<'_>,
    interfaces: &[NetworkInterface],
    ipv4: bool,
) -> Option<IpAddr> {
    let routes = observed.facts.routes.known();
    let is_default = |interface: &&NetworkInterface| {
        routes.into_iter().flatten().any(|route| {
            matches!(route.to.as_str(), "0.0.0.0/0" | "::/0") && route.dev == interface.name
        })
    };
    let default = interfaces.iter().filter(is_default);
    default
        .chain(interfaces)
        .flat_map(addresses)
        .find(|address| address.is_ipv4() == ipv4 && !is_local(*address))
}

fn addresses(interface: &NetworkInterface) -> impl Iterator<Item = IpAddr> {
    interface
        .addresses
        .iter()
        .filter_map(|cidr| cidr.split('/').next()?.parse().ok())
}

/// Whether only the machine, or its network segment, can use the address.
fn is_local(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.is_loopback() || address.is_link_local(),
        IpAddr::V6(address) => address.is_loopback() || address.is_unicast_link_local(),
    }
}
