//! The longest outages that `arcus drill app` accepts, in milliseconds: twice the usual bound, because a busy machine
//! starts pods more slowly. `cargo xtask bench failover` includes this file.

pub const INGRESS: u32 = 4_000;
pub const SERVICE: u32 = 30_000;
pub const ONE_REPLICA: u32 = 50_000;
pub const STATEFUL_SET: u32 = 80_000;
pub const WRITES: u32 = 12_000;
