//! Pod networks and network policies.

mod flannel;
mod policies;
mod real;
