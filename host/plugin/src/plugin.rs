//! A loaded plugin, and calls of its functions.

use std::{
    collections::HashMap,
    fmt,
    sync::{Arc, LazyLock},
};

use arcus_component::{ComponentError, Inspection};
use arcus_contract::tasks::{TaskOutcome, TaskRequest, VolumeLine};
use arcus_contract::{
    actions::Desired,
    checks::{Check, Drill, GoalInput, Observation, Verdict, Verified},
    inputs::{
        DownloadSet, FenceOffer, GatewayOffer, Input, KubernetesOffer, NetworkOffer, Opening,
        OutsideOffer, RequirementSet, RestoreRequest, SavedBackup, StorageOffer,
    },
    types::Problem,
};
use arcus_plan::manifest::Manifest;
use wasmtime::{
    Store,
    component::{ComponentExportIndex, ComponentNamedList, InstancePre, Lift, Lower},
};

use crate::{
    ask::Asker,
    export::Export,
    failure::{CallError, Failure, Kind, Stop},
    guest::{self, Guest},
    runtime::Runtime,
};

/// A plugin that was read, checked and compiled. Cheap to clone; calls can run in parallel.
#[derive(Clone)]
pub struct Plugin {
    loaded: Arc<Loaded>,
    manifest: Arc<Manifest>,
}

/// What all clones of a plugin share.
pub(crate) struct Loaded {
    pub runtime: Arc<Runtime>,
    pub inspection: Inspection,
    pub code: LazyLock<Result<Code, ComponentError>, Link>,
}

type Link = Box<dyn FnOnce() -> Result<Code, ComponentError> + Send>;

/// Machine code that is linked with the host's functions.
pub(crate) struct Code {
    pub cached: bool,
    pub pre: InstancePre<Guest>,
    pub exports: HashMap<Export, ComponentExportIndex>,
}

impl fmt::Debug for Plugin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Plugin")
            .field("name", &self.name())
            .field("digest", &self.digest())
            .finish_non_exhaustive()
    }
}

/// Result of a function of the contract, as wasmtime returns it.
type Given<T> = (Result<T, Vec<Problem>>,);

impl Plugin {
    pub(crate) fn new(loaded: Loaded) -> Self {
        Self {
            manifest: Arc::new(loaded.inspection.manifest.clone()),
            loaded: Arc::new(loaded),
        }
    }

    /// The same plugin with these permissions: those of its manifest, with all placeholders replaced.
    pub fn with_manifest(&self, manifest: Manifest) -> Self {
        Self {
            loaded: Arc::clone(&self.loaded),
            manifest: Arc::new(manifest),
        }
    }

    /// Whether the plugin has this function.
    pub fn exports(&self, export: Export) -> bool {
        match &*self.loaded.code {
            Ok(code) => code.exports.contains_key(&export),
            // The call reports the error.
            Err(_) => true,
        }
    }

    /// Name in the manifest, for example `storage-glusterfs`.
    pub fn name(&self) -> &str {
        &self.manifest.name
    }

    /// Name, settings and permissions.
    pub fn manifest(&self) -> &Arc<Manifest> {
        &self.manifest
    }

    /// SHA-256 of its file, lower-case hex.
    pub fn digest(&self) -> &str {
        &self.loaded.inspection.digest
    }

    /// What its file contains: the manifest as written, imports and exports.
    pub fn inspection(&self) -> &Inspection {
        &self.loaded.inspection
    }

    /// Whether its machine code came from the cache.
    pub fn is_cached(&self) -> bool {
        self.loaded.code.as_ref().is_ok_and(|code| code.cached)
    }

    /// What the plugin needs from machines and other plugins. Nothing if it has no such function; the same for
    /// [`Plugin::check_offers`], [`Plugin::pending`], [`Plugin::repair`], [`Plugin::remove_node`] and [`Plugin::drills`].
    ///
    /// # Errors
    /// What the plugin reports, or that the call failed. The same for all functions below.
    pub async fn requirements(&self, input: &Input) -> Result<RequirementSet, Failure> {
        if !self.exports(Export::Requirements) {
            return Ok(RequirementSet::default());
        }
        self.call_offline(Export::Requirements, input).await
    }

    /// Reports offers of other plugins that this plugin cannot use.
    pub async fn check_offers(&self, input: &Input) -> Result<(), Failure> {
        if !self.exports(Export::CheckOffers) {
            return Ok(());
        }
        let (problems,): (Vec<Problem>,) = self.call(Export::CheckOffers, None, (input,)).await?;
        if problems.is_empty() {
            Ok(())
        } else {
            Err(Failure::Problems(problems))
        }
    }

