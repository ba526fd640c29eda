//! A model of Kubernetes's own controllers: node lifecycle, replacement of pods, binding, attach and detach.

use std::collections::BTreeSet;

use serde_json::json;

use super::objects::{Resource, is_deleted};
use super::scenario::Kind::Drain;
use super::scenario::{Millis, NAMES, SECOND, Writer};
use super::workloads::{App, CLAIM, Pod, is_ready};
use super::world::World;
use crate::state::DRIVER;

// Kubernetes waits 40 s, 340 s and 360 s. Shorter times make runs cheap, and give the agent less time to be safe.
// The last two exceed the limit of the rule `moves`, so Kubernetes cannot meet it in place of the agent.
/// From the last heartbeat until a node is not Ready.
const UNKNOWN: Millis = 12 * SECOND;
/// From the last heartbeat until its pods are evicted.
const EVICT: Millis = 28 * SECOND;
/// From the end of the last pod until a volume is detached from a node that is not Ready, although it is in use.
const FORCE_DETACH: Millis = 28 * SECOND;

#[derive(Default)]
pub struct ControlPlane {
    pub heartbeats: Vec<Millis>,
    /// When a pod last needed the volume on each node.
    needed: Vec<Millis>,
    /// The applications that have had a pod.
    placed: Vec<App>,
    /// Ids of the pods that the operator has evicted.
    pub drained: BTreeSet<String>,
    /// Name and handle of the claim's volume, once it is bound.
    pub volume: Option<(String, String)>,
}

impl ControlPlane {
    pub fn new(nodes: usize) -> Self {
        Self {
            heartbeats: vec![0; nodes],
            needed: vec![0; nodes],
            ..Self::default()
        }
    }
}

impl World {
    pub fn run_control_plane(&mut self) {
        if !self.api_works() {
            // A new leader of the controller manager gives all nodes time again.
            self.control_plane.heartbeats.fill(self.now);
            return;
        }
        let pods = self.pods();
        self.bind();
        for node in 0..self.nodes.len() {
            self.check_node(node, &pods);
            self.attach_or_detach(node, &pods);
        }
        for app in [App::Writer, App::Web] {
            self.replace_pod(app, &pods);
        }
    }

    fn bind(&mut self) {
        let first = self.objects.without_crowd(Resource::Volumes).next();
        if let (None, Some((name, volume))) = (&self.control_plane.volume, first) {
            let handle = volume.value["spec"]["csi"]["volumeHandle"]
                .as_str()
                .unwrap();
            self.control_plane.volume = Some((name.clone(), handle.into()));
            let patch = json!({ "spec": { "volumeName": name } });
            let name = name.clone();
            self.objects.patch(Resource::Claims, CLAIM, patch).unwrap();
            // The folder exists at once, so that the writer runs before the first fault.
            let created =
                json!({ "metadata": { "annotations": { "arcus/folder-created": "true" } } });
            self.objects
                .patch(Resource::Volumes, &name, created)
                .unwrap();
        }
    }

    fn check_node(&mut self, node: usize, pods: &[Pod]) {
        let silence = self.now - self.control_plane.heartbeats[node];
        if silence > UNKNOWN && is_ready(self.node_object(node)) {
            self.set_ready(Resource::Nodes, NAMES[node], "Unknown");
        }
        for pod in pods.iter().filter(|pod| pod.node == node) {
            let is_garbage =
                pod.is_deleted && self.is_out_of_service(node) && !is_ready(self.node_object(node));
            if is_garbage || self.nodes[node].is_removed {
                self.objects.remove(Resource::Pods, &pod.name).unwrap();
            } else if !pod.is_deleted && (silence > EVICT && !pod.is_held || self.has(node, Drain))
            {
                if self.has(node, Drain) {
                    self.control_plane.drained.insert(pod.uid.clone());
                }
                self.objects.delete(Resource::Pods, &pod.name).unwrap();
            }
        }
    }

    fn is_out_of_service(&self, node: usize) -> bool {
        let mut taints = self.taints(node).iter();
        taints.any(|taint| taint["key"] == "node.kubernetes.io/out-of-service")
    }

    fn attach_or_detach(&mut self, node: usize, pods: &[Pod]) {
        let is_active = |node| self.attachment(node).is_some_and(|it| !is_deleted(it));
        if pods
            .iter()
            .any(|pod| pod.node == node && self.uses_claim(pod.app))
        {
            // Kubernetes would also wait for a deleted attachment. This leaves that to the agent.
            let is_free = || {
                self.scenario.writer == Writer::MixedModes || !(0..self.nodes.len()).any(is_active)
            };
            if let Some((volume, _)) = &self.control_plane.volume
                && self.attachment(node).is_none()
                && is_free()
            {
                self.request_attachment(NAMES[node], &volume.clone(), node);
            }
            self.control_plane.needed[node] = self.now;
        } else if is_active(node) {
            let object = self.node_object(node);
            let gives_up =
                !is_ready(object) && self.now - self.control_plane.needed[node] > FORCE_DETACH;
            if object["status"]["volumesInUse"][0].is_null()
                || gives_up
                || self.is_out_of_service(node)
            {
                self.objects
                    .delete(Resource::Attachments, NAMES[node])
                    .unwrap();
            }
        }
    }

    pub fn request_attachment(&mut self, name: &str, volume: &str, node: usize) {
        let attachment = json!({
            "metadata": { "name": name },
            "spec": { "attacher": DRIVER, "nodeName": NAMES[node], "source": { "persistentVolumeName": volume } },
        });
        self.objects
            .create(Resource::Attachments, attachment)
            .unwrap();
    }

    /// A ReplicaSet replaces a pod as soon as its deletion begins. A StatefulSet waits until it is gone.
    fn replace_pod(&mut self, app: App, pods: &[Pod]) {
        let counts = |pod: &Pod| pod.app == app && (!pod.is_deleted || self.is_stateful_set(app));
        if pods.iter().any(counts) || self.uses_claim(app) && self.control_plane.volume.is_none() {
            return;
        }
        if !self.control_plane.placed.contains(&app) {
            self.control_plane.placed.push(app);
            return self.create_pod(app, self.scenario.home);
        }
        let fits = |&node: &usize| {
            is_ready(self.node_object(node))
                && self.taints(node).is_empty()
                && !self.has(node, Drain)
        };
        let nodes: Vec<usize> = self.members().filter(fits).collect();
        if !nodes.is_empty() {
            let node = self.random.pick(&nodes);
            self.create_pod(app, node);
        }
    }
}
