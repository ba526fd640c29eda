//! The simulated programs of the plugins' own tests.
#![allow(
    dead_code,
    reason = "these files also have helpers for the plugins' tests"
)]

#[path = "../../../plugins/agent/tests/fake_cluster/programs.rs"]
pub mod agent;
#[path = "../../../plugins/storage-glusterfs/tests/fake_cluster/programs.rs"]
pub mod gluster;
#[path = "../../../plugins/gateway-keepalived/tests/fake_cluster/programs.rs"]
pub mod keepalived;
#[path = "../../../plugins/kubernetes-kubeadm/tests/fake_cluster/programs/mod.rs"]
pub mod kubeadm;
#[path = "../../../plugins/network-routes/tests/fake_cluster/programs.rs"]
pub mod routes;
