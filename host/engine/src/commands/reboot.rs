//! `arcus node reboot`: restarts nodes one at a time. All checks must pass before each of them.

mod update;

use std::time::{Duration, Instant};

use arcus_node::{Batch, Change, Hidden, Outcome, Quiet, Task};

use self::update::Stage;
use crate::cluster::site::Site;
use crate::commands::verify::{VerifyOptions, verify};
use crate::model::applied::NodeEnd;
use crate::model::error::{Error, Kind};
use crate::model::event::Event;
use crate::model::mode::PlanMode;
use crate::plan::Planner;
use crate::run::Run;
use crate::run::consent::Consent;

/// Time until a machine answers again. Servers can test their hardware for many minutes.
const BOOT: Duration = Duration::from_secs(1200);
/// Time after a boot until all checks pass again.
pub(super) const RECOVERY: Duration = Duration::from_secs(300);
pub(super) const PAUSE: Duration = Duration::from_secs(2);

/// Restarts nodes.
pub struct Reboot<'a> {
    pub site: &'a Site,
    pub planner: Planner<'a>,
}

impl Reboot<'_> {
    /// Holds the lock from the first node to the last. `update`: each node first installs the updates of its system.
    pub async fn run(
        &self,
        nodes: &[String],
        update: bool,
        accepted: Vec<String>,
    ) -> Result<(), Error> {
        let run = Run::begin(self.site, "node reboot", accepted).await?;
        let result = self.in_turn(&run, nodes, update).await;
        run.end_with(&result).await;
        result
    }

    async fn in_turn(&self, run: &Run<'_>, nodes: &[String], update: bool) -> Result<(), Error> {
        self.site.require_all_nodes("a reboot")?;
        self.check_health(Duration::ZERO, nodes, update).await?;
        for (place, node) in nodes.iter().enumerate() {
            // The job of an interrupted command can still run.
            self.end_of_update(node).await?;
            let prepare = || self.perform(run, PlanMode::BeforeReboot(node.clone()));
            if update {
                self.update(run, node, Stage::Download).await?;
                prepare().await?;
                self.update(run, node, Stage::Install).await?;
            }
            // Also after an update: another node may have failed meanwhile.
            prepare().await?;
            self.restart(run, node).await?;
            self.perform(run, PlanMode::AfterReboot(node.clone()))
                .await?;
            self.check_health(RECOVERY, &nodes[place + 1..], update)
                .await?;
        }
        Ok(())
    }

    pub(super) async fn perform(&self, run: &Run<'_>, mode: PlanMode) -> Result<(), Error> {
        let (preview, evaluated) = self.planner.running().plan_to_run(mode).await?;
        if let Some(error) = preview.refusal().or_else(|| preview.standstill()) {
            return Err(error);
        }
        if let Some(risk) = preview.risks().first() {
            let message =
                format!("a plugin has a step with the risk {risk}, which no reboot accepts");
            return Err(Error::new(Kind::Pending, "reboot.risk", message)
                .help("`arcus node reboot --dry-run` shows the step"));
        }
        let applied = run
            .rounds(self.planner, &preview, Consent::default(), Some(evaluated))
            .await?;
        let is_left = |end: &NodeEnd| !matches!(end, NodeEnd::Done | NodeEnd::Away);
        match applied.nodes.iter().find(|(_, end)| is_left(end)) {
            Some((node, _)) => Err(unfinished(
                Kind::Unreachable,
                "reboot.unfinished",
                format!("the steps of {node} did not finish"),
            )),
            None => Ok(()),
        }
    }

    /// Repeats the checks for this time. `left`: the nodes that have not rebooted yet.
    async fn check_health(
        &self,
        within: Duration,
        left: &[String],
        update: bool,
    ) -> Result<(), Error> {
        let Some(found) = self.failed_check(within).await? else {
            return Ok(());
        };
        let help = match left {
            [] => "`arcus verify` shows what to do".to_owned(),
            left => format!(
                "when `arcus verify` passes, run `arcus node reboot {}{}`",
                if update { "--update " } else { "" },
                left.join(" ")
            ),
        };
        let message = format!("a check does not pass, so no further node reboots: {found}");
        Err(Error::new(Kind::Verification, "reboot.unhealthy", message).help(help))
    }

    /// Describes a check that still does not pass after this time.
    pub(super) async fn failed_check(&self, within: Duration) -> Result<Option<String>, Error> {
        // With a lost node, the checks would take most of a minute to say the same.
        if within.is_zero()
            && let Some((node, why)) = self.site.missing().await.pop_first()
        {
            self.site.fleet.retry().await;
            if self.site.fleet.boot_id(&node).await.is_none() {
                return Ok(Some(why.message));
            }
        }
        let end = Instant::now() + within;
        loop {
            self.site.fleet.retry().await;
            let verified = verify(self.site, VerifyOptions::default()).await?;
            self.check_stop()?;
            let Some(check) = verified.not_passed().next() else {
                return Ok(None);
            };
            let place = String::from_iter(check.node.iter().map(|node| format!(" on {node}")));
            let found = match verified.missing.values().next() {
                Some(why) => why.message.clone(),
                None => format!("{}{place}: {}", check.title, check.detail),
            };
            if Instant::now() >= end {
                return Ok(Some(found));
            }
            self.site.emit(Event::Waiting(found));
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Reboots the machine, and waits until it answers with another boot id.
    async fn restart(&self, run: &Run<'_>, node: &str) -> Result<(), Error> {
        self.check_stop()?;
        let fleet = &self.site.fleet;
        let silent = |what: &str| {
            unfinished(
                Kind::Unreachable,
                "reboot.no-answer",
                format!("{node} {what}"),
            )
        };
        let before = self
            .site
            .fleet
            .boot_id(node)
            .await
            .ok_or_else(|| silent("does not answer"))?;
        // By a timer, so that the node can still answer.
        let argv = [
            "systemd-run",
            "--on-active=1",
            "--timer-property=AccuracySec=100ms",
            "systemctl",
            "reboot",
        ];
        let change = Change::Command {
            argv: argv.map(str::to_owned).to_vec(),
            stdin: Hidden::from(""),
            ignore_exit_status: false,
        };
        self.site.emit(Event::Note(format!("{node} reboots")));
        if let Some(outcome) = self.change(run, node, change).await
            && !matches!(outcome, Outcome::Done(_))
        {
            return Err(unfinished(
                Kind::Step,
                "reboot.refused",
                format!("{node} did not accept the command to reboot"),
            ));
        }
        let end = Instant::now() + BOOT;
        while self
            .site
            .fleet
            .boot_id(node)
            .await
            .is_none_or(|now| now == before)
        {
            if Instant::now() >= end {
                return Err(silent("has not returned within 20 minutes"));
            }
            self.check_stop()?;
            self.site
                .emit(Event::Waiting(format!("the reboot of {node}")));
            tokio::time::sleep(PAUSE).await;
            fleet.forget(node).await;
            fleet.retry().await;
        }
        Ok(())
    }

    /// `None`: the node did not answer.
    async fn change(&self, run: &Run<'_>, node: &str, change: Change) -> Option<Outcome> {
        let batch = Batch {
            fence: Some(run.held.fence()),
            tasks: vec![Task {
                id: "reboot".into(),
                change,
                timeout: Duration::from_secs(60),
            }],
            ..Batch::default()
        };
        let report = self.site.fleet.run(node, &batch, &mut Quiet).await;
        report.ok()?.outcomes.pop()
    }

    fn check_stop(&self) -> Result<(), Error> {
        match self.site.stop.is_cancelled() {
            true => Err(unfinished(
                Kind::Interrupted,
                "run.interrupted",
                "interrupted".into(),
            )),
            false => Ok(()),
        }
    }
}

fn unfinished(kind: Kind, code: &str, what: String) -> Error {
    let help = "when all nodes run, `arcus apply` lets them work again; then reboot the remaining ones by name";
    Error::new(kind, code, format!("{what}; no further node reboots")).help(help)
}
