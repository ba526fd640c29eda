//! Sends small packets and the largest ones from each node to pods on others. Network policies do not change the result.

use super::listing::Pod;
use super::{DaemonSet, SETTLE};
use crate::peers;
use arcus_kubernetes::api::Name;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// Number of pods that are tried on each node. Some pods do not answer pings.
const TRIED: usize = 2;
/// Bytes of the headers of IPv4 and ICMP.
const HEADERS: u32 = 28;
/// Size of an ordinary ping, in bytes.
const SMALL: u32 = 84;

pub struct Seen<'a> {
    pub pods: &'a [Pod],
    /// A policy without a namespace is for the whole cluster.
    pub policies: Observed<Vec<Name>>,
    pub interfaces: PerNode<Observed<Vec<NetworkInterface>>>,
}

/// A node, as the target of packets.
struct Target {
    /// One of them must answer.
    addresses: Vec<String>,
    /// Largest packet of its pods, in bytes.
    mtu: u32,
}

impl Target {
    fn pings(&self, size: u32) -> Vec<Ask<Output>> {
        let size = (size - HEADERS).to_string();
        let addresses = self.addresses.iter();
        Vec::from_iter(addresses.map(|it| probe::query("reach", [size.as_str(), it])))
    }
}

probes! {
    struct Pings(target: &Target, largest: u32) {
        small: Vec<Observed<Output>> = target.pings(SMALL),
        large: Vec<Observed<Output>> = target.pings(largest),
    }
}

impl DaemonSet {
    /// Pods that no policy can protect. Without any, the node's own address in the pod network takes their place.
    fn target(&self, node: &Node, seen: &Seen<'_>, protected: &[&str]) -> Target {
        let all = seen
            .interfaces
            .of(node)
            .known()
            .map_or(&[][..], Vec::as_slice);
        let is_own = |it: &&NetworkInterface| {
            it.up && self.interfaces.iter().any(|own| it.name.starts_with(own))
        };
        let own = || all.iter().filter(is_own);
        let is_open = |pod: &&Pod| {
            !protected
                .iter()
                .any(|it| it.is_empty() || *it == pod.namespace)
        };
        let mut pods = Vec::from_iter(
            seen.pods
                .iter()
                .filter(|pod| pod.node == node.name && pod.is_ready())
                .filter(is_open),
        );
        pods.sort_by_key(|pod| pod.namespace != "kube-system");
        let mut addresses = Vec::from_iter(pods.iter().filter_map(|pod| pod.address()).take(TRIED));
        if addresses.is_empty() {
            let cidrs = own()
                .flat_map(|it| &it.addresses)
                .filter(|it| !it.contains(':'));
            addresses.extend(
                cidrs
                    .filter_map(|it| it.split('/').next())
                    .take(TRIED)
                    .map(str::to_owned),
            );
        }
        let mtu = own()
            .chain(all.with_address(&node.address))
            .map(|it| it.mtu)
            .min();
        Target {
            addresses,
            mtu: mtu.unwrap_or(SMALL).max(SMALL),
        }
    }

    /// Adds the check `pods`.
    pub(super) fn connections<C>(
        &self,
        cluster: &Cluster<C>,
        seen: &Seen<'_>,
        traffic: impl Fn(&[NetworkInterface]) -> &'static str,
        checks: &mut Checks,
    ) {
        let members = cluster.pod_nodes();
        // Without the list, any pod can be protected.
        let protected = match &seen.policies {
            Known(all) => Vec::from_iter(all.iter().map(|it| it.namespace.as_str())),
            Unknown(_) => vec![""],
        };
        let target = |node: &&Node| (node.name.clone(), self.target(node, seen, &protected));
        let targets: BTreeMap<String, Target> = members.iter().map(target).collect();
        let others = |place: usize| {
            let mut others = peers(&members, place);
            others.retain(|other| !targets[&other.name].addresses.is_empty());
            others
        };
        let largest =
            |one: &Node, other: &Node| targets[&one.name].mtu.min(targets[&other.name].mtu);
        let all = survey::pairs(members.iter().enumerate().map(|(place, node)| {
            let both = |other: &Node| Pings::ask(&targets[&other.name], largest(node, other));
            (*node, Vec::from_iter(others(place).into_iter().map(both)))
        }));
        let answers = cluster.survey(all);
        if answers.iter().all(|(_, answers)| answers.is_empty()) {
            let why = match protected.is_empty() {
                true => "only one node has pods, so no connection was tested",
                false => "network policies protect the pods, so no connection was tested",
            };
            return checks.of_cluster("pods").warned(why);
        }
        for (place, node) in members.iter().enumerate() {
            let (others, answers) = (others(place), answers.of(node));
            if others.is_empty() {
                continue;
            }
            let check = checks.on(node, "pods");
            let mut all = answers
                .iter()
                .flat_map(|Pings { small, large }| small.iter().chain(large));
            if let Some(problem) = all.find_map(Observed::problem) {
                check.unanswered(problem);
                continue;
            }
            let heard = |pings: &[Observed<Output>]| {
                pings.iter().any(|it| it.is_known_and(OutputText::is_ok))
            };
            let (mut silent, mut narrow) = (Vec::new(), Vec::new());
            for (other, Pings { small, large }) in others.iter().zip(answers) {
                match (heard(small), heard(large)) {
                    (_, true) => {}
                    (true, false) => narrow.push(*other),
                    (false, false) => silent.push(*other),
                }
            }
            let names = |nodes: &[&Node]| {
                Vec::from_iter(nodes.iter().map(|it| it.name.as_str())).join(", ")
            };
            let interfaces = seen
                .interfaces
                .of(node)
                .known()
                .map_or(&[][..], Vec::as_slice);
            check.is(match narrow.first() {
                _ if !silent.is_empty() => pending(SETTLE, format!(
                    "no answer from pods on {}; allow {} between the nodes", names(&silent), traffic(interfaces))),
                Some(other) => pending(SETTLE, format!(
                    "pods on {} answer small packets, but not those of {} bytes; the network between the nodes has a smaller MTU than their interfaces",
                    names(&narrow), largest(node, other))),
                None => passed(format!("pods on {0} of {0} nodes answer", others.len())),
            });
        }
    }
}
