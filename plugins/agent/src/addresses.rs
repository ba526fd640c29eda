//! The further addresses for Services. The gateway plugin moves them.

use crate::config::Config;
use crate::settings;
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

/// The first wrong entry.
pub fn mistake(cluster: &Cluster<Config>) -> Option<Problem> {
    let (used, mut seen) = (settings::used_ports(cluster).0, BTreeSet::new());
    let most = net::MAX_SERVICE_ADDRESSES;
    for (place, entry) in cluster.config.addresses.iter().enumerate() {
        let wrong = |message: String, help: &str| {
            Some(
                problem("agent.addresses", message)
                    .at(format!("/addresses/{place}"))
                    .help(help),
            )
        };
        let Some(range) = net::range(entry) else {
            let help =
                "write one IPv4 address, or the first and the last one: `10.0.0.101-10.0.0.110`";
            return wrong(format!("`{entry}` is no address and no range"), help);
        };
        for address in range {
            if used.contains(&address.to_string()) || !seen.insert(address) {
                return wrong(
                    format!("the cluster file already uses {address}"),
                    "choose free addresses",
                );
            }
            if seen.len() > most {
                return wrong(
                    format!("there are more than {most} addresses"),
                    "write a smaller range; Services with different ports share an address",
                );
            }
        }
    }
    None
}

pub type Facts = PerNode<Observed<Vec<NetworkInterface>>>;

/// The interfaces of the gateways, if there are further addresses.
pub fn ask(cluster: &Cluster<Config>) -> Survey<Facts> {
    let names = gateway(cluster).map_or(&[][..], |it| &it.nodes);
    survey::each(cluster.named(names), probe::interfaces())
}

fn gateway(cluster: &Cluster<Config>) -> Option<&GatewayOffer> {
    (cluster.offers.gateway.as_ref()).filter(|_| !net::service_addresses(cluster).is_empty())
}

/// Adds the check `addresses`: they are where the virtual address is.
pub fn verify(cluster: &Cluster<Config>, seen: &Facts, checks: &mut Checks) {
    let Some(gateway) = gateway(cluster) else {
        return;
    };
    let (further, mut known) = (net::service_addresses(cluster), seen.known());
    let finding = match known.find(|(_, it)| it.with_address(&gateway.address).is_some()) {
        None => unknown(format!("no gateway that answers has {}", gateway.address)),
        Some((node, own)) => match further
            .iter()
            .find(|it| own.with_address(&it.to_string()).is_none())
        {
            Some(missing) => pending(
                10,
                format!("{node} has {}, but not {missing}", gateway.address),
            ),
            None => passed(format!("{} on {node}", further.len())),
        },
    };
    checks.of_cluster("addresses").is(finding);
}
