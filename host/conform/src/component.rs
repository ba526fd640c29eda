//! Adapts a plugin in the sandbox to the SDK's fake cluster, which answers its probes.

use std::sync::Arc;

use arcus_contract::actions::Desired;
use arcus_contract::checks::{Check, Drill, GoalInput, Observation, Verdict, Verified};
use arcus_contract::facts::{Answer, Request};
use arcus_contract::inputs::{Input, StorageOffer};
use arcus_contract::types::Problem;
use arcus_plan::{placeholders, vet};
use arcus_plugin::{
    Asker, CallError, Failure, LoadError, Options, Plugin, Sandbox, Source, code_of,
};
use arcus_sdk::fake::subject::{Component, ask};
use async_trait::async_trait;
use tokio::runtime::Runtime;

/// A plugin in the sandbox. Its calls run on the current thread, because the fake cluster is bound to one thread.
pub struct Sandboxed {
    pub plugin: Plugin,
    runtime: Runtime,
}

/// A result or the problems reported by the plugin; or an error if the plugin is broken.
pub type CallResult<T> = Result<Result<T, Vec<Problem>>, Box<CallError>>;

impl Sandboxed {
    /// Loads the plugin like the host does.
    ///
    /// # Errors
    /// If it cannot be loaded.
    pub fn load(origin: &str, bytes: &[u8]) -> Result<Self, LoadError> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .event_interval(1)
            .build()
            .expect("the runtime can be created");
        let sandbox = Sandbox::new(Options::new(Arc::new(vet::permit)))?;
        let plugin = runtime.block_on(sandbox.load(Source::Bytes(origin, bytes)))?;
        Ok(Self { plugin, runtime })
    }

    /// The plugin with the permissions that it has in this cluster, as in the host.
    fn resolved(&self, input: &Input) -> Plugin {
        let manifest = self.plugin.manifest();
        let mut manifest = placeholders::resolve(manifest, &input.requirements, &input.lock_nodes);
        arcus_plan::marks::grant(&mut manifest, &input.config);
        self.plugin.with_manifest(manifest)
    }

    /// Calls `lifecycle.plan`.
    pub fn call_plan(&self, asker: impl Asker + 'static, input: &Input) -> CallResult<Desired> {
        self.run(self.resolved(input).plan(asker, input))
    }

    /// Calls `lifecycle.verify`.
    pub fn call_verify(&self, asker: impl Asker + 'static, input: &Input) -> CallResult<Verified> {
        self.run(self.resolved(input).verify(asker, input))
    }

    /// Calls `health.health`.
    pub fn call_health(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> CallResult<Vec<Check>> {
        self.run(self.resolved(input).health(asker, input))
    }

    /// Calls `lifecycle.drills`.
    pub fn call_drills(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> CallResult<Vec<Drill>> {
        self.run(self.resolved(input).drills(asker, input))
    }

    /// Calls `preflight.inspect`.
    pub fn call_inspect(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> CallResult<Vec<Check>> {
        self.run(self.resolved(input).inspect(asker, input))
    }

    /// Calls `disks.offer`.
    pub fn call_disks(&self, input: &Input) -> CallResult<Option<StorageOffer>> {
        self.run(self.plugin.offer_disks(input))
    }

    /// The plugin's offer or requirements, as text to compare, and the permissions that it lacks for them.
    pub fn call_offer(&self, input: &Input) -> CallResult<(String, Vec<vet::Denial>)> {
        use arcus_plan::manifest::Concern;
        let (manifest, nodes) = (self.plugin.manifest(), &input.nodes);
        self.run(async {
            match manifest.concern {
                Concern::Storage => {
                    let offer = self.plugin.offer_storage(input).await?;
                    let disks = self.plugin.offer_disks(input).await?;
                    let mut denials = vet::offers::storage(manifest, nodes, &offer);
                    if let Some(disks) = &disks {
                        denials = denials.and(vet::offers::disks(manifest, nodes, disks));
                    }
                    Ok(checked(&(offer, disks), denials))
                }
                Concern::Network => {
                    let offer = self.plugin.offer_network(input).await?;
                    Ok(checked(&offer, vet::offers::network(manifest, &offer)))
                }
                Concern::Gateway => {
                    let offer = self.plugin.offer_gateway(input).await?;
                    Ok(checked(&offer, vet::offers::gateway(manifest, &offer)))
                }
                Concern::Kubernetes => {
                    let offer = self.plugin.offer_kubernetes(input).await?;
                    let denials = vet::offers::kubernetes(manifest, nodes, &offer);
                    Ok(checked(&offer, denials))
                }
                Concern::Platform
                | Concern::Ingress
                | Concern::Agent
                | Concern::Addons
                | Concern::Machines
                | Concern::Backup => {
                    let requirements = self.plugin.requirements(input).await?;
                    let denials = vet::offers::requirements(manifest, nodes, &requirements);
                    Ok(checked(&requirements, denials))
                }
                Concern::Preflight | Concern::Migration => {
                    Ok::<_, Failure>((String::new(), vec![]))
                }
            }
        })
    }

    /// Runs a call to its end.
    fn run<T>(&self, call: impl Future<Output = Result<T, Failure>>) -> CallResult<T> {
        match self.runtime.block_on(call) {
            Ok(value) => Ok(Ok(value)),
            Err(Failure::Problems(problems)) => Ok(Err(problems)),
            Err(Failure::Call(error)) => Err(error),
        }
    }
}

fn checked(
    offer: &impl std::fmt::Debug,
    denials: Result<(), Vec<vet::Denial>>,
) -> (String, Vec<vet::Denial>) {
    (format!("{offer:?}"), denials.err().unwrap_or_default())
}

/// Panics if the plugin is broken, because the SDK's properties report failures by panicking.
fn or_panic<T>(called: Result<T, Box<CallError>>) -> T {
    called.unwrap_or_else(|error| panic!("{}: {error}", code_of(&*error)))
}

impl Component for Sandboxed {
    fn plan(&self, input: Input) -> Result<Desired, Vec<Problem>> {
        or_panic(self.call_plan(FakeCluster, &input))
    }
    fn evaluate_goals(
        &self,
        input: Input,
        cases: Vec<GoalInput>,
        seen: Vec<Observation>,
    ) -> Vec<Verdict> {
        let verdicts = self.plugin.evaluate_goals(&input, &cases, &seen);
        or_panic(self.runtime.block_on(verdicts))
    }
    fn verify(&self, input: Input) -> Result<Verified, Vec<Problem>> {
        or_panic(self.call_verify(FakeCluster, &input))
    }
    fn drills(&self, input: Input) -> Result<Vec<Drill>, Vec<Problem>> {
        or_panic(self.call_drills(FakeCluster, &input))
    }
}

/// Answers probes from the fake cluster of the current thread.
struct FakeCluster;

#[async_trait]
impl Asker for FakeCluster {
    async fn ask(&self, _: &str, requests: Vec<Request>) -> Vec<Answer> {
        ask(&requests)
    }
}
