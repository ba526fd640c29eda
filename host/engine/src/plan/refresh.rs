//! Makes a plan: runs all plugins at once, checks the permissions of every step, and compares the steps with the nodes.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use arcus_contract::actions::{Action, Desired, Step};
use arcus_contract::checks::{GoalInput, Observation, Verdict};
use arcus_contract::facts::{Answer, Request};
use arcus_contract::types::Problem;
use arcus_plan::manifest::Manifest;
use arcus_plan::sequence::{GraphError, Sequence};
use arcus_plan::status::{self, StepStatus};
use arcus_plan::vet;
use arcus_plugin::{Export, Failure, Plugin, ProbeBatch, Wanted};
use futures::future::join_all;

use crate::engine::Engine;
use crate::error::{ErrorDetail, Fault, Kind};
use crate::event::Event;
use crate::migrate;
use crate::observer::Observer;
use crate::plan::evaluated::{Conflicts, EvaluatedPlan};
use crate::plan::mode::PlanMode;
use crate::plugins::{PluginInstance, broken, place};
use crate::secrets::redact::Redactor;
use crate::secrets::store::{Known, NodeFiles, SecretStore};

impl Engine {
    pub(crate) fn probe_batch(&self) -> (Arc<Observer>, ProbeBatch) {
        self.probe_batch_without(&Conflicts::default())
    }

    fn probe_batch_without(&self, conflicts: &Conflicts) -> (Arc<Observer>, ProbeBatch) {
        let observer = Observer::new(
            self.fleet.clone(),
            self.store.clone(),
            self.vrrp_cache.clone(),
            self.plugins.manifests(),
        );
        let observer = Arc::new(observer.without(conflicts.0.keys()));
        (observer.clone(), ProbeBatch::new(observer))
    }

    /// Plans, checks permissions, probes and evaluates goals. With `prefetch`, first sends the probes of the last plan.
    /// Then planning a cluster without changes takes one round trip per node.
    ///
    /// If plugins find conflicts on nodes, plans again as if these nodes did not answer.
    pub(crate) async fn evaluate_plan(
        &self,
        mode: &PlanMode,
        prefetch: bool,
    ) -> Result<EvaluatedPlan, Fault> {
        let mut conflicts = Conflicts::default();
        loop {
            let evaluated = self.evaluate(mode, prefetch, &mut conflicts).await;
            crate::state::on_nodes::refuse_unreadable(self.fleet.missing().await.values())?;
            if let Some(evaluated) = evaluated? {
                return Ok(evaluated);
            }
        }
    }

