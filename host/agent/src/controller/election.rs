//! Elects one controller with a Lease. Safety does not depend on it: changes name the versions that they were decided on.

use std::sync::Mutex;
use std::time::Duration;

use anyhow::Result;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::api::PostParams;
use kube::{Api, Client};
use tokio::time::Instant;

use crate::client::answer;
use crate::repeat;

const NAME: &str = "controller";
const RENEW: Duration = Duration::from_secs(1);
/// A leader stops this long after its last renewal.
const LEADS: Duration = Duration::from_secs(4);
/// Others take over if they have seen no renewal for this long. Clocks of different nodes are never compared.
const EXPIRES: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct Election(Mutex<Times>);

#[derive(Default)]
struct Times {
    renewed: Option<Instant>,
    /// Since when the API has answered all requests.
    answers: Option<Instant>,
}

impl Election {
    pub fn leads(&self) -> bool {
        self.times(|times| times.renewed.is_some_and(|time| time.elapsed() < LEADS))
    }

    /// For how long the API has answered without an interruption.
    pub fn api_works_for(&self) -> Duration {
        self.times(|times| times.answers.map_or(Duration::ZERO, |time| time.elapsed()))
    }

    pub async fn run(&self, client: &Client, own: &str) {
        let leases = Api::default_namespaced(client.clone());
        let mut seen = (None, Instant::now());
        repeat("election", RENEW, async || {
            let result = self.renew(&leases, own, &mut seen).await;
            if result.is_err() {
                self.times(|times| times.answers = None);
            }
            result
        })
        .await
    }

    /// `seen`: the last version of the Lease, and when it was first seen.
    async fn renew(
        &self,
        leases: &Api<Lease>,
        own: &str,
        seen: &mut (Option<String>, Instant),
    ) -> Result<()> {
        let begun = Instant::now();
        let mut lease = answer(leases.get(NAME)).await?;
        self.times(|times| times.answers = times.answers.or_else(|| Some(Instant::now())));
        if seen.0 != lease.metadata.resource_version {
            *seen = (lease.metadata.resource_version.clone(), Instant::now());
        }
        let spec = lease.spec.get_or_insert_default();
        let holder = spec.holder_identity.replace(own.to_owned());
        let is_others = holder.is_some_and(|holder| holder != own);
        if is_others && seen.1.elapsed() < EXPIRES {
            self.times(|times| times.renewed = None);
            return Ok(());
        }
        spec.renew_time = Some(MicroTime(Timestamp::now()));
        answer(leases.replace(NAME, &PostParams::default(), &lease)).await?;
        if is_others {
            eprintln!("this controller leads");
        }
        self.times(|times| times.renewed = Some(begun));
        Ok(())
    }

    fn times<T>(&self, act: impl FnOnce(&mut Times) -> T) -> T {
        act(&mut self.0.lock().expect("a panic ends the program"))
    }
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;

    use tokio::time::sleep;

    use super::*;
    use crate::simulation::{Kind, client, in_empty_cluster, world};

    fn start(node: usize) -> Rc<Election> {
        let election = Rc::new(Election::default());
        let own = election.clone();
        tokio::task::spawn_local(async move {
            let (client, _process) = client(node);
            own.run(&client, &node.to_string()).await;
        });
        election
    }

    /// The leader after this time. Fails if two lead in between.
    async fn leader_after(all: &[Rc<Election>], time: Duration) -> Option<usize> {
        let (end, mut leader) = (Instant::now() + time, None);
        while Instant::now() < end {
            sleep(Duration::from_millis(50)).await;
            let mut leaders = (0..all.len()).filter(|node| all[*node].leads());
            leader = leaders.next();
            assert_eq!(leaders.next(), None, "two controllers lead");
        }
        leader
    }

    #[test]
    fn a_leader_without_the_api_stops_before_another_one_begins() {
        in_empty_cluster(async {
            let all = [0, 1, 2].map(start);
            let first = leader_after(&all, RENEW).await.unwrap();
            assert_eq!(leader_after(&all, 3 * EXPIRES).await, Some(first));

            world(|world| world.set(first, Kind::ApiCut, true));
            let second = leader_after(&all, EXPIRES + 3 * RENEW).await.unwrap();
            assert_ne!(second, first);
            assert!(all[first].api_works_for().is_zero());

            world(|world| world.set(first, Kind::ApiCut, false));
            assert_eq!(leader_after(&all, 2 * EXPIRES).await, Some(second));
            assert!((EXPIRES..2 * EXPIRES).contains(&all[first].api_works_for()));
        });
    }

    #[test]
    fn slow_answers_never_give_two_leaders() {
        in_empty_cluster(async {
            world(|world| (0..3).for_each(|node| world.set(node, Kind::SlowApi, true)));
            let (all, mut leaders) = ([0, 1, 2].map(start), std::collections::BTreeSet::new());
            for _ in 0..300 {
                leaders.extend(leader_after(&all, RENEW).await);
            }
            assert!(leaders.len() > 1, "the leader never changed");
        });
    }
}
