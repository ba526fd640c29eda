//! Decides which claims get a disk, and how large it is. The node that first mounts a disk creates it.

use anyhow::Result;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::api::{Patch, PatchParams};
use kube::runtime::reflector::ObjectRef;
use kube::{Api, ResourceExt as _};
use serde_json::{Value, json};

use super::{Controller, pods};
use crate::client::done;
use crate::state::DISK;

/// A smaller file system has no room beside its journal.
const SMALLEST: u64 = 32 << 20;
/// Servers with ext4 store no larger file.
const LARGEST: u64 = 15 << 40;
const TOO_LARGE: &str = "a disk has at most 15Ti; ask for less, or for ReadWriteMany";
/// Annotation of a disk with its size, for `arcus verify`.
const BYTES: &str = "arcus/disk-bytes";

/// The number that a quantity such as `1536Mi`, `5G` or `1e9` stands for.
fn number(quantity: &Quantity) -> Option<u64> {
    let digits = quantity
        .0
        .trim_end_matches(|it: char| it.is_ascii_alphabetic());
    let factor = match &quantity.0.as_bytes()[digits.len()..] {
        [] => 1.0,
        b"m" => 0.001,
        [prefix, rest @ ..] => {
            let power = b"KMGTPE"
                .iter()
                .position(|it| it.eq_ignore_ascii_case(prefix))?;
            f64::powi(
                if rest == b"i" { 1024.0 } else { 1000.0 },
                i32::try_from(power).ok()? + 1,
            )
        }
    };
    Some((digits.parse::<f64>().ok()? * factor).ceil() as u64)
}

fn request(claim: &PersistentVolumeClaim) -> Option<&Quantity> {
    (claim.spec.as_ref()?.resources.as_ref()?.requests.as_ref()?).get("storage")
}

fn capacity(volume: &PersistentVolume) -> Option<u64> {
    number(volume.spec.as_ref()?.capacity.as_ref()?.get("storage")?)
}

/// The size of a volume that is a disk.
pub fn bytes(volume: &PersistentVolume) -> Option<u64> {
    let csi = volume.spec.as_ref()?.csi.as_ref()?;
    csi.volume_attributes.as_ref()?.get(DISK)?;
    Some(capacity(volume)?.max(SMALLEST))
}

/// Whether only one node ever mounts the volume of this claim.
pub fn fits(claim: &PersistentVolumeClaim) -> bool {
    let mut modes = claim
        .spec
        .iter()
        .flat_map(|it| it.access_modes.iter().flatten());
    modes.all(|mode| mode.starts_with("ReadWriteOnce"))
}

/// Gives a volume the size of its claim, as a disk. `Err`: why it cannot have that.
fn set_size(volume: &mut Value, claim: &PersistentVolumeClaim) -> Result<(), &'static str> {
    let asked = request(claim).and_then(number).filter(|it| *it <= LARGEST);
    let bytes = asked.ok_or(TOO_LARGE)?.max(SMALLEST);
    volume["metadata"]["annotations"][BYTES] = bytes.to_string().into();
    if asked < Some(SMALLEST) {
        volume["spec"]["capacity"] = json!({ "storage": "32Mi" });
    }
    Ok(())
}

/// Makes a new volume a disk.
pub fn convert(volume: &mut Value, claim: &PersistentVolumeClaim) -> Result<(), &'static str> {
    // The kubelet applies `fsGroup` only to volumes with a type.
    volume["spec"]["csi"]["fsType"] = "ext4".into();
    volume["spec"]["csi"]["volumeAttributes"] = json!({ DISK: "true" });
    set_size(volume, claim)
}

/// Warns if the disks, with this claim, are larger than the storage. They take space only when they are written.
pub fn warn_of_space(own: &Controller, claim: &PersistentVolumeClaim, had: u64) {
    let sizes = own
        .config
        .pod_nodes()
        .filter_map(|it| own.cache.report(&it.name));
    let size = sizes.map(|it| it.storage_bytes).max().unwrap_or_default();
    let all: u64 = own
        .cache
        .volumes
        .state()
        .iter()
        .filter_map(|it| bytes(it))
        .sum();
    let all = all.saturating_sub(had) + request(claim).and_then(number).unwrap_or_default();
    if size > 0 && all > size {
        let message = format!(
            "all disks together have {} MiB, and the storage only {} MiB; if it gets full, they all stop",
            all >> 20,
            size >> 20
        );
        own.events.complain(claim, "StorageTooSmall", &message);
    }
}

/// Gives the volume of a claim the size that it asks for. The kubelet then lets the node enlarge it.
pub async fn grow(own: &Controller, claim: &PersistentVolumeClaim) -> Result<()> {
    let name = claim.spec.as_ref().and_then(|it| it.volume_name.as_ref());
    let volume = name.and_then(|it| own.cache.volumes.get(&ObjectRef::new(it)));
    let is_own = |it: &PersistentVolume| {
        let owner = it.spec.as_ref().and_then(|it| it.claim_ref.as_ref());
        pods::is_ours(it) && owner.is_some_and(|it| it.uid == claim.metadata.uid)
    };
    let Some(volume) =
        volume.filter(|it| is_own(it) && request(claim).and_then(number) > capacity(it))
    else {
        return Ok(());
    };
    let mut patch = json!({ "spec": { "capacity": { "storage": request(claim) } } });
    if let Some(had) = bytes(&volume) {
        if let Err(why) = set_size(&mut patch, claim) {
            own.events.complain(claim, "VolumeResizeFailed", why);
            return Ok(());
        }
        warn_of_space(own, claim, had);
    }
    let api = Api::<PersistentVolume>::all(own.client.clone());
    done(api.patch(
        &volume.name_any(),
        &PatchParams::default(),
        &Patch::Merge(patch),
    ))
    .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_has_the_size_of_its_claim_within_the_limits() {
        for (asked, wanted) in [
            ("1536Mi", Some(1536 << 20)),
            ("5G", Some(5_000_000_000)),
            ("100000k", Some(100_000_000)),
            ("1e9", Some(1_000_000_000)),
            ("1288490188800m", Some(1_288_490_189)),
            ("1Ki", Some(SMALLEST)),
            ("16Ti", None),
            ("8Ei", None),
        ] {
            let size = json!({ "storage": asked });
            let claim = json!({ "spec": { "resources": { "requests": size } } });
            let mut volume = json!({ "spec": { "capacity": size, "csi": { "driver": "", "volumeHandle": "" } } });
            let converted = convert(&mut volume, &serde_json::from_value(claim).unwrap());
            let found = converted
                .ok()
                .and_then(|()| bytes(&serde_json::from_value(volume).unwrap()));
            assert_eq!(found, wanted, "{asked}");
        }
    }
}
