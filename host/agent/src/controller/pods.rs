//! The pods of one node: when each may leave it, and the requests that make it leave.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Result;
use arcus_contract::pods::{EVICTING, NodePath, OUT_OF_SERVICE, Stays};
use k8s_openapi::api::core::v1::{PersistentVolume, Pod, Toleration, Volume};
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, Preconditions};
use kube::runtime::reflector::ObjectRef;
use kube::{Api, ResourceExt as _};
use serde_json::json;

use super::access::Access;
use super::{Controller, now, together};
use crate::client::{answer, done};
use crate::state::{DRIVER, NAMESPACE};

/// Kinds of inline volumes that outlive their node.
const FILE_SERVERS: [&str; 5] = ["azureFile", "cephfs", "glusterfs", "nfs", "quobyte"];
#[rustfmt::skip]
const DISKS: [&str; 13] = [
    "awsElasticBlockStore", "azureDisk", "cinder", "fc", "flexVolume", "gcePersistentDisk", "iscsi",
    "photonPersistentDisk", "portworxVolume", "rbd", "scaleIO", "storageos", "vsphereVolume",
];

/// When a pod of a lost node is deleted, so that its controller replaces it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leaves {
    /// Nothing would replace it elsewhere, or its replacement would lack its data.
    Never,
    /// A second copy does no harm.
    AtOnce,
    /// It belongs to this node, but a fence ends its mount. It needs no fence itself.
    WithMount,
    AfterFence,
    /// It has a volume that no fence of Arcus covers.
    AfterOperator,
}

/// Where a volume of a pod is, and whether a second node may write to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Storage<'a> {
    Shared {
        exclusive: bool,
    },
    /// A path in the shared directory. It has no attachment, so nothing but a fence keeps a second writer away. The same
    /// holds for a claim that asks for one node, and whose volume allows all.
    HostPath,
    /// On the node's own disk.
    Local(NodePath<'a>),
    /// Of another driver or server.
    Foreign {
        exclusive: bool,
    },
}

/// What the controller needs of a pod.
pub struct Placed {
    namespace: String,
    name: String,
    pub uid: String,
    pub leaves: Leaves,
    pub uses_shared: bool,
    /// Its volumes, if it stays on its node. No other node gets them, so they need no fence until it is deleted.
    pub keeps: Vec<String>,
    /// No taint keeps its replacement away.
    pub tolerates_all: bool,
    pub is_ready: bool,
    pub is_deleted: bool,
    pub address: Option<IpAddr>,
    /// The tolerations that would keep Kubernetes from replacing it before its fence, or at all. `None`: it needs no others.
    hold: Option<Vec<Toleration>>,
}

/// The pods of a node that have not ended.
pub async fn list(own: &Controller, node: &str) -> Result<Vec<Pod>> {
    let selector = format!(
        "spec.nodeName={node},status.phase!=Succeeded,status.phase!=Failed,metadata.namespace!={NAMESPACE}"
    );
    let pods = Api::<Pod>::all(own.client.clone());
    Ok(answer(pods.list(&ListParams::default().fields(&selector)))
        .await?
        .items)
}

/// The same, with the rules for each.
pub async fn on(own: &Controller, node: &str) -> Result<Vec<Placed>> {
    let pods = list(own, node).await?;
    let placed = |pod: &Pod| {
        let volumes = pod
            .spec
            .iter()
            .flat_map(|spec| spec.volumes.iter().flatten());
        let volumes = Vec::from_iter(volumes.map(|it| (it, bound_volume(own, pod, it))));
        let of = volumes.iter();
        let storage = of.filter_map(|(it, bound)| storage(own, pod, it, bound.as_ref()));
        let storage = Vec::from_iter(storage);
        let mut placed = place(pod, &storage);
        if placed.leaves == Leaves::Never && !placed.is_deleted {
            let bound = volumes.iter().filter_map(|(_, it)| it.as_ref());
            placed.keeps.extend(bound.map(|it| it.volume.name_any()));
        }
        placed
    };
    Ok(pods.iter().map(placed).collect())
}

