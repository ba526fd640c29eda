//! Makes connections to the pods of a lost node fail at once. Otherwise TCP tries for minutes.
//!
//! It needs two signs: the lost node answers neither the controller nor this node. So the
//! rules end with the first answer, also without the API. They end by themselves if the agent does not renew them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use anyhow::Result;
use tokio::time::Instant;

use crate::config::Config;
use crate::node::system::machine::Machine;
use crate::state::Lost;

const TABLE: &str = "inet arcus_lost";
pub const TICK: Duration = Duration::from_millis(250);
/// The rules are written again after this time. A reload of the firewall may have removed them.
const RENEW: Duration = Duration::from_secs(3);
pub const EXPIRY: Duration = Duration::from_secs(10);

/// The addresses of pods, by the address of their node.
pub type Targets = BTreeMap<IpAddr, BTreeSet<IpAddr>>;

pub struct Unreachable {
    config: &'static Config,
    machine: &'static dyn Machine,
    silent: Mutex<Targets>,
}

/// What [`Unreachable::converge`] remembers.
#[derive(Default)]
pub struct Applied {
    /// The last rules that were tried, and when. `None`: an earlier run of this program may have left some.
    rules: Option<(Targets, Instant)>,
    /// The targets whose idle connections have been woken.
    woken: Targets,
}

impl Unreachable {
    pub fn new(config: &'static Config, machine: &'static dyn Machine) -> Self {
        Self {
            config,
            machine,
            silent: Mutex::default(),
        }
    }

    /// Takes over the controller's decisions.
    pub fn set(&self, lost: &BTreeMap<String, Lost>) {
        let target = |(name, lost): (&String, &Lost)| {
            let is_other = *name != self.config.own;
            let member = self.config.member(name).filter(|_| lost.silent && is_other);
            // A kubelet can report any address for a pod, also that of another machine.
            let range = self.config.pods?;
            let pods = lost.pod_addresses.iter().filter(|it| range.contains(*it));
            Some((member?.address, pods.copied().collect()))
        };
        *self.silent() = lost.iter().filter_map(target).collect();
    }

    /// Sets and removes the rules, for ever.
    pub fn keep(&self) {
        let (mut applied, mut last) = (Applied::default(), String::new());
        loop {
            let error = self.converge(&mut applied).err();
            if let Some(error) = error.map(|it| format!("{it:#}")).filter(|it| *it != last) {
                eprintln!("connections to lost nodes: {error}");
                last = error;
            }
            std::thread::sleep(TICK);
        }
    }

    /// One round of [`Self::keep`].
    pub fn converge(&self, applied: &mut Applied) -> Result<()> {
        if !self.config.fast_failover || !self.config.me().runs_pods {
            return Ok(());
        }
        let nodes = Vec::from_iter(self.silent().keys().copied());
        let answering = self.machine.answering(&nodes);
        let mut targets = {
            // Only the controller can make such a node silent again.
            let mut silent = self.silent();
            silent.retain(|node, _| !answering.contains(node));
            silent.clone()
        };
        targets.retain(|node, _| nodes.contains(node));
        let is_current = |(old, at): &(Targets, Instant)| {
            *old == targets && (old.is_empty() || at.elapsed() < RENEW)
        };
        if applied.rules.as_ref().is_some_and(is_current) {
            return Ok(());
        }
        applied.rules = Some((targets.clone(), Instant::now()));
        self.machine.nft(&rules(&targets))?;
        if std::mem::replace(&mut applied.woken, targets.clone()) == targets {
            return Ok(());
        }
        if targets.is_empty() {
            eprintln!("no longer rejects connections to pods");
            return Ok(());
        }
        let nodes = list(targets.keys(), "");
        eprintln!("rejects connections to the pods of {nodes}");
        let pods = targets.values().flatten().map(|it| (*it).into());
        let peers = Vec::from_iter(pods.chain(self.config.services));
        self.machine.wake(&peers)
    }

    fn silent(&self) -> MutexGuard<'_, Targets> {
        self.silent.lock().expect("a panic ends the program")
    }
}

