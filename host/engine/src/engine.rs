//! The public interface of the crate. Every method passes its work to a layer.

use std::sync::Mutex;
use std::time::Duration;

use arcus_cluster::{Cluster, Diagnostic, File};
use arcus_contract::inputs::{RestoreRequest, SavedBackup};
use arcus_contract::tasks::{TaskOutcome, TaskRequest, VolumeLine};
use arcus_node::Hidden;
use arcus_report::Report;

use crate::cluster::downloads::{self, Internet, MayDownload, Published};
use crate::cluster::lock::Holder;
use crate::cluster::registry_access::{self, RegistryAccess};
use crate::cluster::site::{Setup, Site};
use crate::cluster::support;
use crate::commands::apply::{Apply, ApplyOptions, keep_file};
use crate::commands::backups::backups;
use crate::commands::drill::{DrillOptions, Drills, PowerHook};
use crate::commands::health::health;
use crate::commands::kubeconfig::kubeconfig;
use crate::commands::kubeconfig::named::NamedCredentials;
use crate::commands::maintenance;
use crate::commands::preflight::{preflight, preflight_before_apply};
use crate::commands::reboot::Reboot;
use crate::commands::repair::{Ran, repair};
use crate::commands::report::{redacted_report, report};
use crate::commands::status::{Status, StatusReader};
use crate::commands::stored::check_stored;
use crate::commands::support_bundle;
use crate::commands::verify::{VerifyOptions, verify};
use crate::commands::volumes;
use crate::local::applied;
use crate::model::applied::Applied;
use crate::model::drill::DrillReport;
use crate::model::error::{Error, ErrorDetail};
use crate::model::health::Health;
use crate::model::mode::PlanMode;
use crate::model::preview::PlanPreview;
use crate::model::verified::Verified;
use crate::plan::Planner;
use crate::plan::cached::CachedPlan;
use crate::plan::missing_secrets::missing_secrets;
use crate::plan::prefetch::PrefetchList;
use crate::run::consent::Confirm;

/// An opened cluster.
pub struct Engine {
    site: Site,
    prefetch_list: PrefetchList,
    cached_plan: Mutex<Option<CachedPlan>>,
}

impl Engine {
    /// Reads and checks the cluster file, loads the plugins and collects their offers. Does not connect to any node.
    ///
    /// # Errors
    /// Every error in the file, the plugins and their sections.
    pub async fn open(setup: Setup) -> Result<Self, Error> {
        Site::open(setup).await.map(Self::of)
    }

    pub(crate) fn of(site: Site) -> Self {
        Self {
            site,
            prefetch_list: PrefetchList::default(),
            cached_plan: Mutex::default(),
        }
    }

