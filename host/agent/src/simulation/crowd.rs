//! A large cluster: many further pods and claims, the load on the API, and the time until all of them have moved.

use serde_json::json;

use super::objects::{Resource, is_deleted};
use super::rules;
use super::run::run;
use super::scenario::Kind::PowerLoss;
use super::scenario::{Millis, NAMES, SECOND, SERVERS, Scenario, Writer};
use super::workloads::App;
use super::world::{World, address, world};
use crate::state::DRIVER;

/// The names of its objects begin so. They come after those of all others.
pub const PREFIX: &str = "x-";
/// On each node. The first pods have the claims.
const PODS: usize = 30;
const CLAIMS: usize = 3;
/// The seconds in which the nodes are off.
const LOSS: std::ops::Range<u32> = 11..34;
/// Seconds of one measurement: five reports of each node.
const WINDOW: u32 = 7;

/// Requests of all agents and controllers, and the bytes of their bodies, answers and watches.
#[derive(Default, Clone, Copy)]
pub struct Traffic {
    pub requests: usize,
    pub bytes: usize,
}

#[derive(Default)]
pub struct Crowd {
    pub traffic: Traffic,
    /// The traffic up to each second.
    history: Vec<Traffic>,
    /// When the pods of all lost nodes had left, their volumes were attached elsewhere, and the writer wrote again.
    moved: Option<Millis>,
}

/// Of a pod, its claim and its volume.
fn name(node: usize, number: usize) -> String {
    format!("{PREFIX}{node}-{number}")
}

impl World {
    pub fn install_crowd(&mut self) {
        for node in 0..self.nodes.len() {
            for number in 0..PODS {
                let name = name(node, number);
                let claim = (number < CLAIMS).then(|| {
                    self.create_volume(&name, node);
                    json!([{ "name": "v", "persistentVolumeClaim": { "claimName": name } }])
                });
                let owner = json!({ "kind": "ReplicaSet", "controller": true });
                let ready = json!({ "type": "Ready", "status": "True" });
                let pod = json!({
                    "metadata": { "name": name, "namespace": "default", "ownerReferences": [owner] },
                    "spec": { "nodeName": NAMES[node], "volumes": claim },
                    "status": { "podIP": format!("10.244.{node}.{}", 200 + number), "conditions": [ready] },
                });
                self.objects.create(Resource::Pods, pod).unwrap();
            }
        }
    }

    fn create_volume(&mut self, name: &str, node: usize) {
        let claim = json!({
            "metadata": { "name": name, "namespace": "default" },
            "spec": { "accessModes": ["ReadWriteOnce"], "volumeName": name },
        });
        let volume = json!({
            "metadata": { "name": name, "annotations": { "arcus/folder-created": "true" } },
            "spec": { "accessModes": ["ReadWriteOnce"], "csi": { "driver": DRIVER, "volumeHandle": name } },
        });
        self.objects.create(Resource::Claims, claim).unwrap();
        self.objects.create(Resource::Volumes, volume).unwrap();
        self.request_attachment(name, name, node);
        let attached = json!({
            "metadata": { "finalizers": ["arcus/attached"], "annotations": { "arcus/addresses": address(node) } },
            "status": { "attached": true },
        });
        self.objects
            .patch(Resource::Attachments, name, attached)
            .unwrap();
    }

    pub fn run_crowd(&mut self) {
        if self.now.is_multiple_of(SECOND) {
            self.crowd.history.push(self.crowd.traffic);
        }
        let (running, lost): (Vec<_>, Vec<_>) = self.members().partition(|it| self.runs(*it));
        let mut has_moved = !lost.is_empty() && rules::works(self, App::Writer);
        for node in lost {
            for number in 0..PODS {
                let name = name(node, number);
                let pod = self.objects.get(Resource::Pods, &name);
                has_moved &= match pod.map(|it| is_deleted(&it.value)) {
                    Ok(is_deleted) => is_deleted && number >= CLAIMS,
                    Err(_) if number >= CLAIMS => true,
                    Err(_) => self.move_volume(&name, running[(node + number) % running.len()]),
                };
            }
        }
        if has_moved {
            self.crowd.moved.get_or_insert(self.now);
        }
    }

    /// Returns whether the volume is attached to its new node.
    fn move_volume(&mut self, name: &str, to: usize) -> bool {
        if self.objects.delete(Resource::Attachments, name).is_ok() {
            return false;
        }
        let new = format!("{name}-moved");
        match self.objects.get(Resource::Attachments, &new) {
            Ok(it) => it.value["status"]["attached"] == true,
            Err(_) => {
                self.request_attachment(&new, name, to);
                false
            }
        }
    }
}

/// Switches these nodes off at once, under all rules. Prints a row of the table, and returns the time of the failover.
fn lose(nodes: usize, lost: &[usize]) -> Millis {
    let mut scenario = Scenario::new(Writer::StatefulSet, lost[lost.len() - 1]).with_defaults();
    (scenario.nodes, scenario.has_crowd) = (nodes, true);
    for node in lost {
        scenario = scenario.with(PowerLoss, *node, LOSS);
    }
    let violation = run(scenario).violation;
    assert!(violation.is_none(), "{violation:?}");
    let crowd = world(|world| std::mem::take(&mut world.crowd));
    let rate = |end: u32| {
        let [from, to] = [end - WINDOW, end].map(|it| crowd.history[it as usize]);
        let (requests, bytes) = (to.requests - from.requests, to.bytes - from.bytes);
        let seconds = WINDOW as usize;
        format!(
            "{} requests, {} kB",
            requests / seconds,
            bytes / seconds / 1000
        )
    };
    let moved = crowd.moved.expect("all pods move");
    let time = moved - LOSS.start * SECOND;
    let rates = [LOSS.start, moved.div_ceil(SECOND), LOSS.end]
        .map(rate)
        .join(" | ");
    println!("| {nodes} | {} | {time} ms | {rates} |", lost.len());
    time
}

#[test]
#[ignore = "needs time: cargo xtask test --long agent"]
fn a_hundred_workers_fail_over_almost_as_fast_as_three_nodes() {
    println!("| Nodes | Lost | Failover | Each second before | During | After |");
    // The loss of the leading controller can take longer.
    let small = (0..SERVERS).map(|node| lose(SERVERS, &[node])).min();
    let limit = small.unwrap() + 2 * SECOND;
    let ten = Vec::from_iter((SERVERS..NAMES.len()).step_by(10));
    let times = [
        lose(10, &[9]),
        lose(NAMES.len(), &[99]),
        lose(NAMES.len(), &ten),
    ];
    assert!(times.iter().all(|it| *it <= limit), "{times:?}");
}
