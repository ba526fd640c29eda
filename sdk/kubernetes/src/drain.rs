//! Moves the pods of a node to other nodes, and never away from their data.
//!
//! The manifest must include `installer.toml`, and permit to read `v1/nodes`, `v1/persistentvolumes` and `v1/pods`.

use crate::admin::Admin;
use crate::api::{self, Listed};
use crate::job;
use crate::placement::{self, Pod, STAYS, Volume};
use arcus_sdk::contract::pods::{EVICTING, OUT_OF_SERVICE, Stays};
use arcus_sdk::prelude::*;

/// Time in seconds in which pods must have left a node.
const DRAIN_S: u32 = 900;
/// Time in seconds in which a kubelet must have reported its unmounted volumes. It reports every ten seconds.
const RELEASE_S: u32 = 120;

object! {
    struct Attached in "v1/nodes" {
        volumes: Vec<String> = "status.volumesAttached[*].name",
        ready: String = "status.conditions[type=Ready].status",
    }
}

survey! {
    struct Facts(leader: &Node) {
        pods: Observed<Vec<Pod>> = survey::one(leader, probe::list::<Pod>()),
        volumes: Observed<Vec<Volume>> = survey::one(leader, probe::list::<Volume>()),
    }
}

/// Plans drains from the pods that run now.
pub struct Drains<'a> {
    admin: Admin<'a>,
    shared: Option<&'a str>,
    facts: Facts,
}

impl<'a> Drains<'a> {
    /// Takes one round trip.
    pub(crate) fn read<C>(cluster: &'a Cluster<C>, admin: Admin<'a>) -> Self {
        Self {
            admin,
            shared: placement::shared(cluster),
            facts: cluster.survey(Facts::ask(admin.node)),
        }
    }

    fn volumes(&self) -> &[Volume] {
        self.facts.volumes.known().map_or(&[], Vec::as_slice)
    }

    /// The pods that a drain concerns, each with its reason to stay.
    fn pods(&self, node: &Node) -> Vec<(&Pod, Option<Stays<'_>>)> {
        let all = self.facts.pods.known().into_iter().flatten();
        let own = all.filter(|it| it.node == node.name && it.is_active() && !it.belongs_to_node());
        Vec::from_iter(own.map(|it| (it, it.stays(self.volumes(), self.shared))))
    }

    /// Drains a node that will return. Returns the steps, the last one last.
    pub fn for_a_while(&self, node: &Node, after: &[Planned], plan: &mut Plan) -> Vec<Planned> {
        let (mut steps, mut moving, mut stopping) = (Vec::new(), Vec::new(), Vec::new());
        for (pod, stays) in self.pods(node) {
            let name = pod.full_name();
            let paths = pod.paths(self.volumes(), self.shared);
            match stays {
                Some(why) => {
                    stopping.push(format!("{name} ({why})"));
                    steps.extend(self.keep(pod, node, after, plan));
                }
                None if paths.iter().any(|it| it.is_volume()) => {
                    stopping.push(format!("{name} (local volume)"));
                }
                None => moving.push(name),
            }
        }
        let own = &node.name;
        list(format!("move from {own} to other nodes"), &moving, plan);
        list(format!("stop while {own} is away"), &stopping, plan);
        // A pod can be newer than the plan.
        let expect = format!("each pod that must stay on {own} is exempt from the drain");
        let kept = plan.wait("kept", self.admin.node, self.requests(node), &expect, 5);
        steps.push(kept.about(node).after(after).after(&steps));
        let selector = format!("--pod-selector=!{STAYS}");
        steps.push(self.evict(node, Some(&selector), &steps, plan));
        steps.push(self.release(node, &steps, plan));
        steps
    }

    /// Drains a node that leaves the cluster. Returns the last step.
    pub fn for_good(&self, node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
        let mut evicted = self.evict(node, None, after, plan);
        if self.pods(node).iter().any(|(_, stays)| stays.is_some()) {
            evicted = evicted.disrupts(Disruption::Data);
        }
        self.release(node, &[evicted], plan)
    }

