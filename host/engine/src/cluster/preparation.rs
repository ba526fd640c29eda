//! The sections `machines` and `agent` as all plugins see them.

use std::collections::BTreeSet;

use arcus_contract::inputs::{AgentOffer, Input, Preparation, Proxy};
use arcus_plan::manifest::Manifest;
use arcus_plan::marks::{self, Mark};
use serde::Deserialize;

/// The settings that a schema has marked with `x-offer`, by the value of that mark.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct Offered {
    disks: bool,
    addresses: Vec<String>,
    firewall: bool,
    time_sync: bool,
    proxy: Option<String>,
    no_proxy: Vec<String>,
    close_storage: bool,
    storage_clients: Vec<String>,
}

fn offered(manifest: &Manifest, input: &Input) -> Offered {
    let config = serde_json::from_str(&input.config).unwrap_or_default();
    let marked = marks::find(manifest, &config).into_iter();
    let fields = marked.filter_map(|(mark, setting)| match mark {
        Mark::Offer(field) => Some((field, setting.value.clone())),
        _ => None,
    });
    serde_json::from_value(fields.collect()).unwrap_or_default()
}

/// For the plugin of the concern `agent`.
pub fn of_agent(manifest: &Manifest, input: &Input) -> AgentOffer {
    let Offered {
        disks, addresses, ..
    } = offered(manifest, input);
    AgentOffer { disks, addresses }
}

/// For the plugin of the concern `machines`. `input` has requirements and offers. The plugins add their openings.
pub fn of(manifest: &Manifest, input: &Input) -> Preparation {
    let settings = offered(manifest, input);
    let proxy = settings.proxy.map(|url| Proxy {
        url: url.trim_end_matches('/').to_owned(),
        direct: [own_addresses(input), settings.no_proxy].concat(),
    });
    Preparation {
        openings: Vec::new(),
        firewall: settings.firewall,
        time_sync: settings.time_sync,
        proxy,
        bundle: None,
        storage_clients: settings.close_storage.then(|| {
            let nodes = input.nodes.iter().map(|node| node.address.clone());
            Vec::from_iter(BTreeSet::from_iter(nodes.chain(settings.storage_clients)))
        }),
    }
}

/// Addresses and names in the cluster, which no proxy can reach.
pub fn own_addresses(input: &Input) -> Vec<String> {
    let (requirements, offers) = (&input.requirements, &input.offers);
    let mut all = ["localhost", "127.0.0.1", ".svc", ".cluster.local"]
        .map(str::to_owned)
        .to_vec();
    all.extend(input.nodes.iter().map(|node| node.address.clone()));
    if let Some(gateway) = &offers.gateway {
        let addresses = std::iter::once(&gateway.address).chain(&gateway.control_plane);
        all.extend(addresses.filter_map(|it| Some(it.split('/').next()?.to_owned())));
    }
    all.extend(requirements.ranges.iter().map(|it| it.range.clone()));
    all.extend(offers.kubernetes.iter().map(|it| it.pods.clone()));
    all.extend(requirements.registries.iter().map(|it| it.name.clone()));
    all.retain(|it| !it.is_empty());
    all.sort();
    all.dedup();
    all
}
