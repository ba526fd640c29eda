//! Chooses which nodes test each other, and with which packets.

use crate::Config;
use crate::layout::{Endpoint, Layout};
use arcus_network::peers;
use arcus_sdk::prelude::*;

/// Time in seconds in which lost packets are accepted: nodes may still use the old hardware address of a replaced
/// machine.
pub const SETTLE: u32 = 20;
/// Bytes of a ping packet besides its payload: IPv4 and ICMP headers.
const HEADERS: u32 = 28;

/// The nodes that the node with this index tries.
pub fn near<'s, 'a>(layout: &'s Layout<'a>, place: usize) -> Vec<&'s Endpoint<'a>> {
    let endpoints: Vec<&Endpoint<'a>> = layout.endpoints.iter().collect();
    peers(&endpoints, place)
}

/// A ping with the largest packet of a pod, without fragmentation.
pub fn full(config: &Config, from: &str, to: &str) -> Ask<Output> {
    probe::query("reach", [payload(config).as_str(), from, to])
}

/// The size of that ping without its headers.
pub fn payload(config: &Config) -> String {
    (config.mtu - HEADERS).to_string()
}
