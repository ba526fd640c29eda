//! The operating system of a node.

use serde::{Deserialize, Serialize};

/// An operating system that nodes can have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub enum System {
    /// Debian 12.
    #[default]
    Debian12,
    /// Similar to CentOS 7.4: yum with RPM packages, its release files, and programs with only the options of their old
    /// versions. Kernel, systemd and GlusterFS are those of Debian.
    El7,
    /// Debian 12 on which Kubernetes can be installed and run. The README of this crate describes it.
    Kubernetes,
    /// Debian 13 on which Kubernetes can be installed and run.
    Debian13,
    /// Debian testing with what a cloud image of Ubuntu has: cloud-init, netplan, sudo-rs, uutils. Kubernetes can run.
    Cloud,
    /// A virtual machine with Debian 12 and its own kernel. Kubernetes can be installed if another node is of that system.
    Vm,
}

impl System {
    /// Whether Kubernetes can run on it.
    pub fn runs_containers(self) -> bool {
        matches!(self, Self::Kubernetes | Self::Debian13 | Self::Cloud)
    }
}
