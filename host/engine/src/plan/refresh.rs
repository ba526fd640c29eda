//! Makes a plan: runs all plugins at once, checks the permissions of every step, and compares the steps with the nodes.

use std::collections::{BTreeMap, BTreeSet};

use arcus_cluster::Concern;
use arcus_contract::actions::{Action, Desired, Step};
use arcus_contract::facts::Answer;
use arcus_contract::files::Piece;
use arcus_plan::sequence::{GraphError, Sequence};
use arcus_plan::status::StepStatus;
use arcus_plan::{status, vet};
use arcus_plugin::{Export, Failure, ProbeBatch, Wanted};
use futures::future::join_all;

use crate::cluster::goals::{distinct_requests, evaluate_goals, goal_requests};
use crate::cluster::observer::{is_nodes_fault, request_contents};
use crate::cluster::on_nodes::refuse_unreadable;
use crate::cluster::prober::ObservedBatch;
use crate::cluster::secrets::store::{Known, NodeFiles, SecretStore};
use crate::cluster::{maintenance, migration, restore};
use crate::local::fetched::kept_files;
use crate::model::error::{Error, ErrorDetail, Kind};
use crate::model::event::Event;
use crate::model::mode::PlanMode;
use crate::plan::Planner;
use crate::plan::away::Away;
use crate::plan::evaluated::{Conflicts, EvaluatedPlan};
use crate::plan::prefetch::is_costly;
use crate::plan::settle::settle;

