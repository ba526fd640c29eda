//! What a report shows about nodes, besides checks.

use std::collections::BTreeMap;

use arcus_contract::checks::{Asset, AssetKind};
use arcus_contract::facts::{Answer, Fact, Os, Probe, Request};
use arcus_plugin::{Asker as _, BatchHandle};

use crate::cluster::site::Site;
use crate::model::verified::NodeFacts;

/// Reads what a report shows about nodes, in the same round trip as the first probes of the plugins.
pub async fn node_facts(site: &Site, probes: BatchHandle) -> BTreeMap<String, NodeFacts> {
    let all = [Probe::Os, Probe::Interfaces, Probe::Mounts];
    let request = |node: &str, probe: &Probe| Request {
        node: node.to_owned(),
        probe: probe.clone(),
    };
    let names = || site.cluster.nodes.iter().map(|member| member.name());
    let requests = names().flat_map(|node| all.iter().map(move |probe| request(node, probe)));
    let answers = probes.ask("", requests.collect()).await;
    names()
        .zip(answers.chunks(all.len()))
        .filter_map(|(node, answers)| Some((node.to_owned(), facts(site, answers)?)))
        .collect()
}

/// None: the node did not answer.
fn facts(site: &Site, answers: &[Answer]) -> Option<NodeFacts> {
    let input = &site.plugins.instances.first()?.input;
    let [Ok(Fact::Os(os)), interfaces, mounts] = answers else {
        return None;
    };
    let interfaces = match interfaces {
        Ok(Fact::Interfaces(interfaces)) => interfaces.as_slice(),
        _ => &[],
    };
    let mounts = match mounts {
        Ok(Fact::Mounts(mounts)) => mounts.as_slice(),
        _ => &[],
    };
    let held = |address: &&String| {
        let all = interfaces.iter().flat_map(|interface| &interface.addresses);
        all.filter_map(|cidr| cidr.split('/').next())
            .any(|own| own == address.as_str())
    };
    let offer = input.offers.gateway.iter();
    let addresses =
        offer.flat_map(|offer| [&offer.address].into_iter().chain(&offer.control_plane));
    let shared = input.requirements.shared.as_ref();
    Some(NodeFacts {
        system: system(os),
        addresses: addresses.filter(held).cloned().collect(),
        mounted: shared.is_some_and(|shared| {
            mounts
                .iter()
                .any(|mount| mount.live && mount.target == shared.path)
        }),
    })
}

/// The operating system and kernel of a node, in words.
pub fn system(os: &Os) -> String {
    // Debian testing has no version.
    let name = format!("{} {}", os.id, os.version);
    format!("{}, Linux {}", name.trim_end(), os.kernel)
}

pub fn asset(asset: Asset) -> arcus_report::Asset {
    let kind = asset.kind.word().to_owned();
    let (value, seconds) = match asset.kind {
        AssetKind::Software(text) | AssetKind::Data(text) => (Some(text), None),
        AssetKind::Member => (None, None),
        AssetKind::Certificate(seconds) | AssetKind::Snapshot(seconds) => (None, Some(seconds)),
    };
    let time = seconds.and_then(|seconds| jiff::Timestamp::from_second(seconds as i64).ok());
    arcus_report::Asset {
        node: asset.node,
        name: asset.name,
        kind,
        value,
        time: time.map(|time| time.to_string()),
    }
}
