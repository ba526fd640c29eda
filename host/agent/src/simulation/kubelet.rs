//! A model of the kubelet. Without it, or without the API, containers keep running.

use serde_json::json;

use super::objects::{Resource, is_deleted};
use super::scenario::Kind::KubeletStop;
use super::scenario::{Millis, NAMES, SECOND, Writer};
use super::storage::SHARED;
use super::workloads::{App, Pod, is_ready};
use super::world::World;
use crate::state::{DRIVER, READERS};

/// The container of a deleted pod runs for this long.
const GRACE: Millis = 3 * SECOND;

/// A pod that has its folder on a node.
pub struct LocalPod {
    pub uid: String,
    pub app: App,
    pub container: Option<Container>,
    ends: Option<Millis>,
}

#[derive(Clone, Copy)]
pub struct Container {
    /// A later container has a higher one.
    pub number: u32,
    /// The node's mount at its start. It never gets a newer one.
    pub mount: Option<u32>,
}

impl World {
    /// `publishes`: the node's agent would mount a volume now.
    pub fn run_kubelet(&mut self, node: usize, pods: &[Pod], publishes: bool) {
        if !self.runs(node) || self.has(node, KubeletStop) {
            return;
        }
        let now = self.now;
        (self.nodes[node].pods).retain(|pod| pod.ends.is_none_or(|end| now < end));
        if !self.reaches_api(node) {
            return;
        }
        self.control_plane.heartbeats[node] = now;
        if !is_ready(self.node_object(node)) {
            self.set_ready(Resource::Nodes, NAMES[node], "True");
        }
        for local in &mut self.nodes[node].pods {
            if !pods
                .iter()
                .any(|pod| pod.uid == local.uid && !pod.is_deleted)
            {
                local.ends.get_or_insert(now + GRACE);
            }
        }
        for pod in pods.iter().filter(|pod| pod.node == node) {
            self.sync_pod(pod, publishes);
        }
        self.report_volume(node);
    }

    fn sync_pod(&mut self, pod: &Pod, publishes: bool) {
        let local = &mut self.nodes[pod.node].pods;
        match local.iter().position(|it| it.uid == pod.uid) {
            None if pod.is_deleted => drop(self.objects.remove(Resource::Pods, &pod.name)),
            // It starts in the next round, after its volume is reported as in use.
            None => local.push(LocalPod {
                uid: pod.uid.clone(),
                app: pod.app,
                container: None,
                ends: None,
            }),
            Some(_) if pod.is_deleted => {}
            Some(place) if local[place].container.is_some() => {
                if !pod.is_ready {
                    self.set_ready(Resource::Pods, &pod.name, "True");
                }
            }
            Some(place) => {
                if self.can_start(pod, publishes) {
                    eprintln!("{} starts on {}", pod.name, NAMES[pod.node]);
                    let volume = self.volume_of_writer();
                    let (number, node) = (self.next_number(), &mut self.nodes[pod.node]);
                    node.pods[place].container = Some(Container {
                        number,
                        mount: node.mounts[volume],
                    });
                }
            }
        }
    }

    fn can_start(&self, pod: &Pod, publishes: bool) -> bool {
        let attachment = self.attachment(pod.node);
        match (pod.app, self.scenario.writer) {
            (App::Broken | App::Foreign, _) => false,
            (App::Web, _) | (App::Writer, Writer::InlineNfs) => true,
            (App::Writer, Writer::HostPath) => self.nodes[pod.node].mounts[SHARED].is_some(),
            (App::Writer, _) => {
                publishes
                    && attachment.is_some_and(|it| {
                        it["status"]["attachmentMetadata"][READERS] == "" && !is_deleted(it)
                    })
            }
        }
    }

    fn report_volume(&mut self, node: usize) {
        let is_used = self.nodes[node]
            .pods
            .iter()
            .any(|pod| self.uses_claim(pod.app));
        let is_reported = !self.node_object(node)["status"]["volumesInUse"][0].is_null();
        if let Some((_, handle)) = self
            .control_plane
            .volume
            .as_ref()
            .filter(|_| is_used != is_reported)
        {
            let used =
                Vec::from_iter(is_used.then(|| format!("kubernetes.io/csi/{DRIVER}^{handle}")));
            let patch = json!({ "status": { "volumesInUse": used } });
            self.objects
                .patch(Resource::Nodes, NAMES[node], patch)
                .unwrap();
        }
    }
}
