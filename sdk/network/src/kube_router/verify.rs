//! The check `policies`: kube-router enforces them on each node, or else the cluster has none.

use super::marks::{self, Member};
use super::{Settings, ask_rules, enforcers, enforces, image};
use crate::Policies;
use arcus_kubernetes::addon;
use arcus_kubernetes::pods::{self, Pod};
use arcus_sdk::prelude::*;

survey! {
    struct Enforced(nodes: Vec<&Node>, pods: Survey<Observed<Vec<Pod>>>, members: Survey<Observed<Vec<Member>>>) {
        pods: Observed<Vec<Pod>> = pods,
        members: Observed<Vec<Member>> = members,
        rules: PerNode<Observed<Output>> = survey::each(nodes, ask_rules()),
    }
}

/// What the check reads.
pub struct Facts(State);

enum State {
    Enforced { image: String, seen: Enforced },
    Ignored(Policies),
}

impl Facts {
    pub fn ask<C: Settings>(cluster: &Cluster<C>) -> Survey<Self> {
        let Some(image) = cluster.config.image().map(String::from) else {
            return crate::ask_policies(cluster).convert(|it| Self(State::Ignored(it)));
        };
        let pods = addon::ask_any(cluster, enforcers());
        let members = addon::ask_any(cluster, probe::list::<Member>());
        Enforced::ask(cluster.pod_nodes(), pods, members)
            .convert(|seen| Self(State::Enforced { image, seen }))
    }

    /// Adds the check `policies`.
    pub fn check<C: Settings>(&self, cluster: &Cluster<C>, checks: &mut Checks) {
        match &self.0 {
            State::Enforced { image, seen } => seen.check(cluster, image, checks),
            State::Ignored(policies) => {
                let remedy = format!("write `policies: true` below `{}`", C::NETWORK);
                crate::check_policies(policies, &remedy, checks);
            }
        }
    }
}

impl Enforced {
    fn check<C: Settings>(&self, cluster: &Cluster<C>, image: &str, checks: &mut Checks) {
        let members = self.members.known().map_or(&[][..], Vec::as_slice);
        let blocks = marks::blocks(cluster, members);
        for node in cluster.pod_nodes() {
            let check = checks.on(node, "policies");
            match (self.rules.of(node), &self.pods, &self.members) {
                (Known(rules), Known(listed), Known(members)) => {
                    check.is(match marks::has_marks(&node.name, &blocks, members) {
                        Ok(()) => finding(node, image, listed, rules),
                        Err(why) => failed(why).help("run `arcus apply`"),
                    });
                }
                (Unknown(why), ..) | (_, Unknown(why), _) | (.., Unknown(why)) => {
                    check.unanswered(why);
                }
            }
        }
    }
}

fn finding(node: &Node, image: &str, listed: &[Pod], rules: &Output) -> arcus_sdk::Finding {
    if image::waiting_on(node, listed).is_some() {
        let why = format!("they are not enforced, because the node cannot pull {image}");
        return failed(why).help(image::ADVICE);
    }
    match enforces(node, listed, rules) {
        Ok(()) => passed("kube-router enforces them"),
        Err(why) => pending(pods::START_S, why).help(
            "run `arcus apply`; `kubectl -n kube-system logs -l app=arcus-policies` shows why kube-router ends",
        ),
    }
}
