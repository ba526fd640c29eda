//! What the plugin reads from the nodes.

pub mod bootstrap;
pub mod etcd;
pub mod etcd_cluster;
pub mod grctl;
pub mod installed;
pub mod leftovers;
pub mod majority;
pub mod regions;
