//! Attaches volumes to nodes. This is where "never two writers" is enforced: the kubelet mounts only attached volumes.
//!
//! Kubernetes asks for one attachment of a ReadWriteOnce volume at a time. But after six minutes it gives up on a node
//! that does not answer. So an attachment stays until its node has unmounted the volume, or is fenced.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use anyhow::Result;
use k8s_openapi::api::core::v1::{ConfigMap, Node, PersistentVolume};
use k8s_openapi::api::storage::v1::VolumeAttachment;
use kube::api::{Patch, PatchParams};
use kube::runtime::reflector::ObjectRef;
use kube::{Api, ResourceExt as _};
use serde_json::{Value, json};

use super::access::{self, Access};
use super::pods::Placed;
use super::{Controller, disks, pods, together, volumes};
use crate::client::{answer, done};
use crate::state::{ALL_PODS, DISK, DRIVER, Phase, READERS, STATE, State};

const FINALIZER: &str = "arcus/attached";
/// Annotation with the addresses of the node. Its fence needs them after the node is removed.
const ADDRESSES: &str = "arcus/addresses";
/// Annotation of a volume. This node has lost its attachment while it may have mounted the volume, so no other gets one.
const KEPT_FOR: &str = "arcus/kept-for";

fn all(own: &Controller) -> Vec<Arc<VolumeAttachment>> {
    let mut all = (own.cache.attachments).state_filter(|it| it.spec.attacher == DRIVER);
    // The cache has a random order, and a seed of the simulation must give the same run.
    all.sort_by(|a, b| a.metadata.name.cmp(&b.metadata.name));
    all
}

/// Those of volumes that only one node may write to.
fn exclusive(own: &Controller) -> impl Iterator<Item = Arc<VolumeAttachment>> {
    (all(own).into_iter()).filter(|it| is_exclusive(own, it) && !only_reads(it))
}

/// Whether the node has such a volume that none of these pods keeps there.
pub fn may_move_from(own: &Controller, node: &str, pods: &[Placed]) -> bool {
    let is_kept = |name: &str| pods.iter().flat_map(|it| &it.keeps).any(|it| it == name);
    exclusive(own).any(|it| it.spec.node_name == node && !is_kept(volume_of(&it)))
}

/// The nodes with such a volume, each with its addresses.
pub fn holders(own: &Controller) -> BTreeMap<String, BTreeSet<IpAddr>> {
    let mut holders = BTreeMap::<_, BTreeSet<_>>::new();
    for one in exclusive(own) {
        let noted = one
            .annotations()
            .get(ADDRESSES)
            .into_iter()
            .flat_map(|it| it.split(','));
        let addresses = holders.entry(one.spec.node_name.clone()).or_default();
        addresses.extend(noted.filter_map(|it| it.parse::<IpAddr>().ok()));
    }
    holders
}

/// Whether this volume is attached anywhere, or about to be.
pub fn exist_of(own: &Controller, volume: &str) -> bool {
    all(own).iter().any(|it| volume_of(it) == volume)
}

/// Whether a node can have mounted this volume.
pub fn is_used(own: &Controller, volume: &str) -> bool {
    all(own)
        .iter()
        .any(|it| volume_of(it) == volume && is_attached(it))
}

fn volume_of(attachment: &VolumeAttachment) -> &str {
    let name = attachment.spec.source.persistent_volume_name.as_deref();
    name.unwrap_or_default()
}

fn volume(own: &Controller, one: &VolumeAttachment) -> Option<Arc<PersistentVolume>> {
    own.cache.volumes.get(&ObjectRef::new(volume_of(one)))
}

fn is_exclusive(own: &Controller, one: &VolumeAttachment) -> bool {
    Access::of(volume(own, one).as_deref()).is_exclusive()
}

fn is_attached(one: &VolumeAttachment) -> bool {
    one.status.as_ref().is_some_and(|status| status.attached)
}

