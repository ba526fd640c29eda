//! Volumes on a node's own drive. Their pods cannot move, so a drain takes a replica away until the node is back.
//!
//! The manifest must permit to read `v1/nodes`, `v1/persistentvolumes` and `v1/pods`, and to run [`paths::NOTE_PODS`].

use crate::admin::Admin;
use crate::drain::Drains;
use crate::layout;
use crate::paths::{self, PODS_BEFORE_DRAIN as NOTE};
use arcus_sdk::prelude::*;
use serde::Deserialize;
use std::collections::BTreeMap;

/// Time in seconds in which the pods must be ready again. A database can need minutes to catch up.
const RETURN_S: u32 = 900;
/// Kinds of owners whose pods need not return. Nobody creates a pod without an owner again.
const NOT_AWAITED: [&str; 2] = ["", "Job"];

object! {
    struct Volume in "v1/persistentvolumes" {
        name: String = "metadata.name",
        namespace: String = "spec.claimRef.namespace",
        claim: String = "spec.claimRef.name",
        phase: String = "status.phase",
        local_path: Option<String> = "spec.local.path",
        host_path: Option<String> = "spec.hostPath.path",
        by_label: Vec<Selector> = "spec.nodeAffinity.required.nodeSelectorTerms[*].matchExpressions[*]",
        by_field: Vec<Selector> = "spec.nodeAffinity.required.nodeSelectorTerms[*].matchFields[*]",
    }

    struct Labels in "v1/nodes" {
        node: String = "metadata.name",
        all: BTreeMap<String, String> = "metadata.labels",
    }

    struct Pod in "v1/pods" {
        namespace: String = "metadata.namespace",
        name: String = "metadata.name",
        deleted: Option<String> = "metadata.deletionTimestamp",
        owner: String = "metadata.ownerReferences[0].kind",
        claims: Vec<String> = "spec.volumes[*].persistentVolumeClaim.claimName",
        ready: String = "status.conditions[type=Ready].status",
        unscheduled: Option<String> = "status.conditions[type=PodScheduled].reason",
        reasons: Vec<String> = "status.containerStatuses[*].state.waiting.reason",
    }
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
struct Selector {
    key: String,
    operator: String,
    values: Vec<String>,
}

impl Volume {
    /// A CSI driver for local drives names the node. With other labels, its volume is in a zone.
    fn is_on(&self, node: &Node, labels: &[Labels]) -> bool {
        let is_folder = self.local_path.is_some() || self.host_path.is_some();
        let label = |key| {
            labels
                .iter()
                .find(|it| is_folder && it.node == node.name)?
                .all
                .get(key)
        };
        let mut selectors = self.by_label.iter().chain(&self.by_field);
        self.phase == "Bound"
            && selectors.any(|it| {
                it.operator == "In"
                    && (it.values == [node.name.as_str()]
                        || label(&it.key).is_some_and(|value| it.values.contains(value)))
            })
    }
}

impl Pod {
    /// Reads a line of `note-pods.sh`.
    fn noted(line: &str) -> Option<Self> {
        let [namespace, name, ready, owner, claims] =
            Vec::from_iter(line.split(',').map(String::from))
                .try_into()
                .ok()?;
        let claims = claims.split(' ').map(String::from).collect();
        Some(Self {
            namespace,
            name,
            owner,
            claims,
            ready,
            ..Self::default()
        })
    }

    fn uses(&self, volume: &Volume) -> bool {
        self.deleted.is_none()
            && self.namespace == volume.namespace
            && self.claims.contains(&volume.claim)
    }

