//! Which nodes and pods may write to a volume, by its access modes.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::{PersistentVolume, Pod};
use kube::ResourceExt as _;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    OneNode,
    /// One node writes, and any number read.
    OneWriter,
    ReadOnly,
    AllNodes,
}

impl Access {
    /// A disk, and an unknown volume, have the strictest one.
    pub fn of(volume: Option<&PersistentVolume>) -> Self {
        let volume = volume.filter(|it| super::disks::bytes(it).is_none());
        let modes = volume.and_then(|it| it.spec.as_ref()?.access_modes.as_deref());
        let modes = modes.unwrap_or_default();
        let has = |mode: &str| modes.iter().any(|it| it == mode);
        match (has("ReadWriteMany"), has("ReadOnlyMany")) {
            (true, _) => Self::AllNodes,
            (false, true) if modes.iter().all(|it| it == "ReadOnlyMany") => Self::ReadOnly,
            (false, true) => Self::OneWriter,
            (false, false) => Self::OneNode,
        }
    }

    /// Whether at most one node may write.
    pub fn is_exclusive(self) -> bool {
        matches!(self, Self::OneNode | Self::OneWriter)
    }
}

/// The ids of those pods that use this volume, if all of them only read. `None`: one of them writes.
pub fn readers(pods: &[Pod], volume: &PersistentVolume) -> Option<BTreeSet<String>> {
    let claim = volume.spec.as_ref()?.claim_ref.as_ref()?;
    let mut readers = BTreeSet::new();
    for pod in pods
        .iter()
        .filter(|pod| pod.metadata.namespace == claim.namespace)
    {
        let spec = pod.spec.as_ref()?;
        let uses = spec.volumes.iter().flatten();
        for used in uses.filter(|it| super::pods::claim_of(pod, it) == claim.name) {
            let containers = spec
                .containers
                .iter()
                .chain(spec.init_containers.iter().flatten());
            let mounts = containers.flat_map(|it| it.volume_mounts.iter().flatten());
            let mounts = Vec::from_iter(mounts.filter(|it| it.name == used.name));
            let source = used.persistent_volume_claim.as_ref();
            let reads = source.is_some_and(|it| it.read_only == Some(true))
                || !mounts.is_empty() && mounts.iter().all(|it| it.read_only == Some(true));
            readers.insert(pod.uid().filter(|_| reads)?);
        }
    }
    Some(readers)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, from_value, json};

    fn volume(modes: &[&str]) -> PersistentVolume {
        let claim = json!({ "namespace": "shop", "name": "files" });
        from_value(json!({ "spec": { "accessModes": modes, "claimRef": claim } })).unwrap()
    }

    #[test]
    fn only_read_write_many_has_several_writers() {
        let of = |modes| Access::of(Some(&volume(modes)));
        assert_eq!(of(&["ReadWriteOncePod"]), Access::OneNode);
        assert_eq!(of(&["ReadOnlyMany", "ReadWriteOnce"]), Access::OneWriter);
        assert_eq!(of(&["ReadOnlyMany"]), Access::ReadOnly);
        assert_eq!(of(&["ReadWriteOnce", "ReadWriteMany"]), Access::AllNodes);
        assert_eq!(Access::of(None), Access::OneNode);
    }

    #[test]
    fn a_pod_reads_if_its_claim_or_all_its_mounts_say_so() {
        let pod = |namespace: &str, claim: bool, mounts: &[bool]| -> Pod {
            let mounts = mounts
                .iter()
                .map(|it| json!({ "name": "v", "mountPath": "/v", "readOnly": it }));
            from_value(json!({
                "metadata": { "namespace": namespace, "uid": "id" },
                "spec": {
                    "volumes": [{ "name": "v", "persistentVolumeClaim": { "claimName": "files", "readOnly": claim } }],
                    "containers": [{ "name": "c", "volumeMounts": Value::from_iter(mounts) }],
                },
            }))
            .unwrap()
        };
        let count = |pod| readers(&[pod], &volume(&[])).map(|it| it.len());
        assert_eq!(count(pod("shop", true, &[false])), Some(1));
        assert_eq!(count(pod("shop", false, &[true, true])), Some(1));
        assert_eq!(count(pod("shop", false, &[true, false])), None);
        assert_eq!(count(pod("other", false, &[false])), Some(0));
    }
}
