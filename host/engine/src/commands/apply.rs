//! `arcus apply`: checks what the operator approved, runs it, and lets a plugin roll back a change that failed.

use std::collections::BTreeSet;

use crate::cluster::lock::NEW_MACHINES;
use crate::cluster::site::Site;
use crate::commands::drill::Drills;
use crate::commands::maintenance;
use crate::local::applied;
use crate::model::applied::Applied;
use crate::model::error::{Error, ErrorDetail, Kind, NEEDS_NODE};
use crate::model::event::Event;
use crate::model::mode::PlanMode;
use crate::model::preview::PlanPreview;
use crate::plan::Planner;
use crate::plan::cached::CachedPlan;
use crate::run::Run;
use crate::run::consent::{Confirm, Consent};

/// What the operator accepts in addition to confirming the plan.
#[derive(Debug, Clone, Default)]
pub struct ApplyOptions {
    /// Accepted risks: `data-loss:NAME`, `quorum`, `outage`, `replace:NAME`, `adopt:NAME`, `abandon:SECTION`, `defaults`.
    pub accept: Vec<String>,
    /// Apply even if many nodes cannot be reached.
    pub despite_unreachable: bool,
}

/// Applies plans.
pub struct Apply<'a> {
    pub site: &'a Site,
    pub planner: Planner<'a>,
}