    /// Names each pod that loses its data, or ends for ever, if this node leaves.
    pub fn warn_of_loss(&self, node: &Node, plan: &mut Plan) {
        for (pod, stays) in self.pods(node) {
            let (name, own) = (pod.full_name(), &node.name);
            let (message, help) = match stays {
                None => continue,
                Some(Stays::NoOwner) => (
                    format!("the pod {name} on {own} has no owner, so nothing creates it again"),
                    format!(
                        "to keep it, save `kubectl -n {} get pod {} -o yaml`",
                        pod.namespace, pod.name
                    ),
                ),
                Some(Stays::Data(path)) => (
                    format!("the pod {name} loses its data in {path} on {own}"),
                    "to keep the data, first copy it to a PVC; Arcus does not delete that folder"
                        .to_owned(),
                ),
            };
            plan.warn(problem("kubernetes.data-loss", message).on(node).help(help));
        }
    }

    /// Lets the pod tolerate the absence of its node for ever, and hides it from the drain.
    fn keep(&self, pod: &Pod, node: &Node, after: &[Planned], plan: &mut Plan) -> [Planned; 2] {
        // Kubernetes takes the first toleration that matches a taint, and permits only to add some.
        let add = |key: &&str| {
            let value = format!(r#"{{"key":"{key}","operator":"Exists","effect":"NoExecute"}}"#);
            format!(r#"{{"op":"add","path":"/spec/tolerations/0","value":{value}}}"#)
        };
        let patch = Vec::from_iter(EVICTING.iter().chain([&OUT_OF_SERVICE]).map(add));
        let (patch, label) = (format!("[{}]", patch.join(",")), format!("{STAYS}=true"));
        let (name, leader) = (pod.full_name(), self.admin.node);
        let mut step = |verb: &str, action: &str, options: &[&str], expect: &str| {
            let words = ["--namespace", &pod.namespace, action, "pod", &pod.name];
            let argv = self.admin.kubectl(&[&words[..], options].concat());
            let request = probe::get::<Pod>(&pod.name).namespace(&pod.namespace);
            plan.command(verb, leader, argv)
                // The pod may have ended since the plan.
                .ignore_exit_status()
                .until([request.on(leader)], expect, 10)
                .about(node)
                .of(format!("{}.{}", pod.namespace, pod.name))
                .after(after)
        };
        let options = ["--type=json", "--patch", &patch];
        let held = step("tolerate", "patch", &options, "the pod waits for its node")
            .title(format!("let {name} wait for {}", node.name));
        let exempt = step("exempt", "label", &[&label], "the pod has the label")
            .title(format!("exempt {name} from the drain"))
            .after([&held]);
        [held, exempt]
    }

    fn requests(&self, node: &Node) -> [Request; 2] {
        let pods = probe::list::<Pod>().matching(format!("spec.nodeName={}", node.name));
        let leader = self.admin.node;
        [pods.on(leader), probe::list::<Volume>().on(leader)]
    }

    /// Pods of DaemonSets stay, and temporary data of pods is lost.
    fn evict(
        &self,
        node: &Node,
        selector: Option<&str>,
        after: &[Planned],
        plan: &mut Plan,
    ) -> Planned {
        let (leader, own) = (self.admin.node, node.name.as_str());
        let mut words = vec![
            "drain",
            own,
            "--ignore-daemonsets",
            "--delete-emptydir-data",
            "--force",
            // A node without a running kubelet never reports that a pod has ended.
            "--skip-wait-for-delete-timeout=60",
            "--timeout=840s",
        ];
        words.extend(selector);
        let pods = probe::list::<Pod>().matching(format!("spec.nodeName={own}"));
        let mut requests = vec![
            probe::list::<Listed>().on(leader),
            probe::job(format!("drain:{own}")).on(leader),
            probe::query("undrained", [own]).on(leader),
            pods.clone().on(leader),
        ];
        requests.extend(selector.map(|_| pods.labels(STAYS).on(leader)));
        plan.job("drain", leader, self.admin.kubectl(&words))
            .until(
                requests,
                format!("the pods of {own} run on other nodes"),
                30,
            )
            .about(node)
            .title(format!("move the pods of {own} to other nodes"))
            .timeout_s(DRAIN_S)
            .after(after)
    }

    /// If the node went down before this, the volumes of its pods could move only after a fence.
    fn release(&self, node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
        let leader = self.admin.node;
        let attached = probe::get::<Attached>(&node.name).on(leader);
        let requests = self.requests(node).into_iter().chain([attached]);
        let expect = format!("{} has released the volumes of these pods", node.name);
        let released = plan.wait("detach", leader, requests, &expect, RELEASE_S);
        released.about(node).after(after)
    }
}

fn list(what: String, pods: &[String], plan: &mut Plan) {
    if !pods.is_empty() {
        let message = format!("these pods {what}: {}", pods.join(", "));
        plan.warn(problem("kubernetes.changes", message));
    }
}

/// Adds the functions that evaluate the steps of a drain.
pub fn goals<C>(goals: Goals<C>) -> Goals<C> {
    goals
        .on("tolerate", is_held)
        .on("exempt", is_exempt)
        .on("kept", are_kept)
        .on("drain", is_drained)
        .on("detach", has_released)
}

/// The agent adds the same tolerations.
fn is_held<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    match case.object::<Pod>(0)? {
        Some(pod) if !pod.tolerations.iter().any(|it| it.key == OUT_OF_SERVICE) => {
            unmet("Kubernetes would evict it after five minutes")
        }
        _ => met(),
    }
}

fn is_exempt<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    match case.object::<Pod>(0)? {
        Some(pod) if pod.label.is_none() => unmet(format!("it lacks the label {STAYS}")),
        _ => met(),
    }
}

