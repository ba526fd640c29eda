//! Looks after the host paths that another provisioner has created before the agent took over its storage class.

use anyhow::Result;
use k8s_openapi::api::core::v1::{ConfigMap, HostPathVolumeSource, PersistentVolume};
use kube::api::{DeleteParams, Patch, PatchParams, PostParams, Preconditions};
use kube::runtime::reflector::ObjectRef;
use kube::{Api, ResourceExt as _};
use serde_json::json;

use super::Controller;
use super::classes::Rules;
use crate::client::{answer, done};
use crate::compat::{HOST_PATH_LINK, HOST_PATHS};
use crate::state::{self, STATE};

/// Key in the ConfigMap: the new form of the volume that is being replaced.
const REPLACEMENT: &str = "replacement";

fn host_path(volume: &PersistentVolume) -> Option<&HostPathVolumeSource> {
    volume.spec.as_ref()?.host_path.as_ref()
}

/// The folder of a volume that local-path-provisioner has created, and that the agent now looks after.
pub fn folder(own: &Controller, volume: &PersistentVolume) -> Option<String> {
    let name = host_path(volume)?.path.strip_prefix(HOST_PATH_LINK)?;
    let class = volume.spec.as_ref()?.storage_class_name.as_deref()?;
    let class = own.cache.classes.get(&ObjectRef::new(class))?;
    let creator = volume.annotations().get("pv.kubernetes.io/provisioned-by");
    (Rules::of(&class).is_taken_over && creator == Some(&class.provisioner))
        .then(|| format!("{HOST_PATHS}{name}"))
}

/// Whether the kubelet would start a pod on a new, empty folder if this one were missing.
fn creates_folder(volume: &PersistentVolume) -> bool {
    host_path(volume).is_some_and(|it| it.type_.as_deref() == Some("DirectoryOrCreate"))
}

/// The same volume, but pods wait for its folder.
fn replacement(old: &PersistentVolume) -> PersistentVolume {
    let mut new = old.clone();
    let it = &mut new.metadata;
    (it.uid, it.resource_version, it.managed_fields) = (None, None, None);
    (it.deletion_timestamp, it.deletion_grace_period_seconds) = (None, None);
    new.status = None;
    if let Some(path) = new.spec.as_mut().and_then(|it| it.host_path.as_mut()) {
        path.type_ = Some("Directory".into());
    }
    new
}

/// Replaces the objects of such volumes, one in two rounds, because their type cannot change. Pods keep running, and
/// Kubernetes binds the claim again. The replacement is stored first, so any controller can finish the work.
pub async fn protect(own: &Controller) -> Result<()> {
    let all = own.cache.volumes.state_filter(|it| is_due(own, it));
    let next = all.iter().map(|it| it.name_any()).min();
    if next.is_none() && stored(&own.cache.state_map())?.is_none() {
        return Ok(());
    }
    // Too large for the stack.
    Box::pin(replace(own, next)).await
}

fn is_due(own: &Controller, volume: &PersistentVolume) -> bool {
    let phase = volume.status.as_ref().and_then(|it| it.phase.as_deref());
    let is_bound = phase == Some("Bound") && volume.metadata.deletion_timestamp.is_none();
    is_bound && creates_folder(volume) && folder(own, volume).is_some()
}

fn stored(map: &ConfigMap) -> Result<Option<PersistentVolume>> {
    state::field(map, REPLACEMENT)
}

/// Continues with the stored volume, or else begins with `next`.
async fn replace(own: &Controller, next: Option<String>) -> Result<()> {
    let maps = Api::<ConfigMap>::default_namespaced(own.client.clone());
    let map = answer(maps.get(STATE)).await?;
    let stored = stored(&map)?;
    // Fails if another controller has stored something in between.
    let store = async |new: Option<&PersistentVolume>| {
        let patch = Patch::Merge(json!({
            "metadata": { "resourceVersion": map.resource_version() },
            "data": { REPLACEMENT: new.map(serde_json::to_string).transpose()? },
        }));
        answer(maps.patch(STATE, &PatchParams::default(), &patch)).await
    };
    let Some(name) = stored.as_ref().map(|it| it.name_any()).or(next) else {
        return Ok(());
    };
    let volumes = Api::<PersistentVolume>::all(own.client.clone());
    let is_ending = |it: &PersistentVolume| it.metadata.deletion_timestamp.is_some();
    let new = match (answer(volumes.get_opt(&name)).await?, stored) {
        (Some(old), _) if is_due(own, &old) => {
            let new = replacement(&old);
            store(Some(&new)).await?;
            let unchanged = DeleteParams::default().preconditions(Preconditions {
                uid: old.uid(),
                resource_version: old.resource_version(),
            });
            answer(volumes.delete(&name, &unchanged)).await?;
            end(&volumes, &old).await?;
            new
        }
        (Some(old), Some(new)) if creates_folder(&old) && is_ending(&old) => {
            end(&volumes, &old).await?;
            new
        }
        (None, Some(new)) => new,
        (Some(_), Some(_)) => return store(None).await.map(drop),
        (_, None) => return Ok(()),
    };
    done(volumes.create(&PostParams::default(), &new)).await
}

