//! Firewalls on nodes, as an operator has them before Arcus comes: only SSH passes.

use anyhow::Result;
use arcus_lab::Node;

const INSTALL: &str = "apt-get -q update && DEBIAN_FRONTEND=noninteractive apt-get -q -y install";

/// Installs and starts firewalld.
///
/// # Errors
/// If it does not start.
pub fn firewalld(node: &Node<'_>) -> Result<()> {
    let start = "systemctl enable --now firewalld && firewall-cmd --query-service=ssh";
    node.sh(&format!("{INSTALL} firewalld && {start}"))
        .map(drop)
}

/// Installs and enables ufw.
///
/// # Errors
/// If it does not start.
pub fn ufw(node: &Node<'_>) -> Result<()> {
    node.sh(&format!(
        "{INSTALL} ufw && ufw allow 22/tcp && ufw --force enable"
    ))
    .map(drop)
}
