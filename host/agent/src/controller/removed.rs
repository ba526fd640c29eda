//! Keeps the fence of a node that has left the cluster file. It may only be cut off, and its pods may still run.

use std::collections::{BTreeMap, BTreeSet};

use super::blocks::{self, Blocks};
use super::{Controller, attachments, now, phases};
use crate::state::{Lost, Phase};

/// The removed nodes that are fenced, or that still have volumes. `before`: all lost nodes of the last round.
pub fn decide(
    own: &Controller,
    before: &BTreeMap<String, Lost>,
    blocks: &Blocks,
) -> BTreeMap<String, Lost> {
    let holders = attachments::holders(own);
    let mut names = BTreeSet::from_iter(before.keys().chain(holders.keys()));
    names.retain(|name| !own.config.pod_nodes().any(|member| member.name == **name));
    let decide = |name: &String| {
        let (before, held) = (before.get(name), holders.get(name));
        // Otherwise it can be a new node, of which the settings of this controller do not know yet.
        let is_gone = own.cache.node(name).is_none();
        let mut lost = match (before, held) {
            (Some(lost), _) if lost.is_blocked() => lost.clone(),
            (Some(lost), Some(_)) if lost.phase == Phase::Lost => lost.clone(),
            (_, Some(addresses)) if is_gone => Lost {
                since: format!("{:.0}", now()),
                reason: "it was removed while it had volumes".into(),
                addresses: addresses.clone(),
                ..Lost::default()
            },
            _ => return None,
        };
        // Another machine can get its address. Then the old one no longer has it.
        let is_replaced = own
            .config
            .nodes
            .iter()
            .any(|it| lost.addresses.contains(&it.address));
        if is_replaced {
            (lost.phase, lost.addresses) = (Phase::Fenced, BTreeSet::new());
        }
        // The same in the network of a storage outside the cluster.
        if own.config.outside().is_some() {
            let reports = own
                .config
                .pod_nodes()
                .filter_map(|it| own.cache.report(&it.name));
            let taken = BTreeSet::from_iter(reports.flat_map(|it| it.addresses));
            lost.addresses.retain(|it| !taken.contains(it));
        }
        if lost.addresses.is_empty() {
            held?;
        }
        let fence = own.config.fence.as_ref();
        lost.phase = match lost.phase {
            Phase::Lost if fence.is_some() && !lost.addresses.is_empty() => Phase::Fencing,
            Phase::Fencing
                if phases::holds(fence, &blocks::enforcers(own, blocks, name, &lost)) =>
            {
                Phase::Fenced
            }
            phase => phase,
        };
        lost.waits = match lost.phase {
            Phase::Fenced => "it was removed, and stays fenced".into(),
            Phase::Fencing => {
                "it was removed; its volumes wait until the storage nodes confirm the fence".into()
            }
            _ => format!(
                "it was removed without a fence; if it is off, delete the finalizer of each attachment that `kubectl get volumeattachments` shows for {name}"
            ),
        };
        lost.blocks_pods = lost.phase != Phase::Fenced;
        (lost.removed, lost.avoid) = (true, false);
        lost.pods.clear();
        // Other nodes can get the addresses of its pods.
        lost.silent = false;
        lost.pod_addresses.clear();
        Some((name.clone(), lost))
    };
    names.into_iter().filter_map(decide).collect()
}
