//! Pod networks and network policies.

pub mod causes;
mod flannel;
mod policies;
mod real;

/// The lab has a stand-in of this name, so tests of the real program require it from the folder.
pub const KUBE_ROUTER: &str = "docker.io/cloudnativelabs/kube-router:v2.11.1";
