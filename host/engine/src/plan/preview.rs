//! The plan as the operator sees and approves it: steps with their reasons, file diffs, and deferred steps.

use std::collections::BTreeMap;

use arcus_contract::actions::{Action, Disruption, Group, Step};
use arcus_contract::facts::Fact;
use arcus_contract::types::Problem;
use arcus_plan::envelope::Envelope;
use arcus_plan::file_match;
use arcus_plan::loss::lost;
use arcus_plan::replace;
use arcus_plan::sequence::{Item, State};
use arcus_plan::status::StepStatus;
use arcus_plan::vet;
use serde::Serialize;
use similar::TextDiff;

use crate::engine::Engine;
use crate::error::{ErrorDetail, Fault, Kind};
use crate::plan::evaluated::{EvaluatedPlan, has_conflict};
use crate::plan::mode::PlanMode;
use crate::plan::refresh::plugin_by_name;
use crate::plan::restarts;
use crate::plugins::PluginInstance;
use crate::state::journal::{Entry, Journal, existing_state_folder};

/// A plan as shown to the operator.
#[derive(Debug, Clone, Serialize)]
pub struct PlanPreview {
    pub cluster: String,
    #[serde(skip)]
    pub mode: PlanMode,
    /// Steps that apply will run now, in order.
    pub steps: Vec<PlannedStep>,
    /// Steps that are known only after apply.
    pub later: Vec<PlannedLater>,
    /// Steps that will not run, with the reason, such as a node that did not answer.
    pub blocked: Vec<PlannedLater>,
    /// Conflicts on nodes, which block only the steps that depend on them, and artifacts that the operator must supply.
    pub refused: Vec<ErrorDetail>,
    /// Number of steps that can run in the first round. Without any, there is nothing to confirm.
    #[serde(skip)]
    pub runnable: usize,
    /// Number of steps in sync.
    pub satisfied: usize,
    /// Nodes that are still in the cluster, but no longer in the cluster file. Apply removes them first.
    pub leaving: Vec<String>,
    /// Plugins outside `--only`, with the number of their steps that are not in sync.
    pub left_out: BTreeMap<String, usize>,
    /// Warnings of the plugins and of the cluster file's rules.
    pub warnings: Vec<ErrorDetail>,
    /// Requirements that the cluster file relaxes. Every plan shows them.
    pub relaxed: Vec<String>,
    /// Nodes that were not reached, with the reason.
    pub missing: BTreeMap<String, ErrorDetail>,
    /// Nodes on which some probes failed.
    pub unanswered: BTreeMap<String, ErrorDetail>,
    /// Digests of the plugins, by name.
    pub plugins: BTreeMap<String, String>,
    /// Digest of the whole plan. `apply FILE` compares it.
    pub digest: String,
    /// The approved scope, if the operator confirms this plan.
    #[serde(skip_deserializing)]
    pub envelope: Envelope,
}

/// A step that apply will run now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PlannedStep {
    /// Id, unique in its plugin.
    pub id: String,
    pub plugin: String,
    pub node: String,
    /// The node it affects, if that is not `node`.
    pub about: Option<String>,
    /// What it does, as described by the plugin.
    pub title: String,
    /// Kind of action.
    pub action: String,
    /// The exact change, as described by Arcus.
    pub what: String,
    /// Why it is needed.
    pub why: String,
    /// Difference to the current file.
    pub diff: Option<Diff>,
    /// Its file or directory does not exist yet.
    #[serde(skip)]
    pub is_new: bool,
    /// Risks: loss of data, of the quorum, or an outage.
    pub disrupts: Vec<Disruption>,
    /// Name of the data that may be lost, or of what is adopted.
    pub loses: Option<String>,
    /// What others lose because the step replaces a file that Arcus did not write.
    pub replaces: Vec<String>,
    /// Steps of one group run one at a time, or one node at a time.
    pub group: Option<Group>,
    /// Runs only once per cluster.
    pub once: bool,
    /// Its goal, as described by the plugin.
    pub until: Option<String>,
    /// Whether it can be undone: `restored`, `by a step`, `not at all`.
    pub undo: String,
    /// It is outside `--limit`: shown, but not applied.
    pub outside_limit: bool,
}