impl Planner<'_> {
    /// Plans, checks permissions, probes and evaluates goals. An apply plan first sends the probes of the last one.
    /// Then planning a cluster without changes takes one round trip per node.
    ///
    /// If plugins find conflicts on nodes, plans again as if these nodes did not answer.
    pub async fn evaluate_plan(&self, mode: &PlanMode) -> Result<EvaluatedPlan, Error> {
        self.evaluate_in(self.site.prober.batch(), mode).await
    }

    /// Like [`Planner::evaluate_plan`]. Uses the answers that `batch` already has.
    pub(super) async fn evaluate_in(
        &self,
        mut batch: ObservedBatch,
        mode: &PlanMode,
    ) -> Result<EvaluatedPlan, Error> {
        let mut conflicts = Conflicts::default();
        if let PlanMode::Leave(node) | PlanMode::BeforeReboot(node) | PlanMode::AfterReboot(node) =
            mode
        {
            self.site.fleet.absences.admit(node);
        }
        loop {
            let evaluated = self.evaluate(batch, mode, &mut conflicts).await;
            refuse_unreadable(self.site.fleet.missing().await.values())?;
            if let Some(evaluated) = evaluated?
                && !self.download_missing(&evaluated).await?
            {
                return Ok(evaluated);
            }
            batch = self.site.prober.batch_without(conflicts.0.keys());
        }
    }

    /// Sends the probes of the last plan, all at once.
    pub async fn prefetch(&self, probes: &ProbeBatch) {
        let mut known = self.prefetch_list.known(&self.site.folder);
        known.retain(|Wanted { plugin, request }| {
            let plugin = (plugin.as_deref()).and_then(|it| self.site.plugins.by_name(it));
            self.site.cluster.node(&request.node).is_some()
                && !plugin.is_some_and(|it| is_costly(it.manifest(), &request.probe))
        });
        probes.fetch(&known).await;
    }

    /// `None`: there are new conflicts.
    async fn evaluate(
        &self,
        (observer, probes): ObservedBatch,
        mode: &PlanMode,
        conflicts: &mut Conflicts,
    ) -> Result<Option<EvaluatedPlan>, Error> {
        if !self.is_running {
            observer.run_prerequisites_first();
        }
        self.site.emit(Event::Phase { name: "refresh" });
        migration::request_progress(&self.site.cluster, &observer);
        let prefetch = *mode == PlanMode::Plan && !self.only_selected;
        if prefetch {
            self.prefetch(&probes).await;
        }
        for (node, name, kept) in kept_files(&self.site.folder)? {
            self.site.store.keep(&node, &name, kept);
        }
        migration::refuse(&self.site.cluster, mode)?;
        maintenance::refuse(self.site, mode)?;
        let mut plans = self.plans(mode, &probes).await;
        if let (PlanMode::Repair, Ok(plans)) = (mode, &mut plans) {
            self.complete_repair(plans, &probes).await?;
        }
        // If no plugin needed a probe, the files and secrets requested above are not read yet.
        let _ = arcus_plugin::Fetch::fetch(&*observer, Vec::new()).await;
        migration::refuse_unknown(&self.site.cluster, &observer.node_files())?;
        if mode.needs_all_nodes() {
            let work = format!("`arcus {}`", mode.verb());
            self.site.require_all_nodes(&work)?;
        }
        let mut plans = match plans {
            Ok(plans) => plans,
            Err(error) if *mode == PlanMode::Plan && conflicts.add(&error) => return Ok(None),
            Err(mut error) => {
                // An earlier conflict can be the cause of this error.
                let known = std::mem::take(&mut error.troubles);
                error.troubles = conflicts.all().cloned().collect();
                for trouble in known {
                    if !error.troubles.contains(&trouble) {
                        error.troubles.push(trouble);
                    }
                }
                return Err(error);
            }
        };
        self.vet(&plans)?;
        if self.only_selected || matches!(mode, PlanMode::RollBack(_)) {
            // The steps that provide the milestones are not known.
            let steps = plans.iter_mut().flat_map(|desired| &mut desired.steps);
            steps.for_each(|step| step.needs.clear());
        }
        let lost = self.lost_machine(mode).await;
        if let Some(node) = lost {
            for desired in &mut plans {
                desired.steps.retain(|step| !needs_machine(step, node));
            }
        }

        self.site.emit(Event::Phase { name: "plan" });
        let mut secrets: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
        for (instance, desired) in self.site.plugins.instances.iter().zip(&plans) {
            let manifest = instance.plugin.manifest();
            for step in &desired.steps {
                for name in request_contents(&observer, manifest, step) {
                    let entry = secrets.entry((manifest.name.clone(), name.to_owned()));
                    let users = entry.or_default();
                    users.insert(step.node.clone());
                    for node in restore::secret_keepers(self.site, instance) {
                        observer.want_secrets(manifest, &[Piece::Secret(name.into())], node);
                        users.insert(node.clone());
                    }
                }
            }
        }
        // One round trip per node for all steps and goals of all plugins.
        let mut wanted = Vec::new();
        for (instance, desired) in self.site.plugins.instances.iter().zip(&plans) {
            let name = instance.plugin.name();
            let targets = desired
                .steps
                .iter()
                .flat_map(|step| status::requests(name, step));
            let requests = targets.chain(distinct_requests(&desired.steps));
            wanted.extend(requests.map(|request| Wanted::new(name, request)));
        }
        let answers = probes.look(wanted).await.into_iter();
        // If all other probes were prefetched, secrets and node files are not read yet.
        let _ = arcus_plugin::Fetch::fetch(&*observer, Vec::new()).await;
        let node_files = observer.node_files();
        self.refuse_conflicts(&secrets)?;
        // These plans lack the steps of the platform, so the fallbacks of its preparation stay.
        if !matches!(
            mode,
            PlanMode::Rebuild | PlanMode::Restore(_) | PlanMode::Task(_)
        ) {
            let of_plugins = self.site.plugins.instances.iter().zip(&plans);
            self.site
                .store
                .set_fallbacks(of_plugins.flat_map(|(instance, desired)| {
                    let steps = desired.steps.iter();
                    steps.map(move |step| (instance.plugin.name(), step))
                }));
        }

        let (mut asked, mut count) = (Vec::new(), 0);
        let mut unanswered = BTreeMap::new();
        probes.each(|wanted, answer| {
            count += 1;
            if prefetch {
                asked.push(wanted.clone());
            }
            if let Err(problem) = answer
                && is_nodes_fault(problem)
                && !conflicts.0.contains_key(&wanted.request.node)
                && lost != Some(&wanted.request.node)
            {
                unanswered
                    .entry(wanted.request.node.clone())
                    .or_insert_with(|| problem.clone());
            }
        });
        tracing::debug!(round_trips = probes.fetches(), count, "probed");
        if prefetch {
            self.prefetch_list
                .keep(&self.site.folder, asked.into_iter());
        }
        // With many nodes this uses much memory, and `answers` has everything that is needed.
        drop((probes, observer));

        let mut evaluated = self.compare(mode, plans, answers, node_files).await?;
        evaluated.away = Away::of(&mut evaluated.sequence, self.excused(mode).await);
        unanswered.retain(|node, _| !evaluated.away.nodes.contains_key(node));
        let (sequence, mut plugins) = (&mut evaluated.sequence, self.site.plugins.leaving());
        let ordered = match mode {
            PlanMode::Plan | PlanMode::Rebuild | PlanMode::Repair => {
                sequence.goes_first(Concern::Machines.as_str())
            }
            PlanMode::Restore(_) if mode.opens_restore() => {
                sequence.goes_first(Concern::Machines.as_str())
            }
            PlanMode::Leave(_)
            | PlanMode::Reset(_)
            | PlanMode::Restore(_)
            | PlanMode::BeforeReboot(_) => sequence.take_turns(&plugins),
            PlanMode::AfterReboot(_) => {
                plugins.reverse();
                sequence.take_turns(&plugins)
            }
            PlanMode::Prepare
            | PlanMode::RollBack(_)
            | PlanMode::Undelete(..)
            | PlanMode::Task(_)
            | PlanMode::Fence(_)
            | PlanMode::Migrate(_) => Ok(()),
        };
        ordered.map_err(|error| tangled(&error))?;
        Ok(Some(EvaluatedPlan {
            secrets,
            unanswered,
            conflicts: conflicts.clone(),
            ..evaluated
        }))
    }

    /// The node that leaves the cluster or is fenced, if it cannot be reached. The others must continue without it.
    async fn lost_machine<'m>(&self, mode: &'m PlanMode) -> Option<&'m String> {
        let (PlanMode::Leave(node) | PlanMode::Fence(node)) = mode else {
            return None;
        };
        let missing = self.site.fleet.missing().await;
        missing.contains_key(node).then_some(node)
    }

    /// Compares the steps of all plugins with the answers to their probes, which have the same order.
    async fn compare(
        &self,
        mode: &PlanMode,
        plans: Vec<Desired>,
        mut answers: impl Iterator<Item = Answer>,
        node_files: NodeFiles,
    ) -> Result<EvaluatedPlan, Error> {
        let (mut ordered, mut seen, mut instance_of, mut warnings, mut stated) =
            (vec![], vec![], vec![], vec![], vec![]);
        for (index, (instance, desired)) in
            self.site.plugins.instances.iter().zip(plans).enumerate()
        {
            let name = instance.plugin.name().to_owned();
            let mut step_answers = Vec::with_capacity(desired.steps.len());
            for step in &desired.steps {
                let targets: Vec<Answer> = answers
                    .by_ref()
                    .take(status::requests(&name, step).len())
                    .collect();
                step_answers.push(targets);
            }
            let requests = distinct_requests(&desired.steps).into_iter();
            let goals = Vec::from_iter(requests.zip(answers.by_ref()));
            let verdicts =
                evaluate_goals(&self.site.store.redactor(), instance, &desired.steps, goals)
                    .await?;
            let contents = self
                .site
                .store
                .contents(instance.plugin.manifest(), &node_files);
            let mut steps = Vec::with_capacity(desired.steps.len());
            for (number, (step, targets)) in desired.steps.iter().zip(step_answers).enumerate() {
                let verdict = verdicts.get(&number);
                let mut standing = status::step_status(
                    &name,
                    step,
                    &targets,
                    verdict.map(|(verdict, _)| verdict),
                    &contents,
                );
                if let (StepStatus::OutOfSync(_), Some((_, Some(problem)))) = (&standing, verdict) {
                    standing = StepStatus::Unknown(problem.clone());
                }
                let given_up = self.site.given_up.lock().expect("no panic while held");
                steps.push((step.clone(), given_up.status(&name, step, standing)));
                seen.push(targets);
                instance_of.push(index);
            }
            warnings.extend(
                desired
                    .warnings
                    .into_iter()
                    .map(|warning| (name.clone(), warning)),
            );
            stated.push((name.clone(), desired.steps));
            ordered.push((name, steps));
        }
        if *mode == PlanMode::Plan && !self.is_running {
            let is_routine = |plugin: &str, step: &Step| self.is_routine(plugin, step);
            settle(&mut ordered, is_routine, |steps| self.verdicts(steps)).await?;
        }
        let sequence = Sequence::new(ordered).map_err(|error| tangled(&error))?;
        Ok(EvaluatedPlan {
            sequence,
            seen,
            instance_of,
            stated,
            warnings,
            node_files,
            secrets: BTreeMap::new(),
            unanswered: BTreeMap::new(),
            conflicts: Conflicts::default(),
            away: Away::default(),
        })
    }

    async fn plans(&self, mode: &PlanMode, probes: &ProbeBatch) -> Result<Vec<Desired>, Error> {
        let calls = self.site.plugins.instances.iter().map(|instance| {
            let (plugin, input, handle) = (&instance.plugin, &instance.input, probes.handle());
            async move {
                match mode {
                    PlanMode::Migrate(way) => {
                        migration::plan(&self.site.cluster, instance, *way, handle).await
                    }
                    PlanMode::Plan if self.skips(plugin.name()) => Ok(Desired::default()),
                    PlanMode::Plan => plugin.plan(handle, input).await,
                    PlanMode::Repair => plugin.repair(handle, input).await,
                    PlanMode::RollBack(failed) => match failed.contains(plugin.name()) {
                        true => plugin.roll_back(handle, input).await,
                        false => Ok(Desired::default()),
                    },
                    PlanMode::Restore(_)
                        if mode.opens_restore()
                            && plugin.manifest().concern == Concern::Machines =>
                    {
                        plugin.plan(handle, input).await
                    }
                    PlanMode::Restore(request) => plugin.restore(handle, input, request).await,
                    PlanMode::Undelete(request, copy) => {
                        plugin.undelete(handle, input, request, copy).await
                    }
                    PlanMode::Task(request) => plugin.task(handle, input, request).await,
                    PlanMode::Prepare => match restore::is_prepared(plugin.manifest().concern) {
                        true => plugin.plan(handle, input).await.map(restore::preparation),
                        false => Ok(Desired::default()),
                    },
                    PlanMode::Rebuild => {
                        match restore::REBUILT.contains(&plugin.manifest().concern) {
                            true => plugin.plan(handle, input).await,
                            false => Ok(Desired::default()),
                        }
                    }
                    PlanMode::Leave(node) => plugin.remove_node(handle, input, node).await,
                    PlanMode::Fence(node) => plugin.fence_node(handle, input, node).await,
                    PlanMode::Reset(delete_data) => plugin.reset(handle, input, *delete_data).await,
                    PlanMode::BeforeReboot(node) => {
                        plugin
                            .for_node(Export::BeforeReboot, handle, input, node)
                            .await
                    }
                    PlanMode::AfterReboot(node) => {
                        plugin
                            .for_node(Export::AfterReboot, handle, input, node)
                            .await
                    }
                }
            }
        });
        let mut plans = Vec::new();
        let mut error = Error::many(Kind::Input, vec![]);
        for (instance, result) in self
            .site
            .plugins
            .instances
            .iter()
            .zip(join_all(calls).await)
        {
            match result {
                Ok(desired) => plans.push(desired),
                // It changes nothing now, so its problems must not stop the others.
                Err(Failure::Problems(warnings))
                    if !self.site.scope.is_selected(instance.plugin.name()) =>
                {
                    plans.push(Desired {
                        steps: vec![],
                        warnings,
                    });
                }
                Err(failure) => self.site.blame(instance, failure, &mut error),
            }
        }
        error.into_result().map(|()| plans)
    }

    fn vet(&self, plans: &[Desired]) -> Result<(), Error> {
        let nodes = self.site.nodes();
        let (mut troubles, mut denied) = (Vec::new(), false);
        for (instance, desired) in self.site.plugins.instances.iter().zip(plans) {
            for denial in vet::plan(instance.plugin.manifest(), &nodes, desired)
                .err()
                .into_iter()
                .flatten()
            {
                denied |= denial.permission.is_some();
                let node = desired
                    .steps
                    .iter()
                    .find(|step| step.id == denial.step)
                    .map(|step| step.node.clone());
                let mut trouble = ErrorDetail {
                    node,
                    ..ErrorDetail::from(denial)
                };
                trouble.message = format!(
                    "{} (in the plan returned by its function `{}`)",
                    trouble.message,
                    Export::Plan
                );
                troubles.push(trouble);
            }
        }
        let kind = if denied { Kind::Denied } else { Kind::Step };
        Error::many(kind, troubles).into_result()
    }

    fn refuse_conflicts(
        &self,
        secrets: &BTreeMap<(String, String), BTreeSet<String>>,
    ) -> Result<(), Error> {
        for (plugin, name) in secrets.keys() {
            let key = SecretStore::key(plugin, name);
            if let Known::Conflict(groups) = self.site.store.known(&key) {
                let message = format!(
                    "the copies of the secret `{name}` of {plugin} differ, and the newest is unknown: one value is on {}",
                    groups.join("; another on ")
                );
                return Err(Error::new(Kind::Input, "secret.conflict", message).help(format!(
                    "on each node with a wrong copy, move /var/lib/arcus/*/secrets/{key} to a safe place; then `arcus apply` copies the right one",
                )));
            }
        }
        Ok(())
    }
}

fn tangled(error: &GraphError) -> Error {
    Error::new(Kind::Step, "plan.tangled", error.to_string())
        .help("this is a bug in a plugin, or a plugin is missing in the cluster file; with `--only`, another plugin may be unable to plan: run the command without it")
}

/// Whether a step can only end if this machine answers.
fn needs_machine(step: &Step, node: &str) -> bool {
    match step.action {
        Action::Wait => goal_requests(step).any(|request| request.node == node),
        _ => step.node == node,
    }
}
