//! The objects that the cluster starts with, and its pods.

use serde_json::{Value, json};

use super::objects::{Resource, is_deleted};
use super::scenario::{NAMES, Writer};
use super::world::{World, index};
use crate::state::{DRIVER, NAMESPACE, STATE, lease_name};

pub const CLAIM: &str = "data";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum App {
    Writer,
    /// A Deployment without volumes.
    Web,
    /// Its claim does not exist, so it never starts.
    Broken,
    /// It has a disk of another storage. It never starts here.
    Foreign,
}

/// A pod in the API.
pub struct Pod {
    pub name: String,
    pub uid: String,
    pub app: App,
    pub node: usize,
    pub is_deleted: bool,
    pub is_ready: bool,
    /// It tolerates an unreachable node for ever.
    pub is_held: bool,
}

impl World {
    pub fn install(&mut self) {
        let named = |name: &str| json!({ "metadata": { "name": name, "namespace": NAMESPACE } });
        let mut create = |resource, value| drop(self.objects.create(resource, value).unwrap());
        create(Resource::ConfigMaps, named(STATE));
        create(Resource::Leases, named("controller"));
        for name in &NAMES[..self.scenario.nodes] {
            create(Resource::Leases, named(&lease_name(name)));
            create(Resource::Nodes, json!({ "metadata": { "name": name } }));
        }
        let class = json!({ "metadata": { "name": "arcus" }, "provisioner": DRIVER, "reclaimPolicy": "Delete" });
        create(Resource::Classes, class);
        let modes = match self.scenario.writer {
            Writer::MixedModes => json!(["ReadWriteOnce", "ReadOnlyMany"]),
            _ => json!(["ReadWriteOnce"]),
        };
        let annotations = json!({ "volume.kubernetes.io/storage-provisioner": DRIVER });
        let claim = json!({
            "metadata": { "name": CLAIM, "namespace": "default", "annotations": annotations },
            "spec": { "storageClassName": "arcus", "accessModes": modes },
        });
        create(Resource::Claims, claim);
        if self.scenario.has_crowd {
            self.install_crowd();
        }
    }

    pub fn is_stateful_set(&self, app: App) -> bool {
        app == App::Writer
            && matches!(
                self.scenario.writer,
                Writer::StatefulSet | Writer::InlineNfs
            )
    }

    pub fn uses_claim(&self, app: App) -> bool {
        app == App::Writer && self.scenario.writer.has_claim()
    }

    pub fn create_pod(&mut self, app: App, node: usize) {
        let (owner, number) = match self.is_stateful_set(app) {
            true => ("StatefulSet", 0),
            false => ("ReplicaSet", self.next_number()),
        };
        let claim = |name| json!([{ "name": "v", "persistentVolumeClaim": { "claimName": name } }]);
        let volumes = match (app, self.scenario.writer) {
            (App::Web, _) => json!([]),
            (App::Broken, _) => claim("missing"),
            (App::Foreign, _) => {
                json!([{ "name": "v", "iscsi": { "targetPortal": "san", "iqn": "a", "lun": 0 } }])
            }
            (App::Writer, Writer::HostPath) => {
                json!([{ "name": "v", "hostPath": { "path": "/srv/shared/data" } }])
            }
            (App::Writer, Writer::InlineNfs) => {
                json!([{ "name": "v", "nfs": { "server": "nas", "path": "/data" } }])
            }
            (App::Writer, _) => claim(CLAIM),
        };
        let address = format!("10.244.{node}.{}", self.next_number() % 256);
        let pod = json!({
            "metadata": {
                "name": format!("{app:?}-{number}"),
                "namespace": "default",
                "ownerReferences": [{ "kind": owner, "controller": true }],
            },
            "spec": { "nodeName": NAMES[node], "volumes": volumes },
            "status": { "podIP": address },
        });
        self.objects.create(Resource::Pods, pod).unwrap();
    }

    pub fn pods(&self) -> Vec<Pod> {
        let read = |name: &String, pod: &Value| Pod {
            name: name.clone(),
            uid: pod["metadata"]["uid"].as_str().unwrap().into(),
            app: match name.split('-').next() {
                Some("Writer") => App::Writer,
                Some("Web") => App::Web,
                Some("Foreign") => App::Foreign,
                _ => App::Broken,
            },
            node: index(pod["spec"]["nodeName"].as_str().unwrap()),
            is_deleted: is_deleted(pod),
            is_ready: is_ready(pod),
            is_held: pod["spec"]["tolerations"][0].is_object(),
        };
        let all = self.objects.without_crowd(Resource::Pods);
        all.map(|(name, pod)| read(name, &pod.value)).collect()
    }

    /// Sets the only condition of a node or a pod.
    pub fn set_ready(&mut self, resource: Resource, name: &str, status: &str) {
        let patch = json!({ "status": { "conditions": [{ "type": "Ready", "status": status }] } });
        self.objects.patch(resource, name, patch).unwrap();
    }

    /// `null` if it is removed.
    pub fn node_object(&self, node: usize) -> &Value {
        let found = self.objects.get(Resource::Nodes, NAMES[node]);
        found.map_or(&Value::Null, |it| &it.value)
    }

    pub fn taints(&self, node: usize) -> &[Value] {
        let taints = self.node_object(node)["spec"]["taints"].as_array();
        taints.map_or(&[], Vec::as_slice)
    }

    /// The attachment of the claim's volume to this node. It has the node's name.
    pub fn attachment(&self, node: usize) -> Option<&Value> {
        let found = self.objects.get(Resource::Attachments, NAMES[node]);
        found.ok().map(|it| &it.value)
    }
}

pub fn is_ready(object: &Value) -> bool {
    object["status"]["conditions"][0]["status"] == "True"
}
