//! Steps for each volume.

pub mod access;
pub mod bricks;
pub mod mounting;
pub mod tls;
pub mod tuning;
