//! Rainbond's roles.

/// A role in Rainbond. Its role `storage` does nothing, so Arcus does not use it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Runs etcd, the API and the schedulers.
    Manage,
    /// Receives traffic from users.
    Gateway,
    /// Runs applications.
    Compute,
}

pub type Roles = std::collections::BTreeSet<Role>;
