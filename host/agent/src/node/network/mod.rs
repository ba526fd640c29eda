//! Rules of nftables against lost nodes: fences, and refused connections to their pods.

pub mod fence;
pub mod orders;
pub mod unreachable;
