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
use crate::cluster::vrrp::VrrpCache;
use crate::model::error::Fault;

/// Answers to probes, and what fetches them.
pub type ObservedBatch = (Arc<Observer>, ProbeBatch);

/// What every batch of probes needs.
pub struct Prober {
    fleet: Arc<Fleet>,
    store: Arc<SecretStore>,
    vrrp_cache: Arc<VrrpCache>,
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

    /// Probes and evaluates the goal of one step. `requests` are its probes that can be answered now.
    pub async fn goal(
        &self,
        instance: &PluginInstance,
        step: &Step,
        requests: Vec<Request>,
    ) -> Result<Verdict, Fault> {
        let (_, probes) = self.batch();
        let wanted = requests
            .iter()
            .map(|request| Wanted::new(instance.plugin.name(), request.clone()))
            .collect();
        let answers = probes.look(wanted).await;
        let seen = requests.into_iter().zip(answers).collect();
        let (verdict, _) = evaluate_goal(&self.store.redactor(), instance, step, seen).await?;
        Ok(verdict)
    }
}