/// Kubernetes keeps a deleted volume while it has a claim.
async fn end(volumes: &Api<PersistentVolume>, old: &PersistentVolume) -> Result<()> {
    let patch = Patch::Merge(json!({ "metadata": { "uid": old.uid(), "finalizers": null } }));
    done(volumes.patch(&old.name_any(), &PatchParams::default(), &patch)).await
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_json::Value;
    use tokio::time::{sleep, timeout};

    use super::*;
    use crate::config::Config;
    use crate::simulation::{Resource, client, in_empty_cluster, world};

    const PROVISIONER: &str = "arcus/shared-directory";

    fn class(served_by: Option<&str>) -> Value {
        let annotations = served_by.map(|it| json!({ "arcus/served-by": it }));
        json!({ "metadata": { "name": "local-path", "annotations": annotations }, "provisioner": PROVISIONER })
    }

    /// Runs a controller that ends after `first`, and then another one. Returns the volume of release 3 afterwards.
    async fn protected(served_by: Option<&str>, first: Duration) -> Value {
        let volume = json!({
            "metadata": {
                "name": "old",
                "annotations": { "pv.kubernetes.io/provisioned-by": PROVISIONER },
                "finalizers": ["kubernetes.io/pv-protection"],
            },
            "spec": {
                "storageClassName": "local-path",
                "claimRef": { "name": "files", "uid": "of-the-claim" },
                "hostPath": { "path": format!("{HOST_PATH_LINK}pvc-1_a_files"), "type": "DirectoryOrCreate" },
            },
            "status": { "phase": "Bound" },
        });
        world(|world| world.objects.create(Resource::Classes, class(served_by))).unwrap();
        world(|world| world.objects.create(Resource::Volumes, volume)).unwrap();
        for limit in [first, Duration::from_secs(2)] {
            let (client, _process) = client(0);
            let own = Controller::new(Box::leak(Box::new(Config::example("k1"))), client);
            own.cache.filled().await;
            let work = async {
                loop {
                    protect(&own).await.unwrap();
                    sleep(Duration::from_millis(100)).await;
                }
            };
            let _: Result<(), _> = timeout(limit, work).await;
        }
        world(|world| {
            let map = world.objects.get(Resource::ConfigMaps, STATE).unwrap();
            assert!(!map.text.contains(REPLACEMENT), "{}", map.text);
            let volume = world.objects.get(Resource::Volumes, "old").unwrap();
            volume.value.clone()
        })
    }

    #[test]
    fn an_old_volume_keeps_its_claim_and_path_whenever_the_controller_ends() {
        for millis in 0..130 {
            in_empty_cluster(async {
                let volume = protected(Some("agent"), Duration::from_millis(millis)).await;
                let path = json!({ "path": format!("{HOST_PATH_LINK}pvc-1_a_files"), "type": "Directory" });
                assert_eq!(volume["spec"]["hostPath"], path, "{millis}");
                assert_eq!(volume["spec"]["claimRef"]["uid"], "of-the-claim");
                assert!(volume["metadata"]["deletionTimestamp"].is_null());
            });
        }
    }

    #[test]
    fn volumes_of_a_class_with_its_own_provisioner_stay_as_they_are() {
        in_empty_cluster(async {
            let volume = protected(None, Duration::ZERO).await;
            assert_eq!(volume["spec"]["hostPath"]["type"], "DirectoryOrCreate");
        });
    }
}
