//! Drills that did not finish. Before a fault is injected, the managers store a note about it. So any later run, on any
//! machine, can find the fault and restore the node.

use std::collections::{BTreeMap, BTreeSet};

use arcus_node::{Change, DrillNote, Fence, NodeRequest, NodeResponse, TimerFact};
use futures::future::join_all;

use crate::cluster::lock::HeldLock;
use crate::cluster::on_nodes::refuse_unreadable_in;
use crate::commands::drill::inject::NO_FAULT;
use crate::commands::drill::journal::journal_name;
use crate::commands::drill::{Drills, PowerHook};
use crate::local::journal::{Entry, Journal};
use crate::model::error::{Error, ErrorDetail, Kind};
use crate::model::event::Event;
use crate::model::time::{now, run_id};

/// A drill that is running or was left open.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct OpenDrill {
    /// Id of the drill.
    pub id: String,
    /// Id of the run.
    pub run: String,
    /// `stop`, `kill`, `isolate`, `power`, or `none` if no fault was injected yet.
    pub fault: String,
    pub node: String,
    /// The unit or the network interface.
    pub what: Option<String>,
    /// User and machine that started it.
    pub operator: String,
    /// Start of the drill, in seconds since 1970.
    pub since: u64,
    /// Seconds until the node restores itself. None if it has no timer or was not reached.
    pub restores_in_s: Option<u64>,
    /// Titles of the drill's steps that are still to be undone. Nodes do not undo them by themselves.
    pub steps: Vec<String>,
}

impl OpenDrill {
    /// Combines a drill's note with the timers of its node.
    pub fn of(note: &DrillNote, timers: &[TimerFact]) -> Self {
        Self {
            id: note.drill.clone(),
            run: note.run.clone(),
            fault: note.fault.clone(),
            node: note.node.clone(),
            what: note.what.clone(),
            operator: note.operator.clone(),
            since: note.since,
            restores_in_s: timers.iter().map(|timer| timer.left_s).min(),
            steps: note.steps.iter().map(|step| step.title.clone()).collect(),
        }
    }

    /// Describes the drill and how it ends.
    pub fn words(&self) -> String {
        let node = &self.node;
        let what = match (self.fault.as_str(), &self.what) {
            ("stop", Some(unit)) => format!("{unit} is stopped on {node}"),
            ("kill", Some(unit)) => format!("{unit} is killed and kept from starting on {node}"),
            ("isolate", _) => format!("{node} is isolated from the network"),
            ("power", _) => format!("{node} has no power"),
            (NO_FAULT, _) => "no fault was injected yet".into(),
            (fault, _) => format!("{fault} on {node}"),
        };
        let back = match (self.restores_in_s, self.fault.as_str()) {
            (_, NO_FAULT) => "no node must be restored".into(),
            (Some(seconds), _) => format!(
                "the node restores itself in {seconds} s; `arcus drill restore` or the next `arcus apply` restores it at once"
            ),
            (None, "isolate") => {
                "the node restores itself; `arcus drill restore` waits for it".into()
            }
            (None, "power") => {
                "switch it on by hand, or `arcus drill restore --power-hook …`".into()
            }
            (None, _) => {
                "the node has no timer; `arcus drill restore` or the next `arcus apply` restores it"
                    .into()
            }
        };
        let since = jiff::Timestamp::from_second(self.since as i64)
            .map(|at| at.to_string())
            .unwrap_or_default();
        let steps = if self.steps.is_empty() {
            String::new()
        } else {
            let steps = self.steps.join(", ");
            format!("; `arcus drill restore` or the next `arcus apply` undoes: {steps}")
        };
        format!(
            "drill {} of run {} by {}, since {since}: {what}; {back}{steps}",
            self.id, self.run, self.operator
        )
    }
}

