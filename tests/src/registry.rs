//! The registry that Rainbond 6 brings.

use std::net::Ipv4Addr;

use anyhow::{Result, ensure};
use arcus_lab::Node;

/// Checks that `goodrain.me` leads to this address on these nodes.
///
/// # Errors
/// If it leads elsewhere on a node.
pub fn registry_is_at(nodes: &[Node<'_>], address: Ipv4Addr) -> Result<()> {
    for node in nodes {
        let found = node.sh("getent ahostsv4 goodrain.me | cut -d' ' -f1 | sort -u")?;
        ensure!(
            found.trim() == address.to_string(),
            "goodrain.me leads to {} on {}",
            found.trim(),
            node.name()
        );
    }
    Ok(())
}