    fn serves(&self, volume: &Volume) -> bool {
        self.uses(volume) && self.ready == "True" && !NOT_AWAITED.contains(&self.owner.as_str())
    }
}

fn note() -> Ask<Option<FileFact>> {
    probe::content(NOTE, 262_144)
}

survey! {
    struct Facts(leader: &Node, nodes: &[&Node]) {
        volumes: Observed<Vec<Volume>> = survey::one(leader, probe::list::<Volume>()),
        labels: Observed<Vec<Labels>> = survey::one(leader, probe::list::<Labels>()),
        pods: Observed<Vec<Pod>> = survey::one(leader, probe::list::<Pod>()),
        notes: PerNode<Observed<Option<FileFact>>> = survey::each(nodes.iter().copied(), probe::file(NOTE)),
    }
}

/// The local volumes of a cluster, and their pods.
pub struct LocalVolumes<'a> {
    leader: &'a Node,
    nodes: Vec<&'a Node>,
    facts: Facts,
    pub drains: Drains<'a>,
}

impl<'a> LocalVolumes<'a> {
    /// Takes two round trips.
    pub fn read<C>(cluster: &'a Cluster<C>, admin: Admin<'a>) -> Self {
        let (leader, nodes) = (admin.node, layout::all(cluster));
        let facts = cluster.survey(Facts::ask(leader, &nodes));
        Self {
            leader,
            nodes,
            facts,
            drains: Drains::read(cluster, admin),
        }
    }

    fn on(&self, node: &Node) -> Result<Vec<&Volume>, Problem> {
        let labels = self.facts.labels.as_ref().or_problem()?;
        let volumes = self.facts.volumes.as_ref().or_problem()?;
        Ok(Vec::from_iter(
            volumes.iter().filter(|it| it.is_on(node, labels)),
        ))
    }

    fn pods(&self) -> impl Iterator<Item = &Pod> {
        self.facts.pods.known().into_iter().flatten()
    }

    fn has_note(&self, node: &Node) -> bool {
        self.facts.notes.of(node).is_known_and(Option::is_some)
    }

    fn may_have_some(&self, node: &Node) -> bool {
        self.has_note(node) || !self.on(node).is_ok_and(|it| it.is_empty())
    }

    /// Refuses to drain a node with the operator's cordon, if that would keep such a pod from returning.
    pub fn refuse_cordoned(&self, node: &Node) -> Option<Problem> {
        let volumes = self.on(node).ok()?;
        let pod = self
            .pods()
            .find(|pod| pod.owner != "DaemonSet" && volumes.iter().any(|it| pod.serves(it)))?;
        let (
            Pod {
                namespace, name, ..
            },
            own,
        ) = (pod, &node.name);
        let message = format!(
            "{own} is cordoned, so the pod {namespace}/{name} could not return to its local volume after the drain"
        );
        Some(problem("kubernetes.local-pod-cordoned", message).help(format!(
            "run `kubectl uncordon {own}`; if the application can do without this pod, run `kubectl -n {namespace} delete pod {name}`"
        )))
    }

    /// Waits for the pods of other nodes that an earlier command has drained.
    pub fn wait_for_others(&self, node: &Node, plan: &mut Plan) -> Vec<Planned> {
        let others = self
            .nodes
            .iter()
            .filter(|it| it.name != node.name && self.has_note(it));
        Vec::from_iter(others.map(|it| self.wait("other-local-pods", it, plan)))
    }

    /// Notes which pods are ready when the node's turn comes. `kubelet`: `kubectl`, and the kubeconfig of the kubelet.
    pub fn before_drain(
        &self,
        node: &Node,
        kubelet: [&str; 2],
        after: &[Planned],
        plan: &mut Plan,
    ) -> Vec<Planned> {
        if !self.may_have_some(node) {
            return Vec::new();
        }
        let program = file(paths::NOTE_PODS).content(include_str!("note-pods.sh"));
        let mut steps = vec![
            plan.file("note-pods-program", node, program.mode(0o700))
                .after(after),
        ];
        // Arcus skips the removal of an absent file, unless an earlier step of the plan writes it.
        if !self.has_note(node) {
            steps.push(
                plan.file("pods-note", node, file(NOTE).content(""))
                    .after(after),
            );
        }
        let noted = plan
            .command(
                "note-pods",
                node,
                [paths::NOTE_PODS, kubelet[0], kubelet[1], &node.name],
            )
            .until([note().on(node)], "they are noted", 10)
            .title("note which pods with a local volume are ready");
        steps.push(noted.after(after).after(&steps));
        steps
    }

