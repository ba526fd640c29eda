//! Drills: inject a fault, measure the outage, and restore the node in every case.

mod inject;
mod measure;
pub mod monitor;
mod open;
#[cfg(test)]
mod simulated;
mod steps;
mod stored;

use std::time::{Duration, Instant};

use arcus_contract::actions::Step;
use arcus_contract::checks::{AvailabilityCheck, Drill, Monitor, Verdict};
use arcus_contract::facts::{Fact, Probe, Request};
use arcus_node::{DrillNote, Fence, Look, Seen, TimerFact};
use arcus_plan::vet;

pub use measure::WatchResult;
pub use open::OpenDrill;

use crate::engine::Engine;
use crate::error::{ErrorDetail, Fault, Kind};
use crate::event::Event;
use crate::nodes::interface_with;
use crate::plan::preview::action_digest;
use crate::plugins::PluginInstance;
use crate::state::journal::{Entry, Journal, now};
use crate::state::lock::{HeldLock, taken_over};
use crate::verify::{CheckReport, Verified};
use inject::{fault_parts, restore_timeout, unreachable_node};
use measure::{LOCAL, RunningMonitor};
use steps::journal_name;

/// How long each availability monitor may take to get its first answer. Without one, there is no baseline and no fault
/// is injected.
const FIRST_ANSWER: Duration = Duration::from_secs(15);
/// How long to measure before the fault, and after the node was restored.
const BASELINE: Duration = Duration::from_millis(500);
/// After a fault, connections between nodes and health reports need time to recover. Failed checks are repeated for
/// this long.
const RECOVERY: Duration = Duration::from_secs(60);
const RECOVERY_INTERVAL: Duration = Duration::from_secs(2);

/// The operator's program that switches the power of nodes, called with `off NODE` or `on NODE`.
#[derive(Debug, Clone)]
pub struct PowerHook {
    /// Program and leading arguments.
    pub argv: Vec<String>,
    /// Its whole environment. It does not inherit that of Arcus, which may contain passwords and tokens.
    pub environment: Vec<(String, std::ffi::OsString)>,
}

/// Which drills to run, and how.
#[derive(Debug, Clone, Default)]
pub struct DrillOptions {
    /// Prefixes of drill ids, for example `vip`. All drills if empty.
    pub only: Vec<String>,
    /// Needed for drills that switch the power off. Without it, they are skipped.
    pub power_hook: Option<PowerHook>,
    /// Must contain `outage`.
    pub accept: Vec<String>,
    /// Where to measure from: `local`, or the name of a node. If unset, the plugin decides for each monitor.
    pub vantage: Option<String>,
}

/// Result of all drills.
#[derive(Debug, Clone, Default, serde::Serialize)]
pub struct DrillReport {
    /// Results of the drills that ran.
    pub drills: Vec<DrillResult>,
    /// Skipped drills, with the reason.
    pub left_out: Vec<String>,
    /// Drills of earlier runs that were restored first.
    pub restored_first: Vec<String>,
    /// Checks that fail after the drills.
    pub not_verified: Vec<String>,
}

/// Result of one drill.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct DrillResult {
    /// Id of the drill.
    pub id: String,
    /// `stop`, `kill`, `isolate`, `power`.
    pub fault: String,
    /// The node with the fault.
    pub node: String,
    /// The systemd unit that was stopped or killed.
    pub unit: Option<String>,
    /// All goals were met and the node was restored.
    pub passed: bool,
    /// Time until no attempt failed any more during the fault. At least the longest time without an answer.
    pub outage_ms: Option<u64>,
    /// Maximum allowed outage.
    pub at_most_ms: Option<u64>,
    /// Longest time without an answer while the node was restored.
    pub fail_back_ms: Option<u64>,
    /// Where the first monitor measured from.
    pub vantage: String,
    /// Result of each monitor. The values above are those of the first.
    pub watches: Vec<WatchResult>,
    /// Node that held the virtual address before the fault.
    pub holder_before: Option<String>,
    /// Node that held it during the fault.
    pub holder_during: Option<String>,
    /// Node that holds it after the drill.
    pub holder_after: Option<String>,
    /// Whether the node is restored, and the drill's steps are undone.
    pub restored: bool,
    /// Seconds after which the node would have restored itself if Arcus had crashed. None: there is no such timer.
    pub timer_s: Option<u32>,
    /// Timers that are still active on the node. There should be none.
    pub timers_left: Vec<String>,
    /// Explanation of the result.
    pub detail: String,
    /// Only the journal has it: it can have thousands of numbers.
    #[serde(skip)]
    pub timeline: Timeline,
}

