//! Begins batches of probes.

use std::collections::BTreeMap;
use std::sync::Arc;

use arcus_contract::actions::Step;
use arcus_contract::checks::Verdict;
use arcus_contract::facts::{Answer, Probe, Request};
use arcus_plan::manifest::Manifest;
use arcus_plugin::{ProbeBatch, Wanted};

use crate::cluster::goals::evaluate_goal;
use crate::cluster::nodes::Fleet;
use crate::cluster::observer::Observer;
use crate::cluster::plugins::PluginInstance;
use crate::cluster::secrets::store::SecretStore;
use crate::cluster::shared_reads::SharedReads;
use crate::cluster::vrrp::VrrpCache;
use crate::model::error::Error;

/// Answers to probes, and what fetches them.
pub type ObservedBatch = (Arc<Observer>, ProbeBatch);

/// What every batch of probes needs.
pub struct Prober {
    fleet: Arc<Fleet>,
    store: Arc<SecretStore>,
    vrrp_cache: Arc<VrrpCache>,
    shared: SharedReads,
    manifests: BTreeMap<String, Arc<Manifest>>,
}

impl Prober {
    /// `manifests` are those of the loaded plugins, by name.
    pub fn new(
        fleet: Arc<Fleet>,
        store: Arc<SecretStore>,
        manifests: BTreeMap<String, Arc<Manifest>>,
    ) -> Self {
        Self {
            fleet,
            store,
            vrrp_cache: Arc::default(),
            shared: SharedReads::default(),
            manifests,
        }
    }

    /// A batch that knows no answers yet.
    pub fn batch(&self) -> ObservedBatch {
        self.batch_without([])
    }

    /// A batch in which these nodes, which have a conflict, do not answer.
    pub fn batch_without<'a>(&self, nodes: impl IntoIterator<Item = &'a String>) -> ObservedBatch {
        let observer = Observer::new(
            self.fleet.clone(),
            self.store.clone(),
            self.vrrp_cache.clone(),
            self.manifests.clone(),
        );
        let observer = Arc::new(observer.without(nodes));
        (observer.clone(), ProbeBatch::new(observer))
    }

    /// Reads the job of a step on its node.
    pub async fn job(&self, plugin: &str, step: &str, node: &str) -> Answer {
        let request = Request {
            node: node.to_owned(),
            probe: Probe::Job(step.to_owned()),
        };
        let (_, probes) = self.batch();
        probes
            .look(vec![Wanted::new(plugin, request)])
            .await
            .remove(0)
    }

    /// Sends the probes of one step. It shares with other steps those for a node that reads Kubernetes.
    pub async fn look(&self, plugin: &str, requests: &[Request]) -> Vec<Answer> {
        let reader = requests
            .iter()
            .find(|it| matches!(it.probe, Probe::Objects(_)));
        let is_shared = |request: &Request| reader.is_some_and(|it| it.node == request.node);
        let (shared, own): (Vec<_>, Vec<_>) = requests
            .iter()
            .map(|it| Wanted::new(plugin, it.clone()))
            .partition(|it| is_shared(&it.request));
        let (_, probes) = self.batch();
        if shared.is_empty() {
            return probes.look(own).await;
        }
        let read = self.shared.read(&shared, probes.look(shared.clone()));
        let (shared, own) = tokio::join!(read, probes.look(own));
        let (mut shared, mut own) = (shared.into_iter(), own.into_iter());
        let answer = |request| match is_shared(request) {
            true => shared.next(),
            false => own.next(),
        };
        requests.iter().filter_map(answer).collect()
    }

    /// Probes and evaluates the goal of one step. `requests` are its probes that can be answered now.
    pub async fn goal(
        &self,
        instance: &PluginInstance,
        step: &Step,
        requests: Vec<Request>,
    ) -> Result<Verdict, Error> {
        let answers = self.look(instance.plugin.name(), &requests).await;
        let seen = requests.into_iter().zip(answers).collect();
        let (verdict, _) = evaluate_goal(&self.store.redactor(), instance, step, seen).await?;
        Ok(verdict)
    }
}
