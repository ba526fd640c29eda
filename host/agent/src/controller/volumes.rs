//! Creates a volume for each claim of the agent's storage classes. A node creates its folder, once, and moves it away
//! when the volume is deleted.

use std::collections::BTreeMap;

use anyhow::Result;
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolume, PersistentVolumeClaim};
use k8s_openapi::api::storage::v1::StorageClass;
use kube::api::{DeleteParams, Patch, PatchParams, PostParams};
use kube::runtime::reflector::ObjectRef;
use kube::{Api, Resource as _, ResourceExt as _};
use serde_json::json;

use super::classes::Rules;
use super::{Controller, attachments, disks, failures, host_paths, pods};
use crate::client::{answer, done};
use crate::state::{DRIVER, EPHEMERAL, Report, STATE, State};

/// Characters of a claim's name in that of its folder. File names have at most 255.
const NAME_LIMIT: usize = 120;
/// Annotation of a volume that has had its folder. It never gets another one, so no pod starts on an empty folder.
const CREATED: &str = "arcus/folder-created";

pub async fn reconcile(own: &Controller) -> Result<()> {
    failures::complain(own);
    let mut result = Ok(());
    for claim in own.cache.claims.state() {
        result = result
            .and(create(own, &claim).await)
            .and(disks::grow(own, &claim).await);
    }
    result
        .and(create_folders(own).await)
        .and(delete_released(own).await)
}

async fn create(own: &Controller, claim: &PersistentVolumeClaim) -> Result<()> {
    let spec = claim.spec.as_ref().filter(|it| it.volume_name.is_none());
    let class = spec.and_then(|spec| spec.storage_class_name.as_deref());
    let class = class.and_then(|name| own.cache.classes.get(&ObjectRef::new(name)));
    // Kubernetes sets this if no existing volume fits.
    let asked = claim
        .annotations()
        .get("volume.kubernetes.io/storage-provisioner");
    let is_asked =
        |class: &StorageClass| asked.is_some_and(|it| it == Rules::of(class).provisioner);
    let Some(class) = class.filter(|it| is_asked(it)) else {
        return Ok(());
    };
    if let Some(why) = refusal(claim) {
        own.events.complain(claim, "ProvisioningFailed", why);
        return Ok(());
    }
    if let Some(message) = ignored(&class) {
        own.events.complain(claim, "SettingsIgnored", &message);
    }
    let mut volume = volume_for(claim, &class);
    let is_disk = own.config.disks && disks::fits(claim) && !Rules::of(&class).is_taken_over;
    if is_disk && let Err(why) = disks::convert(&mut volume, claim) {
        own.events.complain(claim, "ProvisioningFailed", why);
        return Ok(());
    }
    let volume: PersistentVolume = serde_json::from_value(volume)?;
    let exists = own.cache.volumes.get(&ObjectRef::from_obj(&volume));
    if exists.is_some() || claim.metadata.deletion_timestamp.is_some() {
        return Ok(());
    }
    if is_disk {
        disks::warn_of_space(own, claim, 0);
    }
    done(Api::all(own.client.clone()).create(&PostParams::default(), &volume)).await
}

/// What the claim asks for and this class cannot give.
fn refusal(claim: &PersistentVolumeClaim) -> Option<&'static str> {
    let spec = claim.spec.as_ref()?;
    if spec.volume_mode.as_deref() == Some("Block") {
        Some("volumes of this class have a file system; remove `volumeMode: Block`")
    } else if spec.data_source.is_some() || spec.data_source_ref.is_some() {
        Some("this class copies no volumes or snapshots; remove `dataSource`")
    } else if spec.selector.is_some() {
        Some("new volumes have no labels; remove `selector`")
    } else {
        None
    }
}

/// Names the settings of a class that have no effect.
fn ignored(class: &StorageClass) -> Option<String> {
    let options = class
        .mount_options
        .iter()
        .flatten()
        .next()
        .map(|_| "`mountOptions`");
    let parameters = class
        .parameters
        .iter()
        .flatten()
        .next()
        .map(|_| "`parameters`");
    let keys = Vec::from_iter(options.into_iter().chain(parameters)).join(" and ");
    (!keys.is_empty() && !Rules::of(class).is_taken_over).then(|| {
        format!("{keys} of the class {} have no effect on this volume; create the class again without them", class.name_any())
    })
}