fn place(pod: &Pod, storage: &[Storage<'_>]) -> Placed {
    let uses_shared = storage
        .iter()
        .any(|it| matches!(it, Storage::Shared { .. } | Storage::HostPath));
    let has_host_path = storage.contains(&Storage::HostPath);
    let mut owners = pod.owner_references().iter();
    let owner = owners.find(|owner| owner.controller == Some(true));
    let owner = owner.map(|owner| owner.kind.as_str());
    let paths = Vec::from_iter(storage.iter().filter_map(|it| match it {
        Storage::Local(path) => Some(*path),
        _ => None,
    }));
    let is_local = !paths.is_empty();
    let stays = Stays::of(owner, paths).is_some();
    let leaves = match owner {
        _ if stays => Leaves::Never,
        Some("DaemonSet") if uses_shared => Leaves::WithMount,
        None | Some("DaemonSet" | "Node") => Leaves::Never,
        _ if storage.contains(&Storage::Foreign { exclusive: true }) => Leaves::AfterOperator,
        // Its replacement has the same identity, and the same files.
        Some("StatefulSet") if storage.contains(&Storage::Foreign { exclusive: false }) => {
            Leaves::AfterOperator
        }
        _ if is_local && uses_shared => Leaves::WithMount,
        _ if is_local => Leaves::Never,
        _ if has_host_path || storage.contains(&Storage::Shared { exclusive: true }) => {
            Leaves::AfterFence
        }
        Some("StatefulSet") => Leaves::AfterFence,
        Some(_) if storage.is_empty() && serves_its_node(pod) => Leaves::Never,
        Some(_) => Leaves::AtOnce,
    };
    let mut tolerations = pod
        .spec
        .iter()
        .flat_map(|it| it.tolerations.iter().flatten());
    Placed {
        namespace: pod.namespace().unwrap_or_default(),
        name: pod.name_any(),
        uid: pod.uid().unwrap_or_default(),
        leaves,
        uses_shared,
        keeps: Vec::new(),
        tolerates_all: tolerations.any(|it| it.key.as_deref().is_none_or(str::is_empty)),
        is_ready: is_ready(pod),
        is_deleted: pod.metadata.deletion_timestamp.is_some(),
        address: address(pod),
        hold: match stays {
            true => for_ever(pod, &[EVICTING[0], EVICTING[1], OUT_OF_SERVICE]),
            false if has_host_path && leaves != Leaves::Never => for_ever(pod, &EVICTING),
            false => None,
        },
    }
}

fn has_host_network(pod: &Pod) -> bool {
    pod.spec.as_ref().and_then(|it| it.host_network) == Some(true)
}

pub fn is_ready(pod: &Pod) -> bool {
    let mut conditions = pod
        .status
        .iter()
        .flat_map(|it| it.conditions.iter().flatten());
    conditions.any(|it| it.type_ == "Ready" && it.status == "True")
}

/// `None`: it has none of its own.
pub fn address(pod: &Pod) -> Option<IpAddr> {
    let address = pod.status.as_ref()?.pod_ip.as_ref()?;
    address.parse().ok().filter(|_| !has_host_network(pod))
}

/// Whether it is like a pod of a DaemonSet: it has the ports of its node, and tolerates every
/// taint for ever. A replacement would find the ports of other nodes taken.
fn serves_its_node(pod: &Pod) -> bool {
    let is_empty = |text: &Option<String>| text.as_deref().is_none_or(str::is_empty);
    let mut tolerations = (pod.spec.iter()).flat_map(|it| it.tolerations.iter().flatten());
    has_host_network(pod) && tolerations.any(|it| is_empty(&it.key) && is_empty(&it.effect))
}

/// The tolerations of the pod, without a time limit for these taints. `None`: it has these already.
fn for_ever(pod: &Pod, taints: &[&str]) -> Option<Vec<Toleration>> {
    let old = pod.spec.as_ref()?.tolerations.clone().unwrap_or_default();
    let mut new = old.clone();
    for &taint in taints {
        let applies = |it: &Toleration| {
            it.key
                .as_deref()
                .is_none_or(|key| ["", taint].contains(&key))
                && it
                    .effect
                    .as_deref()
                    .is_none_or(|effect| ["", "NoExecute"].contains(&effect))
        };
        new.iter_mut()
            .filter(|it| applies(it))
            .for_each(|it| it.toleration_seconds = None);
        if !new.iter().any(applies) {
            new.push(Toleration {
                key: Some(taint.into()),
                operator: Some("Exists".into()),
                effect: Some("NoExecute".into()),
                ..Toleration::default()
            });
        }
    }
    (new != old).then_some(new)
}

/// The name of the claim behind a volume of the pod.
pub fn claim_of(pod: &Pod, volume: &Volume) -> Option<String> {
    match (&volume.persistent_volume_claim, &volume.ephemeral) {
        (Some(claim), _) => Some(claim.claim_name.clone()),
        (None, Some(_)) => Some(format!("{}-{}", pod.name_any(), volume.name)),
        (None, None) => None,
    }
}

/// A server or disk that the pod names itself, and may write to.
fn inline(volume: &Volume) -> Option<Storage<'static>> {
    let fields = serde_json::to_value(volume).ok()?;
    let writes = |kind: &&str| fields[*kind].is_object() && fields[*kind]["readOnly"] != true;
    let exclusive = DISKS.iter().any(writes);
    (exclusive || FILE_SERVERS.iter().any(writes)).then_some(Storage::Foreign { exclusive })
}

