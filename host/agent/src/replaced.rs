//! Lifts the fence of a node whose address a new machine has. `arcus apply` runs this, with an administrator's rights.

use anyhow::Result;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::api::PostParams;
use kube::config::Kubeconfig;

use crate::client::{self, answer};
use crate::state::{Phase, STATE, State};

/// The controller can change the state in between.
const ATTEMPTS: u32 = 5;

pub async fn forget(node: &str, kubeconfig: &str) -> Result<()> {
    let client = client::with(Kubeconfig::read_from(kubeconfig)?).await?;
    let maps = Api::<ConfigMap>::default_namespaced(client);
    let attempt = async || {
        let mut map = answer(maps.get(STATE)).await?;
        let mut lost = State::of(&map)?.lost;
        lost.retain(|name, lost| name != node || lost.phase != Phase::Fenced);
        let data = map.data.get_or_insert_default();
        data.insert("lost".into(), serde_json::to_string(&lost)?);
        answer(maps.replace(STATE, &PostParams::default(), &map))
            .await
            .map(drop)
    };
    for _ in 1..ATTEMPTS {
        if attempt().await.is_ok() {
            return Ok(());
        }
    }
    attempt().await
}