/// Kubernetes creates such a claim for one pod, and names it after that.
fn is_ephemeral(claim: &PersistentVolumeClaim) -> bool {
    let (name, mut owners) = (claim.name_any(), claim.owner_references().iter());
    owners.any(|it| {
        it.kind == "Pod"
            && it.controller == Some(true)
            && name.starts_with(&format!("{}-", it.name))
    })
}

fn volume_for(claim: &PersistentVolumeClaim, class: &StorageClass) -> serde_json::Value {
    let (spec, uid) = (claim.spec.clone().unwrap_or_default(), claim.uid());
    let uid = uid.unwrap_or_default();
    let mark = if is_ephemeral(claim) { EPHEMERAL } else { "" };
    let name = String::from_iter(claim.name_any().chars().take(NAME_LIMIT - mark.len())) + mark;
    let folder = format!("{}_{name}_{uid}", claim.namespace().unwrap_or_default());
    let mut modes = spec.access_modes.unwrap_or_default();
    if Rules::of(class).shares(claim) {
        modes.push("ReadWriteMany".into());
    }
    json!({
        "metadata": {
            "name": format!("pvc-{uid}"),
            "annotations": { "pv.kubernetes.io/provisioned-by": DRIVER },
        },
        "spec": {
            "accessModes": modes,
            "capacity": spec.resources.and_then(|resources| resources.requests),
            "claimRef": claim.object_ref(&()),
            "storageClassName": class.name_any(),
            "persistentVolumeReclaimPolicy": class.reclaim_policy,
            "csi": { "driver": DRIVER, "volumeHandle": folder },
        },
    })
}

/// Whether the claim of the volume is deleted, and the volume need not be kept.
fn is_released(volume: &PersistentVolume) -> bool {
    let (spec, status) = (volume.spec.as_ref(), volume.status.as_ref());
    status.and_then(|it| it.phase.as_deref()) == Some("Released")
        && spec.and_then(|it| it.persistent_volume_reclaim_policy.as_deref()) == Some("Delete")
}

/// `None`: the agent does not look after this volume.
fn folder(own: &Controller, volume: &PersistentVolume) -> Option<String> {
    match pods::is_ours(volume) {
        true => Some(volume.spec.as_ref()?.csi.as_ref()?.volume_handle.clone()),
        false => host_paths::folder(own, volume),
    }
}

pub fn has_folder(volume: &PersistentVolume) -> bool {
    volume.annotations().contains_key(CREATED)
}

/// A node that can use the shared directory, with its report.
fn helper(own: &Controller, state: &State) -> Option<(&'static String, Report)> {
    own.config
        .pod_nodes()
        .map(|member| &member.name)
        .find_map(|name| {
            let report = own.cache.report(name)?;
            let works = report.mounted && !report.paused && own.detector.reports(name);
            (works && !state.lost.contains_key(name)).then_some((name, report))
        })
}

/// Stores under `key` which node works on which folder.
async fn ask(
    own: &Controller,
    key: &str,
    asked: &BTreeMap<String, String>,
    wanted: &BTreeMap<String, String>,
) -> Result<()> {
    if wanted != asked {
        let patch = Patch::Merge(json!({ "data": { key: serde_json::to_string(wanted)? } }));
        let maps = Api::<ConfigMap>::default_namespaced(own.client.clone());
        answer(maps.patch(STATE, &PatchParams::default(), &patch)).await?;
    }
    Ok(())
}

/// Asks one node to create the folders of new volumes, and marks each volume when that is done.
async fn create_folders(own: &Controller) -> Result<()> {
    let state = own.cache.state()?;
    let is_new = |it: &PersistentVolume| pods::is_ours(it) && !has_folder(it) && !is_released(it);
    let (volumes, mut wanted) = (own.cache.volumes.state_filter(is_new), BTreeMap::new());
    let node = (!volumes.is_empty()).then(|| helper(own, &state)).flatten();
    for volume in &volumes {
        let (name, csi) = (
            volume.name_any(),
            volume.spec.as_ref().and_then(|it| it.csi.as_ref()),
        );
        let (Some(csi), Some((node, report))) = (csi, &node) else {
            continue;
        };
        // Release 3 created the folder when a pod first used it.
        if report.created.contains(&csi.volume_handle) || attachments::is_used(own, &name) {
            let patch = Patch::Merge(json!({ "metadata": { "annotations": { CREATED: "true" } } }));
            let api = Api::<PersistentVolume>::all(own.client.clone());
            done(api.patch(&name, &PatchParams::default(), &patch)).await?;
        } else {
            wanted.insert(csi.volume_handle.clone(), (*node).clone());
        }
    }
    ask(own, "new", &state.new, &wanted).await
}