/// When the monitors of a drill got answers, in milliseconds after the fault.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Timeline {
    /// When restoring the node began.
    pub restoring_ms: i64,
    /// When the measurement ended.
    pub ended_ms: i64,
    /// Time of each answer, for each monitor in the order of [`DrillResult::watches`].
    pub answers_ms: Vec<Vec<i64>>,
}

/// What every part of a drill run needs.
struct DrillContext<'a> {
    held: &'a HeldLock,
    fence: Fence,
    journal: &'a Journal,
    options: &'a DrillOptions,
}

impl Engine {
    /// Runs drills. First restores drills that an earlier run left open. Refused if a check fails.
    ///
    /// # Errors
    /// If the risk was not accepted, a check fails, or another run holds the lock.
    pub async fn drill(&self, options: &DrillOptions) -> Result<DrillReport, Fault> {
        if !options.accept.iter().any(|risk| risk == "outage") {
            return Err(Fault::new(
                Kind::Pending,
                "drill.unaccepted",
                "a drill interrupts the service for a moment",
            )
            .help("to run it, add --accept outage"));
        }
        if let Some(vantage) = &options.vantage
            && vantage != LOCAL
            && self.cluster.node(vantage).is_none()
        {
            let message =
                format!("--vantage names `{vantage}`, which is not a node in the cluster file");
            return Err(Fault::new(Kind::Input, "drill.unknown-vantage", message)
                .help("use the name of a node, or `local` for this machine"));
        }
        let (held, journal) = self.begin_run("drill", options.accept.clone()).await?;
        let context = DrillContext {
            held: &held,
            fence: held.fence(),
            journal: &journal,
            options,
        };
        let result = self.drills(&context).await;
        journal.end(match &result {
            _ if held.fenced().is_cancelled() => "fenced",
            _ if self.stop.is_cancelled() => "interrupted",
            Ok(report) if report.passed() => "done",
            _ => "failed",
        });
        held.release().await;
        result
    }

    async fn drills(&self, context: &DrillContext<'_>) -> Result<DrillReport, Fault> {
        let options = context.options;
        let restored_first = self
            .restore_open_drills(
                context.held,
                options.power_hook.as_ref(),
                Some(context.journal),
            )
            .await?;
        let verified = self.verify().await?;
        if !verified.passed() {
            return Err(not_verified(&verified));
        }
        let mut report = DrillReport {
            restored_first,
            ..DrillReport::default()
        };
        let chosen = self.choose_drills(&options.only, &mut report).await?;
        let mut names = chosen.iter();
        while let Some(name) = names.next() {
            if self.stop.is_cancelled() {
                report.left_out.push(format!("{name}: interrupted"));
                continue;
            }
            if let Some(last) = report.drills.last() {
                let verified = self.verify_recovered().await?;
                if !last.restored || !verified.passed() {
                    let why = if last.restored {
                        "a check fails after the previous drill"
                    } else {
                        "the previous drill is not restored"
                    };
                    report.left_out.extend(
                        std::iter::once(name)
                            .chain(names)
                            .map(|name| format!("{name}: {why}")),
                    );
                    report.not_verified = failed_checks(&verified);
                    return Ok(report);
                }
            }
            // List the drills again: the holder of the address may have changed.
            let Some((instance, drill)) = self
                .list_drills()
                .await?
                .into_iter()
                .find(|(_, drill)| drill.id == *name)
            else {
                report
                    .left_out
                    .push(format!("{name}: its plugin no longer offers it"));
                continue;
            };
            match self.vantages(&drill, options) {
                Err(why) => report.left_out.push(format!("{name}: {why}")),
                Ok(_) if fault_parts(&drill.fault).0 == "power" && options.power_hook.is_none() => {
                    report.left_out.push(format!("{name}: needs --power-hook"))
                }
                Ok(vantages) => report
                    .drills
                    .push(self.run_drill(context, instance, &drill, &vantages).await?),
            }
            if context.held.fenced().is_cancelled() {
                return Err(taken_over());
            }
        }
        if report.drills.is_empty() {
            let message = format!(
                "no drill was run{}",
                if report.left_out.is_empty() {
                    String::new()
                } else {
                    format!(" ({})", report.left_out.join("; "))
                }
            );
            return Err(Fault::new(Kind::Input, "drill.none", message)
                .help("`arcus drill --help` shows what each drill needs"));
        }
        report.not_verified = failed_checks(&self.verify_recovered().await?);
        Ok(report)
    }

