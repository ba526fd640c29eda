//! The controller: runs without privileges on each control plane. The elected one decides.

mod access;
mod addresses;
mod attachments;
mod blocks;
mod cache;
mod classes;
mod detector;
mod disks;
mod election;
mod events;
mod failover;
mod failures;
mod gauges;
mod host_paths;
mod links;
mod local;
pub mod nodes;
mod phases;
mod pods;
mod redirects;
#[cfg(test)]
mod released;
mod removed;
mod volumes;

use std::time::Duration;

use anyhow::Result;
use futures::StreamExt as _;
use kube::Client;

use crate::config::{Config, Member};
#[cfg(test)]
use crate::simulation::now;
use crate::{client, metrics, repeat};
use cache::Cache;
use detector::Detector;
use election::Election;
use events::Events;

const PORT: u16 = 9471;
/// Nodes, volumes, or pods of one node that are handled at the same time.
const PARALLEL: usize = 8;
/// Pause between two comparisons of the cached objects with what they need.
const TICK: Duration = Duration::from_millis(250);

/// What all parts of the controller share.
pub struct Controller {
    config: &'static Config,
    client: Client,
    cache: Cache,
    election: Election,
    detector: Detector,
    events: Events,
    local: local::LocalPods,
}

/// The time for objects in the API. The simulation has its own.
#[cfg(not(test))]
fn now() -> k8s_openapi::jiff::Timestamp {
    k8s_openapi::jiff::Timestamp::now()
}

/// Tries all, several at a time. Returns the results in no order, or the first error.
async fn together<T>(
    work: impl Iterator<Item = impl Future<Output = Result<T>>>,
) -> Result<Vec<T>> {
    let results = futures::stream::iter(work).buffer_unordered(PARALLEL);
    results.collect::<Vec<_>>().await.into_iter().collect()
}

pub async fn run(config: &'static Config) -> Result<()> {
    let client = client::connect(&config.api).await?;
    let own: &'static Controller = Box::leak(Box::new(Controller::new(config, client)));
    let health = || match own.election.api_works_for().is_zero() {
        true => Err("the API does not answer"),
        false => Ok(()),
    };
    tokio::select! {
        ended = metrics::serve(config.me().address, PORT, || gauges::page(own), health, drop) => ended.map(drop),
        () = config.follow_nodes() => Ok(()),
        () = own.work(detector::connects) => Ok(()),
        () = redirects::run(own) => Ok(()),
    }
}

impl Controller {
    pub fn new(config: &'static Config, client: Client) -> Self {
        Self {
            config,
            cache: Cache::watch(&client),
            election: Election::default(),
            detector: Detector::default(),
            events: Events::new(&client),
            local: local::LocalPods::default(),
            client,
        }
    }

    /// Runs all parts for ever. `connects` tries the kubelet of a node.
    pub async fn work(&self, connects: impl AsyncFn(&Member) -> bool) {
        self.cache.filled().await;
        tokio::join!(
            self.election.run(&self.client, &self.config.own),
            self.detector.run(self.config, &self.cache, connects),
            self.lead("failover", 4 * TICK, failover::reconcile),
            self.lead("attachments", TICK, attachments::reconcile),
            self.lead("readers", 8 * TICK, attachments::reconcile_readers),
            self.lead("volumes", 2 * TICK, volumes::reconcile),
            self.lead("host paths", 2 * TICK, host_paths::protect),
            self.lead("addresses", 2 * TICK, addresses::reconcile),
        );
    }

    /// Repeats the work while this controller leads.
    async fn lead(&self, what: &str, pause: Duration, work: impl AsyncFn(&Self) -> Result<()>) {
        repeat(what, pause, async || match self.election.leads() {
            true => work(self).await,
            false => Ok(()),
        })
        .await
    }
}