fn are_kept<C>(cluster: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    let (pods, volumes) = (case.list::<Pod>(0)?, case.list::<Volume>(1)?);
    for pod in pods.iter().filter(|it| it.label.is_none()) {
        if let Some(why) = pod.stays(&volumes, placement::shared(cluster)) {
            return unmet(format!(
                "{} ({why}) is not; if it is new, run the same command again",
                pod.full_name()
            ));
        }
    }
    met()
}

/// A job that has ended proves nothing: it can be from an earlier time.
fn is_drained<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    let nodes = api::nodes_of(case, 0)?;
    let Some(listed) = api::find(&nodes, &node.name) else {
        return met();
    };
    let job = case.get::<Option<JobFact>>(1)?.as_ref();
    if let Some(running) = job.filter(|job| job.running) {
        return unmet(job::progress("kubectl", running));
    }
    let left = case.get::<Output>(2)?;
    if !left.is_ok() {
        return unmet(api::reason(left));
    }
    // A pod that ignores the cordon returns at once, so the node would never be empty. Rainbond has some.
    let mut staying = case.list::<Pod>(3)?;
    staying.retain(|it| it.ignores_cordon() && job.is_some_and(|job| job.status == Some(0)));
    if case.len() > 4 {
        staying.extend(case.list::<Pod>(4)?);
    }
    let text = left.text();
    let pods: Vec<&str> = text
        .lines()
        .filter_map(|line| line.strip_prefix("evicting pod ")?.split(' ').next())
        .filter(|name| !staying.iter().any(|it| it.full_name() == *name))
        .collect();
    match (pods.len(), job) {
        (0, _) if listed.cordoned => met(),
        (_, Some(job)) if job.status != Some(0) => unmet(job::failure("kubectl drain", job)),
        (0, _) => unmet(format!("{} still accepts pods", node.name)),
        (count, _) => unmet(format!(
            "{count} pods run on {}, such as {}",
            node.name, pods[0]
        )),
    }
}

/// A node that is not Ready reports nothing, so only a fence releases its volumes.
fn has_released<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    let Some(node) = case.object::<Attached>(2)?.filter(|it| it.ready == "True") else {
        return met();
    };
    let pods = case.list::<Pod>(0)?;
    for volume in case.list::<Volume>(1)? {
        let name = format!("kubernetes.io/csi/{}^{}", volume.driver, volume.handle);
        if node.volumes.contains(&name) && !pods.iter().any(|it| it.uses(&volume)) {
            return unmet(format!(
                "it still has the PVC {}/{}",
                volume.namespace, volume.claim
            ));
        }
    }
    met()
}
