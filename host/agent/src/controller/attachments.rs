//! Attaches volumes to nodes. This is where "never two writers" is enforced: the kubelet mounts only attached volumes.
//!
//! Kubernetes asks for one attachment of a ReadWriteOnce volume at a time. But after six minutes it gives up on a node
//! that does not answer. So an attachment stays until its node has unmounted the volume, or is fenced.

use std::sync::Arc;

use anyhow::Result;
use k8s_openapi::api::core::v1::{ConfigMap, Node};
use k8s_openapi::api::storage::v1::VolumeAttachment;
use kube::api::{Patch, PatchParams};
use kube::runtime::reflector::ObjectRef;
use kube::{Api, ResourceExt as _};
use serde_json::json;

use super::Controller;
use crate::client::{answer, done};
use crate::state::{DRIVER, Phase, STATE, State};

const FINALIZER: &str = "arcus/attached";

fn all(own: &Controller) -> Vec<Arc<VolumeAttachment>> {
    let mut all = (own.cache.attachments).state_filter(|it| it.spec.attacher == DRIVER);
    // The cache has a random order, and a seed of the simulation must give the same run.
    all.sort_by(|a, b| a.metadata.name.cmp(&b.metadata.name));
    all
}

/// Whether volumes of the agent are attached to the node.
pub fn exist_on(own: &Controller, node: &str) -> bool {
    let is_there = |it: &Arc<VolumeAttachment>| it.spec.node_name == node && is_exclusive(own, it);
    all(own).iter().any(is_there)
}

/// Whether this volume is attached anywhere.
pub fn exist_of(own: &Controller, volume: &str) -> bool {
    all(own).iter().any(|it| volume_of(it) == volume)
}

fn volume_of(attachment: &VolumeAttachment) -> &str {
    let name = attachment.spec.source.persistent_volume_name.as_deref();
    name.unwrap_or_default()
}

fn is_exclusive(own: &Controller, attachment: &VolumeAttachment) -> bool {
    let volume = own
        .cache
        .volumes
        .get(&ObjectRef::new(volume_of(attachment)));
    let specs = volume.iter().flat_map(|volume| &volume.spec);
    let mut modes = specs.flat_map(|spec| spec.access_modes.iter().flatten());
    !modes.any(|mode| mode.ends_with("Many"))
}

pub async fn reconcile(own: &Controller) -> Result<()> {
    let all = all(own);
    let mut result = Ok(());
    for one in &all {
        let changed = if one.metadata.deletion_timestamp.is_some() {
            detach(own, one).await
        } else if one.status.as_ref().is_some_and(|status| status.attached) {
            Ok(())
        } else if let Some(other) = rival(one, &all).filter(|_| is_exclusive(own, one)) {
            let message = format!("{} may still write to this volume", other.spec.node_name);
            own.events.complain(&**one, "VolumeInUse", &message);
            Ok(())
        } else {
            attach(own, one).await
        };
        result = result.and(changed);
    }
    result
}

/// Another attachment of the same volume that comes first: the granted one, or else the older one.
fn rival<'a>(
    one: &VolumeAttachment,
    all: &'a [Arc<VolumeAttachment>],
) -> Option<&'a VolumeAttachment> {
    let rank = |it: &VolumeAttachment| {
        let is_granted = it.finalizers().iter().any(|name| name == FINALIZER);
        (!is_granted, it.creation_timestamp(), it.name_any())
    };
    let mut others = all.iter().map(|other| &**other);
    others.find(|other| volume_of(other) == volume_of(one) && rank(other) < rank(one))
}

async fn attach(own: &Controller, one: &VolumeAttachment) -> Result<()> {
    let api = Api::<VolumeAttachment>::all(own.client.clone());
    let (name, options) = (one.name_any(), PatchParams::default());
    // Two rounds: the second begins when the cache has the finalizer, and so has all earlier attachments.
    if !one.finalizers().iter().any(|name| name == FINALIZER) {
        let finalizers = [one.finalizers(), &[FINALIZER.to_owned()]].concat();
        return done(api.patch(&name, &options, &with_finalizers(one, &finalizers))).await;
    }
    let attached = Patch::Merge(json!({
        "metadata": { "resourceVersion": one.resource_version() },
        "status": { "attached": true },
    }));
    done(api.patch_status(&name, &options, &attached)).await
}

async fn detach(own: &Controller, one: &VolumeAttachment) -> Result<()> {
    let mut finalizers = one.finalizers().to_vec();
    finalizers.retain(|name| name != FINALIZER);
    if finalizers.len() == one.finalizers().len() {
        return Ok(());
    }
    if is_exclusive(own, one) && may_write(own, one).await? {
        let node = &one.spec.node_name;
        let message = format!("{node} has not unmounted this volume, and is not fenced");
        own.events.complain(one, "VolumeInUse", &message);
        return Ok(());
    }
    let api = Api::<VolumeAttachment>::all(own.client.clone());
    let patch = with_finalizers(one, &finalizers);
    done(api.patch(&one.name_any(), &PatchParams::default(), &patch)).await
}