fn is_granted(one: &VolumeAttachment) -> bool {
    one.finalizers().iter().any(|name| name == FINALIZER)
}

/// The value of [`READERS`]. `None`: the node may write, once it is attached.
fn readers(one: &VolumeAttachment) -> Option<&str> {
    let metadata = one.status.as_ref()?.attachment_metadata.as_ref()?;
    Some(metadata.get(READERS)?.as_str()).filter(|it| !it.is_empty())
}

fn writes(one: &VolumeAttachment) -> bool {
    is_attached(one) && readers(one).is_none()
}

/// It has no right to write, and has not begun to get it.
fn only_reads(one: &VolumeAttachment) -> bool {
    readers(one).is_some() && !is_granted(one)
}

pub async fn reconcile(own: &Controller) -> Result<()> {
    reconcile_some(own, false).await
}

/// Less often, because it lists the pods of each node that only reads.
pub async fn reconcile_readers(own: &Controller) -> Result<()> {
    reconcile_some(own, true).await
}

async fn reconcile_some(own: &Controller, readers: bool) -> Result<()> {
    let mut by_volume = BTreeMap::<_, Vec<_>>::new();
    for one in all(own) {
        by_volume
            .entry(volume_of(&one).to_owned())
            .or_default()
            .push(one);
    }
    let each = by_volume
        .values()
        .map(|all| reconcile_volume(own, all, readers));
    together(each).await.map(drop)
}

/// The attachments of one volume change one after another.
async fn reconcile_volume(
    own: &Controller,
    all: &[Arc<VolumeAttachment>],
    readers: bool,
) -> Result<()> {
    let mut result = Ok(());
    for one in all.iter().filter(|it| only_reads(it) == readers) {
        result = result.and(match one.metadata.deletion_timestamp {
            Some(_) => detach(own, one).await,
            None => attach(own, one, all).await,
        });
    }
    result
}

/// Another attachment of the same volume that comes first: the one that writes, the granted one, or else the older one.
fn rival<'a>(
    one: &VolumeAttachment,
    all: &'a [Arc<VolumeAttachment>],
) -> Option<&'a VolumeAttachment> {
    let rank = |it: &VolumeAttachment| {
        (
            !writes(it),
            !is_granted(it),
            it.creation_timestamp(),
            it.name_any(),
        )
    };
    let mut others = all
        .iter()
        .map(|other| &**other)
        .filter(|other| !only_reads(other));
    others.find(|other| volume_of(other) == volume_of(one) && rank(other) < rank(one))
}

async fn attach(
    own: &Controller,
    one: &VolumeAttachment,
    all: &[Arc<VolumeAttachment>],
) -> Result<()> {
    if writes(one) {
        return match has_old_size(own, one) {
            true => set_attached(own, one, "").await,
            false => migrate(own, one).await,
        };
    }
    let Some(volume) = volume(own, one).filter(|it| volumes::has_folder(it)) else {
        return Ok(());
    };
    let access = Access::of(Some(&volume));
    let reading = match access {
        Access::ReadOnly => Some(ALL_PODS.to_owned()),
        Access::OneWriter if !is_granted(one) => reading_pods(own, one, &volume).await?,
        _ => None,
    };
    if let Some(ids) = reading {
        return match readers(one) == Some(&ids) {
            true => Ok(()),
            false => set_attached(own, one, &ids).await,
        };
    }
    // Two rounds: the second begins when the cache has the finalizer, and so has all earlier ones.
    let is_other = |it: &&Arc<VolumeAttachment>| {
        volume_of(it) == volume_of(one) && it.metadata.name != one.metadata.name
    };
    match rival(one, all).filter(|_| access.is_exclusive()) {
        Some(_) if is_granted(one) => release(own, one).await,
        Some(other) => {
            let message = format!("{} may still write to this volume", other.spec.node_name);
            own.events.complain(one, "VolumeInUse", &message);
            Ok(())
        }
        None if !is_granted(one) => match access.is_exclusive() && is_kept(own, one).await? {
            true => Ok(()),
            false => grant(own, one).await,
        },
        // The other one either writes in a moment, or gives way.
        None if access.is_exclusive() && all.iter().filter(is_other).any(|it| is_granted(it)) => {
            Ok(())
        }
        None => set_attached(own, one, "").await,
    }
}