/// A step that is not applied now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PlannedLater {
    /// Id, unique in its plugin.
    pub id: String,
    pub plugin: String,
    pub node: String,
    /// What it does, as described by the plugin.
    pub title: String,
    /// Kinds of action that it can become.
    pub kinds: Vec<String>,
    /// Why it is not applied now.
    pub why: String,
    /// Risks: loss of data, of the quorum, or an outage.
    pub disrupts: Vec<Disruption>,
    /// Name of the data that may be lost.
    pub loses: Option<String>,
    /// It is outside `--limit`, so it will never run.
    #[serde(skip)]
    pub outside_limit: bool,
}

/// How a file changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Diff {
    pub path: String,
    /// Unified diff. None if the content is secret or not text.
    pub text: Option<String>,
    /// Explanation if there is no diff.
    pub note: Option<String>,
}

impl PlanPreview {
    /// What the operator must resolve, if there is something.
    pub fn conflicts(&self) -> Option<Fault> {
        Fault::many(Kind::Input, self.refused.clone())
            .into_result()
            .err()
    }

    /// Why nothing of this plan can be applied until the operator resolves something. A missing artifact stops
    /// everything, because it is quickly supplied. Other conflicts do so only if no step can run.
    pub fn refusal(&self) -> Option<Fault> {
        let lacks_artifact = self
            .refused
            .iter()
            .any(|one| one.code == "artifact.missing");
        self.conflicts()
            .filter(|_| lacks_artifact || self.runnable == 0)
    }

    /// Why no step can run although some are left. Usually, nodes were not reached.
    pub fn standstill(&self) -> Option<Fault> {
        let mut left = self.blocked.iter().chain(&self.later);
        let first = left.find(|step| !step.outside_limit)?;
        if self.runnable > 0 {
            return None;
        }
        let silent: BTreeMap<&String, &ErrorDetail> =
            self.unanswered.iter().chain(&self.missing).collect();
        if !silent.is_empty() {
            let names: Vec<&str> = silent.keys().map(|node| node.as_str()).collect();
            let message = match names.len() {
                1..=5 => format!(
                    "no step can run, because of no answer from {}",
                    names.join(", ")
                ),
                more => format!("no step can run, because {more} nodes did not answer"),
            };
            let mut fault = Fault::new(Kind::Unreachable, "apply.no-answer", message)
                .help("fix the connections, then run `arcus apply` again");
            fault.troubles.extend(silent.into_values().cloned());
            return Some(fault);
        }
        let message = format!(
            "no step can run: {} on {}: {}",
            first.title, first.node, first.why
        );
        Some(
            Fault::new(Kind::Step, "apply.blocked", message)
                .help("`arcus plan -v` shows the reason for each step"),
        )
    }

    /// Whether nothing is left to change, now or later.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty() && self.later.is_empty() && self.leaving.is_empty()
    }

    /// Risks that the operator must accept explicitly: `data-loss:NAME` (a volume, `NODE:PATH`, or a node), `quorum`,
    /// `outage`, `adopt:NAME`, `replace:NAME` (an address, port, export, mount point or unit).
    pub fn risks(&self) -> Vec<String> {
        let mut risks = Vec::new();
        let steps = self
            .steps
            .iter()
            .filter(|step| !step.outside_limit)
            .map(|step| (&step.disrupts, &step.loses));
        // A blocked step can run in a later round, when its node answers again.
        let later = self.later.iter().chain(&self.blocked);
        let later = later.filter(|step| !step.outside_limit);
        for (disrupts, loses) in steps.chain(later.map(|step| (&step.disrupts, &step.loses))) {
            for risk in disrupts {
                let word = match risk {
                    Disruption::Data => {
                        format!("data-loss:{}", loses.as_deref().unwrap_or_default())
                    }
                    Disruption::Quorum => "quorum".into(),
                    Disruption::Outage => "outage".into(),
                    Disruption::Adopt => format!("adopt:{}", loses.as_deref().unwrap_or_default()),
                };
                if !risks.contains(&word) {
                    risks.push(word);
                }
            }
        }
        let steps = self.steps.iter().filter(|step| !step.outside_limit);
        for name in steps.flat_map(|step| &step.replaces) {
            let word = format!("replace:{name}");
            if !risks.contains(&word) {
                risks.push(word);
            }
        }
        risks
    }
}

