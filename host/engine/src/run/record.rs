//! Records the progress of steps: in the journal, and as events.

use arcus_contract::actions::{Action, Step};
use arcus_contract::types::Problem;
use arcus_node::Event as NodeEvent;
use arcus_plan::rounds::is_improvement;
use arcus_plan::sequence::Item;
use tokio::time::Instant;

use crate::cluster::plugins::{PluginInstance, PluginSet};
use crate::cluster::secrets::store::SecretStore;
use crate::local::journal::{Entry, Journal, action_digest};
use crate::model::error::Error;
use crate::model::event::{Event, Events, StepEnd};
use crate::model::time::now;

/// See [`StepEnd::Postponed`].
pub const POSTPONED: &str = "the next round plans it again, with the files of new packages";

/// How one step ended. `index` is its position in the sequence.
pub struct Ended {
    pub index: usize,
    pub end: StepEnd,
}

/// Where a run records its steps.
pub struct Recorder<'a> {
    pub journal: &'a Journal,
    pub events: &'a Events,
    /// Knows the secrets that records must not contain.
    pub store: &'a SecretStore,
    pub plugins: &'a PluginSet,
}

impl Recorder<'_> {
    pub fn emit_line(&self, plugin: &str, step: &Step, line: String) {
        (self.events)(Event::StepLine {
            plugin: plugin.to_owned(),
            step: step.id.clone(),
            node: step.node.clone(),
            line,
        });
    }

    pub fn emit_waits(&self, instance: &PluginInstance, step: &Step, what: String) {
        (self.events)(Event::StepWaits {
            plugin: instance.plugin.name().into(),
            step: step.id.clone(),
            node: step.node.clone(),
            what,
        });
    }

    pub fn report(&self, sent: &[(usize, Item)], event: NodeEvent) {
        let of = |task: usize| sent.get(task).map(|(_, item)| item);
        match event {
            NodeEvent::Begin { task } => {
                if let Some(item) = of(task) {
                    (self.events)(Event::StepBegan {
                        plugin: item.plugin.clone(),
                        step: item.step.id.clone(),
                        node: item.step.node.clone(),
                        title: item.step.title.clone(),
                        survives: survives(&item.step),
                    });
                }
            }
            NodeEvent::Line { task, line } => {
                if let Some(item) = of(task) {
                    let line = self.store.redactor().text(line);
                    self.emit_line(&item.plugin, &item.step, line);
                }
            }
            NodeEvent::End { .. } => {}
        }
    }

    pub fn ended(
        &self,
        item: &Item,
        index: usize,
        mut end: StepEnd,
        begun: Instant,
    ) -> Result<Ended, Error> {
        // The message can contain output of the node, and so a secret that a command received.
        if let StepEnd::Failed(Problem { message: text, .. })
        | StepEnd::Unknown(text)
        | StepEnd::Held(text) = &mut end
        {
            *text = self.store.redactor().text(std::mem::take(text));
        }
        if let StepEnd::Failed(problem) = &end
            && problem.code != "run.fenced"
            && let Some(plugin) = self.plugins.by_name(&item.plugin)
            && is_improvement(plugin.manifest(), &item.step)
        {
            let why = problem.message.lines().next().unwrap_or_default();
            end = StepEnd::GaveUp(format!("{why}; the cluster works without it"));
        }
        let (word, detail) = match &end {
            StepEnd::Done => ("done", String::new()),
            StepEnd::BecameSo => ("became-so", String::new()),
            StepEnd::Stale => ("stale", String::new()),
            StepEnd::Postponed => ("held", POSTPONED.into()),
            StepEnd::Detached => ("detached", String::new()),
            StepEnd::Held(why) | StepEnd::GaveUp(why) => ("held", why.clone()),
            StepEnd::Failed(problem) => {
                ("failed", format!("{}: {}", problem.code, problem.message))
            }
            StepEnd::Unknown(why) => ("unknown", why.clone()),
        };
        let entry = Entry::Outcome {
            plugin: item.plugin.clone(),
            step: item.step.id.clone(),
            node: item.step.node.clone(),
            end: word.into(),
            detail,
            took_ms: begun.elapsed().as_millis() as u64,
            at: now(),
        };
        // A step that was in sync without a change has no intent yet. The history counts it as applied.
        if matches!(end, StepEnd::BecameSo) {
            self.journal.append(&[intent(item)])?;
        }
        self.journal.append(&[entry])?;
        (self.events)(Event::StepEnded {
            plugin: item.plugin.clone(),
            step: item.step.id.clone(),
            node: item.step.node.clone(),
            title: item.step.title.clone(),
            end: end.clone(),
            took_ms: begun.elapsed().as_millis() as u64,
        });
        Ok(Ended { index, end })
    }
}

/// Whether the step continues on its node without the connection. Only plain commands are killed.
fn survives(step: &Step) -> bool {
    !matches!(
        step.action,
        Action::Command(_) | Action::Wait | Action::Fetch(_) | Action::Deferred(_)
    )
}

pub fn intent(item: &Item) -> Entry {
    Entry::Intent {
        plugin: item.plugin.clone(),
        step: item.step.id.clone(),
        node: item.step.node.clone(),
        title: item.step.title.clone(),
        action: item.step.action.word().into(),
        wanted: action_digest(&item.step),
        at: now(),
    }
}
