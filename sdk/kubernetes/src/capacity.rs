//! Whether the other workers have room for the pods of a lost one, and pods leave room for the storage.

use arcus_sdk::Finding;
use arcus_sdk::objects::List;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// The two resources: key, name for messages, and size of its unit.
const RESOURCES: [(&str, &str, f64); 2] = [
    ("cpu", "processors", 1.0),
    ("memory", "GiB of memory", 1_073_741_824.0),
];

/// A quantity of Kubernetes, such as `500m` or `2Gi`.
fn quantity(text: &str) -> Option<f64> {
    let (number, suffix) = text.split_at(text.trim_end_matches(char::is_alphabetic).len());
    let power = |letter| "KMGTPE".find(letter).map(|place| [1, 2, 3, 4, 5, 6][place]);
    let factor = match suffix.to_uppercase().chars().collect::<Vec<_>>()[..] {
        [] => 1.0,
        _ if suffix == "m" => 0.001,
        [letter] => 1000_f64.powi(power(letter)?),
        [letter, 'I'] => 1024_f64.powi(power(letter)?),
        _ => return None,
    };
    Some(number.parse::<f64>().ok()? * factor)
}

type Amounts = BTreeMap<String, String>;

object! {
    pub struct Requests in "v1/pods" {
        pub name: String = "metadata.name",
        pub has_host_network: bool = "spec.hostNetwork",
        owner: String = "metadata.ownerReferences[0].kind",
        node: String = "spec.nodeName",
        containers: Vec<Amounts> = "spec.containers[*].resources.requests",
        phase: String = "status.phase",
    }

    pub struct Size in "v1/nodes" {
        name: String = "metadata.name",
        allocatable: Amounts = "status.allocatable",
        capacity: Amounts = "status.capacity",
    }
}

/// Whether the workers that run GlusterFS keep memory from pods. `None`: there are no such workers.
pub fn reserve<C>(cluster: &Cluster<C>, nodes: &[Size]) -> Option<Finding> {
    /// What the kubelet keeps without any setting, in bytes.
    const EVICTION: f64 = 104_857_600.0;
    let mut offers = cluster.offers.storage.iter().map(|it| &it.1);
    let offer = offers.find(|it| it.fstype.ends_with("glusterfs"))?;
    let runs_both = |node: &Node| {
        let mut shared = cluster.requirements.shared.iter();
        node.has_role(crate::layout::WORKER)
            && (shared.any(|it| it.nodes.contains(&node.name))
                || offer.servers.iter().any(|it| it.0 == node.address))
    };
    let memory = |all: &Amounts| quantity(all.get("memory")?);
    let kept = |it: &Size| Some(memory(&it.capacity)? - memory(&it.allocatable)?);
    let mut workers = nodes
        .iter()
        .filter(|it| cluster.node(&it.name).is_some_and(runs_both))
        .peekable();
    workers.peek()?;
    let without = workers.filter(|it| kept(it).is_some_and(|bytes| bytes <= EVICTION));
    Some(
        match Vec::from_iter(without.map(|it| it.name.as_str())).join(", ") {
            names if names.is_empty() => passed("pods cannot take all of it"),
            names => warned(format!(
                "pods may take the memory that GlusterFS needs on {names}"
            )),
        },
    )
}

/// The number of workers whose pods are read first. All pods of a large cluster are many megabytes.
const SAMPLE: usize = 10;

/// The pods of the first workers.
pub(crate) fn ask_sample(workers: &[&Node]) -> Vec<List<Requests>> {
    let on = |it: &&Node| probe::list::<Requests>().matching(format!("spec.nodeName={}", it.name));
    workers.iter().take(SAMPLE).map(on).collect()
}

/// Whether the pods of the sample decide the check: it has all workers, or room for any whole one.
pub(crate) fn is_enough(workers: &[&Node], pods: &[Requests], nodes: &[Size]) -> bool {
    workers.len() <= SAMPLE
        || RESOURCES.iter().all(|(key, ..)| {
            let largest = room(key, workers, &[], nodes).into_values();
            let free = room(key, &workers[..SAMPLE], pods, nodes);
            // The lost worker may be in the sample.
            let most = free.values().copied().fold(0.0, f64::max);
            free.values().sum::<f64>() - most >= largest.fold(0.0, f64::max)
        })
}

fn amount(all: &Amounts, key: &str) -> f64 {
    all.get(key).and_then(|it| quantity(it)).unwrap_or(0.0)
}

impl Requests {
    /// A pod that has ended holds nothing.
    fn holds(&self, key: &str) -> f64 {
        match &*self.phase {
            "Running" | "Pending" => self.containers.iter().map(|it| amount(it, key)).sum(),
            _ => 0.0,
        }
    }
}

/// What each worker has free of one resource.
fn room<'a>(
    key: &str,
    workers: &[&Node],
    pods: &[Requests],
    nodes: &'a [Size],
) -> BTreeMap<&'a str, f64> {
    let is_worker = |node: &&Size| workers.iter().any(|it| it.name == node.name);
    let sizes = nodes.iter().filter(is_worker);
    let mut room = BTreeMap::from_iter(sizes.map(|it| (&*it.name, amount(&it.allocatable, key))));
    for pod in pods {
        if let Some(free) = room.get_mut(&*pod.node) {
            *free -= pod.holds(key);
        }
    }
    room
}

/// It compares sums, so it misses a pod that fits on no single node. `stays`: pods that no other node would take.
pub fn finding(
    workers: &[&Node],
    pods: &[Requests],
    nodes: &[Size],
    stays: fn(&Requests) -> bool,
) -> Finding {
    let moves = |pod: &Requests| !["DaemonSet", "Node", ""].contains(&&*pod.owner) && !stays(pod);
    for (key, resource, unit) in RESOURCES {
        let room = room(key, workers, pods, nodes);
        let mut moving = BTreeMap::<_, f64>::new();
        for pod in pods {
            let held = pod.holds(key);
            if moves(pod) && held > 0.0 && room.contains_key(&*pod.node) {
                *moving.entry(&*pod.node).or_default() += held;
            }
        }
        let total: f64 = room.values().sum();
        for (lost, needed) in moving {
            let free = total - room[lost];
            if needed > free + 0.0001 {
                return warned(format!(
                    "the pods of {lost} request {:.1} {resource}, and the other workers have {:.1} free: after its loss, some would not start",
                    needed / unit,
                    free.max(0.0) / unit
                ));
            }
        }
    }
    passed("the other workers have room for the pods of any one")
}

#[cfg(test)]
mod tests {
    use super::quantity;

    #[test]
    fn quantities_have_the_suffixes_of_kubernetes() {
        let read = ["250m", "2", "1k", "128M", "1Ki", "1.5Gi", "1e3", "", "1x"].map(quantity);
        let numbers = [0.25, 2.0, 1e3, 128e6, 1024.0, 1_610_612_736.0, 1e3].map(Some);
        assert_eq!(read[..7], numbers);
        assert_eq!(read[7..], [None, None]);
    }
}