impl Engine {
    /// Plans all changes. Changes nothing.
    ///
    /// # Errors
    /// If no plan can be made: a plugin rejects the configuration or the cluster, is broken, or lacks a permission.
    pub async fn plan(&self) -> Result<PlanPreview, Fault> {
        self.plan_for(PlanMode::Plan).await
    }

    /// Like [`Engine::plan`], for any plan mode.
    ///
    /// # Errors
    /// Same as [`Engine::plan`].
    pub async fn plan_for(&self, mode: PlanMode) -> Result<PlanPreview, Fault> {
        let evaluated = self.evaluate_plan(&mode, mode == PlanMode::Plan).await?;
        Ok(self.preview(&evaluated, mode).await)
    }

    pub(crate) async fn preview(&self, evaluated: &EvaluatedPlan, mode: PlanMode) -> PlanPreview {
        let past = self.last_applied();
        let mut missing = self.fleet.missing().await;
        if let PlanMode::Fence(off) = &mode {
            missing.remove(off);
        }
        let (mut steps, mut later, mut blocked, mut satisfied) = (vec![], vec![], vec![], 0);
        let plugins = self.plugins.instances.iter();
        let plugins = plugins.map(|instance| instance.plugin.name());
        let mut left_out: BTreeMap<String, usize> = plugins
            .filter(|plugin| !self.is_selected(plugin))
            .map(|plugin| (plugin.to_owned(), 0))
            .collect();
        let (mut refused, outside): (Vec<_>, Vec<_>) =
            evaluated.conflicts.all().cloned().partition(|conflict| {
                let node = conflict.node.as_deref();
                node.is_none_or(|node| self.node_within_limit(node))
            });
        // Deferred until a node answers, which no step of this plan can bring about.
        let waits_for_node = |item: &Item, why: &str| {
            let conflicts = evaluated.conflicts.0.keys();
            let mut conflicts = conflicts.map(|node| has_conflict(node));
            if let Some(conflict) = conflicts.find(|conflict| why.contains(conflict)) {
                return Some(conflict);
            }
            let is_silent = missing.contains_key(&item.step.node)
                || missing.values().any(|found| why.contains(&found.message));
            is_silent.then(|| why.to_owned())
        };
        let mut runnable = 0;
        for (index, item) in evaluated.sequence.items().iter().enumerate() {
            if !self.is_selected(&item.plugin) {
                *left_out.entry(item.plugin.clone()).or_default() +=
                    usize::from(!item.state.is_over());
                continue;
            }
            // A one-time step that failed is reported by its plugin. It does not prevent the other steps.
            if let StepStatus::Conflict(problem) = &item.standing
                && !item.step.once
                && self.within_limit(item)
            {
                refused.push(ErrorDetail::of_step(item, problem.clone()));
            }
            if item.state == State::Waiting && self.within_limit(item) {
                runnable += 1;
            }
            match (&item.state, &item.standing) {
                (State::LeftOut, _) => satisfied += 1,
                (_, StepStatus::Deferred(why)) => match waits_for_node(item, why) {
                    Some(why) => blocked.push(self.planned_later(item, &why)),
                    None => later.push(self.planned_later(item, why)),
                },
                // A step blocked by a deferred one is still shown with its action: the action is known, only not
                // possible yet.
                (State::Waiting, _) | (State::Blocked(_), StepStatus::OutOfSync(_)) => {
                    steps.push(self.planned(evaluated, index, &past))
                }
                // It is in sync, and only probed again after an earlier step.
                (State::Blocked(_), _) if item.recheck => {
                    steps.push(self.planned(evaluated, index, &past))
                }
                (State::Blocked(why), _) => blocked.push(self.planned_later(item, why)),
                _ => {}
            }
        }
        let envelope = Envelope::of(
            evaluated
                .stated
                .iter()
                .map(|(plugin, steps)| (plugin.as_str(), steps.as_slice())),
        );
        let digest = file_match::digest(
            &serde_json::to_vec(&(&evaluated.stated, &steps_key(&steps))).unwrap_or_default(),
        );
        let leaving = self.leaving(&mode, &evaluated.warnings);
        let leaves = |warning: &Problem| {
            let node = warning.node.as_ref();
            node.is_some_and(|node| leaving.contains(node))
        };
        let mut warnings: Vec<ErrorDetail> = evaluated
            .warnings
            .iter()
            .filter(|(_, warning)| !leaves(warning))
            .map(|(plugin, warning)| ErrorDetail::of(Some(plugin), warning.clone()))
            .collect();
        warnings.extend(outside);
        let items = evaluated.sequence.items();
        let selected = items.iter().filter(|item| self.within_limit(item));
        warnings.extend(selected.filter_map(|item| restarts::possible(items, item)));
        warnings.extend(self.plugins.instances.iter().filter_map(unsigned_warning));
        warnings.extend(self.cluster.notes.iter().map(|note| ErrorDetail {
            code: note.code.clone(),
            message: note.message.clone(),
            help: note.help.clone(),
            ..ErrorDetail::default()
        }));
        PlanPreview {
            cluster: self.cluster.name.clone(),
            mode,
            steps,
            later,
            blocked,
            refused,
            runnable,
            satisfied,
            leaving,
            left_out,
            warnings,
            relaxed: self
                .cluster
                .relax
                .iter()
                .map(|relaxed| relaxed.name.clone())
                .collect(),
            unanswered: evaluated
                .unanswered
                .iter()
                .map(|(node, problem)| (node.clone(), ErrorDetail::of(None, problem.clone())))
                .collect(),
            missing: missing
                .into_iter()
                .map(|(node, problem)| (node, ErrorDetail::of(None, problem)))
                .collect(),
            plugins: self.plugins.digests(),
            digest,
            envelope,
        }
    }

