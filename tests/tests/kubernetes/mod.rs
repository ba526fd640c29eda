//! Kubernetes: its nodes, applications and faults.

mod access;
mod addons;
mod adopted;
mod applications;
mod existing;
mod faults;
mod ingress;
mod large;
pub mod new_cluster;
mod nodes;
mod second_year;
mod tenant;
