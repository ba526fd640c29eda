//! Notices lost nodes by two signs: no connection to the kubelet, and no report of the agent.
//!
//! The kernel accepts connections also under full load, and while the API is down. Reports arrive also if only this
//! controller cannot reach the node. Each controller observes all the time, so a new leader need not begin again.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use futures::future::join_all;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use super::cache::Cache;
use super::links::{Link, Seen};
use crate::config::{Config, KUBELET_PORT, Member};

const ROUND: Duration = Duration::from_secs(1);
/// Rounds without both signs until a node is lost. Rounds are counted, not seconds: this process may be paused, too.
pub const ROUNDS: u32 = 7;
/// Rounds until a report is overdue. Only then the kubelet is tried, because it logs each connection.
const OVERDUE: u32 = 2;

/// What is known of each node.
#[derive(Default)]
pub struct Detector(Mutex<BTreeMap<String, Signs>>);

#[derive(Debug, Default)]
struct Signs {
    /// Version of its Lease.
    version: Option<String>,
    /// Rounds since its last report.
    unreported: u32,
    /// Rounds without any sign.
    silent: u32,
    link: Link,
}

/// One round for one node.
struct Observation<'a> {
    node: &'a Member,
    connected: bool,
    version: Option<String>,
}

impl Detector {
    /// Whether the node has given no sign for [`ROUNDS`].
    pub fn is_silent(&self, node: &str) -> bool {
        self.signs(|all| all.get(node).is_some_and(|own| own.silent >= ROUNDS))
    }

    /// Whether the agent of the node reports.
    pub fn reports(&self, node: &str) -> bool {
        self.signs(|all| all.get(node).is_some_and(|own| own.unreported < ROUNDS))
    }

    /// Its connection to the storage. Observed only with `fence-without-storage`.
    pub fn link(&self, node: &str) -> Link {
        self.signs(|all| all.get(node).map(|own| own.link).unwrap_or_default())
    }

    pub async fn run(
        &self,
        config: &Config,
        cache: &Cache,
        connects: impl AsyncFn(&Member) -> bool,
    ) {
        loop {
            let begun = Instant::now();
            let nodes = config.nodes.iter();
            let round = nodes.map(|node| self.observe(config, cache, node, &connects));
            self.record(join_all(round).await);
            if config.fence_without_storage {
                self.record_links(config, cache);
            }
            sleep(ROUND.saturating_sub(begun.elapsed())).await;
        }
    }

    async fn observe<'a>(
        &self,
        config: &Config,
        cache: &Cache,
        node: &'a Member,
        connects: &impl AsyncFn(&Member) -> bool,
    ) -> Observation<'a> {
        let rounds = self.signs(|all| all.get(&node.name).map(|own| own.unreported));
        let connected = config.fast_failover && rounds >= Some(OVERDUE) && connects(node).await;
        let lease = cache.lease(&node.name);
        Observation {
            node,
            connected,
            version: lease.and_then(|lease| lease.metadata.resource_version.clone()),
        }
    }

    fn record(&self, round: Vec<Observation<'_>>) {
        self.signs(|all| {
            // A removed node can return as another machine.
            all.retain(|name, _| round.iter().any(|seen| seen.node.name == *name));
            let (mut nodes, mut silent) = (0, 0);
            for seen in round {
                let own = all.entry(seen.node.name.clone()).or_default();
                let has_reported = own.version != seen.version;
                let count = |rounds: u32, sign| if sign { 0 } else { rounds.saturating_add(1) };
                own.version = seen.version;
                own.unreported = count(own.unreported, has_reported);
                own.silent = count(own.silent, has_reported || seen.connected);
                if seen.node.runs_pods && own.version.is_some() {
                    nodes += 1;
                    silent += usize::from(own.silent > OVERDUE);
                }
            }
            // More likely the network has failed, or this node is cut off. Afterwards each node gets time again.
            if 2 * silent > nodes {
                all.values_mut()
                    .for_each(|own| own.silent = own.silent.min(OVERDUE));
            }
        });
    }

    fn record_links(&self, config: &Config, cache: &Cache) {
        let lost = cache.state().unwrap_or_default().lost;
        let names = config.nodes.iter().map(|it| it.name.as_str());
        let seen = names.filter(|it| !self.is_silent(it)).filter_map(|name| {
            let seen = Seen {
                report: cache.report(name)?,
                is_current: self.reports(name),
                is_lost: lost.contains_key(name),
            };
            Some((name, seen))
        });
        let seen = seen.collect();
        self.signs(|all| {
            for (name, own) in all {
                own.link.record(config, name, &seen);
            }
        });
    }

    fn signs<T>(&self, act: impl FnOnce(&mut BTreeMap<String, Signs>) -> T) -> T {
        act(&mut self.0.lock().expect("a panic ends the program"))
    }
}

/// Whether the kubelet of the node accepts a connection.
pub async fn connects(node: &Member) -> bool {
    let connect = TcpStream::connect((node.address, KUBELET_PORT));
    node.runs_pods && matches!(timeout(ROUND, connect).await, Ok(Ok(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays rounds. Each has a letter for each node: `c` connects, `r` reports, `-` neither.
    fn silent_after(rounds: &[(&str, u32)]) -> Vec<&'static str> {
        let (config, detector) = (Config::example("k1"), Detector::default());
        let mut versions = [0; 3];
        let first = [("rrr", 1)].iter().chain(rounds);
        for signs in first.flat_map(|(signs, count)| vec![signs; *count as usize]) {
            let nodes = config.nodes.iter().zip(signs.chars()).zip(&mut versions);
            let round = nodes.map(|((node, sign), version)| {
                *version += u32::from(sign == 'r');
                Observation {
                    node,
                    connected: sign == 'c',
                    version: Some(version.to_string()),
                }
            });
            detector.record(round.collect());
        }
        let names = ["k1", "k2", "k3"].into_iter();
        names.filter(|name| detector.is_silent(name)).collect()
    }

    #[test]
    fn a_node_without_both_signs_is_lost() {
        assert_eq!(silent_after(&[("cc-", ROUNDS)]), ["k3"]);
        assert!(silent_after(&[("cc-", ROUNDS - 1)]).is_empty());
        assert!(silent_after(&[("cc-", 5), ("ccc", 1), ("cc-", 5)]).is_empty());
    }

    #[test]
    fn one_sign_is_enough() {
        assert!(silent_after(&[("ccc", 100)]).is_empty(), "the API is down");
        assert!(silent_after(&[("ccr", 100)]).is_empty(), "one path fails");
    }

    #[test]
    fn after_a_failure_of_the_network_the_slower_node_is_not_lost() {
        assert!(silent_after(&[("c--", 100), ("cc-", ROUNDS - OVERDUE - 1)]).is_empty());
        assert_eq!(silent_after(&[("c--", 100), ("cc-", ROUNDS)]), ["k3"]);
    }
}