    /// Storage plugins: how a node mounts the shared directory.
    pub async fn offer_storage(&self, input: &Input) -> Result<StorageOffer, Failure> {
        self.call_offline(Export::OfferStorage, input).await
    }

    /// Storage plugins: how the storage shuts a node out, if it can.
    pub async fn offer_fence(&self, input: &Input) -> Result<Option<FenceOffer>, Failure> {
        if !self.exports(Export::OfferFence) {
            return Ok(None);
        }
        self.call_offline(Export::OfferFence, input).await
    }

    /// `outside-fence.offer`. None if the plugin does not export it.
    pub async fn offer_outside_fence(
        &self,
        input: &Input,
    ) -> Result<Option<OutsideOffer>, Failure> {
        if !self.exports(Export::OfferOutsideFence) {
            return Ok(None);
        }
        self.call_offline(Export::OfferOutsideFence, input).await
    }

    /// Storage plugins: how a node mounts the file system for disks, if there is one.
    pub async fn offer_disks(&self, input: &Input) -> Result<Option<StorageOffer>, Failure> {
        if !self.exports(Export::OfferDisks) {
            return Ok(None);
        }
        self.call_offline(Export::OfferDisks, input).await
    }

    /// Network plugins: kind and address range.
    pub async fn offer_network(&self, input: &Input) -> Result<NetworkOffer, Failure> {
        self.call_offline(Export::OfferNetwork, input).await
    }

    /// Gateway plugins: the virtual address.
    pub async fn offer_gateway(&self, input: &Input) -> Result<GatewayOffer, Failure> {
        self.call_offline(Export::OfferGateway, input).await
    }

    /// Kubernetes plugins: the cluster's API and address ranges.
    pub async fn offer_kubernetes(&self, input: &Input) -> Result<KubernetesOffer, Failure> {
        self.call_offline(Export::OfferKubernetes, input).await
    }