    /// Ids of the drills that start with one of these words. Reports words without a drill.
    async fn choose_drills(
        &self,
        only: &[String],
        report: &mut DrillReport,
    ) -> Result<Vec<String>, Fault> {
        let drills = self.list_drills().await?.into_iter();
        let mut ids: Vec<String> = drills.map(|(_, drill)| drill.id).collect();
        for word in only {
            if !ids.iter().any(|id| id.starts_with(word.as_str())) {
                report.left_out.push(format!(
                    "{word}: this cluster has no such drill; available are {}",
                    ids.join(", ")
                ));
            }
        }
        if !only.is_empty() {
            ids.retain(|id| only.iter().any(|word| id.starts_with(word.as_str())));
        }
        Ok(ids)
    }

    /// Like [`Engine::verify`], but gives the cluster time to recover.
    async fn verify_recovered(&self) -> Result<Verified, Fault> {
        let begun = Instant::now();
        loop {
            let verified = self.verify().await?;
            let left = RECOVERY.saturating_sub(begun.elapsed());
            if verified.passed() || left.is_zero() || self.stop.is_cancelled() {
                return Ok(verified);
            }
            if let Some(first) = failed_checks(&verified).first() {
                self.emit(Event::Waiting(format!(
                    "recovery, at most {} s: {first}",
                    left.as_secs()
                )));
            }
            tokio::time::sleep(RECOVERY_INTERVAL.min(left)).await;
        }
    }

    /// The drills that the plugins offer now, checked against their permissions.
    async fn list_drills(&self) -> Result<Vec<(&PluginInstance, Drill)>, Fault> {
        let (_, probes) = self.probe_batch();
        let nodes = self.nodes();
        let mut all = Vec::new();
        let mut fault = Fault::many(Kind::Verification, vec![]);
        for instance in &self.plugins.instances {
            match instance
                .plugin
                .drills(probes.handle(), &instance.input)
                .await
            {
                Ok(drills) => {
                    for drill in drills {
                        let health = &instance.input.requirements.health;
                        let units: Vec<&str> = health
                            .iter()
                            .filter_map(|check| check.unit.as_deref())
                            .collect();
                        match vet::drill(instance.plugin.manifest(), &nodes, &units, &drill) {
                            Ok(()) => all.push((instance, drill)),
                            Err(denials) => {
                                fault.kind = Kind::Denied;
                                fault
                                    .troubles
                                    .extend(denials.into_iter().map(ErrorDetail::from));
                            }
                        }
                    }
                }
                Err(failure) => self.blame(instance, failure, &mut fault),
            }
        }
        fault.into_result().map(|()| all)
    }

    /// Where each monitor of a drill measures from.
    fn vantages(&self, drill: &Drill, options: &DrillOptions) -> Result<Vec<String>, String> {
        let (_, node, _) = fault_parts(&drill.fault);
        let from = |watch: &Monitor| match (&options.vantage, &watch.check) {
            (Some(vantage), _) if vantage == node => Err(format!(
                "the fault is on {node}, so it cannot be measured from there: choose another --vantage"
            )),
            (
                Some(vantage),
                AvailabilityCheck::Connect(_)
                | AvailabilityCheck::Ping(_)
                | AvailabilityCheck::Get(_)
                | AvailabilityCheck::Post(_),
            ) => Ok(vantage.clone()),
            (Some(vantage), _) if watch.others.contains(vantage) => Ok(vantage.clone()),
            // Not every node can run this measurement. The report shows which node is used.
            _ => Ok(watch.observer.clone()),
        };
        drill.monitors.iter().map(from).collect()
    }