impl Apply<'_> {
    /// Takes the lock, and runs only steps in the approved scope.
    pub async fn apply(
        &self,
        approved: &PlanPreview,
        options: &ApplyOptions,
        confirm: Option<Confirm<'_>>,
        cached: Option<CachedPlan>,
    ) -> Result<Applied, Error> {
        if let Some(error) = approved.refusal() {
            return Err(error);
        }
        let unaccepted: Vec<String> = approved
            .risks()
            .into_iter()
            .filter(|risk| !options.accept.contains(risk))
            .collect();
        if !unaccepted.is_empty() {
            let message = format!(
                "this plan has risks that must be accepted explicitly: {}",
                unaccepted.join(", ")
            );
            let help = unaccepted
                .iter()
                .map(|risk| format!("--accept {risk}"))
                .collect::<Vec<_>>()
                .join(" ");
            return Err(Error::new(Kind::Pending, "apply.unaccepted", message)
                .help(format!("to accept them, add {help}")));
        }
        self.check_reach(approved, options).await?;
        let run = Run::begin(self.site, &approved.mode.verb(), approved.risks()).await?;
        // Restore drills that an earlier run left open. If that fails, apply continues.
        let drills = Drills { site: self.site };
        match drills
            .restore_open_drills(&run.held, None, Some(&run.journal))
            .await
        {
            Ok(done) => done
                .into_iter()
                .for_each(|done| self.site.emit(Event::Note(format!("restored: {done}")))),
            // An unreadable record may describe a fault that still exists.
            Err(error) if error.kind == Kind::Input => {
                run.end("blocked").await;
                return Err(error);
            }
            Err(error) => self.site.emit(Event::Note(error.to_string())),
        }
        let consent = Consent {
            accepted: &options.accept,
            confirm,
            confirmed: Vec::new(),
        };
        let cached = cached.and_then(|it| it.take(&approved.digest, run.held.fence().epoch));
        let mut result = match run.rounds(self.planner, approved, consent, cached).await {
            Err(error) if error.kind == Kind::Step && approved.mode == PlanMode::Plan => {
                Err(self.roll_back(error, options, &run).await)
            }
            // An apply would not continue their work.
            Err(error)
                if matches!(
                    approved.mode,
                    PlanMode::Repair | PlanMode::Reset(_) | PlanMode::Migrate(_)
                ) =>
            {
                Err(error.continued_by(&approved.mode.verb()))
            }
            result => result,
        };
        if let (Ok(_), PlanMode::Leave(node)) = (&result, &approved.mode) {
            result = maintenance::forget(self.site, &run, node).await.and(result);
        }
        run.end(match &result {
            Ok(_) => "done",
            Err(error) => match error.kind {
                Kind::Interrupted => "interrupted",
                Kind::Locked => "fenced",
                Kind::Unreachable | Kind::Input => "blocked",
                _ => "failed",
            },
        })
        .await;
        result
    }

    /// Runs the roll-back of the plugins whose steps have failed, and adds the result to the error. There is no new prompt, because
    /// half a change can endanger what worked before.
    async fn roll_back(&self, mut error: Error, options: &ApplyOptions, run: &Run<'_>) -> Error {
        let of_steps = error.troubles.iter().filter(|it| it.step.is_some());
        let failed: BTreeSet<String> = of_steps.filter_map(|it| it.plugin.clone()).collect();
        if failed.is_empty() || self.site.stop.is_cancelled() {
            return error;
        }
        match self.try_roll_back(failed, options, run).await {
            Ok(None) => {}
            Ok(Some(titles)) => error.troubles.push(ErrorDetail {
                code: "run.made-good".into(),
                message: format!("the failed change was rolled back: {titles}"),
                help: Some("fix the cause, then run `arcus apply` again".into()),
                ..ErrorDetail::default()
            }),
            Err(found) => {
                let help = "fix the cause, then run `arcus repair`";
                let troubles = found.troubles.into_iter().map(|trouble| ErrorDetail {
                    message: format!("the failed change was not rolled back: {}", trouble.message),
                    help: trouble.help.or(Some(help.into())),
                    ..trouble
                });
                error.troubles.extend(troubles);
            }
        }
        error
    }

    /// Returns the titles of the steps. None: there was nothing to take back.
    async fn try_roll_back(
        &self,
        failed: BTreeSet<String>,
        options: &ApplyOptions,
        run: &Run<'_>,
    ) -> Result<Option<String>, Error> {
        let planner = self.planner.running();
        let (preview, evaluated) = planner.plan_to_run(PlanMode::RollBack(failed)).await?;
        if preview.is_empty() && preview.blocked.is_empty() {
            return Ok(None);
        }
        // The operator has not seen this plan.
        let needs_consent = |risk: &String| {
            risk == "outage" || (risk.starts_with("data-loss:") && !options.accept.contains(risk))
        };
        if let Some(risk) = preview.risks().into_iter().find(needs_consent) {
            let message = format!("that needs your consent to {risk}");
            return Err(Error::new(Kind::Pending, "run.repair-loses-data", message)
                .help("`arcus repair` shows what it would do"));
        }
        run.rounds(self.planner, &preview, Consent::default(), Some(evaluated))
            .await?;
        let changes = preview.steps.iter().filter(|step| step.action != "wait");
        let titles = changes.map(|step| format!("{} on {}", step.title, step.node));
        Ok(Some(Vec::from_iter(titles).join("; ")))
    }

    /// Stops if many nodes cannot be reached: the local machine may have lost its network. Also if the work needs all.
    async fn check_reach(&self, plan: &PlanPreview, options: &ApplyOptions) -> Result<(), Error> {
        let mode = &plan.mode;
        let mut missing = self.site.fleet.missing().await;
        if let PlanMode::Leave(node) | PlanMode::Fence(node) = mode {
            missing.remove(node);
        }
        missing.retain(|node, _| self.site.fleet.absences.maintenance(node).is_none());
        if missing.is_empty() || options.despite_unreachable {
            return Ok(());
        }
        let managers: Vec<&str> = self
            .site
            .cluster
            .lock_nodes
            .iter()
            .map(String::as_str)
            .collect();
        let unreachable = managers
            .iter()
            .filter(|node| missing.contains_key(**node))
            .count();
        let nodes = self.site.cluster.nodes.len();
        let names = Vec::from_iter(missing.keys().cloned()).join(", ");
        let is_large_part = missing.len() * 5 > nodes;
        let is_many = is_large_part && missing.len() > 1;
        let (code, message) = if unreachable * 2 > managers.len() || is_many {
            let count = missing.len();
            let message = format!(
                "{count} of {nodes} nodes cannot be reached ({names}); this machine may have lost its network, so nothing was changed"
            );
            ("apply.cut-off", message)
        } else if mode.needs_all_nodes() {
            let verb = mode.verb();
            let message = format!("`arcus {verb}` needs all nodes, but {names} cannot be reached");
            (NEEDS_NODE, message)
        } else if is_large_part && *mode == PlanMode::Plan && plan.needs_missing {
            let message = format!("this plan needs {names}, which cannot be reached");
            (NEEDS_NODE, message)
        } else {
            return Ok(());
        };
        let help = match unreachable * 2 >= managers.len() {
            true => format!("start the nodes that are down; {NEW_MACHINES}"),
            false => format!("start {names}; to go on anyway, add --despite-unreachable"),
        };
        let mut error = Error::new(Kind::Unreachable, code, message).help(help);
        let reasons = missing.into_values().map(|it| ErrorDetail::of(None, it));
        error.troubles.extend(reasons);
        Err(error)
    }
}

