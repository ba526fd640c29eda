//! The order of the work. It reaches the world only through the traits of `node`, so the simulation runs all of it.

pub mod hooks;
pub mod locks;
pub mod moment;
pub mod node;
pub mod save;
pub mod session;
pub mod volumes;
