//! Steps and checks that several plugins need.

pub mod backup;
pub mod bundle;
pub mod claims;
pub mod copies;
pub mod deleted;
pub mod files;
pub mod firewall;
pub mod iptables;
pub mod kernel;
pub mod oom;
pub mod outside;
pub mod recovery;
pub mod shared;
pub mod timer;