impl Drills<'_> {
    /// Stores a note about the drill on every manager and on the node itself. One of them must succeed.
    pub(super) async fn save_note(&self, note: &DrillNote, fence: &Fence) -> Result<(), String> {
        let ends = self
            .on_note_keepers(&note.node, |node| async move {
                self.site
                    .fleet
                    .fenced(&node, "drill", Change::NoteDrill(note.clone()), fence)
                    .await
            })
            .await;
        let mut whys = Vec::new();
        for end in ends {
            match end {
                Ok(()) => return Ok(()),
                Err(why) => whys.push(why),
            }
        }
        Err(format!(
            "no node could store a note about the drill: {}",
            whys.join("; ")
        ))
    }

    pub(super) async fn forget_note(&self, note: &DrillNote, fence: &Fence) {
        let forget = |node: String| async move {
            self.site
                .fleet
                .fenced(
                    &node,
                    "drill",
                    Change::ForgetDrill {
                        run: note.run.clone(),
                    },
                    fence,
                )
                .await
        };
        self.on_note_keepers(&note.node, forget).await;
    }

    async fn on_note_keepers<F: Future<Output = Result<(), String>>>(
        &self,
        node: &str,
        act: impl Fn(String) -> F,
    ) -> Vec<Result<(), String>> {
        let mut keepers: BTreeSet<String> = self.site.cluster.lock_nodes.iter().cloned().collect();
        keepers.insert(node.to_owned());
        join_all(keepers.into_iter().map(act)).await
    }

    /// Notes about open drills that the managers store, without duplicates.
    async fn notes(&self) -> Result<Vec<DrillNote>, Error> {
        let managers = &self.site.cluster.lock_nodes;
        let mut notes = BTreeMap::new();
        let answers = self
            .site
            .fleet
            .look_on_each(managers, &NodeRequest::Drill)
            .await;
        refuse_unreadable_in(&answers)?;
        for answer in answers {
            if let Ok(NodeResponse::Drill(Some(note))) = answer {
                notes.insert((note.run.clone(), note.drill.clone()), note);
            }
        }
        Ok(notes.into_values().collect())
    }

    /// Restores drills that an earlier run left open.
    ///
    /// # Errors
    /// If another run holds the lock, or a node cannot be restored.
    pub async fn restore_drills(&self, hook: Option<&PowerHook>) -> Result<Vec<String>, Error> {
        let held = self.site.lock().take(&run_id(), "drill restore").await?;
        let result = self.restore_open_drills(&held, hook, None).await;
        held.release().await;
        result
    }

    /// Like [`Self::restore_drills`], but takes the lock only if there is an open drill.
    ///
    /// # Errors
    /// Same as [`Self::restore_drills`].
    pub async fn finish_drills(&self) -> Result<Vec<String>, Error> {
        if self.notes().await?.is_empty() {
            Ok(vec![])
        } else {
            self.restore_drills(None).await
        }
    }

    /// Restores drills that earlier runs left open. Returns a description of each.
    pub(crate) async fn restore_open_drills(
        &self,
        held: &HeldLock,
        hook: Option<&PowerHook>,
        journal: Option<&Journal>,
    ) -> Result<Vec<String>, Error> {
        let fence = held.fence();
        let mut done = Vec::new();
        for note in self
            .notes()
            .await?
            .into_iter()
            .filter(|note| note.run != fence.run)
        {
            let open = OpenDrill::of(&note, &[]);
            let what = format!("run {} left it open: restoring {}", note.run, note.node);
            self.emit_drill(&note.drill, what);
            let restored = self.restore_fault(&note, hook, &fence).await;
            let undone = self.undo_steps(&note, &fence).await;
            restored.and(undone).map_err(|why| {
                let help = match note.fault.as_str() {
                    "power" => format!("switch {} on and run `arcus drill restore`, or let a program do it: `arcus drill restore --power-hook …`", note.node),
                    _ => format!("check {}, then run `arcus drill restore` again", note.node),
                };
                Error::one(
                    Kind::Unreachable,
                    ErrorDetail {
                        code: "drill.left-open".into(),
                        message: format!("drill {} of run {} could not be restored: {why}", note.drill, note.run),
                        help: Some(help),
                        node: Some(note.node.clone()),
                        plugin: Some(note.plugin.clone()),
                        ..ErrorDetail::default()
                    },
                )
            })?;
            for (node, id) in &note.observers {
                if let Err(why) = self
                    .site
                    .fleet
                    .fenced(
                        node,
                        "watch",
                        Change::ForgetWatch { id: id.clone() },
                        &fence,
                    )
                    .await
                {
                    self.site.emit(Event::Note(format!("the availability monitor of a drill could not be stopped on {node}; it ends automatically: {why}")));
                }
            }
            self.forget_note(&note, &fence).await;
            if let Some(journal) = journal {
                let steps = note.steps.iter();
                let steps = steps.map(|step| (journal_name(&note.drill, step), step.node.clone()));
                let decided: Vec<Entry> = std::iter::once((note.drill.clone(), note.node.clone()))
                    .chain(steps)
                    .map(|(step, node)| Entry::Decided {
                        run: note.run.clone(),
                        plugin: note.plugin.clone(),
                        step,
                        node,
                        as_seen: "done".into(),
                        at: now(),
                    })
                    .collect();
                let _ = journal.write_all(&decided);
            }
            done.push(format!(
                "{} on {}, left open by run {} of {}",
                open.id, open.node, open.run, open.operator
            ));
        }
        Ok(done)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_drill_describes_its_fault_and_when_it_ends() {
        let note = DrillNote {
            run: "r1".into(),
            plugin: "p".into(),
            drill: "vip-stop".into(),
            fault: "stop".into(),
            node: "manage01".into(),
            what: Some("keepalived.service".into()),
            timer: Some("drill-vip-stop".into()),
            observers: vec![],
            steps: vec![],
            operator: "eva@desk".into(),
            since: 0,
        };
        let words = |fault: &str, timers: &[TimerFact]| {
            OpenDrill::of(
                &DrillNote {
                    fault: fault.into(),
                    ..note.clone()
                },
                timers,
            )
            .words()
        };
        let timers = [TimerFact {
            unit: "arcus-timer".into(),
            left_s: 41,
        }];
        assert!(words("stop", &timers).contains(
            "keepalived.service is stopped on manage01; the node restores itself in 41 s"
        ));
        assert!(words("kill", &[]).contains(
            "kept from starting on manage01; the node has no timer; `arcus drill restore`"
        ));
        assert!(
            words("isolate", &[])
                .contains("manage01 is isolated from the network; the node restores itself")
        );
        assert!(words("power", &[]).contains("manage01 has no power; switch it on by hand"));
        assert!(
            words(NO_FAULT, &[]).ends_with("no fault was injected yet; no node must be restored")
        );
    }
}