/// The node learns the size of a disk from the attachment, at each mount.
fn has_old_size(own: &Controller, one: &VolumeAttachment) -> bool {
    let noted = || {
        one.status
            .as_ref()?
            .attachment_metadata
            .as_ref()?
            .get(DISK)?
            .parse()
            .ok()
    };
    let bytes = volume(own, one).and_then(|it| disks::bytes(&it));
    bytes.is_some() && bytes != noted()
}

/// The value of [`READERS`] for the pods of the node. `None`: one of them writes.
async fn reading_pods(
    own: &Controller,
    one: &VolumeAttachment,
    volume: &PersistentVolume,
) -> Result<Option<String>> {
    let ids = access::readers(&pods::list(own, &one.spec.node_name).await?, volume);
    Ok(ids.map(|ids| Vec::from_iter(ids).join(",") + ","))
}

/// Release 3 noted no addresses, and let all nodes write to a volume with mixed modes.
async fn migrate(own: &Controller, one: &VolumeAttachment) -> Result<()> {
    if one.annotations().contains_key(ADDRESSES) {
        return Ok(());
    }
    let reading = match volume(own, one).filter(|it| Access::of(Some(it)) == Access::OneWriter) {
        Some(volume) => reading_pods(own, one, &volume).await?,
        None => None,
    };
    match reading {
        Some(_) if is_granted(one) => release(own, one).await,
        Some(ids) => set_attached(own, one, &ids).await,
        None => grant(own, one).await,
    }
}

/// Adds the finalizer. A node that these settings lack waits for newer ones.
async fn grant(own: &Controller, one: &VolumeAttachment) -> Result<()> {
    let Some(member) = own.config.member(&one.spec.node_name) else {
        return Ok(());
    };
    let mut addresses = own.cache.report(&member.name).unwrap_or_default().addresses;
    addresses.insert(member.address);
    let addresses = Vec::from_iter(addresses.iter().map(IpAddr::to_string)).join(",");
    let finalizers = [other_finalizers(one), vec![FINALIZER]].concat();
    set_metadata(
        own,
        one,
        json!({ "finalizers": finalizers, "annotations": { ADDRESSES: addresses } }),
    )
    .await
}

async fn release(own: &Controller, one: &VolumeAttachment) -> Result<()> {
    set_metadata(own, one, json!({ "finalizers": other_finalizers(one) })).await
}

fn other_finalizers(one: &VolumeAttachment) -> Vec<&str> {
    let all = one.finalizers().iter().map(String::as_str);
    all.filter(|name| *name != FINALIZER).collect()
}

/// Changes nothing if the attachment has changed in between.
async fn set_metadata(own: &Controller, one: &VolumeAttachment, mut metadata: Value) -> Result<()> {
    metadata["resourceVersion"] = one.resource_version().into();
    let (api, patch) = (
        Api::<VolumeAttachment>::all(own.client.clone()),
        json!({ "metadata": metadata }),
    );
    done(api.patch(
        &one.name_any(),
        &PatchParams::default(),
        &Patch::Merge(patch),
    ))
    .await
}

async fn set_attached(own: &Controller, one: &VolumeAttachment, readers: &str) -> Result<()> {
    let api = Api::<VolumeAttachment>::all(own.client.clone());
    let mut metadata = json!({ READERS: readers });
    if let Some(bytes) = volume(own, one).and_then(|it| disks::bytes(&it)) {
        metadata[DISK] = bytes.to_string().into();
    }
    let attached = Patch::Merge(json!({
        "metadata": { "resourceVersion": one.resource_version() },
        "status": { "attached": true, "attachmentMetadata": metadata },
    }));
    done(api.patch_status(&one.name_any(), &PatchParams::default(), &attached)).await
}