/// The volume of a claim.
struct Bound {
    volume: Arc<PersistentVolume>,
    /// The claim asks for one node.
    exclusive: bool,
}

fn bound_volume(own: &Controller, pod: &Pod, volume: &Volume) -> Option<Bound> {
    let claim = ObjectRef::new(&claim_of(pod, volume)?).within(&pod.namespace()?);
    let claim = own.cache.claims.get(&claim)?;
    let spec = claim.spec.as_ref()?;
    let mut modes = spec.access_modes.iter().flatten();
    Some(Bound {
        volume: (own.cache.volumes).get(&ObjectRef::new(spec.volume_name.as_deref()?))?,
        exclusive: !modes.any(|mode| mode == "ReadWriteMany"),
    })
}

/// Whether a container may write to this volume.
fn is_writable(pod: &Pod, volume: &Volume) -> bool {
    let specs = pod.spec.iter();
    let containers = specs.flat_map(|it| {
        it.containers
            .iter()
            .chain(it.init_containers.iter().flatten())
    });
    let mut mounts = containers.flat_map(|it| it.volume_mounts.iter().flatten());
    mounts.any(|it| it.name == volume.name && it.read_only != Some(true))
}

/// `None`: the volume does not matter for a failover.
fn storage<'a>(
    own: &Controller,
    pod: &Pod,
    volume: &'a Volume,
    bound: Option<&'a Bound>,
) -> Option<Storage<'a>> {
    let is_shared = |path: &str| {
        let mut directories = own.config.directories();
        directories.any(|it| leads_into(Path::new(path), it))
    };
    if let Some(host) = &volume.host_path {
        let path = NodePath::Inline {
            path: &host.path,
            kind: host.type_.as_deref().unwrap_or_default(),
            is_writable: is_writable(pod, volume),
        };
        return match is_shared(&host.path) {
            true => Some(Storage::HostPath),
            false => path.left_behind().map(|_| Storage::Local(path)),
        };
    }
    if claim_of(pod, volume).is_none() {
        return inline(volume);
    }
    let Some(&Bound {
        volume: ref bound,
        exclusive,
    }) = bound
    else {
        // A pod whose claim is missing has never started. For any other one the volume is unknown, so it waits.
        let phase = pod.status.as_ref().and_then(|it| it.phase.as_deref());
        return Some(match phase.is_none_or(|it| it == "Pending") {
            true => Storage::Shared { exclusive: true },
            false => Storage::Foreign { exclusive: true },
        });
    };
    match path_of(bound) {
        _ if is_ours(bound) && exclusive && Access::of(Some(bound)) == Access::AllNodes => {
            Some(Storage::HostPath)
        }
        _ if is_ours(bound) => Some(Storage::Shared { exclusive }),
        Some(path) if is_shared(path) => Some(Storage::HostPath),
        Some(path) => {
            let affinity = bound.spec.as_ref().and_then(|it| it.node_affinity.as_ref());
            let has_affinity = affinity.is_some_and(|it| it.required.is_some());
            Some(Storage::Local(NodePath::Volume { path, has_affinity }))
        }
        None => Some(Storage::Foreign { exclusive }),
    }
}