    fn planned_later(&self, item: &Item, why: &str) -> PlannedLater {
        let kinds = match &item.step.action {
            Action::Deferred(later) => later.kinds.clone(),
            action => vec![action.word().to_owned()],
        };
        PlannedLater {
            id: item.step.id.clone(),
            plugin: item.plugin.clone(),
            node: item.step.node.clone(),
            title: item.step.title.clone(),
            kinds,
            why: why.to_owned(),
            disrupts: item.step.disrupts.clone(),
            loses: lost(&item.step),
            outside_limit: !self.within_limit(item),
        }
    }

    fn planned(&self, evaluated: &EvaluatedPlan, index: usize, past: &Past) -> PlannedStep {
        let item = &evaluated.sequence.items()[index];
        let step = &item.step;
        PlannedStep {
            id: step.id.clone(),
            plugin: item.plugin.clone(),
            node: step.node.clone(),
            about: step.about.clone(),
            title: restarts::title(evaluated, index),
            action: step.action.word().into(),
            what: describe_action(&step.action),
            why: reason(item, past),
            diff: self.diff(evaluated, index),
            is_new: matches!(
                evaluated.seen[index].first(),
                Some(Ok(Fact::File(None) | Fact::Directory(None)))
            ),
            disrupts: step.disrupts.clone(),
            loses: lost(step),
            replaces: self.replaced(evaluated, index),
            group: step.group.clone(),
            once: step.once,
            until: step.goal.as_ref().map(|goal| goal.expect.clone()),
            undo: undo(step).into(),
            outside_limit: !self.within_limit(item),
        }
    }

    /// What others lose when this step replaces a file. A node's own address does not come from a file of a service.
    pub(crate) fn replaced(&self, evaluated: &EvaluatedPlan, index: usize) -> Vec<String> {
        let item = &evaluated.sequence.items()[index];
        let Some(plugin) = plugin_by_name(self, &item.plugin) else {
            return Vec::new();
        };
        let contents = self
            .store
            .contents(plugin.manifest(), &evaluated.node_files);
        let is_node = |name: &String| {
            self.cluster
                .nodes
                .iter()
                .any(|member| member.node.address == *name)
        };
        let mut names = replace::replaced(&item.step, &evaluated.seen[index], &contents);
        names.retain(|name| !is_node(name));
        names
    }

    /// Whether `--limit` and `--only` allow this step to change something.
    pub(crate) fn within_limit(&self, item: &Item) -> bool {
        let about = item.step.about.as_ref();
        self.is_selected(&item.plugin)
            && (self.node_within_limit(&item.step.node)
                || about.is_some_and(|node| self.node_within_limit(node)))
    }