fn list<'a>(addresses: impl Iterator<Item = &'a IpAddr>, suffix: &str) -> String {
    let each = addresses.filter(|it| it.is_ipv4());
    Vec::from_iter(each.map(|it| format!("{it}{suffix}"))).join(", ")
}

/// Both chains come after the address translation of Services, and before the filters of other programs.
///
/// Pods in the node's own network, such as the API server, have its address. That is rejected only behind a Service,
/// because etcd and the storage have their own rules.
fn rules(targets: &Targets) -> String {
    let mut text = format!("table {TABLE}\ndelete table {TABLE}\n");
    if targets.is_empty() {
        return text;
    }
    text += &format!("table {TABLE} {{\n");
    let expiry = format!(" timeout {}s", EXPIRY.as_secs());
    let pods = BTreeSet::from_iter(targets.values().flatten());
    for (name, elements) in [
        ("nodes", list(targets.keys(), &expiry)),
        ("pods", list(pods.into_iter(), &expiry)),
    ] {
        text += &format!("set {name} {{\ntype ipv4_addr\nflags timeout\n");
        if !elements.is_empty() {
            text += &format!("elements = {{ {elements} }}\n");
        }
        text += "}\n";
    }
    // An open connection ignores ICMP. A reset for a pod on a bridge is not translated back, so it must be made from a
    // packet that has the address of the Service again.
    text += "chain refuse {\n\
        ct status dnat ct direction original tcp dport set ct original proto-dst ip daddr set ct original ip daddr\n\
        meta l4proto tcp reject with tcp reset\nreject\n}\n";
    for hook in ["forward", "output"] {
        text += &format!(
            "chain {hook} {{\ntype filter hook {hook} priority -50;\n\
             ip daddr @pods goto refuse\n\
             ip daddr @nodes ct status dnat ct direction original goto refuse\n}}\n"
        );
    }
    text + "}\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulation::{Kind, in_empty_cluster, machine, world};

    /// Starts the agent of k1, and tells it that k3 is lost.
    fn told(silent: bool) -> (Unreachable, Applied) {
        let own = Unreachable::new(Box::leak(Box::new(Config::example("k1"))), machine(0));
        let pods = ["10.244.2.5", "10.99.0.12"].map(|it| it.parse().unwrap());
        let lost = Lost {
            silent,
            pod_addresses: pods.into(),
            ..Lost::default()
        };
        own.set(&[("k3".into(), lost)].into());
        (own, Applied::default())
    }

    fn rejected((own, applied): &mut (Unreachable, Applied)) -> String {
        own.converge(applied).unwrap();
        world(|world| list(world.rejected(0).iter(), ""))
    }

    fn power(is_on: bool) {
        world(|world| world.set(2, Kind::PowerLoss, !is_on));
    }

    #[test]
    fn pods_are_rejected_only_if_neither_the_controller_nor_this_node_gets_an_answer() {
        in_empty_cluster(async {
            assert_eq!(rejected(&mut told(true)), "");
            power(false);
            assert_eq!(rejected(&mut told(false)), "");
            assert_eq!(rejected(&mut told(true)), "10.99.0.13, 10.244.2.5");
        });
    }

    #[test]
    fn the_first_answer_ends_the_rules_without_the_api() {
        in_empty_cluster(async {
            let mut agent = told(true);
            for (is_on, is_rejected) in [(false, true), (true, false), (false, false)] {
                power(is_on);
                assert_eq!(rejected(&mut agent).is_empty(), !is_rejected);
            }
        });
    }

    #[test]
    fn rules_return_after_a_reload_of_the_firewall_and_end_with_a_restart() {
        in_empty_cluster(async {
            power(false);
            let mut agent = told(true);
            let before = rejected(&mut agent);
            machine(0).nft(&rules(&Targets::new())).unwrap();
            tokio::time::sleep(RENEW).await;
            assert_eq!(rejected(&mut agent), before);
            let restarted = Unreachable::new(agent.0.config, machine(0));
            assert_eq!(rejected(&mut (restarted, Applied::default())), "");
        });
    }
}