/// Whether the agent mounts this volume.
pub fn is_ours(volume: &PersistentVolume) -> bool {
    let csi = volume.spec.as_ref().and_then(|spec| spec.csi.as_ref());
    csi.is_some_and(|csi| csi.driver == DRIVER)
}

fn path_of(volume: &PersistentVolume) -> Option<&str> {
    let spec = volume.spec.as_ref()?;
    let local = spec.local.as_ref().map(|local| local.path.as_str());
    local.or_else(|| Some(&spec.host_path.as_ref()?.path))
}

/// Whether a path is in the shared directory, also through a link that all nodes have. Never enters that directory,
/// because it may hang.
fn leads_into(path: &Path, shared: &Path) -> bool {
    let mut walked = PathBuf::new();
    path.components().any(|part| {
        walked.push(part);
        walked == shared || walked.read_link().is_ok_and(|it| it.starts_with(shared))
    })
}

/// Takes pods out of their Services. Their kubelet corrects this when it returns.
pub async fn mark_unready(own: &Controller, pods: &[Placed]) -> Result<()> {
    let condition = json!({
        "type": "Ready",
        "status": "False",
        "reason": "NodeLost",
        "lastTransitionTime": now(),
    });
    let mark = async |pod: &Placed| {
        let patch =
            json!({ "metadata": { "uid": pod.uid }, "status": { "conditions": [condition] } });
        let (api, patch) = (pod.api(own), Patch::Strategic(patch));
        done(api.patch_status(&pod.name, &PatchParams::default(), &patch)).await
    };
    each(pods.iter().filter(|pod| pod.is_ready), mark).await
}

/// Keeps Kubernetes from evicting those of these pods that must stay, or whose replacement would not wait for a fence.
pub async fn hold<'a>(own: &Controller, pods: impl Iterator<Item = &'a Placed>) -> Result<()> {
    let hold = async |pod: &Placed| {
        let patch = json!({ "metadata": { "uid": pod.uid }, "spec": { "tolerations": pod.hold } });
        done(
            pod.api(own)
                .patch(&pod.name, &PatchParams::default(), &Patch::Merge(patch)),
        )
        .await
    };
    each(
        pods.filter(|pod| pod.hold.is_some() && !pod.is_deleted),
        hold,
    )
    .await
}

/// Deletes pods. `force`: without waiting for their kubelet.
pub async fn delete(own: &Controller, pods: &[&Placed], force: bool) -> Result<()> {
    let delete = async |pod: &Placed| {
        let options = DeleteParams {
            grace_period_seconds: force.then_some(0),
            // The replacement of a StatefulSet's pod has the same name.
            preconditions: Some(Preconditions {
                uid: Some(pod.uid.clone()),
                resource_version: None,
            }),
            ..DeleteParams::default()
        };
        done(pod.api(own).delete(&pod.name, &options)).await
    };
    let pods = pods.iter().copied();
    each(pods.filter(|pod| force || !pod.is_deleted), delete).await
}

/// Tries all, and returns the first error.
async fn each<'a>(
    pods: impl Iterator<Item = &'a Placed>,
    request: impl AsyncFn(&'a Placed) -> Result<()>,
) -> Result<()> {
    together(pods.map(|pod| request(pod))).await.map(drop)
}

impl Placed {
    fn api(&self, own: &Controller) -> Api<Pod> {
        Api::namespaced(own.client.clone(), &self.namespace)
    }
}

