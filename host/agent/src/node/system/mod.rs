//! What the agent reads from Linux and asks of it. Nothing here decides.

pub mod directory;
pub mod kernel;
pub mod machine;
pub mod mounting;
pub mod pause;
pub mod wake;

/// The agent's port for metrics, health and exports.
pub const PORT: u16 = 9472;
/// What the agent must remember after a reboot.
pub const FOLDER: &str = "/var/lib/arcus-agent";
pub const KUBELET: &str = "/var/lib/kubelet";