    async fn run_drill(
        &self,
        context: &DrillContext<'_>,
        instance: &PluginInstance,
        drill: &Drill,
        vantages: &[String],
    ) -> Result<DrillResult, Fault> {
        let (word, node, unit) = fault_parts(&drill.fault);
        let plugin = instance.plugin.name();
        let mut result = DrillResult {
            id: drill.id.clone(),
            fault: word.into(),
            node: node.clone(),
            unit: unit.cloned(),
            at_most_ms: drill
                .monitors
                .first()
                .map(|watch| u64::from(watch.at_most_ms)),
            vantage: vantages.first().cloned().unwrap_or_else(|| LOCAL.into()),
            holder_before: self.address_holder(None).await,
            timer_s: restore_timeout(drill),
            ..DrillResult::default()
        };
        let begun = Instant::now();
        context.journal.write_all(&intents(plugin, drill))?;
        let troubles = self
            .inject_and_measure(context, instance, drill, vantages, &mut result)
            .await;
        result.holder_after = self.address_holder(None).await;
        result.passed = troubles.is_empty() && result.restored;
        result.detail = troubles.join("; ");
        let end = if result.passed {
            "passed"
        } else {
            &result.detail
        };
        self.emit_drill(&drill.id, end.into());
        let took_ms = begun.elapsed().as_millis() as u64;
        let outcomes = outcomes(plugin, drill, &result, took_ms);
        context.journal.write_all(&outcomes)?;
        Ok(result)
    }

    /// Runs the drill from the first measurement to the last. Returns everything that went wrong.
    async fn inject_and_measure(
        &self,
        context: &DrillContext<'_>,
        instance: &PluginInstance,
        drill: &Drill,
        vantages: &[String],
        result: &mut DrillResult,
    ) -> Vec<String> {
        let DrillContext { fence, options, .. } = context;
        let (word, node, unit) = fault_parts(&drill.fault);
        let hook = options.power_hook.as_ref();
        let mut note = match self
            .drill_note(&fence.run, instance.plugin.name(), drill)
            .await
        {
            Ok(note) => note,
            Err(why) => {
                result.restored = true;
                return vec![format!("the fault was not injected: {why}")];
            }
        };
        if let Err(why) = self.apply_steps(instance, drill, &note, fence).await {
            return self.not_injected(result, &note, fence, vec![why]).await;
        }
        let started = self.start_monitors(fence, instance, drill, vantages, &mut note);
        let monitors = match started.await {
            Ok(monitors) => monitors,
            Err(troubles) => return self.not_injected(result, &note, fence, troubles).await,
        };
        tokio::time::sleep(BASELINE).await;
        let boot = self.boot_id(node).await;

        let about = unit.map(|unit| format!("{unit} on ")).unwrap_or_default();
        let timer = result
            .timer_s
            .map(|seconds| format!("; {node} restores itself after {seconds} s"))
            .unwrap_or_default();
        self.emit_drill(&drill.id, format!("{word}: {about}{node}{timer}"));
        let begun = Instant::now();
        let mut troubles = Vec::new();
        match self.inject_fault(drill, &note, hook, fence).await {
            Err(why) => troubles.push(format!("the fault could not be injected: {why}")),
            Ok(()) => {
                troubles.extend(self.wait_during_fault(instance, drill, &monitors).await);
                result.holder_during = self.address_holder(unreachable_node(&drill.fault)).await;
            }
        }

        self.emit_drill(&drill.id, format!("restoring {node}"));
        let restoring = Instant::now();
        let restored = self.restore_fault(&note, hook, fence).await;
        let mut recovery = Ok(());
        if restored.is_ok() {
            recovery = self
                .wait_for_goals(instance, &drill.during_fault, None, false)
                .await;
        }
        tokio::time::sleep(BASELINE).await;
        let ended = Instant::now();
        for monitor in &monitors {
            monitor.stop(self, fence).await;
        }
        let is_restored = restored.is_ok();
        match restored {
            Ok(()) => {
                let recovered = self.wait_after_restore(instance, drill, recovery, boot, result);
                troubles.extend(recovered.await);
            }
            Err(why) => troubles.push(format!(
                "the node could not be restored: {why}{timer}; to try again, run `arcus drill restore`"
            )),
        }
        // Before the steps are undone: an application must still return what it has stored.
        let times = [begun, restoring, ended];
        troubles.extend(self.end_monitors(monitors, fence, times, result).await);
        if is_restored {
            self.end_drill(result, &note, fence, &mut troubles).await;
        } else {
            troubles.extend(self.undo_steps(&note, fence).await.err());
        }
        troubles
    }