async fn detach(own: &Controller, one: &VolumeAttachment) -> Result<()> {
    if !is_granted(one) {
        return Ok(());
    }
    let node = &one.spec.node_name;
    if !is_exclusive(own, one) || !may_write(own, one).await? {
        if volume(own, one).is_some_and(|it| it.annotations().get(KEPT_FOR) == Some(node)) {
            keep_for(own, one, None).await?;
        }
    } else if is_healthy(own, node).await? {
        // A new pod on the same node has asked for the volume, and waits for a new attachment.
        keep_for(own, one, Some(node)).await?;
    } else {
        let message = format!("{node} has not unmounted this volume, and is not fenced");
        own.events.complain(one, "VolumeInUse", &message);
        return Ok(());
    }
    release(own, one).await
}

async fn keep_for(own: &Controller, one: &VolumeAttachment, node: Option<&str>) -> Result<()> {
    let patch = Patch::Merge(json!({ "metadata": { "annotations": { KEPT_FOR: node } } }));
    let api = Api::<PersistentVolume>::all(own.client.clone());
    answer(api.patch(volume_of(one), &PatchParams::default(), &patch))
        .await
        .map(drop)
}

/// Whether the volume is kept for another node that can still write to it. Asks the API, not the cache.
async fn is_kept(own: &Controller, one: &VolumeAttachment) -> Result<bool> {
    let api = Api::<PersistentVolume>::all(own.client.clone());
    let volume = answer(api.get(volume_of(one))).await?;
    let other = volume.annotations().get(KEPT_FOR);
    let Some(other) = other.filter(|it| **it != one.spec.node_name) else {
        return Ok(false);
    };
    let mut theirs = one.clone();
    theirs.spec.node_name.clone_from(other);
    if may_write(own, &theirs).await? {
        let message = format!("{other} may still write to this volume");
        own.events.complain(one, "VolumeInUse", &message);
        return Ok(true);
    }
    keep_for(own, one, None).await.map(|()| false)
}

async fn phase(own: &Controller, node: &str) -> Result<Option<Phase>> {
    let maps = Api::<ConfigMap>::default_namespaced(own.client.clone());
    let state = State::of(&answer(maps.get(STATE)).await?)?;
    Ok(state.lost.get(node).map(|it| it.phase))
}

/// Any other node keeps its attachment, because the fence of a removed node needs it.
async fn is_healthy(own: &Controller, name: &str) -> Result<bool> {
    let node = answer(Api::<Node>::all(own.client.clone()).get_opt(name)).await?;
    let conditions = node.and_then(|it| it.status?.conditions);
    let is_ready =
        (conditions.iter().flatten()).any(|it| it.type_ == "Ready" && it.status == "True");
    Ok(is_ready && phase(own, name).await?.is_none())
}