    /// `None`: there are new conflicts.
    async fn evaluate(
        &self,
        mode: &PlanMode,
        prefetch: bool,
        conflicts: &mut Conflicts,
    ) -> Result<Option<EvaluatedPlan>, Fault> {
        let (observer, probes) = self.probe_batch_without(conflicts);
        self.emit(Event::Phase { name: "refresh" });
        migrate::request_progress(self, &observer);
        if prefetch {
            let known = self.prefetch_list.known(&self.folder);
            let of_cluster = |wanted: &Wanted| self.cluster.node(&wanted.request.node).is_some();
            let known: Vec<Wanted> = known.into_iter().filter(of_cluster).collect();
            probes.fetch(&known).await;
        }
        crate::state::fetched::load_index(&self.folder, &self.store)?;
        migrate::refuse(self, mode)?;
        let plans = self.plans(mode, &probes).await;
        // If no plugin needed a probe, the files and secrets requested above are not read yet.
        let _ = arcus_plugin::Fetch::fetch(&*observer, Vec::new()).await;
        migrate::refuse_unknown(self, &observer.node_files())?;
        let mut plans = match plans {
            Ok(plans) => plans,
            Err(fault) if *mode == PlanMode::Plan && conflicts.add(&fault) => return Ok(None),
            Err(mut fault) => {
                // An earlier conflict can be the cause of this error.
                let known = std::mem::take(&mut fault.troubles);
                fault.troubles = conflicts.all().cloned().collect();
                for trouble in known {
                    if !fault.troubles.contains(&trouble) {
                        fault.troubles.push(trouble);
                    }
                }
                return Err(fault);
            }
        };
        self.vet(&plans)?;
        let lost = self.lost_machine(mode).await;
        if let Some(node) = lost {
            for desired in &mut plans {
                desired.steps.retain(|step| !needs_machine(step, node));
            }
        }

        self.emit(Event::Phase { name: "plan" });
        let mut secrets: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
        for (instance, desired) in self.plugins.instances.iter().zip(&plans) {
            let manifest = instance.plugin.manifest();
            for step in &desired.steps {
                for name in request_contents(&observer, manifest, step) {
                    let entry = secrets.entry((manifest.name.clone(), name.to_owned()));
                    entry.or_default().insert(step.node.clone());
                }
            }
        }
        // One round trip per node for all steps and goals of all plugins.
        let mut wanted = Vec::new();
        for (instance, desired) in self.plugins.instances.iter().zip(&plans) {
            for step in &desired.steps {
                let requests = status::requests(instance.plugin.name(), step)
                    .into_iter()
                    .chain(goal_requests(step));
                wanted.extend(requests.map(|request| Wanted::new(instance.plugin.name(), request)));
            }
        }
        let answers = probes.look(wanted).await.into_iter();
        // If all other probes were prefetched, secrets and node files are not read yet.
        let _ = arcus_plugin::Fetch::fetch(&*observer, Vec::new()).await;
        let node_files = observer.node_files();
        self.refuse_conflicts(&secrets)?;
        let of_plugins = self.plugins.instances.iter().zip(&plans);
        self.store
            .set_fallbacks(of_plugins.flat_map(|(instance, desired)| {
                let steps = desired.steps.iter();
                steps.map(move |step| (instance.plugin.name(), step))
            }));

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
            self.prefetch_list.keep(&self.folder, asked.into_iter());
        }
        // With many nodes this uses much memory, and `answers` has everything that is needed.
        drop((probes, observer));