    /// Waits until the noted pods are ready again.
    pub fn after_uncordon(&self, node: &Node, after: &Planned, plan: &mut Plan) -> Vec<Planned> {
        if !self.may_have_some(node) {
            return Vec::new();
        }
        let returned = self.wait("local-pods", node, plan).after([after]);
        let forgotten = plan.absent("forget-pods", node, NOTE).after([&returned]);
        vec![returned, forgotten]
    }

    fn wait(&self, verb: &str, node: &Node, plan: &mut Plan) -> Planned {
        let requests = [
            note().on(node),
            probe::list::<Volume>().on(self.leader),
            probe::get::<Labels>(&node.name).on(self.leader),
            probe::list::<Pod>().on(self.leader),
        ];
        let expect = format!(
            "the pods with a local volume on {} are ready again",
            node.name
        );
        plan.wait(verb, node, requests, &expect, RETURN_S)
    }

    /// Names each volume and pod that goes with this node, and how its pod starts again.
    pub fn warn_of_loss(&self, node: &Node, plan: &mut Plan) {
        self.drains.warn_of_loss(node, plan);
        let warning = |message: String| problem("kubernetes.data-loss", message).on(node);
        let volumes = self.on(node).unwrap_or_else(|why| {
            let message = format!(
                "cannot list the local volumes that {} loses: {}",
                node.name, why.message
            );
            plan.warn(warning(message).help("`kubectl describe pv` shows the node of each volume"));
            Vec::new()
        });
        for volume in volumes {
            let Volume {
                name,
                namespace,
                claim,
                ..
            } = volume;
            let path = volume
                .local_path
                .as_ref()
                .or(volume.host_path.as_ref())
                .unwrap_or(name);
            let pods = String::from_iter(
                self.pods()
                    .filter(|it| it.uses(volume))
                    .map(|it| format!(" pod/{}", it.name)),
            );
            let message = format!(
                "the PVC {namespace}/{claim} loses its local volume, {path} on {}",
                node.name
            );
            plan.warn(warning(message).help(format!(
                "unless that drive returns under this node's name, start its pod afterwards with an empty volume: \
                 create a new PV unless a provisioner does; \
                 then run `kubectl -n {namespace} delete --ignore-not-found pvc/{claim}{pods} pv/{name}`; \
                 create the PVC again unless a StatefulSet does"
            )));
        }
    }
}

/// Evaluates `note-pods`.
pub fn are_noted<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    match case.file(NOTE)? {
        Some(note) if !note.content.is_empty() => met(),
        _ => unmet("they are not noted"),
    }
}

/// Evaluates `local-pods` and `other-local-pods`. It follows the PVC, because a new pod can have another name.
pub fn have_returned<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    let (node, Some(note)) = (case.node()?, case.file(NOTE)?) else {
        return met();
    };
    let noted = Vec::from_iter(note.text().lines().filter_map(Pod::noted));
    let (labels, pods) = (case.objects::<Labels>()?, case.objects::<Pod>()?);
    for volume in case
        .objects::<Volume>()?
        .iter()
        .filter(|it| it.is_on(node, &labels))
    {
        let before = Vec::from_iter(noted.iter().filter(|it| it.serves(volume)));
        if pods.iter().filter(|it| it.serves(volume)).count() >= before.len() {
            continue;
        }
        let is_due =
            |it: &&Pod| it.uses(volume) && it.owner == before[0].owner && !it.serves(volume);
        let (pod, why) = match pods.iter().find(is_due) {
            Some(pod) => (
                pod,
                pod.unscheduled
                    .as_ref()
                    .or(pod.reasons.first())
                    .map_or("not ready", String::as_str),
            ),
            None => (before[0], "not created again"),
        };
        return unmet(format!(
            "{}/{} is {why}; to continue without it, run `rm {NOTE}` on {}",
            pod.namespace, pod.name, node.name
        ));
    }
    met()
}
