//! The two virtual addresses that a cluster can have.

use arcus_sdk::prelude::AddressPurpose;

/// What a virtual address is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VipKind {
    /// Traffic of users.
    Users,
    /// Requests to the cluster's API, if gateways are separate machines.
    ControlPlane,
}

impl VipKind {
    /// How other plugins call it.
    pub fn purpose(self) -> AddressPurpose {
        match self {
            VipKind::Users => AddressPurpose::Users,
            VipKind::ControlPlane => AddressPurpose::ControlPlane,
        }
    }

    /// Location of the address in the plugin's settings, as a JSON pointer.
    pub fn pointer(self) -> &'static str {
        match self {
            VipKind::Users => "/vip",
            VipKind::ControlPlane => "/control-plane",
        }
    }
}
