//! Changes the programs of a running cluster: API server, controller manager, scheduler, kubelet and kube-proxy.

pub mod api_files;
pub mod change_endpoint;
pub mod component_repair;
pub mod failover;
pub mod hardening;
pub mod risks;
pub mod settings;
pub mod settings_input;