    /// Waits for the goals after the restore, when monitors no longer write: they would keep the storage from becoming in
    /// sync. `recovery` is the result of the goals before, `boot` the node's boot before the fault. Returns what went wrong.
    async fn wait_after_restore(
        &self,
        instance: &PluginInstance,
        drill: &Drill,
        mut recovery: Result<(), String>,
        boot: Option<String>,
        result: &mut DrillResult,
    ) -> Vec<String> {
        let (word, node, _) = fault_parts(&drill.fault);
        let mut troubles = Vec::new();
        if recovery.is_ok() {
            recovery = self
                .wait_for_goals(instance, &drill.after_restore, None, false)
                .await;
        }
        match recovery {
            Ok(()) => result.restored = true,
            Err(why) => troubles.push(format!("after restoring: {why}")),
        }
        if word == "power" && boot.is_some() && self.boot_id(node).await == boot {
            troubles.push(format!("{node} did not reboot, so it never lost its power"));
        }
        troubles.extend(self.check_timers(node, result).await.err());
        troubles
    }

    /// Ends all monitors and adds their results. Returns what went wrong.
    async fn end_monitors(
        &self,
        monitors: Vec<RunningMonitor>,
        fence: &Fence,
        [begun, restoring, ended]: [Instant; 3],
        result: &mut DrillResult,
    ) -> Vec<String> {
        let mut troubles = Vec::new();
        result.timeline.restoring_ms = milliseconds(restoring, begun);
        result.timeline.ended_ms = milliseconds(ended, begun);
        for monitor in monitors {
            let (measured, answers, complaints) =
                monitor.end(self, fence, begun, restoring, ended).await;
            result.watches.push(measured);
            let answers = answers.into_iter().map(|at| milliseconds(at, begun));
            result.timeline.answers_ms.push(answers.collect());
            troubles.extend(complaints);
        }
        if let Some(first) = result.watches.first() {
            (result.outage_ms, result.fail_back_ms) = (first.outage_ms, first.fail_back_ms);
        }
        troubles
    }

    /// Starts all monitors, waits for their first answers, and stores the note. Returns what went wrong.
    async fn start_monitors(
        &self,
        fence: &Fence,
        instance: &PluginInstance,
        drill: &Drill,
        vantages: &[String],
        note: &mut DrillNote,
    ) -> Result<Vec<RunningMonitor>, Vec<String>> {
        let (mut monitors, mut troubles) = (Vec::new(), Vec::new());
        for (watch, vantage) in drill.monitors.iter().zip(vantages) {
            match RunningMonitor::begin(self, fence, instance, &drill.id, watch, vantage).await {
                Ok(monitor) => monitors.push(monitor),
                Err(why) => troubles.push(format!("{}: {why}", watch.id)),
            }
        }
        note.observers = monitors
            .iter()
            .filter_map(RunningMonitor::node_and_id)
            .collect();
        if troubles.is_empty()
            && let Err(why) = self
                .wait_for_answers(&monitors, Instant::now(), FIRST_ANSWER)
                .await
        {
            troubles.push(format!("before the fault: {why}"));
        }
        if troubles.is_empty()
            && let Err(why) = self.save_note(note, fence).await
        {
            troubles.push(why);
        }
        if troubles.is_empty() {
            return Ok(monitors);
        }
        for monitor in monitors {
            monitor.discard(self, fence).await;
        }
        Err(troubles)
    }

    /// Waits for the goals that must be met during the fault, and for answers to all monitors. Returns what went wrong.
    async fn wait_during_fault(
        &self,
        instance: &PluginInstance,
        drill: &Drill,
        monitors: &[RunningMonitor],
    ) -> Vec<String> {
        let injected = Instant::now();
        let unreachable = unreachable_node(&drill.fault);
        let goals = self
            .wait_for_goals(instance, &drill.during_fault, unreachable, true)
            .await;
        let most = drill.monitors.iter().map(|watch| watch.at_most_ms).max();
        // An outage longer than the maximum is a failure. Wait somewhat longer to measure its length.
        let within =
            Duration::from_millis(2 * u64::from(most.unwrap_or(0))) + Duration::from_secs(5);
        let answers = self.wait_for_answers(monitors, injected, within).await;
        tokio::time::sleep(BASELINE).await;
        // One answer proves little: a third of the requests can still go to the lost node.
        for monitor in monitors {
            while injected.elapsed() < within
                && !self.stop.is_cancelled()
                && monitor.has_failed_within(self, 2 * BASELINE).await
            {
                tokio::time::sleep(BASELINE).await;
            }
        }
        let answers = answers.map_err(|why| format!("during the fault: {why}"));
        goals.err().into_iter().chain(answers.err()).collect()
    }

