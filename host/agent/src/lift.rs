//! Lifts the fences of machines that no longer exist. Arcus runs this with an administrator's rights.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use k8s_openapi::api::core::v1::{ConfigMap, Node};
use kube::api::{ListParams, PostParams};
use kube::config::Kubeconfig;
use kube::{Api, Client};
use tokio::time::sleep;

use crate::client::{self, answer};
use crate::config::Config;
use crate::controller::nodes::{self, Marks};
use crate::state::{self, Lost, Phase, STATE, State};

/// The controller can change an object in between, and a restored API needs a moment.
const ATTEMPTS: u32 = 10;
/// Time in which the controller reads a new list of nodes, and releases the volumes of a node that it has just fenced.
const SETTLE: Duration = Duration::from_secs(3);
/// Tells Arcus that [`restored`] has run.
const RESTORED: &str = "/etc/arcus-agent/restored";

/// A new machine has the name or the address of this fenced node.
pub async fn replaced(config: &Config, node: &str, kubeconfig: &str) -> Result<()> {
    let client = client::with(Kubeconfig::read_from(kubeconfig)?).await?;
    let address = config.member(node).map(|it| it.address);
    sleep(SETTLE).await;
    retry(async || change(&client, |all| replace(all, node, address)).await).await
}

/// `address`: that of the node in the settings, if it is still a member.
fn replace(all: &mut BTreeMap<String, Lost>, node: &str, address: Option<IpAddr>) {
    let Some(old) = all.get(node).filter(|it| it.is_blocked()).cloned() else {
        return;
    };
    let Some(address) = address else {
        all.remove(node);
        return;
    };
    // The old machine may still run at its own address. No node can have this name, so it counts as removed.
    if let Some(other) = old
        .addresses
        .first()
        .filter(|_| !old.addresses.contains(&address))
    {
        all.insert(format!("{node}_{other}"), old.clone());
    }
    // Without an entry, the controller would fence the new machine for a pod that the old one has left.
    let new = Lost {
        phase: Phase::Lost,
        replaced: true,
        addresses: [address].into(),
        ..old
    };
    all.insert(node.to_owned(), new);
}

/// etcd was restored on empty machines, so no node is lost, and none can have an old pod.
pub async fn restored(kubeconfig: &str) -> Result<()> {
    let client = client::with(Kubeconfig::read_from(kubeconfig)?).await?;
    let marks = Marks {
        has_returned: true,
        ..Marks::default()
    };
    retry(async || {
        change(&client, BTreeMap::clear).await?;
        for node in answer(Api::<Node>::all(client.clone()).list(&ListParams::default())).await? {
            nodes::mark(&client, &node, &marks).await?;
        }
        Ok(())
    })
    .await?;
    state::store(Path::new(RESTORED), b"")
}

/// A backup can be older than the agent, and then has no state.
async fn change(client: &Client, edit: impl Fn(&mut BTreeMap<String, Lost>)) -> Result<()> {
    let maps = Api::<ConfigMap>::default_namespaced(client.clone());
    let Some(mut map) = answer(maps.get_opt(STATE)).await? else {
        return Ok(());
    };
    let mut state = State::of(&map)?;
    edit(&mut state.lost);
    State::write_lost(&mut map, &state.lost)?;
    answer(maps.replace(STATE, &PostParams::default(), &map))
        .await
        .map(drop)
}

async fn retry(attempt: impl AsyncFn() -> Result<()>) -> Result<()> {
    for _ in 1..ATTEMPTS {
        if attempt().await.is_ok() {
            return Ok(());
        }
        sleep(Duration::from_millis(700)).await;
    }
    attempt().await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_address_of_the_new_machine_loses_its_fence() {
        let [old, new] = [11, 14].map(|it| IpAddr::from([10, 99, 0, it]));
        for (address, fenced) in [(None, None), (Some(old), None), (Some(new), Some(old))] {
            let lost = Lost {
                phase: Phase::Fenced,
                addresses: [old].into(),
                ..Lost::default()
            };
            let mut all = BTreeMap::from([("k1".to_owned(), lost)]);
            replace(&mut all, "k1", address);
            let blocked = all.values().filter(|it| it.is_blocked());
            let blocked = Vec::from_iter(blocked.flat_map(|it| it.addresses.clone()));
            assert_eq!(blocked, Vec::from_iter(fenced));
            assert_eq!(all.get("k1").map(|it| it.replaced), address.map(|_| true));
        }
    }
}
