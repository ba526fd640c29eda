//! What a storage class asks of the agent. Any plugin can give its class to the agent with two annotations.

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use k8s_openapi::api::storage::v1::StorageClass;
use kube::ResourceExt as _;

use crate::state::DRIVER;

/// With the value `agent`, the agent serves the class in place of its provisioner.
const SERVED_BY: &str = "arcus/served-by";
/// The one claim of such a class that only one node may mount, as `NAMESPACE/NAME`.
const EXCLUSIVE: &str = "arcus/exclusive";

pub struct Rules<'a> {
    /// The class was written for another provisioner. Its claims get folders, and its parameters are not for the agent.
    pub is_taken_over: bool,
    /// The agent serves the claims that wait for this provisioner.
    pub provisioner: &'a str,
    exclusive: Option<&'a String>,
}

impl<'a> Rules<'a> {
    pub fn of(class: &'a StorageClass) -> Self {
        let annotations = class.annotations();
        let is_taken_over = annotations.get(SERVED_BY).is_some_and(|it| it == "agent");
        Self {
            is_taken_over,
            provisioner: if is_taken_over {
                &class.provisioner
            } else {
                DRIVER
            },
            exclusive: annotations.get(EXCLUSIVE),
        }
    }

    /// Whether several nodes may mount the volume although its claim says ReadWriteOnce. A provisioner of host paths
    /// does not enforce that mode, so the applications of its class may share such claims.
    pub fn shares(&self, claim: &PersistentVolumeClaim) -> bool {
        let modes = claim.spec.as_ref().and_then(|it| it.access_modes.as_ref());
        let (namespace, name) = (claim.namespace().unwrap_or_default(), claim.name_any());
        self.is_taken_over
            && modes.is_some_and(|it| it == &["ReadWriteOnce"])
            && self.exclusive != Some(&format!("{namespace}/{name}"))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn only_the_named_claim_is_exclusive() {
        let is_shared = |served_by: &str, name: &str, mode: &str| {
            let annotations = json!({ SERVED_BY: served_by, EXCLUSIVE: "platform/database" });
            let class = from_value(json!({ "metadata": { "annotations": annotations } })).unwrap();
            let metadata = json!({ "namespace": "platform", "name": name });
            let claim = json!({ "metadata": metadata, "spec": { "accessModes": [mode] } });
            Rules::of(&class).shares(&from_value(claim).unwrap())
        };
        assert!(is_shared("agent", "images", "ReadWriteOnce"));
        assert!(!is_shared("agent", "database", "ReadWriteOnce"));
        assert!(!is_shared("agent", "own", "ReadWriteOncePod"));
        assert!(!is_shared("other", "images", "ReadWriteOnce"));
    }
}
