//! What the steps of several subjects need.

pub mod adopt;
pub mod kubeadm_config;
pub mod membership;
pub mod obstacles;
pub mod reconfigure;
