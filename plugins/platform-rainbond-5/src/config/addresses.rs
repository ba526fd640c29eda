//! The virtual addresses, and the names that must lead to them instead of to the first node.

use crate::config::Config;
use arcus_sdk::prelude::*;

/// Names of services that the gateways serve: images, packages, the Kubernetes API.
const BY_GATEWAYS: [&str; 5] = [
    "kubeapi.goodrain.me",
    "goodrain.me",
    "repo.goodrain.me",
    "lang.goodrain.me",
    "maven.goodrain.me",
];
/// Name of Rainbond's API, which the managers serve.
pub const BY_MANAGERS: &str = "region.goodrain.me";

/// The virtual addresses of the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Addresses<'a> {
    /// The gateways' address: for applications, images and the Kubernetes API.
    pub gateways: &'a str,
    /// The managers' address, for Rainbond's API. The same address if the managers are the gateways.
    pub managers: &'a str,
}

impl<'a> Addresses<'a> {
    /// The addresses that the gateway plugin offers.
    pub fn of(cluster: &'a Cluster<Config>) -> Option<Self> {
        let offer = cluster.offers.gateway.as_ref()?;
        let bare = |address: &'a str| address.split('/').next().unwrap_or(address);
        let gateways = bare(&offer.address);
        Some(Addresses {
            gateways,
            managers: offer.control_plane.as_deref().map_or(gateways, bare),
        })
    }

    /// The milestone after which the managers' address answers.
    pub fn managers_answering(self) -> &'static str {
        if self.are_one() {
            milestone::VIP_ANSWERING
        } else {
            milestone::CONTROL_PLANE_ANSWERING
        }
    }

    /// Whether both are the same address.
    pub fn are_one(self) -> bool {
        self.gateways == self.managers
    }

    /// Lines for `/etc/hosts`.
    pub fn entries(self) -> String {
        match self.are_one() {
            true => format!(
                "{} {} {BY_MANAGERS}\n",
                self.gateways,
                BY_GATEWAYS.join(" ")
            ),
            false => format!(
                "{} {}\n{} {BY_MANAGERS}\n",
                self.gateways,
                BY_GATEWAYS.join(" "),
                self.managers
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_has_an_address() {
        let one = Addresses {
            gateways: "10.0.0.100",
            managers: "10.0.0.100",
        };
        assert_eq!(
            one.entries(),
            "10.0.0.100 kubeapi.goodrain.me goodrain.me repo.goodrain.me lang.goodrain.me maven.goodrain.me region.goodrain.me\n"
        );
        let two = Addresses {
            gateways: "10.0.0.100",
            managers: "10.0.0.101",
        };
        assert!(
            two.entries()
                .ends_with(" maven.goodrain.me\n10.0.0.101 region.goodrain.me\n")
        );
        assert_eq!(two.managers_answering(), "vip.control-plane-answering");
    }
}
