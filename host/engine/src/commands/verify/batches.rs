//! Divides the probes of checks into batches that do not wait for each other.

use arcus_plan::manifest::Concern;
use arcus_plugin::BatchHandle;

use crate::cluster::observer::Observer;
use crate::cluster::plugins::PluginInstance;
use crate::cluster::prober::{ObservedBatch, Prober};

/// Each round trip of a batch takes as long as its slowest probe. A storage can hang, and a gateway listens for seconds,
/// so both have their own batch. All other plugins share one, because they read the same objects of Kubernetes.
pub struct Batches {
    storage: ObservedBatch,
    gateway: ObservedBatch,
    pub shared: ObservedBatch,
}

impl Batches {
    /// Temporary queries are skipped until [`Batches::each`] allows them.
    pub fn new(prober: &Prober) -> Self {
        Self {
            storage: prober.batch(),
            gateway: prober.batch(),
            shared: prober.batch(),
        }
    }

    /// Sets an option of all batches.
    pub fn each(&self, set: fn(&Observer)) {
        for (observer, _) in [&self.storage, &self.gateway, &self.shared] {
            set(observer);
        }
    }

    /// The handle for one call of this plugin.
    pub fn handle(&self, instance: &PluginInstance) -> BatchHandle {
        let (_, probes) = match instance.plugin.manifest().concern {
            Concern::Storage | Concern::Migration => &self.storage,
            Concern::Gateway => &self.gateway,
            _ => &self.shared,
        };
        probes.handle()
    }
}