        let mut evaluated = self.compare(plans, answers, node_files).await?;
        if let PlanMode::Leave(_) = mode {
            let taken = evaluated.sequence.take_turns(&self.plugins.leaving());
            taken.map_err(|error| tangled(&error))?;
        }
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
        let missing = self.fleet.missing().await;
        missing.contains_key(node).then_some(node)
    }

    /// Compares the steps of all plugins with the answers to their probes, which have the same order.
    async fn compare(
        &self,
        plans: Vec<Desired>,
        mut answers: impl Iterator<Item = Answer>,
        node_files: NodeFiles,
    ) -> Result<EvaluatedPlan, Fault> {
        let (mut ordered, mut seen, mut instance_of, mut warnings, mut stated) =
            (vec![], vec![], vec![], vec![], vec![]);
        for (index, (instance, desired)) in self.plugins.instances.iter().zip(plans).enumerate() {
            let name = instance.plugin.name().to_owned();
            let mut step_answers = Vec::with_capacity(desired.steps.len());
            let mut goals = Vec::new();
            for (number, step) in desired.steps.iter().enumerate() {
                let targets: Vec<Answer> = answers
                    .by_ref()
                    .take(status::requests(&name, step).len())
                    .collect();
                let goal: Vec<(Request, Answer)> =
                    goal_requests(step).zip(answers.by_ref()).collect();
                if step.goal.is_some() {
                    goals.push((number, goal));
                }
                step_answers.push(targets);
            }
            let verdicts =
                evaluate_goals(&self.store.redactor(), instance, &desired.steps, goals).await?;
            let contents = self.store.contents(instance.plugin.manifest(), &node_files);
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
                steps.push((step.clone(), standing));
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
        })
    }

    async fn plans(&self, mode: &PlanMode, probes: &ProbeBatch) -> Result<Vec<Desired>, Fault> {
        let calls = self.plugins.instances.iter().map(|instance| {
            let (plugin, input, handle) = (&instance.plugin, &instance.input, probes.handle());
            async move {
                match mode {
                    PlanMode::Migrate(way) => migrate::plan(self, instance, *way, handle).await,
                    PlanMode::Plan => plugin.plan(handle, input).await,
                    PlanMode::Repair => plugin.repair(handle, input).await,
                    PlanMode::Leave(node) => plugin.remove_node(handle, input, node).await,
                    PlanMode::Fence(node) => plugin.fence_node(handle, input, node).await,
                }
            }
        });
        let mut plans = Vec::new();
        let mut fault = Fault::many(Kind::Input, vec![]);
        for (instance, result) in self.plugins.instances.iter().zip(join_all(calls).await) {
            match result {
                Ok(desired) => plans.push(desired),
                // It changes nothing now, so its problems must not stop the others.
                Err(Failure::Problems(warnings)) if !self.is_selected(instance.plugin.name()) => {
                    plans.push(Desired {
                        steps: vec![],
                        warnings,
                    });
                }
                Err(failure) => self.blame(instance, failure, &mut fault),
            }
        }
        fault.into_result().map(|()| plans)
    }

    /// Adds the errors of a plugin that failed to `fault`.
    pub(crate) fn blame(&self, instance: &PluginInstance, failure: Failure, fault: &mut Fault) {
        match failure {
            Failure::Problems(problems) => {
                // A plugin returns this error when Arcus denied one of its probes.
                if problems.iter().all(|problem| problem.code == "node.denied") {
                    fault.kind = Kind::Denied;
                }
                for problem in problems {
                    // Outside --limit, a node's conflict is not a mistake in the file.
                    let node = problem.node.as_deref();
                    let place = if node.is_some_and(|node| !self.node_within_limit(node)) {
                        None
                    } else {
                        place(&self.file, instance, &problem)
                    };
                    match place {
                        Some(diagnostic) => fault.diagnostics.push(diagnostic),
                        None => fault
                            .troubles
                            .push(ErrorDetail::of(Some(instance.plugin.name()), problem)),
                    }
                }
            }
            Failure::Call(error) => {
                fault.kind = Kind::Step;
                fault.troubles.push(broken(&error));
            }
        }
    }

    /// Probes and evaluates the goal of one step. `requests` are its probes that can be answered now.
    pub(crate) async fn probe_goal(
        &self,
        instance: &PluginInstance,
        step: &Step,
        requests: Vec<Request>,
    ) -> Result<Verdict, Fault> {
        let (_, probes) = self.probe_batch();
        let wanted = requests
            .iter()
            .map(|request| Wanted::new(instance.plugin.name(), request.clone()))
            .collect();
        let answers = probes.look(wanted).await;
        let seen = requests.into_iter().zip(answers).collect();
        let (verdict, _) = evaluate_goal(&self.store.redactor(), instance, step, seen).await?;
        Ok(verdict)
    }

    fn vet(&self, plans: &[Desired]) -> Result<(), Fault> {
        let nodes = self.nodes();
        let (mut troubles, mut denied) = (Vec::new(), false);
        for (instance, desired) in self.plugins.instances.iter().zip(plans) {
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
        Fault::many(kind, troubles).into_result()
    }

    fn refuse_conflicts(
        &self,
        secrets: &BTreeMap<(String, String), BTreeSet<String>>,
    ) -> Result<(), Fault> {
        for (plugin, name) in secrets.keys() {
            if let Known::Conflict(nodes) = self.store.known(&SecretStore::key(plugin, name)) {
                let message = format!(
                    "the secret `{name}` of {plugin} differs between {}",
                    nodes.join(", ")
                );
                return Err(Fault::new(Kind::Input, "secret.conflict", message).help(
                    "two runs generated different values: delete the wrong one below /var/lib/arcus/<cluster>/secrets on its node, then plan again",
                ));
            }
        }
        Ok(())
    }
}

fn tangled(error: &GraphError) -> Fault {
    Fault::new(Kind::Step, "plan.tangled", error.to_string())
        .help("this is a bug in a plugin, or a plugin is missing in the cluster file; with `--only`, another plugin may be unable to plan: run the command without it")
}

/// Result of each step's goal. If a node did not answer, also the reason why the result cannot be trusted.
type GoalResults = HashMap<usize, (Verdict, Option<Problem>)>;
/// Index of a step, and the answers to the probes of its goal.
type Goal = (usize, Vec<(Request, Answer)>);

