//! Names the claims whose volumes a node cannot mount, or that are almost full.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
use kube::runtime::reflector::ObjectRef;

use super::{Controller, pods};
use crate::state::{Failure, Report};

pub fn all(own: &Controller) -> Vec<(Arc<PersistentVolumeClaim>, &'static str, Failure)> {
    reported(own, |it| it.failed)
}

/// Each claim with its node. The last report of a silent node does not count: its pods may run elsewhere.
pub fn reported<T>(
    own: &Controller,
    part: fn(Report) -> BTreeMap<String, T>,
) -> Vec<(Arc<PersistentVolumeClaim>, &'static str, T)> {
    let mut found = Vec::new();
    for node in own
        .config
        .pod_nodes()
        .filter(|it| own.detector.reports(&it.name))
    {
        for (volume, value) in part(own.cache.report(&node.name).unwrap_or_default()) {
            found.extend(claim(own, &volume).map(|it| (it, node.name.as_str(), value)));
        }
    }
    found
}

fn claim(own: &Controller, handle: &str) -> Option<Arc<PersistentVolumeClaim>> {
    let has_handle = |it: &PersistentVolume| {
        let csi = it.spec.as_ref().and_then(|it| it.csi.as_ref());
        pods::is_ours(it) && csi.is_some_and(|it| it.volume_handle == handle)
    };
    own.cache
        .volumes
        .state_filter(has_handle)
        .iter()
        .find_map(|volume| {
            let claim = volume.spec.as_ref()?.claim_ref.as_ref()?;
            let name = ObjectRef::new(claim.name.as_ref()?).within(claim.namespace.as_ref()?);
            own.cache.claims.get(&name)
        })
}

/// Records an event for each.
pub fn complain(own: &Controller) {
    for (claim, node, failure) in all(own) {
        let message = format!("{node} cannot mount the volume: {}", failure.cause);
        own.events.complain(&*claim, "VolumeFailed", &message);
    }
}
