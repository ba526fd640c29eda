//! What other plugins learn about the storage: its mounts, ports and fence.

use crate::config::layout::{Brick, Layout};
use crate::config::requirements;
use arcus_sdk::prelude::*;

pub const PORTS: (u16, u16) = arcus_brick_guard::BRICK_PORTS;

/// A client needs two bricks of a set, so two that refuse it leave it none. Without a quorum, one brick is enough.
pub fn fence(layout: &Layout) -> Option<FenceOffer> {
    let group = |set: &[Brick]| FenceGroup {
        nodes: set.iter().map(|brick| brick.node.clone()).collect(),
        needed: 2,
    };
    let mut groups = Vec::from_iter(layout.sets().map(group));
    // A second disk in the same nodes changes nothing for the agent.
    groups.dedup();
    layout.has_majority().then(|| FenceOffer {
        ports: vec![PORTS],
        groups,
        units: vec![UNIT.into()],
    })
}

pub const UNIT: &str = "glusterd.service";

pub fn mount(layout: &Layout) -> StorageOffer {
    let (source, options) = layout.mounted();
    StorageOffer {
        servers: layout
            .servers()
            .into_iter()
            .map(|address| (address.to_owned(), requirements::PORT))
            .collect(),
        source,
        fstype: "glusterfs".into(),
        options,
        local: Vec::new(),
    }
}