/// Asks one node to move the folders away, and deletes each volume when that is done.
async fn delete_released(own: &Controller) -> Result<()> {
    let state = own.cache.state()?;
    let volumes = own.cache.volumes.state_filter(is_released);
    let mut wanted = BTreeMap::new();
    let node = (!volumes.is_empty()).then(|| helper(own, &state)).flatten();
    for volume in &volumes {
        let (Some(folder), Some((node, report))) = (folder(own, volume), &node) else {
            continue;
        };
        let name = volume.name_any();
        if attachments::exist_of(own, &name) {
            continue;
        }
        if report.archived.contains(&folder) {
            let api = Api::<PersistentVolume>::all(own.client.clone());
            done(api.delete(&name, &DeleteParams::default())).await?;
        }
        wanted.insert(folder, (*node).clone());
    }
    ask(own, "deleted", &state.deleted, &wanted).await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claim(name: &str, spec: serde_json::Value) -> PersistentVolumeClaim {
        let uid = "0a1b2c3d-0000-4000-8000-000000000001";
        let metadata = json!({ "name": name, "namespace": "n".repeat(63), "uid": uid });
        serde_json::from_value(json!({ "metadata": metadata, "spec": spec })).unwrap()
    }

    #[test]
    fn only_the_claim_that_kubernetes_creates_for_a_pod_is_ephemeral() {
        for (name, kind, wanted) in [
            ("db-0-scratch", "Pod", true),
            ("data-db-0", "Pod", false),
            ("db-0-data", "StatefulSet", false),
        ] {
            let mut claim = claim(name, json!({}));
            let owner = json!({ "apiVersion": "v1", "kind": kind, "name": "db-0", "uid": "1", "controller": true });
            claim.metadata.owner_references = serde_json::from_value(json!([owner])).unwrap();
            let volume = volume_for(&claim, &StorageClass::default()).to_string();
            assert_eq!(volume.contains(EPHEMERAL), wanted, "{name}");
        }
    }

    #[test]
    fn the_longest_name_gives_a_valid_folder_that_is_kept_if_the_class_says_so() {
        let claim = claim(
            &"c".repeat(253),
            json!({ "accessModes": ["ReadWriteOnce"] }),
        );
        for (policy, is_deleted) in [("Delete", true), ("Retain", false)] {
            let class = StorageClass {
                reclaim_policy: Some(policy.into()),
                ..StorageClass::default()
            };
            let mut volume: PersistentVolume =
                serde_json::from_value(volume_for(&claim, &class)).unwrap();
            assert!(!is_released(&volume));
            volume.status = serde_json::from_value(json!({ "phase": "Released" })).unwrap();
            assert_eq!(is_released(&volume), is_deleted);
            assert!(volume.spec.unwrap().csi.unwrap().volume_handle.len() <= 255);
        }
    }

    #[test]
    fn settings_of_a_class_without_effect_are_named() {
        let of = |class| ignored(&serde_json::from_value(class).unwrap());
        assert_eq!(of(json!({ "mountOptions": [] })), None);
        let both = of(json!({ "mountOptions": ["noatime"], "parameters": { "fsType": "xfs" } }));
        assert!(
            both.unwrap()
                .starts_with("`mountOptions` and `parameters` of")
        );
    }

    #[test]
    fn a_copy_is_refused_instead_of_being_empty() {
        let source = json!({ "kind": "PersistentVolumeClaim", "name": "a" });
        assert!(refusal(&claim("a", json!({ "dataSource": source }))).is_some());
        assert!(refusal(&claim("a", json!({ "volumeMode": "Block" }))).is_some());
        assert!(refusal(&claim("a", json!({ "volumeMode": "Filesystem" }))).is_none());
    }
}