    /// The desired state.
    pub async fn plan(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> Result<Desired, Failure> {
        self.desired(Export::Plan, asker, input).await
    }

    /// Unfinished work.
    pub async fn pending(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> Result<Vec<Problem>, Failure> {
        if !self.exports(Export::Pending) {
            return Ok(Vec::new());
        }
        self.call_online(Export::Pending, asker, input).await
    }

    /// Steps that take back a change that has failed.
    pub async fn roll_back(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> Result<Desired, Failure> {
        if !self.exports(Export::RollBack) {
            return Ok(Desired::default());
        }
        self.desired(Export::RollBack, asker, input).await
    }

    /// Steps of `arcus repair`.
    pub async fn repair(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> Result<Desired, Failure> {
        if !self.exports(Export::Repair) {
            return Ok(Desired::default());
        }
        self.desired(Export::Repair, asker, input).await
    }

    /// Steps that remove a node from the cluster.
    pub async fn remove_node(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
        node: &str,
    ) -> Result<Desired, Failure> {
        self.for_node(Export::RemoveNode, asker, input, node).await
    }

    /// Steps that release the work of a node that is off.
    pub async fn fence_node(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
        node: &str,
    ) -> Result<Desired, Failure> {
        self.for_node(Export::FenceNode, asker, input, node).await
    }

    /// What must pass the firewalls of the nodes.
    pub async fn openings(&self, input: &Input) -> Result<Vec<Opening>, Failure> {
        if !self.exports(Export::Openings) {
            return Ok(Vec::new());
        }
        self.call_offline(Export::Openings, input).await
    }

    /// Steps that remove what the plugin's programs have created.
    pub async fn reset(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
        delete_data: bool,
    ) -> Result<Desired, Failure> {
        if !self.exports(Export::Reset) {
            return Ok(Desired::default());
        }
        let (given,): Given<Desired> = self
            .call(Export::Reset, Some(Arc::new(asker)), (input, delete_data))
            .await?;
        self.at_most(Export::Reset, self.settle(Export::Reset, given)?)
    }

    /// What a bundle needs besides the packages of the manifest.
    pub async fn downloads(&self, input: &Input) -> Result<DownloadSet, Failure> {
        if !self.exports(Export::Downloads) {
            return Ok(DownloadSet::default());
        }
        self.call_offline(Export::Downloads, input).await
    }

    /// The steps of one stage of a restore.
    pub async fn restore(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
        request: &RestoreRequest,
    ) -> Result<Desired, Failure> {
        if !self.exports(Export::Restore) {
            return Ok(Desired::default());
        }
        let (given,): Given<Desired> = self
            .call(Export::Restore, Some(Arc::new(asker)), (input, request))
            .await?;
        self.at_most(Export::Restore, self.settle(Export::Restore, given)?)
    }

    /// The steps that give a claim the files of a deleted volume.
    pub async fn undelete(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
        request: &RestoreRequest,
        copy: &Option<String>,
    ) -> Result<Desired, Failure> {
        if !self.exports(Export::Undelete) {
            return Ok(Desired::default());
        }
        let (given,): Given<Desired> = self
            .call(
                Export::Undelete,
                Some(Arc::new(asker)),
                (input, request, copy),
            )
            .await?;
        self.at_most(Export::Undelete, self.settle(Export::Undelete, given)?)
    }

    /// The backups that a restore can choose from. `None`: the stage `open` must run first.
    pub async fn backups(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
        request: &RestoreRequest,
    ) -> Result<Option<Vec<SavedBackup>>, Failure> {
        if !self.exports(Export::Backups) {
            return Ok(Some(Vec::new()));
        }
        let asker = Arc::new(asker);
        let (given,): Given<Option<Vec<SavedBackup>>> = self
            .call(Export::Backups, Some(asker), (input, request))
            .await?;
        self.settle(Export::Backups, given)
    }

    /// The steps of a task with volumes or backups.
    pub async fn task(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
        request: &TaskRequest,
    ) -> Result<Desired, Failure> {
        if !self.exports(Export::Task) {
            return Ok(Desired::default());
        }
        let (given,): Given<Desired> = self
            .call(Export::Task, Some(Arc::new(asker)), (input, request))
            .await?;
        self.at_most(Export::Task, self.settle(Export::Task, given)?)
    }

    /// The result of a task, if this plugin has finished it.
    pub async fn outcome(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
        request: &TaskRequest,
    ) -> Result<Option<TaskOutcome>, Failure> {
        if !self.exports(Export::Outcome) {
            return Ok(None);
        }
        let (given,): Given<Option<TaskOutcome>> = self
            .call(Export::Outcome, Some(Arc::new(asker)), (input, request))
            .await?;
        self.settle(Export::Outcome, given)
    }

    /// What it knows about the PVCs.
    pub async fn volumes(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> Result<Vec<VolumeLine>, Failure> {
        if !self.exports(Export::Volumes) {
            return Ok(Vec::new());
        }
        self.call_online(Export::Volumes, asker, input).await
    }

    /// The steps of a function that concerns one node. None if the plugin does not export it.
    pub async fn for_node(
        &self,
        export: Export,
        asker: impl Asker + 'static,
        input: &Input,
        node: &str,
    ) -> Result<Desired, Failure> {
        if !self.exports(export) {
            return Ok(Desired::default());
        }
        let (given,): Given<Desired> = self
            .call(export, Some(Arc::new(asker)), (input, node))
            .await?;
        let desired = self.settle(export, given)?;
        self.at_most(export, desired)
    }

    /// Migration plugins: steps back to the old storage.
    pub async fn rollback(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> Result<Desired, Failure> {
        self.desired(Export::MigrateBack, asker, input).await
    }

    /// Migration plugins: steps that remove the old storage.
    pub async fn confirm(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> Result<Desired, Failure> {
        self.desired(Export::Confirm, asker, input).await
    }

    /// Evaluates goals. Returns one verdict per goal.
    pub async fn evaluate_goals(
        &self,
        input: &Input,
        cases: &[GoalInput],
        seen: &[Observation],
    ) -> Result<Vec<Verdict>, Box<CallError>> {
        let (verdicts,): (Vec<Verdict>,) = self
            .call(Export::EvaluateGoals, None, (input, cases, seen))
            .await?;
        if verdicts.len() != cases.len() {
            let message = format!(
                "returned {} verdicts for {} goals",
                verdicts.len(),
                cases.len()
            );
            return Err(self.failed(Export::EvaluateGoals, Kind::Output, message));
        }
        Ok(verdicts)
    }

    /// Checks the cluster.
    pub async fn verify(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> Result<Verified, Failure> {
        self.call_online(Export::Verify, asker, input).await
    }

    /// The quick checks. None if the plugin has no such function.
    pub async fn health(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> Result<Vec<Check>, Failure> {
        if !self.exports(Export::Health) {
            return Ok(Vec::new());
        }
        self.call_online(Export::Health, asker, input).await
    }

    /// Faults that `arcus drill` can inject.
    pub async fn drills(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> Result<Vec<Drill>, Failure> {
        if !self.exports(Export::Drills) {
            return Ok(Vec::new());
        }
        self.call_online(Export::Drills, asker, input).await
    }

    /// Checks machines before the first apply.
    pub async fn inspect(
        &self,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> Result<Vec<Check>, Failure> {
        self.call_online(Export::Inspect, asker, input).await
    }

    async fn desired(
        &self,
        export: Export,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> Result<Desired, Failure> {
        let desired: Desired = self.call_online(export, asker, input).await?;
        self.at_most(export, desired)
    }

    fn at_most(&self, export: Export, desired: Desired) -> Result<Desired, Failure> {
        let limit = self.loaded.runtime.options.limits.steps;
        if desired.steps.len() > limit {
            let message = format!(
                "its plan has {} steps, of {limit} at most",
                desired.steps.len()
            );
            return Err(self.failed(export, Kind::Output, message).into());
        }
        Ok(desired)
    }

    async fn call_offline<T>(&self, export: Export, input: &Input) -> Result<T, Failure>
    where
        Given<T>: ComponentNamedList + Lift + Send + Sync + 'static,
    {
        let (given,): Given<T> = self.call(export, None, (input,)).await?;
        self.settle(export, given)
    }

    async fn call_online<T>(
        &self,
        export: Export,
        asker: impl Asker + 'static,
        input: &Input,
    ) -> Result<T, Failure>
    where
        Given<T>: ComponentNamedList + Lift + Send + Sync + 'static,
    {
        let (given,): Given<T> = self.call(export, Some(Arc::new(asker)), (input,)).await?;
        self.settle(export, given)
    }

    /// Refuses an error without problems, because it would look like success.
    fn settle<T>(&self, export: Export, given: Result<T, Vec<Problem>>) -> Result<T, Failure> {
        match given {
            Ok(value) => Ok(value),
            Err(problems) if problems.is_empty() => {
                let message = "reported an error without a problem";
                Err(self.failed(export, Kind::Output, message).into())
            }
            Err(problems) => Err(Failure::Problems(problems)),
        }
    }

    fn failed(&self, export: Export, kind: Kind, message: impl Into<String>) -> Box<CallError> {
        Box::new(CallError {
            plugin: self.name().to_owned(),
            export,
            kind,
            message: message.into(),
            panic: None,
            backtrace: Vec::new(),
        })
    }

    /// Runs a function in a new instance. Dropping the future ends the call.
    async fn call<P, R>(
        &self,
        export: Export,
        asker: Option<Arc<dyn Asker>>,
        params: P,
    ) -> Result<R, Box<CallError>>
    where
        P: ComponentNamedList + Lower + Send + Sync,
        R: ComponentNamedList + Lift + Send + Sync + 'static,
    {
        let loaded = &*self.loaded;
        let options = &loaded.runtime.options;
        let code = loaded.code.as_ref().map_err(|error| {
            let error = wasmtime::Error::msg(error.to_string());
            CallError::from_wasmtime(self.name(), export, &error, None)
        })?;
        let Some(index) = code.exports.get(&export) else {
            let message = "the plugin does not export this function";
            return Err(self.failed(export, Kind::Missing, message));
        };
        let limits = &options.limits;
        let guest = Guest::new(export, Arc::clone(&self.manifest), asker, options);
        let meter = guest.meter.clone();
        let mut store = Store::new(&loaded.runtime.engine, guest);
        store.limiter(|guest| guest);
        store.set_epoch_deadline(1);
        store.epoch_deadline_callback(guest::tick);
        store.set_hostcall_fuel(limits.transfer);
        let run = async {
            meter.start();
            let instance = code.pre.instantiate_async(&mut store).await?;
            let function = instance.get_typed_func::<P, R>(&mut store, index)?;
            function.call_async(&mut store, params).await
        };
        let ended = match tokio::time::timeout(limits.wall, run).await {
            Ok(ended) => ended,
            Err(_) => Err(Stop::Wall(limits.wall).into()),
        };
        let guest = store.data_mut();
        guest.finish();
        let panic = guest.panic.take();
        ended
            .map_err(|error| Box::new(CallError::from_wasmtime(self.name(), export, &error, panic)))
    }
}
