//! Adapts a plugin in the sandbox to the SDK's fake cluster, which answers its probes.

use std::cell::RefCell;
use std::sync::Arc;

use arcus_contract::actions::Desired;
use arcus_contract::checks::{Check, Drill, GoalInput, Observation, Verdict, Verified};
use arcus_contract::facts::{Answer, Request};
use arcus_contract::inputs::{Input, StorageOffer};
use arcus_contract::types::Problem;
use arcus_plan::{placeholders, vet};
use arcus_plugin::{
    Asker, CallError, Export, Failure, LoadError, Options, Plugin, Sandbox, Source, code_of,
};
use arcus_sdk::fake::subject::{Component, ask};
use async_trait::async_trait;
use tokio::runtime::Runtime;

use crate::functions::{self, Said};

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

    /// Calls each function that the plugin exports and that `is_wanted` takes.
    pub fn call_all(
        &self,
        asker: impl Asker + Copy + 'static,
        input: &Input,
        is_wanted: fn(Export) -> bool,
    ) -> Vec<(Export, CallResult<Said>)> {
        let (plugin, mut all) = (self.resolved(input), Vec::new());
        for export in Export::ALL
            .into_iter()
            .filter(|it| plugin.exports(*it) && is_wanted(*it))
        {
            let answers = self
                .runtime
                .block_on(functions::call(&plugin, export, asker, input));
            all.extend(
                answers
                    .into_iter()
                    .map(|it| (export, self.run(async { it }))),
            );
        }
        all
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
#[derive(Clone, Copy)]
pub struct FakeCluster;

thread_local! {
    /// The probes that the fake cluster has answered, while a trial collects them.
    pub static PROBES: RefCell<Option<Vec<(Request, Answer)>>> = const { RefCell::new(None) };
}

#[async_trait]
impl Asker for FakeCluster {
    async fn ask(&self, _: &str, requests: Vec<Request>) -> Vec<Answer> {
        let answers = ask(&requests);
        PROBES.with_borrow_mut(|all| {
            if let Some(all) = all {
                all.extend(requests.into_iter().zip(answers.clone()));
            }
        });
        answers
    }
}
