//! Describes traffic for [`crate::Plugin::openings`], and finds the firewall of a node.

use crate::{Ask, FileText, Observed, probe};
use arcus_contract::facts::{FileFact, ServiceFact};
pub use arcus_contract::inputs::{Opening, Protocol};
use arcus_contract::types::Node;
use std::ops::RangeInclusive;

/// The manifest needs this path in `permissions.read`.
const UFW: &str = "/etc/ufw/ufw.conf";

/// These ports of the nodes are open to all nodes of the cluster. Use `0..=0` for a protocol without ports.
pub fn internal(nodes: &[&Node], protocol: Protocol, ports: RangeInclusive<u16>) -> Opening {
    Opening {
        nodes: nodes.iter().map(|node| node.name.clone()).collect(),
        protocol,
        ports: ports.into_inner(),
        public: false,
    }
}

/// This TCP port of the nodes is open to everybody.
pub fn public(nodes: &[&Node], port: u16) -> Opening {
    Opening {
        public: true,
        ..internal(nodes, Protocol::Tcp, port..=port)
    }
}

/// The answers to [`ask`].
pub type Answers = (Observed<Option<ServiceFact>>, Observed<Option<FileFact>>);

/// The probes for [`running`]. They read `/etc/ufw/ufw.conf`.
pub fn ask() -> (Ask<Option<ServiceFact>>, Ask<Option<FileFact>>) {
    (
        probe::service("firewalld.service"),
        probe::content(UFW, 4096),
    )
}

/// The firewall that a node uses: `firewalld` or `ufw`.
pub fn running((firewalld, ufw): &Answers) -> Observed<Option<&'static str>> {
    let is_enabled = |file: &FileFact| file.text().lines().any(|line| line.trim() == "ENABLED=yes");
    match (firewalld, ufw) {
        (Observed::Known(Some(unit)), _) if unit.active => Observed::Known(Some("firewalld")),
        (Observed::Unknown(problem), _) => Observed::Unknown(problem.clone()),
        (_, ufw) => {
            (ufw.as_ref()).map(|file| file.as_ref().is_some_and(is_enabled).then_some("ufw"))
        }
    }
}
