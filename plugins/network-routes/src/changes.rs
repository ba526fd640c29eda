//! Changes of the settings that interrupt the pods of a network that runs.

use crate::Config;

/// `unit`: the text of the node's present unit.
pub fn interrupts(config: &Config, unit: &str) -> bool {
    // Nodes restart their tunnels in turn. Meanwhile, those with other numbers do not reach each other.
    let tunnel = format!(" type vxlan id {} dstport {} ", config.vni, config.port);
    let is_other_tunnel = unit.contains(" type vxlan id ") && !unit.contains(&tunnel);
    // Other networks answer the pods only when they have routes to them.
    let ends_masquerading = !config.masquerade && unit.contains("-A POSTROUTING");
    is_other_tunnel || ends_masquerading
}
