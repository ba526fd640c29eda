//! What runs in pods: CoreDNS, kube-proxy and metrics-server.

pub mod coredns;
pub mod metrics;
pub mod system_pods;
