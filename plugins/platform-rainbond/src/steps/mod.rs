//! The steps of `apply`, in phases.

pub mod backup;
pub mod chart;
pub mod console;
pub mod definitions;
pub mod existing;
pub mod names;
pub mod placement;
pub mod ports;
pub mod release;
pub mod standby;
pub mod storage;