/// Stores a copy of the cluster file, unless only a part of it is applied. Without the copy, apply only warns of deleted
/// nodes, so an error is a note.
pub fn keep_file(site: &Site) {
    if site.scope.is_whole()
        && let Err(error) = applied::keep(&site.folder, &site.cluster, &site.file)
    {
        let note = format!("cannot store a copy of the cluster file in .arcus: {error}");
        site.emit(Event::Note(note));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use arcus_contract::types::Problem;
    use arcus_node::{LockFact, NodeRequest, NodeResponse, Report, Simulated};

    use super::*;
    use crate::commands::preflight::new_nodes;
    use crate::local::folder::open_state;
    use crate::local::journal::{Entry, FORMAT, Journal};

    use crate::testing::{TestEngine, answering, not_simulated, refuse};

    /// The journal of a removal of `c2`.
    fn removal(engine: &TestEngine, run: &str) -> Journal {
        let begun = Entry::Run {
            format: FORMAT,
            run: run.into(),
            verb: "node remove c2".into(),
            operator: "eva@desk".into(),
            at: String::new(),
            plugins: BTreeMap::new(),
            accepted: vec![],
        };
        Journal::begin(&open_state(&engine.site().folder).unwrap(), run, &begun).unwrap()
    }

    fn leaving(engine: &TestEngine, warnings: &[(String, Problem)]) -> Vec<String> {
        engine.planner().leaving(&PlanMode::Plan, warnings)
    }

    #[tokio::test]
    async fn deleted_nodes_leave_if_they_are_still_in_the_cluster() {
        let transport = Simulated::new(|_, _| Ok(Report::default()));
        let engine = TestEngine::new(transport).await;
        let warnings = ["c1", "c2", "stranger"].map(|node| {
            let warning = Problem::new("kubernetes.still-there", "it is still there").on(node);
            ("kubernetes".to_owned(), warning)
        });
        engine.keep_file();
        assert!(leaving(&engine, &warnings).is_empty());

        let engine = engine.without("c2");
        assert_eq!(leaving(&engine, &warnings), ["c2"]);
        assert!(leaving(&engine, &[]).is_empty());
        assert!(
            engine
                .planner()
                .leaving(&PlanMode::Repair, &warnings)
                .is_empty()
        );

        // The API may already have forgotten the node when its removal is interrupted.
        let journal = removal(&engine, "r1");
        assert_eq!(leaving(&engine, &[]), ["c2"]);
        journal.end("done");
        assert!(leaving(&engine, &[]).is_empty());
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn nodes_are_new_until_an_apply_has_changed_them() {
        let asked = Arc::new(AtomicUsize::new(0));
        let count = asked.clone();
        // An apply that did not finish has changed c2.
        let transport = answering(move |node, look| match look {
            NodeRequest::Lock => {
                count.fetch_add(1, Ordering::SeqCst);
                Ok(NodeResponse::Lock(LockFact {
                    lacks_defaults: false,
                    epoch: u64::from(node == "c2"),
                    owner: None,
                    idle_s: 0,
                }))
            }
            _ => Err(not_simulated()),
        });
        let engine = TestEngine::new(transport.with_door(refuse(&["m3"]))).await;
        let new = new_nodes(engine.site()).await;
        let names: Vec<&str> = new.iter().map(|node| node.name.as_str()).collect();
        assert_eq!(names, ["m1", "m2", "c1"]);

        // The next apply asks no node.
        engine.keep_file();
        asked.store(0, Ordering::SeqCst);
        assert!(new_nodes(engine.site()).await.is_empty());
        assert_eq!(asked.load(Ordering::SeqCst), 0);
    }
}