#[cfg(test)]
impl Placed {
    /// Its id is the name of the variant.
    pub fn example(leaves: Leaves) -> Self {
        Self {
            uid: format!("{leaves:?}"),
            leaves,
            ..place(&Pod::default(), &[])
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pods_without_exclusive_state_leave_before_a_fence() {
        let [once, many] = [true, false].map(|exclusive| Storage::Shared { exclusive });
        let [disk, server] = [true, false].map(|exclusive| Storage::Foreign { exclusive });
        let [pinned, unpinned] = [true, false].map(|has_affinity| {
            let path = "/mnt/ledger";
            Storage::Local(NodePath::Volume { path, has_affinity })
        });
        for (owner, storage, wanted) in [
            (Some("ReplicaSet"), vec![], Leaves::AtOnce),
            (Some("ReplicaSet"), vec![many], Leaves::AtOnce),
            (Some("ReplicaSet"), vec![many, once], Leaves::AfterFence),
            (Some("Job"), vec![once], Leaves::AfterFence),
            (Some("StatefulSet"), vec![], Leaves::AfterFence),
            (Some("StatefulSet"), vec![once, disk], Leaves::AfterOperator),
            (Some("StatefulSet"), vec![pinned], Leaves::Never),
            (Some("StatefulSet"), vec![pinned, once], Leaves::WithMount),
            (Some("StatefulSet"), vec![unpinned, once], Leaves::Never),
            (Some("ReplicaSet"), vec![unpinned, disk], Leaves::Never),
            (Some("StatefulSet"), vec![server], Leaves::AfterOperator),
            (Some("ReplicaSet"), vec![server], Leaves::AtOnce),
            (Some("ReplicaSet"), vec![disk], Leaves::AfterOperator),
            (
                Some("ReplicaSet"),
                vec![Storage::HostPath],
                Leaves::AfterFence,
            ),
            (Some("DaemonSet"), vec![], Leaves::Never),
            (Some("DaemonSet"), vec![many], Leaves::WithMount),
            (Some("Node"), vec![once], Leaves::Never),
            (None, vec![once], Leaves::Never),
        ] {
            let owners = owner.map(|kind| {
                json!([{ "apiVersion": "v1", "kind": kind, "name": "a", "uid": "b", "controller": true }])
            });
            let pod = json!({ "metadata": { "name": "a", "ownerReferences": owners }, "spec": {} });
            let placed = place(&serde_json::from_value(pod).unwrap(), &storage);
            assert_eq!(placed.leaves, wanted, "{owner:?} {storage:?}");
            let mut hold = placed.hold.iter().flatten();
            assert_eq!(
                hold.any(|it| it.key.as_deref() == Some(OUT_OF_SERVICE)),
                owner.is_none() || storage.contains(&unpinned),
                "{owner:?} {storage:?}"
            );
        }
    }

    #[test]
    fn a_pod_stays_if_it_has_the_ports_of_its_node_and_tolerates_everything() {
        let owner = json!({ "kind": "ReplicaSet", "controller": true });
        for (host_network, key, wanted) in [
            (true, None, Leaves::Never),
            (true, Some("other"), Leaves::AtOnce),
            (false, None, Leaves::AtOnce),
        ] {
            let pod = json!({
                "metadata": { "ownerReferences": [owner] },
                "spec": { "hostNetwork": host_network, "tolerations": [{ "key": key, "operator": "Exists" }] },
                "status": { "podIP": "10.0.0.1" },
            });
            let placed = place(&serde_json::from_value(pod).unwrap(), &[]);
            assert_eq!(placed.leaves, wanted, "{host_network} {key:?}");
            assert_eq!(placed.address.is_none(), host_network);
        }
    }

    #[test]
    fn a_held_pod_keeps_its_other_tolerations() {
        let toleration = |key, seconds: Option<u32>| json!({ "key": key, "effect": "NoExecute", "tolerationSeconds": seconds });
        let pod = |seconds| -> Pod {
            let all = [
                toleration("other", Some(5)),
                toleration(EVICTING[0], seconds),
                toleration(EVICTING[1], seconds),
            ];
            serde_json::from_value(json!({ "spec": { "containers": [], "tolerations": all } }))
                .unwrap()
        };
        assert_eq!(
            for_ever(&pod(Some(300)), &EVICTING),
            pod(None).spec.unwrap().tolerations
        );
        assert_eq!(for_ever(&pod(None), &EVICTING), None);
    }

    #[test]
    fn links_lead_into_the_shared_directory() {
        let folder = tempfile::tempdir().unwrap();
        let (link, shared) = (folder.path().join("volumes"), Path::new("/srv/shared"));
        std::os::unix::fs::symlink("/srv/shared/platform", &link).unwrap();
        assert!(leads_into(&link.join("one"), shared));
        assert!(leads_into(Path::new("/srv/shared/one"), shared));
        assert!(!leads_into(Path::new("/srv/shared-2/one"), shared));
        assert!(!leads_into(Path::new("/srv"), shared));
    }
}
