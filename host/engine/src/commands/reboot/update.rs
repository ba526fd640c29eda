//! Updates the system's packages on a node. That is a job, so a broken connection does not interrupt the package manager.

use std::time::{Duration, Instant};

use arcus_contract::facts::{Fact, JobFact};
use arcus_node::{Change, Hidden, Outcome};

use super::{PAUSE, Reboot, unfinished};
use crate::cluster::observer::job_id;
use crate::model::error::{Error, Kind};
use crate::model::event::Event;
use crate::run::Run;
use crate::run::failure::with_tail;

/// The job's name has these parts in place of a plugin and a step.
const OWNER: &str = "arcus";
const JOB: &str = "update";
/// Longest time in which the package manager prints nothing.
const SILENCE: Duration = Duration::from_secs(1800);

#[derive(Clone, Copy)]
pub enum Stage {
    /// Changes no program, so the node need not be drained.
    Download,
    Install,
}

impl Reboot<'_> {
    pub(super) async fn update(
        &self,
        run: &Run<'_>,
        node: &str,
        stage: Stage,
    ) -> Result<(), Error> {
        self.check_stop()?;
        let verb = match stage {
            Stage::Download => "download",
            Stage::Install => "install",
        };
        let change = Change::Job {
            id: job_id(OWNER, JOB),
            argv: ["sh", "-s", verb].map(str::to_owned).to_vec(),
            stdin: Hidden::from(include_str!("update.sh")),
            again: true,
            direct: Vec::new(),
        };
        (self.site).emit(Event::Note(format!("{node} {verb}s its updates")));
        let said = match self.change(run, node, change).await {
            Some(Outcome::Done(_)) => match self.end_of_update(node).await? {
                Some(job) if job.status == Some(0) => return Ok(()),
                job => job.map(|job| job.tail).unwrap_or_default(),
            },
            Some(Outcome::Failed(failure) | Outcome::Refused(failure)) => failure.message.into(),
            _ => "the node has not confirmed the start of the job".into(),
        };
        let message = format!("{node} could not {verb} its updates; no further node reboots");
        let message = with_tail(message, &self.site.store.redactor().bytes(&said));
        let help = "fix the reported problem on the node, and run `arcus apply`; then update the remaining nodes by name";
        Err(Error::new(Kind::Step, "reboot.update-failed", message).help(help))
    }

    /// Waits until no update runs on the node. Returns the last one.
    pub(super) async fn end_of_update(&self, node: &str) -> Result<Option<JobFact>, Error> {
        let (mut printed, mut since) = (Vec::new(), Instant::now());
        while since.elapsed() < SILENCE {
            match self.site.prober.job(OWNER, JOB, node).await {
                Ok(Fact::Job(Some(job))) if job.running => {
                    if job.tail != printed {
                        (printed, since) = (job.tail, Instant::now());
                    }
                }
                Ok(Fact::Job(ended)) => return Ok(ended),
                // The update can restart sshd or the network.
                _ => self.site.fleet.retry().await,
            }
            self.check_stop()?;
            (self.site).emit(Event::Waiting(format!("the package manager of {node}")));
            tokio::time::sleep(PAUSE).await;
        }
        let what = format!(
            "the package manager of {node} has printed nothing for 30 minutes, and was not stopped"
        );
        Err(unfinished(Kind::Step, "reboot.update-stalled", what))
    }
}
