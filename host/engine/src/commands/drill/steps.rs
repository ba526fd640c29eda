//! Steps that a drill needs, such as a test application. They are applied before the fault and always undone: at the end
//! of the drill, or by a later run that finds the drill's note on the managers.

use std::collections::HashSet;

use arcus_contract::actions::{Action, Step};
use arcus_contract::checks::Drill;
use arcus_node::{Batch, DrillNote, Fence, Outcome, Quiet};
use arcus_plan::manifest::Manifest;
use arcus_plan::status::StepStatus;
use arcus_plan::{status, vet};
use arcus_plugin::{Fetch as _, Wanted};

use crate::cluster::observer::request_contents;
use crate::cluster::plugins::PluginInstance;
use crate::commands::drill::Drills;
use crate::commands::drill::inject::NO_FAULT;
use crate::plan::change;
use crate::plan::explain::describe_action;
use crate::run::failure::failed;

impl Drills<'_> {
    /// Applies the steps of a drill in order. The caller must undo them, also after an error.
    pub(super) async fn apply_steps(
        &self,
        instance: &PluginInstance,
        drill: &Drill,
        note: &DrillNote,
        fence: &Fence,
    ) -> Result<(), String> {
        if drill.before_fault.is_empty() {
            return Ok(());
        }
        // Stored first: if this run is killed, a later one undoes the steps.
        let without_fault = DrillNote {
            fault: NO_FAULT.into(),
            ..note.clone()
        };
        self.save_note(&without_fault, fence).await?;
        for step in &drill.before_fault {
            if self.site.stop.is_cancelled() {
                return Err("interrupted".into());
            }
            self.run_step(&drill.id, instance.plugin.manifest(), step, fence)
                .await?;
            self.wait_for_goals(instance, std::slice::from_ref(step), None, true)
                .await?;
        }
        Ok(())
    }

    /// Undoes the steps of a drill in reverse order, as far as possible. Safe to repeat, also if they were never applied.
    pub(super) async fn undo_steps(&self, note: &DrillNote, fence: &Fence) -> Result<(), String> {
        if note.steps.is_empty() {
            return Ok(());
        }
        let Some(plugin) = self.site.plugins.by_name(&note.plugin) else {
            let titles: Vec<&str> = note.steps.iter().map(|step| step.title.as_str()).collect();
            return Err(format!(
                "the cluster file no longer uses {}, which can undo: {}",
                note.plugin,
                titles.join("; ")
            ));
        };
        self.undo_all(plugin.manifest(), note, fence).await
    }

    pub(super) async fn undo_all(
        &self,
        manifest: &Manifest,
        note: &DrillNote,
        fence: &Fence,
    ) -> Result<(), String> {
        // The note may come from a node, which could use it to run commands on others.
        vet::drill_steps(manifest, &self.site.nodes(), &note.steps).map_err(|denials| {
            let reasons: Vec<String> = denials.iter().map(ToString::to_string).collect();
            reasons.join("; ")
        })?;
        let mut troubles = Vec::new();
        for step in note.steps.iter().rev() {
            let Some(undo) = &step.undo else { continue };
            let undo = Step {
                title: format!("clean up: {}", describe_action(undo)),
                action: undo.clone(),
                goal: None,
                ..step.clone()
            };
            if let Err(why) = self.run_step(&note.drill, manifest, &undo, fence).await {
                troubles.push(why);
            }
        }
        if troubles.is_empty() {
            Ok(())
        } else {
            Err(troubles.join("; "))
        }
    }

    /// Runs the action of a step, unless its target is in sync. Commands always run.
    pub(super) async fn run_step(
        &self,
        drill: &str,
        manifest: &Manifest,
        step: &Step,
        fence: &Fence,
    ) -> Result<(), String> {
        self.emit_drill(drill, format!("{} on {}", step.title, step.node));
        let error = |why: String| format!("{} on {}: {why}", step.title, step.node);
        let (observer, probes) = self.site.prober.batch();
        request_contents(&observer, manifest, step);
        let wanted = status::requests(&manifest.name, step)
            .into_iter()
            .map(|request| Wanted::new(&manifest.name, request))
            .collect();
        let seen = probes.look(wanted).await;
        // Without probes, the contents requested above are not read yet.
        let _ = observer.fetch(Vec::new()).await;
        let node_files = observer.node_files();
        let contents = self.site.store.contents(manifest, &node_files);
        match status::step_status(&manifest.name, step, &seen, None, &contents) {
            StepStatus::InSync if !matches!(step.action, Action::Command(_)) => return Ok(()),
            StepStatus::InSync | StepStatus::OutOfSync(_) => {}
            StepStatus::Unknown(problem) | StepStatus::Conflict(problem) => {
                return Err(error(problem.message));
            }
            StepStatus::Deferred(why) => return Err(error(why)),
        }
        let first = self.site.plugins.instances.first();
        let task = change::task(
            &manifest.name,
            step,
            &seen,
            &contents,
            &HashSet::new(),
            first.map(|it| &it.input),
        )
        .map_err(|problem| error(problem.message))?;
        let batch = Batch {
            fence: Some(fence.clone()),
            tasks: vec![task],
            ..Batch::default()
        };
        let report = self.site.fleet.run(&step.node, &batch, &mut Quiet).await;
        match report.map(|report| report.outcomes.into_iter().next()) {
            Ok(Some(Outcome::Done(_))) => Ok(()),
            Ok(Some(outcome)) => {
                let message = failed(step, &outcome).message;
                Err(error(self.site.store.redactor().text(message)))
            }
            Ok(None) => Err(error("the node did not report it".into())),
            Err(lost) => Err(error(lost.reason)),
        }
    }
}
