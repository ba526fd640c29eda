//! The course of one drill: measure, inject the fault, restore the node, and measure again.

use std::time::{Duration, Instant};

use arcus_contract::actions::Step;
use arcus_contract::checks::{Drill, Verdict};
use arcus_contract::facts::{Fact, Probe, Request};
use arcus_node::{DrillNote, Fence, NodeRequest, NodeResponse, TimerFact};

use crate::cluster::nodes::interface_with;
use crate::cluster::plugins::PluginInstance;
use crate::commands::drill::inject::{fault_parts, restore_timeout, unreachable_node};
use crate::commands::drill::journal::intents;
use crate::commands::drill::journal::outcomes;
use crate::commands::drill::measure::{LOCAL, RunningMonitor};
use crate::commands::drill::{DrillContext, Drills};
use crate::model::drill::DrillResult;
use crate::model::error::Error;

/// How long each availability monitor may take to get its first answer. Without one, there is no baseline and no fault
/// is injected.
const FIRST_ANSWER: Duration = Duration::from_secs(15);

/// How long to measure before the fault, and after the node was restored.
const BASELINE: Duration = Duration::from_millis(500);

impl Drills<'_> {
    pub(super) async fn run_drill(
        &self,
        context: &DrillContext<'_>,
        instance: &PluginInstance,
        drill: &Drill,
        vantages: &[String],
    ) -> Result<DrillResult, Error> {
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
        let boot = self.site.fleet.boot_id(node).await;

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
            monitor.stop(self.site, fence).await;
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
        if word == "power" && boot.is_some() && self.site.fleet.boot_id(node).await == boot {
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
                monitor.end(self.site, fence, begun, restoring, ended).await;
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
            match RunningMonitor::begin(self.site, fence, instance, &drill.id, watch, vantage).await
            {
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
            monitor.discard(self.site, fence).await;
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
                && !self.site.stop.is_cancelled()
                && monitor.has_failed_within(self.site, 2 * BASELINE).await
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
            while !monitor.got_through(self.site, since).await {
                if self.site.stop.is_cancelled() {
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
    pub(super) async fn wait_for_goals(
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
                let what = match self.site.prober.goal(instance, step, requests).await {
                    Ok(Verdict::Met) => break,
                    Ok(Verdict::Unmet(what)) => what,
                    Ok(Verdict::Remaining(work)) => work.missing,
                    Ok(Verdict::Failed(problem)) => problem.message,
                    Err(fault) => return Err(fault.to_string()),
                };
                if under_fault && self.site.stop.is_cancelled() {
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
        let offer = self.site.gateway()?;
        let gateways: Vec<String> = offer
            .nodes
            .iter()
            .filter(|name| Some(*name) != unreachable)
            .cloned()
            .collect();
        let look = NodeRequest::Probe(Probe::Interfaces);
        let answers = self.site.fleet.look_on_each(&gateways, &look).await;
        let mut holders = Vec::new();
        for (node, answer) in gateways.iter().zip(answers) {
            if let Ok(NodeResponse::Fact(Fact::Interfaces(interfaces))) = answer
                && interface_with(&interfaces, &offer.address).is_some()
            {
                holders.push(node.clone());
            }
        }
        (!holders.is_empty()).then(|| holders.join(", "))
    }
}

/// Milliseconds from `fault` to a moment.
fn milliseconds(moment: Instant, fault: Instant) -> i64 {
    let after = moment.saturating_duration_since(fault).as_millis() as i64;
    after - fault.saturating_duration_since(moment).as_millis() as i64
}
