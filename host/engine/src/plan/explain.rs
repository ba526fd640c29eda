//! Describes an evaluated plan for the operator.

use std::collections::BTreeMap;

use arcus_contract::actions::{Action, Step};
use arcus_contract::facts::Fact;
use arcus_contract::files::File;
use arcus_contract::types::Problem;
use arcus_plan::envelope::Envelope;
use arcus_plan::loss::lost;
use arcus_plan::manifest::Manifest;
use arcus_plan::sequence::{Item, State};
use arcus_plan::status::StepStatus;
use arcus_plan::{file_match, replace, vet};
use similar::TextDiff;

use crate::cluster::observer::has_conflict;
use crate::cluster::plugins::PluginInstance;
use crate::local::applied::last_applied;
use crate::local::history::{Past, applied_steps, is_half_removed};
use crate::local::journal::action_digest;
use crate::model::error::ErrorDetail;
use crate::model::mode::PlanMode;
use crate::model::preview::{Diff, PlanPreview, PlannedLater, PlannedStep};
use crate::plan::Planner;
use crate::plan::evaluated::EvaluatedPlan;
use crate::plan::restarts;

impl Planner<'_> {
    pub async fn preview(&self, evaluated: &EvaluatedPlan, mode: PlanMode) -> PlanPreview {
        let past = applied_steps(&self.site.folder);
        let mut missing = self.site.fleet.missing().await;
        if let PlanMode::Fence(off) = &mode {
            missing.remove(off);
        }
        missing.retain(|node, _| !evaluated.away.nodes.contains_key(node));
        let (mut steps, mut later, mut blocked, mut satisfied) = (vec![], vec![], vec![], 0);
        let plugins = self.site.plugins.instances.iter();
        let plugins = plugins.map(|instance| instance.plugin.name());
        let mut left_out: BTreeMap<String, usize> = plugins
            .filter(|plugin| !self.site.scope.is_selected(plugin))
            .map(|plugin| (plugin.to_owned(), 0))
            .collect();
        let (mut refused, outside): (Vec<_>, Vec<_>) =
            evaluated.conflicts.all().cloned().partition(|conflict| {
                let node = conflict.node.as_deref();
                node.is_none_or(|node| self.site.scope.node_within_limit(node))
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
        let (mut runnable, mut routine) = (0, 0);
        refused.extend(evaluated.refusal(&self.site.scope));
        for (index, item) in evaluated.present() {
            if !self.site.scope.is_selected(&item.plugin) {
                *left_out.entry(item.plugin.clone()).or_default() +=
                    usize::from(!item.state.is_over());
                continue;
            }
            // A one-time step that failed is reported by its plugin. It does not prevent the other steps.
            if let StepStatus::Conflict(problem) = &item.standing
                && !item.step.once
                && self.site.scope.within_limit(item)
            {
                self.add_refusal(&mut refused, item, problem);
            }
            if item.state == State::Waiting && self.site.scope.within_limit(item) {
                runnable += 1;
            }
            let shown = steps.len() + later.len();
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
            if steps.len() + later.len() > shown && self.is_routine(&item.plugin, &item.step) {
                routine += 1;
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
        warnings.extend(self.compare_manifests(evaluated, &mut steps).await);
        warnings.extend(evaluated.away.warnings());
        let new_defaults = match steps.is_empty() && later.is_empty() {
            true => Vec::new(),
            false => self.new_defaults(&mode).await,
        };
        let abandoned = self.abandoned(&mode);
        warnings.extend(abandoned.iter().map(|it| it.warning.clone()));
        let items = evaluated.sequence.items();
        let selected = items
            .iter()
            .filter(|item| self.site.scope.within_limit(item));
        warnings.extend(selected.filter_map(|item| restarts::possible(items, item)));
        warnings.extend(
            self.site
                .plugins
                .instances
                .iter()
                .filter_map(unsigned_warning),
        );
        warnings.extend(self.site.cluster.notes.iter().map(|note| ErrorDetail {
            code: note.code.clone(),
            message: note.message.clone(),
            help: note.help.clone(),
            ..ErrorDetail::default()
        }));
        PlanPreview {
            cluster: self.site.cluster.name.clone(),
            mode,
            steps,
            later,
            blocked,
            refused,
            runnable,
            needs_missing: self.needs_missing(&evaluated.sequence).await,
            satisfied,
            leaving,
            abandoned: abandoned.into_iter().filter_map(|it| it.risk).collect(),
            routine,
            left_out,
            warnings,
            relaxed: self
                .site
                .cluster
                .relax
                .iter()
                .map(|relaxed| relaxed.name.clone())
                .collect(),
            defaults: (self.site.plugins.defaults.iter())
                .map(|it| (it.name(), it.entry.value.clone()))
                .collect(),
            new_defaults,
            unanswered: evaluated
                .unanswered
                .iter()
                .map(|(node, problem)| (node.clone(), ErrorDetail::of(None, problem.clone())))
                .collect(),
            missing: missing
                .into_iter()
                .map(|(node, problem)| (node, ErrorDetail::of(None, problem)))
                .collect(),
            plugins: self.site.plugins.digests(),
            digest,
            envelope,
        }
    }

    fn planned_later(&self, item: &Item, why: &str) -> PlannedLater {
        PlannedLater {
            outside_limit: !self.site.scope.within_limit(item),
            ..later(&item.plugin, &item.step, why)
        }
    }

    fn planned(&self, evaluated: &EvaluatedPlan, index: usize, past: &Past) -> PlannedStep {
        let item = &evaluated.sequence.items()[index];
        let step = &item.step;
        PlannedStep {
            title: restarts::title(evaluated, index),
            why: reason(item, past),
            diff: self.diff(evaluated, index),
            is_new: matches!(
                evaluated.seen[index].first(),
                Some(Ok(Fact::File(None) | Fact::Directory(None)))
            ),
            replaces: self.replaced(evaluated, index),
            outside_limit: !self.site.scope.within_limit(item),
            ..on_new_machine(&item.plugin, step)
        }
    }

    /// Nodes that only the last applied file has, and that are still in the cluster: a plugin warns of them, or their
    /// removal was interrupted.
    pub fn leaving(&self, mode: &PlanMode, warnings: &[(String, Problem)]) -> Vec<String> {
        if *mode != PlanMode::Plan || !self.site.scope.is_whole() {
            return Vec::new();
        }
        let Some((_, last)) = last_applied(&self.site.folder, &self.site.cluster) else {
            return Vec::new();
        };
        let is_listed = |name: &String| {
            let mut warned = warnings.iter().map(|(_, warning)| &warning.node);
            warned.any(|node| node.as_ref() == Some(name))
        };
        let names = last.nodes.into_iter().map(|member| member.node.name);
        names
            .filter(|name| self.site.cluster.node(name).is_none())
            .filter(|name| is_listed(name) || is_half_removed(&self.site.folder, name))
            .collect()
    }

    /// What others lose when this step replaces a file. A node's own address does not come from a file of a service.
    pub fn replaced(&self, evaluated: &EvaluatedPlan, index: usize) -> Vec<String> {
        let item = &evaluated.sequence.items()[index];
        let Some(plugin) = self.site.plugins.by_name(&item.plugin) else {
            return Vec::new();
        };
        let contents = self
            .site
            .store
            .contents(plugin.manifest(), &evaluated.node_files);
        let is_node = |name: &String| {
            self.site
                .cluster
                .nodes
                .iter()
                .any(|member| member.node.address == *name)
        };
        let mut names = replace::replaced(&item.step, &evaluated.seen[index], &contents);
        names.retain(|name| !is_node(name));
        names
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
        let manifest = self.site.plugins.by_name(&item.plugin)?.manifest();
        let current = match evaluated.seen[index].first() {
            Some(Ok(Fact::File(fact))) => fact.as_ref(),
            _ => return None,
        };
        if is_secret(manifest, file) {
            return hidden("its content is secret");
        }
        if let arcus_contract::files::Content::Artifact(name) = &file.content {
            return hidden(&format!("the artifact `{name}`"));
        }
        let contents = self.site.store.contents(manifest, &evaluated.node_files);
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
            text: Some(self.site.store.redactor().text(text)),
            note: None,
        })
    }
}

/// Whether no plan may show the content of this file.
pub fn is_secret(manifest: &Manifest, file: &File) -> bool {
    let mut folders = manifest.permissions.secret.iter();
    file_match::is_secret(file)
        || vet::is_private(&file.path)
        || folders.any(|it| file.path.starts_with(it))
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

fn on_new_machine(plugin: &str, step: &Step) -> PlannedStep {
    PlannedStep {
        id: step.id.clone(),
        plugin: plugin.into(),
        node: step.node.clone(),
        about: step.about.clone(),
        title: step.title.clone(),
        action: step.action.word().into(),
        what: describe_action(&step.action),
        why: "the machine is new".into(),
        diff: None,
        is_new: matches!(step.action, Action::File(_) | Action::Directory(_)),
        disrupts: step.disrupts.clone(),
        loses: lost(step),
        replaces: Vec::new(),
        group: step.group.clone(),
        once: step.once,
        until: step.goal.as_ref().map(|goal| goal.expect.clone()),
        undo: undo(step).into(),
        outside_limit: false,
    }
}

fn later(plugin: &str, step: &Step, why: &str) -> PlannedLater {
    let kinds = match &step.action {
        Action::Deferred(later) => later.kinds.clone(),
        action => vec![action.word().to_owned()],
    };
    PlannedLater {
        id: step.id.clone(),
        plugin: plugin.into(),
        node: step.node.clone(),
        title: step.title.clone(),
        kinds,
        why: why.to_owned(),
        disrupts: step.disrupts.clone(),
        loses: lost(step),
        outside_limit: false,
    }
}

/// These steps of one plugin, as a plan for new machines shows them. It needs no cluster.
pub fn preview_of(
    cluster: &str,
    plugin: &str,
    desired: &arcus_contract::actions::Desired,
) -> PlanPreview {
    let mut preview = PlanPreview {
        cluster: cluster.into(),
        ..PlanPreview::default()
    };
    for step in &desired.steps {
        match &step.action {
            Action::Deferred(it) => preview.later.push(later(plugin, step, &it.why)),
            _ => preview.steps.push(on_new_machine(plugin, step)),
        }
    }
    let warning = |it: &Problem| ErrorDetail::of(Some(plugin), it.clone());
    preview.warnings = desired.warnings.iter().map(warning).collect();
    preview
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
pub(crate) fn describe_action(action: &Action) -> String {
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
    use crate::model::error::{Error, Kind};
    use crate::plan::evaluated::Conflicts;
    use crate::testing::{self, TestEngine, answering, not_simulated, refuse};

    fn step(id: &str, node: &str, after: &[&str]) -> Step {
        Step {
            after: after.iter().map(|id| (*id).to_owned()).collect(),
            ..testing::step(id, node, Action::Absent(format!("/{id}")))
        }
    }

    /// An engine whose node `m1` cannot be reached.
    async fn engine(limit: &[&str]) -> TestEngine {
        let transport = answering(|_, _| Err(not_simulated())).with_door(refuse(&["m1"]));
        let engine = TestEngine::with(transport, &[], limit).await;
        assert!(engine.site().fleet.link("m1").await.is_err());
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
            assert!(found.add(&Error::many(Kind::Input, conflicts.to_vec())));
        }
        let evaluated = EvaluatedPlan {
            conflicts: found,
            ..evaluated(vec![("p".into(), steps)])
        };
        engine(limit)
            .await
            .planner()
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
            away: Default::default(),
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
            let plan = engine.planner().preview(&evaluated, PlanMode::Plan).await;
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
        assert_eq!(plan(drop_in, false).await, ["run a (restarts a.service)"]);
        let drop_in = step("etc/a.service.d/arcus-no-restart.conf", "c1", &[]);
        assert!(plan(drop_in, false).await.is_empty());
        let command = Action::Command(arcus_contract::actions::Command {
            argv: vec!["configure".into()],
            stdin: vec![],
            ignore_exit_status: false,
        });
        let command = testing::step("configure", "c1", command);
        assert_eq!(plan(command, false).await, ["plan.may-restart"]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn plan_creates_no_files() {
        let engine = TestEngine::new(answering(|_, _| Err(not_simulated()))).await;
        engine.plan().await.unwrap();
        let entries = engine.site().folder.entries().unwrap();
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
            Problem::new("nfs.other-mounted", "/shared is another share").on("c1"),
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
            let error = plan.standstill();
            let code = error.as_ref().map(|error| error.troubles[0].code.as_str());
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
        let plan = engine.planner().preview(&evaluated, PlanMode::Plan).await;
        let steps: Vec<&str> = plan.steps.iter().map(|step| step.id.as_str()).collect();
        assert_eq!((steps.as_slice(), plan.runnable), (&["install"][..], 1));
        assert_eq!(plan.left_out, BTreeMap::from([("storage".into(), 2)]));
        assert!(plan.conflicts().is_none());
    }
}
