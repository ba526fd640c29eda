//! Pod networks and network policies.

pub mod causes;
mod flannel;
mod policies;
mod real;