    /// Whether `--only` allows this plugin to change something.
    pub(crate) fn is_selected(&self, plugin: &str) -> bool {
        let mut uses = self.cluster.uses();
        self.only.is_empty()
            || uses.any(|used| used.plugin == plugin && self.only.contains(&used.concern))
    }

    /// Whether `--limit` allows changes on this node.
    pub(crate) fn node_within_limit(&self, node: &str) -> bool {
        self.limit.is_empty() || self.limit.iter().any(|allowed| allowed == node)
    }

    fn diff(&self, evaluated: &EvaluatedPlan, index: usize) -> Option<Diff> {
        let item = &evaluated.sequence.items()[index];
        let Action::File(file) = &item.step.action else {
            return None;
        };
        let hidden = |note: &str| {
            Some(Diff {
                path: file.path.clone(),
                text: None,
                note: Some(note.into()),
            })
        };
        let manifest = plugin_by_name(self, &item.plugin)?.manifest();
        let secret = file_match::is_secret(file)
            || vet::is_private(&file.path)
            || manifest
                .permissions
                .secret
                .iter()
                .any(|prefix| file.path.starts_with(prefix));
        let current = match evaluated.seen[index].first() {
            Some(Ok(Fact::File(fact))) => fact.as_ref(),
            _ => return None,
        };
        if secret {
            return hidden("its content is secret");
        }
        if let arcus_contract::files::Content::Artifact(name) = &file.content {
            return hidden(&format!("the artifact `{name}`"));
        }
        let contents = self.store.contents(manifest, &evaluated.node_files);
        let wanted =
            file_match::render(file, current.map(|fact| fact.content.as_slice()), &contents)
                .ok()?;
        let old = current.map(|fact| fact.content.clone()).unwrap_or_default();
        let (Ok(old), Ok(new)) = (String::from_utf8(old), String::from_utf8(wanted)) else {
            return hidden("its content is not text");
        };
        let diff = TextDiff::from_lines(&old, &new);
        let text = diff
            .unified_diff()
            .context_radius(3)
            .header(&file.path, &file.path)
            .to_string();
        if text.is_empty() {
            let mode = current.map_or(0, |fact| fact.mode);
            return hidden(&format!(
                "only the mode or owner changes: from {mode:04o} to {:04o}, {}:{}",
                file.mode, file.owner, file.group
            ));
        }
        // The current content may contain a secret.
        Some(Diff {
            path: file.path.clone(),
            text: Some(self.store.redactor().text(text)),
            note: None,
        })
    }

    /// Reads from the journals what earlier runs applied. Empty if they are lost.
    fn last_applied(&self) -> Past {
        let mut past = Past::new();
        let Some(state) = existing_state_folder(&self.folder) else {
            return past;
        };
        for run in Journal::runs(&state).unwrap_or_default() {
            let mut wanted_by_step = BTreeMap::new();
            for entry in Journal::read(&state, &run).unwrap_or_default() {
                match entry {
                    Entry::Intent {
                        plugin,
                        step,
                        wanted,
                        ..
                    } => {
                        wanted_by_step.insert((plugin, step), wanted);
                    }
                    Entry::Outcome {
                        plugin,
                        step,
                        end,
                        at,
                        ..
                    } if end == "done" || end == "became-so" => {
                        if let Some(wanted) = wanted_by_step.get(&(plugin.clone(), step.clone())) {
                            past.insert((plugin, step), (wanted.clone(), at));
                        }
                    }
                    _ => {}
                }
            }
        }
        past
    }
}

/// Step (plugin, id) → digest of its last applied action, and when.
type Past = BTreeMap<(String, String), (String, String)>;

/// Digest of a step's action, as stored in the journal.
pub(crate) fn action_digest(step: &Step) -> String {
    file_match::digest(&serde_json::to_vec(&step.action).unwrap_or_default())
}

fn reason(item: &Item, past: &Past) -> String {
    let seen = match &item.standing {
        StepStatus::OutOfSync(what) => what.clone(),
        _ if item.recheck => "an earlier step changes what it depends on".into(),
        _ => String::new(),
    };
    match past.get(&(item.plugin.clone(), item.step.id.clone())) {
        None => format!("first time: {seen}"),
        Some((before, at)) if *before == action_digest(&item.step) => {
            format!("drift since {at}: {seen}")
        }
        Some((_, at)) => format!("desired state changed since {at}: {seen}"),
    }
}