    /// Fails if timers are still active on a node that was restored.
    async fn check_timers(&self, node: &str, result: &mut DrillResult) -> Result<(), String> {
        let left = self
            .timers_left(node)
            .await
            .map_err(|why| format!("cannot check for active timers on {node}: {why}"))?;
        if left.is_empty() {
            return Ok(());
        }
        let words = |timer: &TimerFact| format!("{} in {} s", timer.unit, timer.left_s);
        result.timers_left = left.iter().map(words).collect();
        Err(format!(
            "timers are still active on {node}: {}",
            result.timers_left.join(", ")
        ))
    }

    pub(crate) fn emit_drill(&self, drill: &str, what: String) {
        let drill = drill.to_owned();
        self.emit(Event::Drill { drill, what });
    }

    /// Ends a drill without a fault.
    async fn not_injected(
        &self,
        result: &mut DrillResult,
        note: &DrillNote,
        fence: &Fence,
        mut troubles: Vec<String>,
    ) -> Vec<String> {
        result.restored = true;
        troubles.insert(0, "the fault was not injected".into());
        self.end_drill(result, note, fence, &mut troubles).await;
        troubles
    }

    /// Undoes the steps of a drill whose node is restored. Only then its note can be removed.
    async fn end_drill(
        &self,
        result: &mut DrillResult,
        note: &DrillNote,
        fence: &Fence,
        troubles: &mut Vec<String>,
    ) {
        match self.undo_steps(note, fence).await {
            Ok(()) => self.forget_note(note, fence).await,
            Err(why) => {
                result.restored = false;
                troubles.push(format!("{why}; to try again, run `arcus drill restore`"));
            }
        }
    }

