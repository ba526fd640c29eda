//! Tests whether pods on different nodes reach each other: every node sends packets to the newest pods of the others.

use crate::peers;
use arcus_sdk::net::IpNet;
use arcus_sdk::prelude::*;
use std::net::IpAddr;

/// Number of pods per node that are tried. Addresses of removed pods can remain in the list.
const TRIED: usize = 2;

/// A node with pods, or without.
pub struct Host<'a> {
    pub node: &'a Node,
    /// Addresses of its newest pods.
    pub pods: Vec<String>,
    /// The address from which it sends: its bridge if it has pods, so that packets take the same path as a pod's.
    pub source: String,
}

/// What a node knows about pods on other nodes.
pub struct Reached<'h> {
    pub host: &'h Host<'h>,
    /// Number of pods that it tried and that answer their own node.
    pub tried: usize,
    /// Those that do not answer it, as `ADDRESS on NODE`.
    pub silent: Observed<Vec<String>>,
}

/// The newest pods in a node's list of addresses, which also has other lines.
pub fn newest(list: &Observed<Output>, subnet: &IpNet) -> Vec<String> {
    let Known(list) = list else {
        return Vec::new();
    };
    let is_pod = |line: &&str| {
        line.parse::<IpAddr>()
            .is_ok_and(|address| subnet.contains(&address))
    };
    let text = list.text();
    let pods = text.lines().map(str::trim).filter(is_pod);
    pods.take(TRIED).map(str::to_owned).collect()
}

/// The pods that the node at this position tries: its own, and those of its peers. Each has the position of its node.
fn tried<'h>(hosts: &'h [Host<'_>], place: usize) -> Vec<(usize, &'h str)> {
    let places: Vec<usize> = (0..hosts.len()).collect();
    let near = peers(&places, place);
    let mut pods = Vec::new();
    for (other, host) in hosts.iter().enumerate() {
        if other == place || near.contains(&other) {
            pods.extend(host.pods.iter().map(|address| (other, address.as_str())));
        }
    }
    pods
}

/// The packets for [`evaluate`]. `ping` sends one from an address to another.
pub fn pings(
    hosts: &[Host<'_>],
    ping: impl Fn(&str, &str) -> Ask<Output>,
) -> Survey<PerNode<Vec<Observed<Output>>>> {
    survey::pairs(hosts.iter().enumerate().map(|(place, host)| {
        let pods = tried(hosts, place).into_iter();
        let pings: Vec<_> = pods
            .map(|(_, address)| ping(&host.source, address))
            .collect();
        (host.node, pings)
    }))
}

/// The result for each node that tried pods on others. `None`: no pod answers its own node. Such a pod was removed, or
/// ignores packets.
pub fn evaluate<'h>(
    hosts: &'h [Host<'h>],
    answers: &PerNode<Vec<Observed<Output>>>,
) -> Option<Vec<Reached<'h>>> {
    let answers_ping = |answer: &Observed<Output>| answer.is_known_and(OutputText::is_ok);
    let heard = |place: usize| {
        let answers = answers.of(hosts[place].node);
        tried(hosts, place).into_iter().zip(answers)
    };
    let mut living: Vec<(usize, &str)> = Vec::new();
    for place in 0..hosts.len() {
        let own = heard(place).filter(|(pod, answer)| pod.0 == place && answers_ping(answer));
        living.extend(own.map(|(pod, _)| pod));
    }
    if living.is_empty() {
        return None;
    }
    let mut all = Vec::new();
    for (place, host) in hosts.iter().enumerate() {
        let others: Vec<((usize, &str), &Observed<Output>)> = heard(place)
            .filter(|(pod, _)| pod.0 != place && living.contains(pod))
            .collect();
        if others.is_empty() {
            continue;
        }
        let silent: Vec<String> = others
            .iter()
            .filter(|(_, answer)| !answers_ping(answer))
            .map(|((other, address), _)| format!("{address} on {}", hosts[*other].node.name))
            .collect();
        let problem = others.iter().find_map(|(_, answer)| answer.problem());
        all.push(Reached {
            host,
            tried: others.len(),
            silent: problem.map_or(Known(silent), |problem| Unknown(problem.clone())),
        });
    }
    Some(all)
}
