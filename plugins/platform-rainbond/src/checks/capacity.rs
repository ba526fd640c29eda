//! Whether the other workers have room for the pods of a lost one.

use crate::facts::components::GATEWAY;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// Names of the two resources, with the size of their unit.
const RESOURCES: [(&str, f64); 2] = [("processors", 1.0), ("GiB of memory", 1_073_741_824.0)];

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

fn sum(list: &str) -> f64 {
    list.split(' ').filter_map(quantity).sum()
}

/// What a pod requests.
struct Requests<'a> {
    node: &'a str,
    /// It needs another node if this one is lost.
    moves: bool,
    amounts: [f64; 2],
}

/// From the queries `pods` and `allocatable`. It compares sums, so it misses a pod that fits on no single node.
pub fn finding(workers: &[&Node], pods: &Output, nodes: &Output) -> Finding {
    let (pods, nodes) = (pods.text(), nodes.text());
    let requests = |line| match str::split(line, '\t').collect::<Vec<_>>()[..] {
        [
            _,
            name,
            node,
            "Running" | "Pending",
            _,
            _,
            _,
            _,
            owner,
            cpu,
            memory,
        ] => Some(Requests {
            node,
            moves: !["DaemonSet", "Node", ""].contains(&owner) && !name.starts_with(GATEWAY),
            amounts: [sum(cpu), sum(memory)],
        }),
        _ => None,
    };
    let pods: Vec<Requests<'_>> = pods.lines().filter_map(requests).collect();
    let size = |line| match str::split(line, '|').collect::<Vec<_>>()[..] {
        [name, cpu, memory] if workers.iter().any(|it| it.name == name) => {
            Some((name, [sum(cpu), sum(memory)]))
        }
        _ => None,
    };
    let nodes: Vec<(&str, [f64; 2])> = nodes.lines().filter_map(size).collect();
    for (place, (resource, unit)) in RESOURCES.into_iter().enumerate() {
        let total = |counts: &dyn Fn(&Requests<'_>) -> bool| -> f64 {
            pods.iter()
                .filter(|pod| counts(pod))
                .map(|pod| pod.amounts[place])
                .sum()
        };
        for (lost, _) in &nodes {
            let others = nodes.iter().filter(|(name, _)| name != lost);
            let free: f64 = others
                .map(|(name, size)| size[place] - total(&|pod| pod.node == *name))
                .sum();
            let needed = total(&|pod| pod.moves && pod.node == *lost);
            if needed > free + 0.0001 {
                return warned(format!(
                    "the pods of {lost} request {:.1} {resource}, and the other workers have {:.1} free: after its loss, some would not start; add a worker, or lower the requests of applications",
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
