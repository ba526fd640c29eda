//! What `plan` and `verify` read from the nodes that mount the share.

use crate::config::Config;
use crate::mounting::is_ours;
use crate::share::Share;
use arcus_sdk::prelude::*;

probes! {
    /// Facts that a node gives even if its mount hangs.
    pub struct Link(config: &Config, share: &Share) {
        pub mounts: Observed<Vec<Mounted>> = probe::mounts(),
        /// For each port of the server.
        pub reached: Vec<Observed<Reachability>> =
            Vec::from_iter(share.ports.iter().map(|port| probe::reach(&config.server, *port))),
    }
}

impl Link {
    /// Whether probes may look into the directory. Without the mount, it is on the node's own disk. Without the server,
    /// an access hangs, and delays all other probes of the node.
    pub fn is_usable(&self, share: &Share, path: &str) -> bool {
        let is_mounted = |all: &Vec<Mounted>| all.at(path).is_some_and(|it| is_ours(it, share));
        self.mounts.is_known_and(is_mounted)
            && self.reached.first() == Some(&Known(Reachability::Open))
    }
}