/// Evaluates the goal of one step.
pub(crate) async fn evaluate_goal(
    redactor: &Redactor,
    instance: &PluginInstance,
    step: &Step,
    seen: Vec<(Request, Answer)>,
) -> Result<(Verdict, Option<Problem>), Fault> {
    let steps = std::slice::from_ref(step);
    let mut results = evaluate_goals(redactor, instance, steps, vec![(0, seen)]).await?;
    Ok(results.remove(&0).expect("one result for each goal"))
}

/// Evaluates the goals of one plugin in one call.
async fn evaluate_goals(
    redactor: &Redactor,
    instance: &PluginInstance,
    steps: &[Step],
    goals: Vec<Goal>,
) -> Result<GoalResults, Fault> {
    if goals.is_empty() {
        return Ok(HashMap::new());
    }
    let mut seen: Vec<Observation> = Vec::new();
    let mut places: HashMap<Request, u32> = HashMap::new();
    let mut cases = Vec::with_capacity(goals.len());
    let mut node_errors = Vec::with_capacity(goals.len());
    for (number, goal) in goals {
        let step = &steps[number];
        let node_error = goal
            .iter()
            .filter_map(|(_, answer)| answer.as_ref().err())
            .find(|problem| is_nodes_fault(problem));
        node_errors.push((number, node_error.cloned()));
        let mut indices = Vec::with_capacity(goal.len());
        for (request, answer) in goal {
            indices.push(match places.entry(request) {
                Entry::Occupied(known) => *known.get(),
                Entry::Vacant(new) => {
                    seen.push(Observation {
                        request: new.key().clone(),
                        answer: redactor.answer(answer),
                    });
                    *new.insert(seen.len() as u32 - 1)
                }
            });
        }
        let expect = step
            .goal
            .as_ref()
            .map(|goal| goal.expect.clone())
            .unwrap_or_default();
        cases.push(GoalInput {
            step: step.id.clone(),
            expect,
            observations: indices,
        });
    }
    drop(places);
    let verdicts = instance
        .plugin
        .evaluate_goals(&instance.input, &cases, &seen)
        .await
        .map_err(|error| Fault::one(Kind::Step, broken(&error)))?;
    if verdicts.len() != cases.len() {
        let message = format!(
            "{} goals were sent to {}, but it returned {} results",
            cases.len(),
            instance.plugin.name(),
            verdicts.len()
        );
        return Err(Fault::new(Kind::Step, "plugin.contract-broken", message)
            .help("this is a bug in the plugin: report it to its author"));
    }
    Ok(node_errors
        .into_iter()
        .zip(verdicts)
        .map(|((number, node_error), verdict)| (number, (verdict, node_error)))
        .collect())
}

/// Whether a step can only end if this machine answers.
fn needs_machine(step: &Step, node: &str) -> bool {
    match step.action {
        Action::Wait => goal_requests(step).any(|request| request.node == node),
        _ => step.node == node,
    }
}

/// Probes of a step's goal.
pub(crate) fn goal_requests(step: &Step) -> impl Iterator<Item = Request> + '_ {
    step.goal
        .iter()
        .flat_map(|goal| goal.requests.iter().cloned())
}

/// Whether the node did not answer. A missing program or permission is an answer.
pub(crate) fn is_nodes_fault(problem: &Problem) -> bool {
    problem.code.starts_with("node.")
        && problem.code != "node.denied"
        && problem.code != "node.unreadable"
}

/// Reads what a step and its undo need in the next round trip: generated secrets, files of other nodes, digests of
/// artifacts. Returns the names of the secrets.
pub(crate) fn request_contents<'a>(
    observer: &Observer,
    manifest: &Manifest,
    step: &'a Step,
) -> Vec<&'a str> {
    let actions = std::iter::once(&step.action).chain(&step.undo);
    let secrets = actions.flat_map(|action| match action {
        Action::File(file) => observer.want_content(manifest, &file.content, &step.node),
        Action::Command(command) | Action::Job(command) => {
            observer.want_secrets(manifest, &command.stdin, &step.node)
        }
        _ => vec![],
    });
    secrets.collect()
}

/// Finds a loaded plugin by name.
pub(crate) fn plugin_by_name<'a>(engine: &'a Engine, name: &str) -> Option<&'a Plugin> {
    engine
        .plugins
        .instances
        .iter()
        .map(|instance| &instance.plugin)
        .find(|plugin| plugin.name() == name)
}
