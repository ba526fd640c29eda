//! Checks the bridge that connects the pods of a node.

use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// Time in seconds in which a new bridge gets its address. The first pod of a node creates it without one.
pub const NEW_S: u32 = 20;

/// Whether the bridge has this IPv4 address, the gateway of its pods. `Err`: the result of the check.
pub fn has_address(bridge: &NetworkInterface, wanted: &str) -> Result<(), Finding> {
    let all = bridge.addresses.iter().map(String::as_str);
    let own: Vec<&str> = all.filter(|address| !address.contains(':')).collect();
    let is_wanted = |address: &&str| address.split('/').next() == Some(wanted);
    let name = &bridge.name;
    if own.iter().any(is_wanted) {
        Ok(())
    } else if own.is_empty() {
        let detail = format!("{name} has no IPv4 address, and should have {wanted}");
        Err(pending(NEW_S, detail))
    } else {
        Err(failed(format!(
            "{name} has {}, not {wanted}",
            own.join(", ")
        )))
    }
}
