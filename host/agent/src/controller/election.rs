//! Elects one controller with a Lease. Safety does not depend on it: changes name the versions that they were decided on.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use anyhow::Result;
use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::api::PostParams;
use kube::{Api, Client};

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