/// A warning for a third-party plugin that no trusted key signed.
fn unsigned_warning(instance: &PluginInstance) -> Option<ErrorDetail> {
    let (plugin, outside) = (
        &instance.plugin,
        instance
            .outside
            .as_ref()
            .filter(|outside| outside.approval.signed_by.is_none())?,
    );
    Some(ErrorDetail {
        code: "plugin.unsigned".into(),
        message: format!(
            "the third-party plugin {} {} from {} is not signed by a key that you trust",
            plugin.name(),
            plugin.manifest().version,
            outside.path
        ),
        help: Some(format!(
            "its digest matches the one you approved; `arcus plugin inspect {}` shows its permissions",
            plugin.name()
        )),
        plugin: Some(plugin.name().to_owned()),
        ..ErrorDetail::default()
    })
}

fn steps_key(steps: &[PlannedStep]) -> Vec<(&str, &str, Option<&str>)> {
    steps
        .iter()
        .map(|step| {
            (
                step.plugin.as_str(),
                step.id.as_str(),
                step.diff.as_ref().and_then(|diff| diff.text.as_deref()),
            )
        })
        .collect()
}

fn undo(step: &Step) -> &'static str {
    match (&step.undo, &step.action) {
        (Some(_), _) => "by a step",
        (None, Action::Command(_) | Action::Job(_) | Action::CopyTree(_)) => "not at all",
        (None, Action::Wait | Action::Fetch(_) | Action::Deferred(_)) => "nothing to undo",
        (None, _) => "restored",
    }
}

/// The exact change of an action, in one line.
fn describe_action(action: &Action) -> String {
    match action {
        Action::Package(package) => match &package.version {
            Some(version) => format!("install {} {version}", package.name),
            None => format!("install {}", package.name),
        },
        Action::Directory(directory) => format!(
            "directory {} {:04o} {}:{}",
            directory.path, directory.mode, directory.owner, directory.group
        ),
        Action::File(file) => {
            let part = match &file.part {
                arcus_contract::files::Part::Whole => String::new(),
                arcus_contract::files::Part::Block(marker) => format!(", block `{marker}`"),
                arcus_contract::files::Part::Line(key) => format!(", line `{key}`"),
                arcus_contract::files::Part::Hosts => ", names".into(),
            };
            format!(
                "file {}{part} {:04o} {}:{}",
                file.path, file.mode, file.owner, file.group
            )
        }
        Action::Absent(path) => format!("remove {path}"),
        Action::Service(service) => {
            let running = if service.running {
                "running"
            } else {
                "stopped"
            };
            let enabled = if service.enabled {
                "enabled"
            } else {
                "disabled"
            };
            format!("{} {running}, {enabled}", service.name)
        }
        Action::Mount(mount) => format!(
            "mount {} on {} as {} ({})",
            mount.source,
            mount.target,
            mount.fstype,
            mount.options.join(",")
        ),
        Action::Unmount(target) => format!("unmount {target}"),
        Action::Sysctl(sysctl) => format!(
            "set {} to {}, now and after each boot",
            sysctl.key, sysctl.value
        ),
        Action::KernelModule(name) => {
            format!("load the kernel module {name}, now and after each boot")
        }
        Action::Command(command) => format!("run {}", command.argv.join(" ")),
        Action::Job(command) => format!("run as a job {}", command.argv.join(" ")),
        Action::Fetch(fetch) => format!("fetch {} to .arcus/kept as {}", fetch.path, fetch.name),
        Action::CopyTree(copy) => format!("copy {} to {}", copy.source, copy.target),
        Action::Wait => "wait".into(),
        Action::Deferred(later) => later.why.clone(),
    }
}

#[cfg(test)]
mod tests {
    use arcus_plan::sequence::Sequence;

    use super::*;
    use crate::plan::evaluated::Conflicts;
    use crate::simulated::{self, TestEngine, answering, not_simulated, refuse};

