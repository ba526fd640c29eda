//! The controller's metrics. `alerts.yaml` has rules for them.

use arcus_contract::planned;
use kube::ResourceExt as _;

use super::{Controller, failures};
use crate::metrics::Page;
use crate::state::{Lost, Phase};

pub fn page(own: &Controller) -> Page {
    let mut page = Page::default();
    let leads = [(String::new(), u8::from(own.election.leads()))];
    page.gauge(
        "arcus_controller_leads",
        "1 on the elected controller.",
        leads,
    );
    let label = |node: &str| format!("node=\"{node}\"");
    let reports = |node: &str| own.detector.reports(node);
    let nodes = own.config.nodes.iter();
    page.gauge(
        "arcus_node_reports",
        "1 while the agent of the node reports.",
        nodes.map(|node| (label(&node.name), u8::from(reports(&node.name)))),
    );
    let record = std::fs::read(planned::PATH).unwrap_or_default();
    let record: planned::Record = serde_json::from_slice(&record).unwrap_or_default();
    let is_planned = |node: &str| u8::from(record.nodes.contains_key(node));
    page.gauge(
        "arcus_node_maintenance",
        "1 from `arcus node maintenance` until its end.",
        (own.config.nodes.iter()).map(|node| (label(&node.name), is_planned(&node.name))),
    );
    if let Ok(state) = own.cache.state() {
        let mut of_lost = |name, help, is: fn(&Lost) -> bool| {
            let value = |node: &str| u8::from(state.lost.get(node).is_some_and(is));
            let nodes = own.config.pod_nodes();
            page.gauge(
                name,
                help,
                nodes.map(|it| (label(&it.name), value(&it.name))),
            );
        };
        of_lost(
            "arcus_node_lost",
            "1 from the loss of the node until it has rejoined.",
            |_| true,
        );
        of_lost("arcus_node_fenced", "1 while the node is fenced.", |lost| {
            lost.phase == Phase::Fenced
        });
        of_lost(
            "arcus_node_blocks_pods",
            "1 while pods wait for the fence of the node.",
            |lost| lost.blocks_pods,
        );
    }
    let spare = |nodes: &[&str], needed: usize| {
        let alive = nodes.iter().filter(|node| reports(node)).count();
        alive.cast_signed() - needed.cast_signed()
    };
    let planes = own.config.nodes.iter().filter(|node| node.control_plane);
    let planes: Vec<&str> = planes.map(|node| node.name.as_str()).collect();
    let mut groups = vec![(
        "control-plane".to_owned(),
        spare(&planes, planes.len() / 2 + 1),
    )];
    let storage = own.config.fence.iter().flat_map(|fence| &fence.groups);
    for (place, group) in (1..).zip(storage) {
        let nodes: Vec<&str> = group.nodes.iter().map(String::as_str).collect();
        // A client can write unless `needed` servers are missing.
        let quorum = (nodes.len() + 1).saturating_sub(group.needed);
        groups.push((format!("storage-{place}"), spare(&nodes, quorum)));
    }
    page.gauge(
        "arcus_quorum_spare",
        "How many more machines the group can lose.",
        (groups.into_iter()).map(|(name, spare)| (format!("group=\"{name}\""), spare)),
    );
    page.gauge(
        "arcus_volume_failed",
        "1 while the node cannot mount the volume of the claim.",
        failed_volumes(own),
    );
    let full = failures::reported(own, |it| it.full).into_iter();
    page.gauge(
        "arcus_volume_almost_full",
        "1 while the disk of the claim has used 85 % of its bytes or inodes.",
        full.map(|(claim, _, fill)| {
            let (namespace, name) = (claim.namespace().unwrap_or_default(), claim.name_any());
            (
                format!("claim=\"{namespace}/{name}\",unit=\"{}\"", fill.unit()),
                1,
            )
        }),
    );
    page
}

/// The cause is one of two words: a label that changes would start the alert anew.
fn failed_volumes(own: &Controller) -> impl Iterator<Item = (String, u8)> {
    failures::all(own)
        .into_iter()
        .map(|(claim, node, failure)| {
            let claim = format!(
                "{}/{}",
                claim.namespace().unwrap_or_default(),
                claim.name_any()
            );
            let cause = if failure.damaged {
                "damaged"
            } else {
                "unavailable"
            };
            (
                format!("claim=\"{claim}\",node=\"{node}\",cause=\"{cause}\""),
                1,
            )
        })
}