/// Whether the node can still write to the volume. Asks the API, not the cache.
async fn may_write(own: &Controller, one: &VolumeAttachment) -> Result<bool> {
    let name = &one.spec.node_name;
    if phase(own, name).await? == Some(Phase::Fenced) {
        return Ok(false);
    }
    let Some(node) = answer(Api::<Node>::all(own.client.clone()).get_opt(name)).await? else {
        // A node that was removed may only be cut off.
        return Ok(true);
    };
    let handle =
        volume(own, one).and_then(|it| Some(it.spec.as_ref()?.csi.as_ref()?.volume_handle.clone()));
    // The kubelet adds a volume here before it mounts it.
    let used = node.status.and_then(|status| status.volumes_in_use);
    let id = format!("kubernetes.io/csi/{DRIVER}^{}", handle.unwrap_or_default());
    Ok(used.is_some_and(|used| used.contains(&id)))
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

    #[test]
    fn a_node_of_release_3_whose_pods_only_read_loses_its_right_to_write() {
        in_empty_cluster(async {
            let claim = json!({ "namespace": "default", "name": "a" });
            let spec =
                json!({ "accessModes": ["ReadWriteOnce", "ReadOnlyMany"], "claimRef": claim });
            let create = |resource, value| {
                drop(world(|world| world.objects.create(resource, value)).unwrap())
            };
            create(
                Resource::Volumes,
                json!({ "metadata": { "name": "a" }, "spec": spec }),
            );
            for (node, reads) in [("k1", false), ("k2", true)] {
                let volume = json!({ "name": "v", "persistentVolumeClaim": { "claimName": "a", "readOnly": reads } });
                let spec = json!({ "nodeName": node, "volumes": [volume] });
                create(
                    Resource::Pods,
                    json!({ "metadata": { "name": node, "namespace": "default" }, "spec": spec }),
                );
                let mut old = serde_json::to_value(&*attachment(node, "a", 1, true)).unwrap();
                old["status"] = json!({ "attached": true });
                create(Resource::Attachments, old);
            }
            let (client, _process) = client(0);
            let own = Controller::new(Box::leak(Box::new(Config::example("k1"))), client);
            own.cache.filled().await;
            for _ in 0..3 {
                reconcile(&own).await.unwrap();
                tokio::time::sleep(std::time::Duration::from_secs(1)).await;
            }
            assert_eq!(
                holders(&own),
                [("k1".into(), ["10.99.0.11".parse().unwrap()].into())].into()
            );
        });
    }

    #[test]
    fn the_attachment_of_a_disk_that_has_grown_gets_the_new_size() {
        in_empty_cluster(async {
            let csi = json!({ "driver": DRIVER, "volumeHandle": "a", "volumeAttributes": { DISK: "true" } });
            let volume = json!({ "metadata": { "name": "a" }, "spec": { "csi": csi, "capacity": { "storage": "256Mi" } } });
            let mut old = serde_json::to_value(&*attachment("k1", "a", 1, true)).unwrap();
            old["status"] = json!({ "attached": true, "attachmentMetadata": { DISK: "67108864" } });
            world(|world| world.objects.create(Resource::Volumes, volume)).unwrap();
            world(|world| world.objects.create(Resource::Attachments, old)).unwrap();
            let (client, _process) = client(0);
            let own = Controller::new(Box::leak(Box::new(Config::example("k1"))), client);
            own.cache.filled().await;
            reconcile(&own).await.unwrap();
            let new = Api::<VolumeAttachment>::all(own.client.clone())
                .get("a-k1")
                .await
                .unwrap();
            assert!(writes(&new) && !has_old_size(&own, &new));
            assert_eq!(
                new.status.unwrap().attachment_metadata.unwrap()[DISK],
                "268435456"
            );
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
    fn a_volume_that_a_healthy_node_asks_for_again_goes_to_no_other() {
        with_stale_cache(async |own| {
            let uses = |used: Value| {
                let ready = json!([{ "type": "Ready", "status": "True" }]);
                let status = json!({ "volumesInUse": used, "conditions": ready });
                patch(Resource::Nodes, "k2", json!({ "status": status }));
            };
            uses(json!([format!("kubernetes.io/csi/{DRIVER}^folder")]));
            let old = serde_json::to_value(&*attachment("k2", "a", 1, true)).unwrap();
            world(|world| world.objects.create(Resource::Attachments, old)).unwrap();
            let api = Api::<VolumeAttachment>::all(own.client.clone());
            detach(own, &api.get("a-k2").await.unwrap()).await.unwrap();
            assert!(!is_granted(&api.get("a-k2").await.unwrap()));
            let waits = async |node| {
                is_kept(own, &attachment(node, "a", 2, false))
                    .await
                    .unwrap()
            };
            assert!(!waits("k2").await && waits("k3").await);
            uses(json!([]));
            assert!(!waits("k3").await);
        });
    }

    #[test]
    fn a_node_that_kubernetes_does_not_list_may_write() {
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