    fn step(id: &str, node: &str, after: &[&str]) -> Step {
        Step {
            after: after.iter().map(|id| (*id).to_owned()).collect(),
            ..simulated::step(id, node, Action::Absent(format!("/{id}")))
        }
    }

    /// An engine whose node `m1` cannot be reached.
    async fn engine(limit: &[&str]) -> TestEngine {
        let transport = answering(|_, _| Err(not_simulated())).with_door(refuse(&["m1"]));
        let engine = TestEngine::with(transport, &[], limit).await;
        assert!(engine.fleet.link("m1").await.is_err());
        engine
    }

    /// A plan of these steps.
    async fn preview(
        limit: &[&str],
        steps: Vec<(Step, StepStatus)>,
        conflicts: &[ErrorDetail],
    ) -> PlanPreview {
        let mut found = Conflicts::default();
        if !conflicts.is_empty() {
            assert!(found.add(&Fault::many(Kind::Input, conflicts.to_vec())));
        }
        let evaluated = EvaluatedPlan {
            conflicts: found,
            ..evaluated(vec![("p".into(), steps)])
        };
        engine(limit)
            .await
            .preview(&evaluated, PlanMode::Plan)
            .await
    }

    fn evaluated(plans: Vec<(String, Vec<(Step, StepStatus)>)>) -> EvaluatedPlan {
        let steps = plans.iter().map(|(_, steps)| steps.len()).sum();
        EvaluatedPlan {
            seen: vec![vec![]; steps],
            instance_of: vec![0; steps],
            sequence: Sequence::new(plans).unwrap(),
            stated: vec![],
            warnings: vec![],
            node_files: Default::default(),
            secrets: BTreeMap::new(),
            unanswered: BTreeMap::new(),
            conflicts: Conflicts::default(),
        }
    }

    fn open() -> StepStatus {
        StepStatus::OutOfSync("exists".into())
    }

    fn foreign(node: &str) -> StepStatus {
        StepStatus::Conflict(Problem::new("mount.foreign", "something else is mounted").on(node))
    }