    /// Waits until each monitor got an answer to an attempt that began after `since`.
    async fn wait_for_answers(
        &self,
        monitors: &[RunningMonitor],
        since: Instant,
        within: Duration,
    ) -> Result<(), String> {
        let until = Instant::now() + within;
        for monitor in monitors {
            while !monitor.got_through(self, since).await {
                if self.stop.is_cancelled() {
                    return Err("interrupted".into());
                }
                if Instant::now() > until {
                    let result = &monitor.result;
                    return Err(format!(
                        "{}: no attempt from {} succeeded within {} s ({})",
                        result.id,
                        result.vantage,
                        within.as_secs(),
                        result.method
                    ));
                }
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
        Ok(())
    }

    /// Waits until every goal is met. `unreachable` is a node that cannot be reached now. During the fault, an interrupt
    /// ends the waiting, so that the node is restored at once.
    async fn wait_for_goals(
        &self,
        instance: &PluginInstance,
        steps: &[Step],
        unreachable: Option<&String>,
        under_fault: bool,
    ) -> Result<(), String> {
        for step in steps {
            let Some(goal) = &step.goal else { continue };
            let until = Instant::now() + Duration::from_secs(u64::from(goal.within_s.max(1)));
            loop {
                let requests: Vec<Request> = goal
                    .requests
                    .iter()
                    .filter(|request| Some(&request.node) != unreachable)
                    .cloned()
                    .collect();
                let what = match self.probe_goal(instance, step, requests).await {
                    Ok(Verdict::Met) => break,
                    Ok(Verdict::Unmet(what)) => what,
                    Ok(Verdict::Failed(problem)) => problem.message,
                    Err(fault) => return Err(fault.to_string()),
                };
                if under_fault && self.stop.is_cancelled() {
                    return Err(format!("interrupted before {}", goal.expect));
                }
                if Instant::now() > until {
                    return Err(format!(
                        "goal not met: {} (waited {} s): {what}",
                        goal.expect, goal.within_s
                    ));
                }
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
        }
        Ok(())
    }

    /// The nodes that hold the virtual address, separated by commas. None if there is no address or no holder.
    /// Skips the node `unreachable`: waiting for it would prolong the fault.
    async fn address_holder(&self, unreachable: Option<&String>) -> Option<String> {
        let offer = self.gateway()?;
        let gateways: Vec<String> = offer
            .nodes
            .iter()
            .filter(|name| Some(*name) != unreachable)
            .cloned()
            .collect();
        let look = Look::Probe(Probe::Interfaces);
        let answers = self.fleet.look_on_each(&gateways, &look).await;
        let mut holders = Vec::new();
        for (node, answer) in gateways.iter().zip(answers) {
            if let Ok(Seen::Fact(Fact::Interfaces(interfaces))) = answer
                && interface_with(&interfaces, &offer.address).is_some()
            {
                holders.push(node.clone());
            }
        }
        (!holders.is_empty()).then(|| holders.join(", "))
    }
}

impl DrillReport {
    /// Whether every drill passed and no check fails.
    pub fn passed(&self) -> bool {
        !self.drills.is_empty()
            && self.drills.iter().all(|drill| drill.passed)
            && self.not_verified.is_empty()
    }
}

/// What the journal records before a drill.
fn intents(plugin: &str, drill: &Drill) -> Vec<Entry> {
    let (word, node, _) = fault_parts(&drill.fault);
    let fault = Entry::Intent {
        plugin: plugin.to_owned(),
        step: drill.id.clone(),
        node: node.clone(),
        title: drill.title.clone(),
        action: word.into(),
        wanted: String::new(),
        at: now(),
    };
    let steps = drill.before_fault.iter().map(|step| Entry::Intent {
        plugin: plugin.to_owned(),
        step: journal_name(&drill.id, step),
        node: step.node.clone(),
        title: step.title.clone(),
        action: step.action.word().into(),
        wanted: action_digest(step),
        at: now(),
    });
    std::iter::once(fault).chain(steps).collect()
}

/// What the journal records after a drill.
fn outcomes(plugin: &str, drill: &Drill, result: &DrillResult, took_ms: u64) -> Vec<Entry> {
    let end = match (result.restored, result.passed) {
        (false, _) => "unknown",
        (true, true) => "done",
        (true, false) => "failed",
    };
    let fault = Entry::Outcome {
        plugin: plugin.to_owned(),
        step: drill.id.clone(),
        node: result.node.clone(),
        end: end.into(),
        detail: result.detail.clone(),
        took_ms,
        at: now(),
    };
    let end_of_steps = if result.restored { "done" } else { "unknown" };
    let steps = drill.before_fault.iter().map(|step| Entry::Outcome {
        plugin: plugin.to_owned(),
        step: journal_name(&drill.id, step),
        node: step.node.clone(),
        end: end_of_steps.into(),
        detail: String::new(),
        took_ms: 0,
        at: now(),
    });
    let measured = Entry::Drill {
        title: drill.title.clone(),
        expected: expected(drill),
        timeline: result.timeline.clone(),
        result: Box::new(result.clone()),
        at: now(),
    };
    std::iter::once(fault)
        .chain(steps)
        .chain([measured])
        .collect()
}

/// Milliseconds from `fault` to a moment.
fn milliseconds(moment: Instant, fault: Instant) -> i64 {
    let after = moment.saturating_duration_since(fault).as_millis() as i64;
    after - fault.saturating_duration_since(moment).as_millis() as i64
}

/// The goals of a drill, in words.
fn expected(drill: &Drill) -> Vec<String> {
    let steps = drill.during_fault.iter().chain(&drill.after_restore);
    let goals = steps.filter_map(|step| step.goal.as_ref());
    goals.map(|goal| goal.expect.clone()).collect()
}

fn not_verified(verified: &Verified) -> Fault {
    let troubles = verified.not_passed().map(|check| ErrorDetail {
        code: "drill.not-verified".into(),
        message: in_words(check),
        help: Some("a drill starts only if all checks pass: run `arcus verify`".into()),
        node: check.node.clone(),
        plugin: Some(check.plugin.clone()),
        ..ErrorDetail::default()
    });
    Fault::many(Kind::Verification, troubles.collect())
}

fn failed_checks(verified: &Verified) -> Vec<String> {
    let with_node = |check: &CheckReport| match &check.node {
        Some(node) => format!("{node}: {}", in_words(check)),
        None => in_words(check),
    };
    verified.not_passed().map(with_node).collect()
}

fn in_words(check: &CheckReport) -> String {
    format!("{}: {} ({})", check.title, check.detail, check.result)
}
