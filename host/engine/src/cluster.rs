//! The parts of an opened cluster: nodes, plugins, secrets, probes and the lock.

pub mod admission;
pub mod bundle;
pub mod compat;
mod deadline;
mod disks;
pub mod downloads;
pub mod edition;
pub mod endpoints;
pub mod goals;
mod kubectl;
pub mod lock;
pub mod maintenance;
mod marked_files;
pub mod migration;
pub mod nodes;
pub mod observer;
pub mod on_nodes;
pub mod plugins;
pub mod preparation;
mod prerequisites;
pub mod prober;
pub mod restore;
pub mod scope;
pub mod secrets;
pub mod site;
pub mod support;
pub mod vrrp;