    fn ids(steps: &[PlannedLater]) -> Vec<(&str, &str)> {
        steps
            .iter()
            .map(|step| (step.id.as_str(), step.why.as_str()))
            .collect()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn every_restart_is_in_the_plan() {
        use arcus_contract::actions::Service;
        use arcus_contract::facts::ServiceFact;
        let engine = engine(&[]).await;
        // The service runs and is in sync. `first` comes before it.
        let plan = async |first: Step, reload: bool| {
            let service = Action::Service(Service {
                name: "a.service".into(),
                running: true,
                enabled: true,
                blocked: false,
                newer_than: vec!["/conf".into()],
                reload,
            });
            let run = Step {
                title: "run a".into(),
                action: service,
                ..step("run", "c1", &[&first.id])
            };
            let steps = vec![(first, open()), (run, StepStatus::InSync)];
            let mut evaluated = evaluated(vec![("p".into(), steps)]);
            let fact = ServiceFact {
                active: true,
                enabled: true,
                masked: false,
                blocked: false,
                failed: false,
                since_s: 9,
                stale: false,
            };
            evaluated.seen[1] = vec![Ok(Fact::Service(Some(fact)))];
            let plan = engine.preview(&evaluated, PlanMode::Plan).await;
            let titles = plan.steps.into_iter().skip(1).map(|step| step.title);
            let warnings = plan.warnings.into_iter().map(|warning| warning.code);
            titles.chain(warnings).collect::<Vec<_>>()
        };
        let conf = || step("conf", "c1", &[]);
        assert_eq!(plan(conf(), false).await, ["run a (restarts a.service)"]);
        assert_eq!(plan(conf(), true).await, ["run a (reloads a.service)"]);
        assert!(plan(step("other", "c1", &[]), false).await.is_empty());
        assert!(plan(step("conf", "c2", &[]), false).await.is_empty());
        let drop_in = step("etc/systemd/system/a.service.d/x.conf", "c1", &[]);
        assert_eq!(plan(drop_in, false).await, ["plan.may-restart"]);
        let command = Action::Command(arcus_contract::actions::Command {
            argv: vec!["configure".into()],
            stdin: vec![],
            ignore_exit_status: false,
        });
        let command = simulated::step("configure", "c1", command);
        assert_eq!(plan(command, false).await, ["plan.may-restart"]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn plan_creates_no_files() {
        let engine = TestEngine::new(answering(|_, _| Err(not_simulated()))).await;
        engine.plan().await.unwrap();
        let entries = engine.folder.entries().unwrap();
        let names: Vec<_> = entries.map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(names, ["cluster.yaml"]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_conflict_blocks_only_what_depends_on_its_node() {
        let steps = || {
            vec![
                (step("mount", "c1", &[]), foreign("c1")),
                (step("after", "c1", &["mount"]), open()),
                (step("other", "c2", &[]), open()),
            ]
        };
        let plan = preview(&[], steps(), &[]).await;
        assert_eq!((plan.runnable, plan.refusal().is_none()), (1, true));
        let found = plan.conflicts().unwrap();
        assert_eq!(found.troubles[0].code, "mount.foreign");
        // Without other steps, there is nothing to confirm.
        let plan = preview(&[], steps().drain(..2).collect(), &[]).await;
        assert_eq!(plan.refusal().unwrap().kind, Kind::Input);
        // Outside --limit, it is no error.
        let plan = preview(&["c2"], steps(), &[]).await;
        assert_eq!((plan.runnable, plan.conflicts().is_none()), (1, true));
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn steps_of_a_node_with_a_conflict_are_blocked() {
        let conflict = ErrorDetail::of(
            Some("p"),
            Problem::new("nfs.other-mounted", "/grdata is another share").on("c1"),
        );
        // The reason as the SDK writes it.
        let deferred = StepStatus::Deferred("c1 answers (c1 has a conflict)".into());
        let steps = || {
            vec![
                (step("mount", "c1", &[]), deferred.clone()),
                (step("other", "c2", &[]), open()),
            ]
        };
        let plan = preview(&[], steps(), std::slice::from_ref(&conflict)).await;
        assert_eq!(ids(&plan.blocked), [("mount", "c1 has a conflict")]);
        assert_eq!(
            (plan.runnable, plan.refused.as_slice()),
            (1, &[conflict.clone()][..])
        );
        let plan = preview(&["c2"], steps(), std::slice::from_ref(&conflict)).await;
        assert!(plan.conflicts().is_none());
        assert!(plan.warnings.contains(&conflict));
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_plan_without_runnable_steps_is_not_offered() {
        let waits = |why: &str| StepStatus::Deferred(why.into());
        let silent = "m1 answers (m1: port 22 refuses connections on that port)";
        let cases = [
            (vec![], None),
            (vec![(step("a", "c1", &[]), open())], None),
            (vec![(step("a", "c1", &[]), StepStatus::InSync)], None),
            (
                vec![(step("a", "m1", &[]), waits(silent))],
                Some("apply.no-answer"),
            ),
            (
                vec![(step("a", "c1", &[]), waits(silent))],
                Some("apply.no-answer"),
            ),
        ];
        for (steps, expected) in cases {
            let plan = preview(&[], steps.clone(), &[]).await;
            let fault = plan.standstill();
            let code = fault.as_ref().map(|fault| fault.troubles[0].code.as_str());
            assert_eq!(code, expected, "{steps:?}");
        }
        let steps = vec![(step("a", "m1", &[]), waits(silent))];
        assert!(preview(&["c1"], steps, &[]).await.standstill().is_none());
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_plan_names_plugins_outside_only() {
        let evaluated = evaluated(vec![
            (
                "storage".into(),
                vec![
                    (step("mount", "c1", &[]), open()),
                    (step("fstab", "c1", &[]), StepStatus::InSync),
                    (step("other", "c2", &[]), foreign("c2")),
                ],
            ),
            ("vip".into(), vec![(step("install", "c1", &[]), open())]),
        ]);
        let engine = engine(&[]).await.only_gateway("vip");
        let plan = engine.preview(&evaluated, PlanMode::Plan).await;
        let steps: Vec<&str> = plan.steps.iter().map(|step| step.id.as_str()).collect();
        assert_eq!((steps.as_slice(), plan.runnable), (&["install"][..], 1));
        assert_eq!(plan.left_out, BTreeMap::from([("storage".into(), 2)]));
        assert!(plan.conflicts().is_none());
    }
}
