//! Drills: inject a fault, measure the outage, and restore the node in every case.

mod course;
mod inject;
mod journal;
mod measure;
mod monitor;
pub mod open;
mod steps;
mod stored;
#[cfg(test)]
mod tests;

use std::time::{Duration, Instant};

use arcus_contract::checks::{AvailabilityCheck, Drill, Monitor};
use arcus_node::Fence;
use arcus_plan::vet;

use crate::cluster::lock::{HeldLock, taken_over};
use crate::cluster::plugins::PluginInstance;
use crate::cluster::site::Site;
use crate::commands::drill::inject::fault_parts;
use crate::commands::drill::measure::LOCAL;
use crate::commands::verify::{VerifyOptions, verify};
use crate::local::journal::Journal;
use crate::model::drill::DrillReport;
use crate::model::error::{Error, ErrorDetail, Kind};
use crate::model::event::Event;
use crate::model::verified::{CheckReport, Verified};
use crate::run::Run;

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

/// What every part of a drill run needs.
struct DrillContext<'a> {
    held: &'a HeldLock,
    fence: Fence,
    journal: &'a Journal,
    options: &'a DrillOptions,
}

/// Runs and restores drills.
pub struct Drills<'a> {
    pub site: &'a Site,
}

impl Drills<'_> {
    /// Runs drills. First restores drills that an earlier run left open. Refused if a check fails.
    ///
    /// # Errors
    /// If the risk was not accepted, a check fails, or another run holds the lock.
    pub async fn drill(&self, options: &DrillOptions) -> Result<DrillReport, Error> {
        if !options.accept.iter().any(|risk| risk == "outage") {
            return Err(Error::new(
                Kind::Pending,
                "drill.unaccepted",
                "a drill interrupts the service for a moment",
            )
            .help("to run it, add --accept outage"));
        }
        if let Some(vantage) = &options.vantage
            && vantage != LOCAL
            && self.site.cluster.node(vantage).is_none()
        {
            let message =
                format!("--vantage names `{vantage}`, which is not a node in the cluster file");
            return Err(Error::new(Kind::Input, "drill.unknown-vantage", message)
                .help("use the name of a node, or `local` for this machine"));
        }
        let run = Run::begin(self.site, "drill", options.accept.clone()).await?;
        let context = DrillContext {
            held: &run.held,
            fence: run.held.fence(),
            journal: &run.journal,
            options,
        };
        let result = self.drills(&context).await;
        let end = match &result {
            _ if run.held.fenced().is_cancelled() => "fenced",
            _ if self.site.stop.is_cancelled() => "interrupted",
            Ok(report) if report.passed() => "done",
            _ => "failed",
        };
        run.end(end).await;
        result
    }

    async fn drills(&self, context: &DrillContext<'_>) -> Result<DrillReport, Error> {
        let options = context.options;
        let restored_first = self
            .restore_open_drills(
                context.held,
                options.power_hook.as_ref(),
                Some(context.journal),
            )
            .await?;
        let verified = verify(self.site, VerifyOptions::default()).await?;
        self.site.require_all_nodes("a drill")?;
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
            if self.site.stop.is_cancelled() {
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
            return Err(Error::new(Kind::Input, "drill.none", message)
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
    ) -> Result<Vec<String>, Error> {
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

    /// Like [`verify`], but gives the cluster time to recover.
    async fn verify_recovered(&self) -> Result<Verified, Error> {
        let begun = Instant::now();
        loop {
            let verified = verify(self.site, VerifyOptions::default()).await?;
            let left = RECOVERY.saturating_sub(begun.elapsed());
            if verified.passed() || left.is_zero() || self.site.stop.is_cancelled() {
                return Ok(verified);
            }
            if let Some(first) = failed_checks(&verified).first() {
                self.site.emit(Event::Waiting(format!(
                    "recovery, at most {} s: {first}",
                    left.as_secs()
                )));
            }
            tokio::time::sleep(RECOVERY_INTERVAL.min(left)).await;
        }
    }

    /// The drills that the plugins offer now, checked against their permissions.
    async fn list_drills(&self) -> Result<Vec<(&PluginInstance, Drill)>, Error> {
        let (_, probes) = self.site.prober.batch();
        let nodes = self.site.nodes();
        let mut all = Vec::new();
        let mut fault = Error::many(Kind::Verification, vec![]);
        for instance in &self.site.plugins.instances {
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
                Err(failure) => self.site.blame(instance, failure, &mut fault),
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

    pub(crate) fn emit_drill(&self, drill: &str, what: String) {
        let drill = drill.to_owned();
        self.site.emit(Event::Drill { drill, what });
    }
}

fn not_verified(verified: &Verified) -> Error {
    let troubles = verified.not_passed().map(|check| ErrorDetail {
        code: "drill.not-verified".into(),
        message: in_words(check),
        help: Some("a drill starts only if all checks pass: run `arcus verify`".into()),
        node: check.node.clone(),
        plugin: Some(check.plugin.clone()),
        ..ErrorDetail::default()
    });
    Error::many(Kind::Verification, troubles.collect())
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
