//! Chooses the virtual router id: it never changes, differs between clusters, and is not used by others in the segment.

use crate::config::Config;
use crate::config::vip_kind::VipKind;
use crate::config::vrrp::VrrpInstance;
use crate::facts::configuration;
use arcus_sdk::prelude::*;

/// The virtual router id in a keepalived.conf for the instance with this address.
pub fn in_file(text: &str, address: &str) -> Option<u8> {
    let (mut number, mut holds) = (None, false);
    for (first, second) in configuration::words(text) {
        match first {
            "vrrp_instance" => (number, holds) = (None, false),
            "virtual_router_id" => number = second.parse().ok(),
            _ if first.split('/').next() == Some(address) => holds = true,
            _ => {}
        }
        if holds && number.is_some() {
            return number;
        }
    }
    None
}

/// The configured id. The managers' instance uses the next one.
pub fn asked_for(config: &Config, instance: &VrrpInstance) -> Option<u8> {
    let number = config.vrid?;
    Some(match instance.kind {
        VipKind::Users => number,
        VipKind::ControlPlane => number % 255 + 1,
    })
}

/// VRRP routers that a gateway heard.
pub struct HeardRouters<'a> {
    /// The gateway that listened.
    pub node: &'a Node,
    /// The routers.
    pub routers: Vec<Vrrp>,
}

/// The id to use: the configured one; or the one in the gateways' current files; or one derived from the cluster that
/// is neither `used` nor heard from another machine.
pub fn choose(
    cluster: &Cluster<Config>,
    instance: &VrrpInstance,
    own: Option<u8>,
    used: Option<u8>,
    heard: &[HeardRouters],
) -> Result<u8, Problem> {
    let other_router = |number: u8| {
        heard.iter().find_map(|heard| {
            let is_other = |router: &&Vrrp| {
                router.router_id == number
                    && !instance.nodes().any(|node| node.address == router.source)
            };
            heard
                .routers
                .iter()
                .find(is_other)
                .map(|router| (heard.node, router))
        })
    };
    if let Some(number) = asked_for(&cluster.config, instance) {
        return match other_router(number) {
            None => Ok(number),
            Some((node, router)) => {
                let message = format!(
                    "{} already uses virtual router id {number} (priority {}), heard on {}",
                    router.source, router.priority, node.name
                );
                let help = "choose another `vrid`, or remove it to let Arcus find a free one";
                Err(problem("vrid.in-use", message)
                    .on(node)
                    .at("/vrid")
                    .help(help))
            }
        };
    }
    if let Some(number) = own {
        return Ok(number);
    }
    let digits: String = cluster
        .stable_uuid("vrid")
        .chars()
        .filter(char::is_ascii_hexdigit)
        .take(4)
        .collect();
    let first = u16::from_str_radix(&digits, 16).unwrap_or_default() % 255;
    let mut numbers = (0..255).map(|step| ((first + step) % 255 + 1) as u8);
    numbers
        .find(|number| Some(*number) != used && other_router(*number).is_none())
        .ok_or_else(|| {
            problem(
                "vrid.in-use",
                "all 255 virtual router ids of this network segment are in use",
            )
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_router_id_by_address() {
        let file = "vrrp_instance a {\n  virtual_router_id 51 # not 5\n  virtual_ipaddress {\n    10.0.0.9\n  }\n}\n\
                    vrrp_instance b {\n  virtual_ipaddress {\n    10.0.0.100/24 dev eth0\n  }\n  virtual_router_id 77\n}\n";
        assert_eq!(in_file(file, "10.0.0.9"), Some(51));
        assert_eq!(in_file(file, "10.0.0.100"), Some(77));
        assert_eq!(in_file(file, "10.0.0.1"), None);
        assert_eq!(
            in_file("# 10.0.0.9\nvirtual_router_id 3\n", "10.0.0.9"),
            None
        );
    }
}
