//! Which nodes run Kubernetes, and its addresses. From the cluster file alone.

use crate::config::Config;
pub use arcus_kubernetes::layout::*;
use arcus_sdk::prelude::*;

/// The address range of the pods: that of the network plugin, or the setting `pods`.
pub fn pods(cluster: &Cluster<Config>) -> &str {
    match (&cluster.offers.network, &cluster.config.pods) {
        (Some(network), _) => &network.pods,
        (None, Some(pods)) => pods,
        (None, None) => "10.244.0.0/16",
    }
}
