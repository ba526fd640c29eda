//! The components of Rainbond, and the workloads that its operator creates for them.

use crate::config::layout::NAMESPACE;
use crate::config::{Config, values};
use arcus_sdk::objects::List;
use arcus_sdk::prelude::*;
use serde_json::Value;
use std::collections::BTreeMap;

/// Component that is not used with an external registry. It never gets ready then.
const HUB: &str = "rbd-hub";
pub const GATEWAY: &str = "rbd-gateway";
pub const CONSOLE: &str = "rbd-app-ui";
pub const DATABASE: &str = "rbd-db";
pub const OPERATOR: &str = "rainbond-operator";
const WORKLOADS: [&str; 3] = [
    "apps/v1/deployments",
    "apps/v1/statefulsets",
    "apps/v1/daemonsets",
];

object! {
    pub struct Component in "rainbond.io/v1alpha1/rbdcomponents" {
        pub name: String = "metadata.name",
        /// The id of the rules that Arcus has applied.
        pub placement: String = "metadata.annotations.arcus-placement",
        pub wanted: usize = "spec.replicas",
        pub anti_affinity: BTreeMap<String, Vec<Value>> = "spec.affinity.podAntiAffinity",
        pub image: String = "spec.image",
        pub variables: Vec<String> = "spec.env[*].name",
        /// The digest of MinIO's password.
        pub minio: String = "spec.env[name=ARCUS_MINIO_DIGEST].value",
        ready: usize = "status.readyReplicas",
    }

    /// One of [`WORKLOADS`]. A DaemonSet counts nodes instead of replicas.
    pub struct Workload in "" {
        pub name: String = "metadata.name",
        pub placement: String = "metadata.annotations.arcus-placement",
        pub wanted: usize = "spec.replicas",
        pub priority: String = "spec.template.spec.priorityClassName",
        pub anti_affinity: BTreeMap<String, Vec<Value>> = "spec.template.spec.affinity.podAntiAffinity",
        pub image: String = "spec.template.spec.containers[0].image",
        pub variables: Vec<String> = "spec.template.spec.containers[0].env[*].name",
        pub minio: String = "spec.template.spec.containers[0].env[name=ARCUS_MINIO_DIGEST].value",
        /// The address of the gateways.
        pub address: String = "spec.template.spec.containers[0].env[name=REGION_TCP_DOMAIN].value",
        pub ready: usize = "status.readyReplicas",
        updated: usize = "status.updatedReplicas",
        all: usize = "status.replicas",
        wanted_nodes: usize = "status.desiredNumberScheduled",
        ready_nodes: usize = "status.numberReady",
        updated_nodes: usize = "status.updatedNumberScheduled",
        generation: u64 = "metadata.generation",
        observed: u64 = "status.observedGeneration",
    }
}

impl Workload {
    /// No copy has older settings. The database gets new ones only with its next pod.
    pub fn is_current(&self) -> bool {
        let is_updated =
            self.updated >= self.wanted.max(self.all) && self.updated_nodes >= self.wanted_nodes;
        self.observed >= self.generation && (is_updated || self.name == DATABASE)
    }

    fn runs(&self) -> bool {
        self.ready + self.ready_nodes >= (self.wanted + self.wanted_nodes).max(1)
    }
}

fn components() -> List<Component> {
    probe::list().namespace(NAMESPACE).optional()
}

fn workloads() -> [List<Workload>; 3] {
    WORKLOADS.map(|it| probe::list().resource(it).namespace(NAMESPACE))
}

probes! {
    struct Lists() {
        all: Observed<Vec<Component>> = components(),
        workloads: Observed<Vec<Vec<Workload>>> = workloads().convert(Observed::from_iter),
    }
}

pub struct Components {
    pub all: Vec<Component>,
    workloads: Vec<Workload>,
}

impl Components {
    pub fn ask() -> Asks<Observed<Self>> {
        Lists::ask().convert(|lists| match lists.workloads.map(|it| it.concat()) {
            Known(workloads) => lists.all.map(|all| Self { all, workloads }),
            Unknown(problem) => Unknown(problem),
        })
    }

    /// The requests of a goal, for [`Components::of`].
    pub fn on(node: &Node) -> Vec<Request> {
        let mut requests = vec![components().on(node)];
        requests.extend(workloads().map(|it| it.on(node)));
        requests
    }

    pub fn of(case: &Case<'_>) -> GoalResult<Self> {
        let (all, workloads) = (case.objects()?, all_lists(case)?);
        Ok(Self { all, workloads })
    }

    pub fn get(&self, name: &str) -> Option<&Component> {
        self.all.iter().find(|it| it.name == name)
    }

    pub fn workload(&self, name: &str) -> Option<&Workload> {
        self.workloads.iter().find(|it| it.name == name)
    }

    /// Rainbond is installed without its console: a value of the chart switches it off.
    pub fn lacks_console(&self) -> bool {
        self.get(GATEWAY).is_some() && self.get(CONSOLE).is_none()
    }

    /// The console has variables that neither the chart nor Arcus has set. `Some(true)`: they leave its reports on.
    pub fn other_variables(&self) -> Option<bool> {
        let names = &self.get(CONSOLE)?.variables;
        let own = values::NO_REPORTS.map(|(name, _)| name);
        let is_other = |name: &String| name != "DB_TYPE" && !own.contains(&name.as_str());
        let reports = own.iter().any(|own| !names.iter().any(|name| name == own));
        names.iter().any(is_other).then_some(reports)
    }

    /// The names of those that are not ready, if any.
    ///
    /// Rainbond's operator stops counting once a component is ready, so the workload of the same name decides.
    pub fn waiting(&self, config: &Config) -> Option<String> {
        let is_ready = |it: &Component| match self.workload(&it.name) {
            _ if it.name == HUB && config.registry.is_some() => true,
            Some(workload) => workload.runs() && workload.is_current(),
            // Workloads of other components can have other names.
            None => !it.name.starts_with("rbd-") && it.ready >= it.wanted.max(1),
        };
        let waiting = self.all.iter().filter(|it| !is_ready(it));
        let names = Vec::from_iter(waiting.map(|it| it.name.as_str()));
        (!names.is_empty()).then(|| names.join(", "))
    }
}

/// The objects of all requests of a goal that list a `T`.
pub fn all_lists<T: arcus_sdk::objects::Object>(case: &Case<'_>) -> GoalResult<Vec<T>> {
    let mut all = Vec::new();
    for place in 0..case.len() {
        let probe = case.raw(place).map(|(request, _)| &request.probe);
        if matches!(probe, Some(Probe::Objects(it)) if it.fields == T::FIELDS) {
            all.extend(case.list(place)?);
        }
    }
    Ok(all)
}