    pub(crate) fn planner(&self) -> Planner<'_> {
        Planner {
            site: &self.site,
            prefetch_list: &self.prefetch_list,
            is_running: false,
            only_selected: false,
        }
    }

    pub(crate) fn drills(&self) -> Drills<'_> {
        Drills { site: &self.site }
    }

    #[cfg(test)]
    pub(crate) fn site_mut(&mut self) -> &mut Site {
        &mut self.site
    }

    /// The cluster as described in the cluster file.
    pub fn cluster(&self) -> &Cluster {
        &self.site.cluster
    }

    /// The cluster file, to show excerpts of it.
    pub fn file(&self) -> &File {
        &self.site.file
    }

    /// Closes all connections.
    pub async fn close(&self) {
        self.site.fleet.close().await;
    }

    /// Checks that everything in `.arcus` can be read. Commands call this before they use or replace any of it.
    ///
    /// # Errors
    /// One for each file that is newer or damaged.
    pub fn check_stored(&self) -> Result<(), Error> {
        check_stored(&self.site)
    }

    /// Checks whether the machines meet the requirements of all plugins.
    ///
    /// # Errors
    /// If the checks cannot run.
    pub async fn preflight(&self) -> Result<Verified, Error> {
        preflight(&self.site).await
    }

    /// Like [`Engine::preflight`]. None: Arcus has changed all machines before, or there are no checks.
    ///
    /// # Errors
    /// If the checks cannot run.
    pub async fn preflight_before_apply(&self) -> Result<Option<Verified>, Error> {
        let planned = self
            .cached_plan
            .lock()
            .expect("no panic while held")
            .as_mut()
            .and_then(CachedPlan::take_probes);
        preflight_before_apply(&self.site, planned).await
    }

    /// Plans all changes. Changes nothing.
    ///
    /// # Errors
    /// If no plan can be made: a plugin rejects the configuration or the cluster, is broken, or lacks a permission.
    pub async fn plan(&self) -> Result<PlanPreview, Error> {
        self.plan_for(PlanMode::Plan).await
    }

    /// Like [`Engine::plan`], for a plan that is only shown. It does not ask the plugins outside `--only`.
    ///
    /// # Errors
    /// Same as [`Engine::plan`].
    pub async fn plan_to_show(&self) -> Result<PlanPreview, Error> {
        self.planner().plan_to_show().await
    }

    /// Like [`Engine::plan`], for any plan mode.
    ///
    /// # Errors
    /// Same as [`Engine::plan`].
    pub async fn plan_for(&self, mode: PlanMode) -> Result<PlanPreview, Error> {
        self.planner().plan(mode).await
    }

    /// What would stop the apply at the end of a restore: artifacts and secrets that the operator must give, and conflicts.
    ///
    /// # Errors
    /// Same as [`Engine::plan`].
    pub async fn obstacles(&self) -> Result<Vec<ErrorDetail>, Error> {
        let planner = self.planner();
        let evaluated = planner.evaluate_plan(&PlanMode::Plan).await?;
        let mut all = planner.preview(&evaluated, PlanMode::Plan).await.refused;
        all.extend(missing_secrets(&self.site, &evaluated, |it| {
            !it.state.is_over()
        }));
        Ok(all)
    }

    /// The backups that a restore can choose from, the oldest first. `None`: its stage `open` must be applied first.
    ///
    /// # Errors
    /// The backup plugin cannot read them.
    pub async fn backups(
        &self,
        request: &RestoreRequest,
    ) -> Result<Option<Vec<SavedBackup>>, Error> {
        backups(&self.site, request).await
    }

    /// The result of a task whose steps have run. `None`: no plugin has finished it.
    ///
    /// # Errors
    /// A plugin cannot read it.
    pub async fn outcome(&self, request: &TaskRequest) -> Result<Option<TaskOutcome>, Error> {
        volumes::outcome(&self.site, request).await
    }

    /// One piece of the archive of a task: a node, and a file there.
    ///
    /// # Errors
    /// The node does not answer, or lacks the file.
    pub async fn archive_piece(&self, piece: &(String, String)) -> Result<Hidden, Error> {
        volumes::archive_piece(&self.site, piece).await
    }

    /// All PVCs, and then all deleted copies.
    ///
    /// # Errors
    /// Kubernetes or the storage does not answer.
    pub async fn volumes(&self) -> Result<Vec<VolumeLine>, Error> {
        volumes::list(&self.site).await
    }

    /// Like [`Engine::plan`], for a plan that [`Engine::apply`] will run. If nobody else changes the cluster and
    /// `apply` follows within seconds, `apply` reuses this plan.
    ///
    /// # Errors
    /// Same as [`Engine::plan`].
    pub async fn plan_to_apply(&self) -> Result<PlanPreview, Error> {
        let (preview, cached) = self.planner().plan_to_apply().await?;
        *self.cached_plan.lock().expect("no panic while held") = cached;
        Ok(preview)
    }

    /// Applies an approved plan. Takes the lock, plans again (unless the plan is [recent](Engine::plan_to_apply)), and
    /// runs only steps in the approved scope.
    ///
    /// # Errors
    /// What failed, what prevents progress, or who holds the lock. Nothing is rolled back: the next apply continues
    /// from here.
    pub async fn apply(
        &self,
        approved: &PlanPreview,
        options: &ApplyOptions,
    ) -> Result<Applied, Error> {
        self.apply_asking(approved, options, None).await
    }

    /// As [`Engine::apply`]. `confirm` gets the `confirm-steps` whose effect becomes known during the run.
    ///
    /// # Errors
    /// Also those of `confirm`.
    pub async fn apply_asking(
        &self,
        approved: &PlanPreview,
        options: &ApplyOptions,
        confirm: Option<Confirm<'_>>,
    ) -> Result<Applied, Error> {
        let cached = self.cached_plan.lock().expect("no panic while held").take();
        let (site, planner) = (&self.site, self.planner());
        Apply { site, planner }
            .apply(approved, options, confirm, cached)
            .await
    }

    /// Never connects to this node again, because its address now belongs to `successor`.
    pub fn mark_replaced(&self, node: &str, successor: &str) {
        let message = format!("its address now belongs to {successor}");
        let why = arcus_contract::types::Problem::new("node.replaced", message).on(node);
        self.site.fleet.mark_replaced(node, why.retryable());
    }

    /// Stores a copy of the applied cluster file, to find the nodes that the operator deletes from it.
    pub fn keep_file(&self) {
        keep_file(&self.site);
    }

    /// What a bundle for this cluster must have.
    ///
    /// # Errors
    /// If a plugin fails, or asks for what it may not.
    pub async fn downloads(&self) -> Result<arcus_bundle::Needs, Error> {
        crate::cluster::bundle::needs(&self.site.plugins, &self.site.file).await
    }

    /// The authority and login that the cluster file gives the registry on this host.
    pub fn registry_access(&self, host: &str) -> RegistryAccess {
        registry_access::find(&self.site, host)
    }

    /// Limits the downloads of the next plans.
    pub fn allow_downloads(&self, may: MayDownload) {
        self.site.downloads.allow(may);
    }

    /// Downloads an artifact for a bundle. Without an explicit version, it keeps the one of the `earlier` bundle.
    /// None: Arcus does not download this artifact.
    ///
    /// # Errors
    /// If the download fails.
    pub fn published(
        &self,
        name: &str,
        internet: &dyn Internet,
        earlier: Option<&arcus_bundle::Bundle>,
    ) -> Result<Option<Published>, Error> {
        downloads::for_bundle(&self.site, name, internet, earlier)
    }

    /// Deletes that copy after a reset: the machines are new again.
    pub fn forget_file(&self) {
        applied::forget(&self.site.folder, &self.site.cluster);
    }

    /// Whether the cluster stops while this node is off, beside those in maintenance.
    pub fn needs(&self, node: &str) -> bool {
        let away = self.site.fleet.names().filter(|it| self.excuses(it));
        maintenance::stops_without(&self.site, &Vec::from_iter(away.chain([node])))
    }

    /// Whether it is no error that this node was not reached.
    pub fn excuses(&self, node: &str) -> bool {
        self.site.fleet.absences.excuses(node)
    }

    /// The command has what it needs, so the nodes that it has not reached are no error.
    pub async fn do_without_missing(&self) {
        let missing = self.site.fleet.missing().await;
        self.site.fleet.absences.do_without(missing.into_keys());
    }

    /// Probes all nodes, and this one also during its maintenance.
    ///
    /// # Errors
    /// The machine runs, but Arcus cannot log in.
    pub async fn is_on(&self, node: &str) -> Result<bool, Error> {
        maintenance::is_on(&self.site, node).await
    }

    /// Refuses `work`, such as `a reboot`, after probes have shown a maintenance.
    ///
    /// # Errors
    /// With the name of the node.
    pub fn require_all_nodes(&self, work: &str) -> Result<(), Error> {
        self.site.require_all_nodes(work)
    }

    /// Moves the work of this node away, and records its maintenance. `accepted`: the operator's risks, for the journal.
    ///
    /// # Errors
    /// If a check fails, or the work cannot move.
    pub async fn begin_maintenance(&self, node: &str, accepted: Vec<String>) -> Result<(), Error> {
        let (site, planner) = (&self.site, self.planner());
        maintenance::begin(&Reboot { site, planner }, node, accepted).await
    }

    /// Lets the node work again, and waits until the cluster is healthy.
    ///
    /// # Errors
    /// If it does not answer, or does not recover.
    pub async fn end_maintenance(&self, node: &str) -> Result<(), Error> {
        let (site, planner) = (&self.site, self.planner());
        maintenance::end(&Reboot { site, planner }, node).await
    }

    /// Gives `run` the plans of a repair, beginning with `first`, until none has a new step.
    ///
    /// # Errors
    /// Those of `run`, and of a later plan.
    pub async fn repair(
        &self,
        first: PlanPreview,
        run: impl AsyncFnMut(&PlanPreview) -> Result<Ran, Error>,
    ) -> Result<Ran, Error> {
        repair(self.planner(), first, run).await
    }

    /// Restarts these nodes one at a time. `accepted`: the operator's risks, for the journal.
    ///
    /// # Errors
    /// If a check fails before or after a node, or a node does not return.
    pub async fn reboot(
        &self,
        nodes: &[String],
        update: bool,
        accepted: Vec<String>,
    ) -> Result<(), Error> {
        let (site, planner) = (&self.site, self.planner());
        Reboot { site, planner }.run(nodes, update, accepted).await
    }

    /// Runs all checks of all plugins. Repeats pending checks for the time that they ask for.
    ///
    /// # Errors
    /// Only if checks cannot run. A failed check is a result.
    pub async fn verify(&self) -> Result<Verified, Error> {
        self.verify_with(VerifyOptions::default()).await
    }

    /// Like [`Engine::verify`], with options.
    ///
    /// # Errors
    /// Same as [`Engine::verify`].
    pub async fn verify_with(&self, options: VerifyOptions) -> Result<Verified, Error> {
        verify(&self.site, options).await
    }

    /// Runs the quick checks. With a time limit, this engine can probe nothing after that time.
    ///
    /// # Errors
    /// If a node has newer or damaged state. Everything else is a result.
    pub async fn health(&self, limit: Option<Duration>) -> Result<Health, Error> {
        self.site.fleet.hurry();
        if let Some(limit) = limit {
            self.site.fleet.end_within(limit);
        }
        health(&self.site).await
    }

    /// Probes every node, and plans, to find what is left to do.
    ///
    /// # Errors
    /// If a node has newer or damaged state. None for nodes that are down; the result lists them.
    pub async fn status(&self) -> Result<Status, Error> {
        self.site.fleet.hurry();
        self.site.downloads.allow(MayDownload::Nothing);
        let (site, planner) = (&self.site, self.planner());
        StatusReader { site, planner }.status().await
    }

    /// Names and contents of the files for `arcus support-bundle`. `arcus` is the version of Arcus.
    pub async fn support_bundle(&self, arcus: &str) -> Vec<(String, String)> {
        self.site.fleet.hurry();
        self.site.downloads.allow(MayDownload::Nothing);
        support_bundle::collect(&self.site, self.planner(), arcus).await
    }

    /// Warnings about versions in the cluster file that are no longer maintained.
    pub fn unmaintained(&self) -> Vec<Diagnostic> {
        let all = self.site.plugins.instances.iter();
        let warning = |it: support::Ended| {
            let found = (self.site.file).diagnose("config.unmaintained", &it.pointer, it.message);
            found.help(it.help).warning()
        };
        all.filter_map(support::ended).map(warning).collect()
    }

    /// Who holds the lock. Does not take the lock.
    ///
    /// # Errors
    /// If no manager answered.
    pub async fn holder(&self) -> Result<Option<Holder>, Error> {
        self.site.lock().holder().await
    }

    /// Releases the lock of a run that no longer exists.
    ///
    /// # Errors
    /// If another run holds the lock now, or no majority of the managers released it.
    pub async fn unlock(&self, holder: &Holder) -> Result<(), Error> {
        self.site.lock().unlock(holder).await
    }

    /// Runs drills. First restores drills that an earlier run left open.
    ///
    /// # Errors
    /// If the risk was not accepted, a check fails, or another run holds the lock.
    pub async fn drill(&self, options: &DrillOptions) -> Result<DrillReport, Error> {
        self.drills().drill(options).await
    }

    /// Restores drills that an earlier run left open.
    ///
    /// # Errors
    /// If another run holds the lock, or a node cannot be restored.
    pub async fn restore_drills(&self, hook: Option<&PowerHook>) -> Result<Vec<String>, Error> {
        self.drills().restore_drills(hook).await
    }

    /// Like [`Engine::restore_drills`], but takes the lock only if there is an open drill.
    ///
    /// # Errors
    /// Same as [`Engine::restore_drills`].
    pub async fn finish_drills(&self) -> Result<Vec<String>, Error> {
        self.drills().finish_drills().await
    }

    /// The administrator's kubeconfig file, from the first control plane that answers.
    ///
    /// # Errors
    /// If the cluster file or the control planes have no Kubernetes, or no control plane answers.
    pub async fn kubeconfig(&self) -> Result<Hidden, Error> {
        kubeconfig(&self.site).await
    }

    /// The named credentials of Kubernetes, to list, create or revoke them.
    ///
    /// # Errors
    /// If the cluster file has no Kubernetes, or its API does not answer.
    pub async fn named_credentials(&self) -> Result<NamedCredentials<'_>, Error> {
        NamedCredentials::open(&self.site).await
    }

    /// Everything that `arcus report` shows. `arcus` is the version of Arcus.
    pub fn report(&self, arcus: &str) -> Report {
        report(&self.site, arcus)
    }

    /// The report without names and addresses, to show it in public.
    pub fn redacted_report(&self, arcus: &str) -> Report {
        redacted_report(&self.site, arcus)
    }
}
