//! Asks Kubernetes for its pods, claims and volumes.

use std::collections::BTreeMap;
use std::io::BufReader;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use serde::Deserialize;

use super::process::{Limit, Process};
use crate::model::applications::{Applications, Claim, Layout, Pod};
use crate::model::is_plain;
use crate::settings::Settings;

/// Declares the fields that are read. The others take no memory.
macro_rules! fields {
    ($($name:ident { $($(#[$rename:meta])? $field:ident: $type:ty),* })*) => {$(
        #[derive(Default, Deserialize)]
        #[serde(default, rename_all = "camelCase")]
        struct $name { $($(#[$rename])? $field: $type),* }
    )*};
}

fields! {
    Object { kind: String, metadata: Metadata, spec: Spec, status: Status }
    Metadata {
        namespace: String,
        name: String,
        deletion_timestamp: Option<String>,
        annotations: Annotations,
        owner_references: Vec<Reference>
    }
    Annotations {
        #[serde(rename = "arcus/before-backup")] before: Option<String>,
        #[serde(rename = "arcus/backup-dump")] dump: Option<String>,
        #[serde(rename = "arcus/before-backup-container")] container: Option<String>,
        #[serde(rename = "arcus/backup")] backup: String,
        #[serde(rename = "arcus/disk-bytes")] disk_bytes: String,
        #[serde(rename = "arcus/folder-created")] folder_created: String
    }
    Reference { kind: String, namespace: String, name: String }
    Spec {
        node_name: String,
        volumes: Vec<Mount>,
        containers: Vec<Container>,
        init_containers: Vec<Container>,
        claim_ref: Reference,
        host_path: Option<Source>,
        csi: Source
    }
    Container { liveness_probe: Option<Probe>, readiness_probe: Option<Probe>, startup_probe: Option<Probe> }
    Probe { timeout_seconds: u32, period_seconds: u32, failure_threshold: u32 }
    Mount { persistent_volume_claim: Option<Source>, host_path: Option<Source> }
    Source { claim_name: String, path: String, driver: String, volume_handle: String }
    Status { phase: String }
}

#[derive(Deserialize)]
struct Objects {
    items: Vec<Object>,
}

pub fn command(settings: &Settings) -> Command {
    let mut command = Command::new("kubectl");
    command
        .env("HOME", "/root")
        .args(["--kubeconfig", &settings.kubeconfig]);
    command
}

/// A worker has no login, and so runs no hooks.
pub fn applications(settings: &Settings) -> Result<Applications> {
    if !Path::new(&settings.kubeconfig).exists() {
        return Ok(Applications::default());
    }
    let words = [
        "--request-timeout=60s",
        "get",
        "pods,pvc,pv",
        "--all-namespaces",
        "--output=json",
    ];
    let kubectl = Process::start(command(settings).args(words), Limit::Seconds(300))?;
    let (objects, ended) =
        kubectl.finish(|it| serde_json::from_reader::<_, Objects>(BufReader::new(it)))?;
    ended.check()?;
    Ok(read(&objects?.items, &settings.layout))
}

fn read(objects: &[Object], layout: &Layout) -> Applications {
    let of_kind = |kind: &'static str| objects.iter().filter(move |it| it.kind == kind);
    let mut bound = BTreeMap::new();
    for Object { spec, metadata, .. } in
        of_kind("PersistentVolume").filter(|it| it.status.phase == "Bound")
    {
        let of_driver = format!("{}:{}", spec.csi.driver, spec.csi.volume_handle);
        let volume = layout.volume_of(spec.host_path.as_ref().map_or(&of_driver, |it| &it.path));
        let claim = (&spec.claim_ref.namespace, &spec.claim_ref.name);
        bound.extend(volume.map(|it| (claim, (it, &metadata.annotations))));
    }
    let claim = |Object { metadata, .. }: &Object| {
        let own = bound.get(&(&metadata.namespace, &metadata.name));
        Claim {
            namespace: metadata.namespace.clone(),
            name: metadata.name.clone(),
            volume: own.map(|it| it.0.clone()),
            is_excluded: (metadata.annotations.backup.trim()).eq_ignore_ascii_case("false"),
            disk_bytes: own.and_then(|it| it.1.disk_bytes.parse().ok()),
            has_folder: own.is_some_and(|it| it.1.folder_created == "true"),
        }
    };
    let pod = |object @ Object {
                   metadata,
                   spec,
                   status,
                   ..
               }: &Object| {
        // Tenants choose these names, and they become tags.
        let claims = spec
            .volumes
            .iter()
            .filter_map(|it| Some(it.persistent_volume_claim.as_ref()?.claim_name.clone()));
        let claims = Vec::from_iter(claims.filter(|it| is_plain(it)));
        let of_claims = claims
            .iter()
            .filter_map(|it| Some(bound.get(&(&metadata.namespace, it))?.0.clone()));
        let of_paths = spec
            .volumes
            .iter()
            .filter_map(|it| layout.volume_of(&it.host_path.as_ref()?.path));
        let given = |text: &Option<String>| text.clone().filter(|it| !it.is_empty());
        Pod {
            namespace: metadata.namespace.clone(),
            name: metadata.name.clone(),
            is_running: status.phase == "Running" && metadata.deletion_timestamp.is_none(),
            workload: workload(object).filter(|it| is_plain(it)),
            volumes: of_claims.chain(of_paths).collect(),
            claims,
            before_hook: given(&metadata.annotations.before),
            dump_hook: given(&metadata.annotations.dump),
            container: given(&metadata.annotations.container),
            node: spec.node_name.clone(),
            tolerance_s: tolerance(spec),
        }
    };
    let pods = of_kind("Pod").filter(|it| !["Succeeded", "Failed"].contains(&&*it.status.phase));
    Applications {
        pods: pods
            .map(pod)
            .filter(|it| it.has_hook() || !it.claims.is_empty() || !it.volumes.is_empty())
            .collect(),
        claims: of_kind("PersistentVolumeClaim").map(claim).collect(),
    }
}

/// From the start of the first failed probe to the end of the one that counts.
fn tolerance(pod: &Spec) -> Option<u64> {
    let containers = pod.containers.iter().chain(&pod.init_containers);
    let probes =
        containers.flat_map(|it| [&it.liveness_probe, &it.readiness_probe, &it.startup_probe]);
    let seconds = |it: &Probe| {
        let repeats = u64::from(it.failure_threshold.saturating_sub(1));
        u64::from(it.timeout_seconds) + u64::from(it.period_seconds) * repeats
    };
    probes.flatten().map(seconds).min()
}

/// The pods of a Deployment have the same data. Those of other owners each have their own.
fn workload(pod: &Object) -> Option<String> {
    let Reference { kind, name, .. } = pod.metadata.owner_references.first()?;
    match kind.as_str() {
        "ReplicaSet" => Some(format!(
            "deployment_{}",
            name.rsplit_once('-').map_or(&**name, |it| it.0)
        )),
        "DaemonSet" => Some(format!("daemonset_{name}_{}", pod.spec.node_name)),
        "StatefulSet" => Some(format!("statefulset_{}", pod.metadata.name)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_strictest_probe_limits_a_pause() {
        let probe = |failures: u32| serde_json::json!({ "timeoutSeconds": 1, "periodSeconds": 2, "failureThreshold": failures });
        for (failures, limit_ms) in [(1, 500), (2, 1500), (3, 2000)] {
            let containers = serde_json::json!([{ "livenessProbe": probe(9) }, { "readinessProbe": probe(failures) }]);
            let spec = serde_json::from_value(serde_json::json!({ "containers": containers }));
            let pod = Pod {
                volumes: vec!["claims/db".into()],
                tolerance_s: tolerance(&spec.unwrap()),
                ..Pod::default()
            };
            let all = Applications {
                pods: vec![pod],
                claims: Vec::new(),
            };
            assert_eq!(all.writers(["claims/db"]).limit_ms, limit_ms);
            assert_eq!(all.writers(["claims/other"]).limit_ms, 500);
        }
    }
}