/// Whether the node can still write to the volume. Asks the API, not the cache.
async fn may_write(own: &Controller, one: &VolumeAttachment) -> Result<bool> {
    let name = &one.spec.node_name;
    let maps = Api::<ConfigMap>::default_namespaced(own.client.clone());
    let state = State::of(&answer(maps.get(STATE)).await?)?;
    if state
        .lost
        .get(name)
        .is_some_and(|it| it.phase == Phase::Fenced)
    {
        return Ok(false);
    }
    let Some(node) = answer(Api::<Node>::all(own.client.clone()).get_opt(name)).await? else {
        // `arcus node remove` has cleaned a node that is no longer in the cluster file.
        return Ok(own.config.member(name).is_some());
    };
    let volume = own.cache.volumes.get(&ObjectRef::new(volume_of(one)));
    let handle = volume.and_then(|it| Some(it.spec.as_ref()?.csi.as_ref()?.volume_handle.clone()));
    // The kubelet adds a volume here before it mounts it.
    let used = node.status.and_then(|status| status.volumes_in_use);
    let id = format!("kubernetes.io/csi/{DRIVER}^{}", handle.unwrap_or_default());
    Ok(used.is_some_and(|used| used.contains(&id)))
}

fn with_finalizers(one: &VolumeAttachment, finalizers: &[String]) -> Patch<serde_json::Value> {
    Patch::Merge(json!({
        "metadata": { "resourceVersion": one.resource_version(), "finalizers": finalizers },
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Config;
    use crate::simulation::{Kind, Resource, client, in_empty_cluster, world};

    fn attachment(node: &str, volume: &str, second: u32, granted: bool) -> Arc<VolumeAttachment> {
        let value = json!({
            "metadata": {
                "name": format!("{volume}-{node}"),
                "creationTimestamp": format!("2026-01-01T00:00:0{second}Z"),
                "finalizers": granted.then_some([FINALIZER]),
            },
            "spec": { "attacher": DRIVER, "nodeName": node, "source": { "persistentVolumeName": volume } },
        });
        Arc::new(serde_json::from_value(value).unwrap())
    }

    #[test]
    fn exactly_one_attachment_of_a_volume_is_granted() {
        let winners = |all: &[Arc<VolumeAttachment>]| -> Vec<String> {
            let free = all.iter().filter(|one| rival(one, all).is_none());
            free.map(|one| one.name_any()).collect()
        };
        let (new, other) = (
            attachment("k2", "a", 2, false),
            attachment("k2", "b", 3, false),
        );
        let all = [new.clone(), attachment("k1", "a", 1, false), other];
        assert_eq!(winners(&all), ["a-k1", "b-k2"]);
        assert_eq!(
            winners(&[new.clone(), attachment("k3", "a", 2, false)]),
            ["a-k2"]
        );
        assert_eq!(winners(&[new, attachment("k3", "a", 9, true)]), ["a-k3"]);
    }

    /// Runs `test` with a controller whose cache has the volume `a`, and then gets no more changes.
    fn with_stale_cache(test: impl AsyncFnOnce(&Controller)) {
        in_empty_cluster(async {
            let volume = json!({ "metadata": { "name": "a" }, "spec": { "csi": { "driver": DRIVER, "volumeHandle": "folder" } } });
            world(|world| world.objects.create(Resource::Volumes, volume)).unwrap();
            let (watches, watching) = client(0);
            let mut own = Controller::new(Box::leak(Box::new(Config::example("k1"))), watches);
            own.cache.filled().await;
            drop(watching);
            let (requests, _process) = client(0);
            own.client = requests;
            test(&own).await;
        });
    }

    fn patch(resource: Resource, name: &str, patch: serde_json::Value) {
        world(|world| world.objects.patch(resource, name, patch)).unwrap();
    }

    #[test]
    fn a_node_may_write_until_it_has_unmounted_or_is_fenced() {
        with_stale_cache(async |own| {
            let one = attachment("k2", "a", 1, true);
            for (folder, phase, wanted) in [
                ("other", "lost", false),
                ("folder", "lost", true),
                ("folder", "fencing", true),
                ("folder", "fenced", false),
                ("folder", "rejoining", true),
            ] {
                let used = [format!("kubernetes.io/csi/{DRIVER}^{folder}")];
                patch(
                    Resource::Nodes,
                    "k2",
                    json!({ "status": { "volumesInUse": used } }),
                );
                let lost = json!({ "k2": { "phase": phase }, "k3": { "phase": "fenced" } });
                patch(
                    Resource::ConfigMaps,
                    STATE,
                    json!({ "data": { "lost": lost.to_string() } }),
                );
                assert_eq!(
                    may_write(own, &one).await.unwrap(),
                    wanted,
                    "{folder} {phase}"
                );
            }
        });
    }

    #[test]
    fn a_member_that_kubernetes_does_not_list_may_write() {
        with_stale_cache(async |own| {
            world(|world| world.objects.remove(Resource::Nodes, "k2")).unwrap();
            assert!(
                may_write(own, &attachment("k2", "a", 1, true))
                    .await
                    .unwrap()
            );
        });
    }

    #[test]
    fn without_the_api_it_is_unknown_whether_a_node_may_write() {
        with_stale_cache(async |own| {
            world(|world| world.set(0, Kind::ApiCut, true));
            assert!(
                may_write(own, &attachment("k2", "a", 1, true))
                    .await
                    .is_err()
            );
        });
    }
}
