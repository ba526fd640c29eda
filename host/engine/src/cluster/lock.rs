//! The cluster lock. It is stored on the managers, so it also excludes runs from other machines and after a suspend.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use arcus_node::{
    Batch, Change, Fence, LockOwner, NodeRequest, NodeResponse, Outcome, Quiet, Task,
};
use futures::future::join_all;
use tokio_util::sync::CancellationToken;

use crate::cluster::nodes::Fleet;
use crate::cluster::on_nodes::refuse_unreadable_in;
use crate::model::error::{Error, ErrorDetail, Kind};
use crate::model::operator::Operator;

/// A lock without a heartbeat for this long is stale.
const STALE_AFTER_S: u32 = 60;
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(10);

/// The way out if the lock has no majority.
pub const NEW_MACHINES: &str = "if they are gone for good, install new machines with their names, accept each with `arcus trust --replace NAME`, and run `arcus repair`";

/// Who holds the lock, as reported by the managers.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Holder {
    /// Id of the run.
    pub run: String,
    /// Login name of the operator.
    pub user: String,
    /// Name of their machine.
    pub host: String,
    /// Process id on their machine.
    pub pid: u32,
    /// Start of the run, in seconds since 1970, by their clock.
    pub since: u64,
    /// Command: `apply`, `drill`.
    pub verb: String,
    /// Seconds since the last heartbeat.
    pub idle_s: u64,
    /// Fencing token.
    pub epoch: u64,
    /// Managers that report this holder.
    pub nodes: Vec<String>,
}

/// The lock while this run holds it. [`HeldLock::release`] gives it back. Dropping it only stops the heartbeat.
pub struct HeldLock {
    fleet: Arc<Fleet>,
    managers: Vec<String>,
    run: String,
    epoch: u64,
    beat: tokio::task::JoinHandle<()>,
    fenced: CancellationToken,
}

impl HeldLock {
    /// The fencing token that every change on a node carries.
    pub fn fence(&self) -> Fence {
        Fence {
            epoch: self.epoch,
            run: self.run.clone(),
        }
    }

    /// Cancelled when another run has taken over.
    pub fn fenced(&self) -> &CancellationToken {
        &self.fenced
    }

    /// Writes the fencing token to these nodes, all at once. This finds disks that are full or read-only before
    /// anything is changed. Nodes with a broken connection are ignored here: their steps report it.
    pub async fn raise_fence(&self, nodes: &BTreeSet<&str>) -> Result<(), Error> {
        let task = Task {
            id: "fence".into(),
            change: Change::Nothing,
            timeout: Duration::from_secs(20),
        };
        let batch = &Batch {
            fence: Some(self.fence()),
            tasks: vec![task],
            ..Batch::default()
        };
        let runs = nodes
            .iter()
            .map(|node| async move { self.fleet.run(node, batch, &mut Quiet).await });
        let lost = join_all(runs).await.into_iter().filter_map(Result::err);
        let troubles = lost.filter(|lost| lost.code == "node.no-state").map(|lost| {
            let is_full = lost.reason.contains("No space left on device");
            let help = "nothing was changed; free space on the node's disk, or mount it writable again";
            ErrorDetail {
                code: if is_full { "node.no-space" } else { lost.code }.into(),
                message: lost.reason,
                help: Some(help.into()),
                node: Some(lost.node),
                ..ErrorDetail::default()
            }
        });
        Error::many(Kind::Input, troubles.collect()).into_result()
    }

    /// Releases the lock on every manager that can be reached.
    pub async fn release(self) {
        self.beat.abort();
        release(&self.fleet, &self.managers, &self.run).await;
    }
}

impl Drop for HeldLock {
    fn drop(&mut self) {
        self.beat.abort();
    }
}

/// Changes the lock on these nodes. `None`: a node did not answer.
async fn run_on_all(fleet: &Fleet, nodes: &[String], change: Change) -> Vec<Option<Outcome>> {
    let task = Task {
        id: "lock".into(),
        change,
        timeout: Duration::from_secs(20),
    };
    let batch = &Batch {
        tasks: vec![task],
        ..Batch::default()
    };
    let runs = nodes.iter().map(|node| async move {
        let report = fleet.run(node, batch, &mut Quiet).await.ok();
        report.and_then(|report| report.outcomes.into_iter().next())
    });
    join_all(runs).await
}

/// Releases the lock of a run.
async fn release(fleet: &Fleet, managers: &[String], run: &str) -> Vec<Option<Outcome>> {
    let run = run.to_owned();
    run_on_all(fleet, managers, Change::LockRelease { run }).await
}

/// Number of nodes that made the change.
fn count_done(outcomes: &[Option<Outcome>]) -> usize {
    let outcomes = outcomes.iter().flatten();
    outcomes.filter(|outcome| outcome.is_done()).count()
}

/// The lock of a cluster.
pub struct Lock<'a> {
    pub fleet: &'a Arc<Fleet>,
    /// The nodes that store it.
    pub managers: &'a [String],
    /// Who takes it.
    pub operator: &'a Operator,
}

impl Lock<'_> {
    /// Who holds the lock. Does not take the lock.
    ///
    /// # Errors
    /// If no manager answered.
    pub async fn holder(&self) -> Result<Option<Holder>, Error> {
        Ok(self.read().await?.1)
    }

    /// The fencing token, if nobody holds the lock and a majority of the managers answered.
    pub async fn free_epoch(&self) -> Option<u64> {
        let (epoch, holder, answered) = self.read().await.ok()?;
        (holder.is_none() && answered > self.managers.len() / 2).then_some(epoch)
    }

    /// Whether the cluster exists, and no manager that answers has seen a run with the safe defaults.
    pub async fn lacks_defaults(&self) -> bool {
        let answers = self
            .fleet
            .look_on_each(self.managers, &NodeRequest::Lock)
            .await;
        let used = answers.iter().filter_map(|answer| match answer {
            Ok(NodeResponse::Lock(fact)) if fact.epoch > 0 => Some(fact.lacks_defaults),
            _ => None,
        });
        used.reduce(|one, other| one && other).unwrap_or(false)
    }

    /// The highest fencing token, who holds the lock, and how many managers answered.
    async fn read(&self) -> Result<(u64, Option<Holder>, usize), Error> {
        let managers = self.managers;
        let answers = self.fleet.look_on_each(managers, &NodeRequest::Lock).await;
        refuse_unreadable_in(&answers)?;
        let (mut epoch, mut holder, mut answered): (u64, Option<Holder>, usize) = (0, None, 0);
        for (node, answer) in managers.iter().zip(answers) {
            let Ok(NodeResponse::Lock(fact)) = answer else {
                continue;
            };
            answered += 1;
            epoch = epoch.max(fact.epoch);
            let Some(owner) = fact.owner else { continue };
            match &mut holder {
                Some(known) if known.run == owner.run => {
                    known.nodes.push(node.clone());
                    known.idle_s = known.idle_s.min(fact.idle_s);
                }
                Some(known) if known.epoch > owner.epoch => {}
                _ => {
                    holder = Some(Holder {
                        run: owner.run,
                        user: owner.user,
                        host: owner.host,
                        pid: owner.pid,
                        since: owner.since,
                        verb: owner.verb,
                        idle_s: fact.idle_s,
                        epoch: owner.epoch,
                        nodes: vec![node.clone()],
                    });
                }
            }
        }
        if answered == 0 {
            return Err(Error::new(
                Kind::Unreachable,
                "lock.no-manager",
                "no lock node answered, so it is unknown whether another run is active",
            )
            .help("check this machine's network: try to connect to a lock node with ssh"));
        }
        Ok((epoch, holder, answered))
    }

    /// Takes the lock on a majority of the managers.
    pub async fn take(&self, run: &str, verb: &str) -> Result<HeldLock, Error> {
        let managers = self.managers;
        let (epoch, holder, answered) = self.read().await?;
        let majority = managers.len() / 2 + 1;
        if answered < majority {
            let message = format!(
                "{answered} of {} lock nodes answered; the lock needs {majority}",
                managers.len()
            );
            return Err(Error::new(Kind::Unreachable, "lock.no-majority", message)
                .help(format!("check this machine's network, and the lock nodes that did not answer; {NEW_MACHINES}")));
        }
        let mut stale_run = None;
        if let Some(holder) = holder {
            let here = holder.host == self.operator.host;
            let dead = here && !process_exists(holder.pid);
            if !dead && holder.idle_s < u64::from(STALE_AFTER_S) {
                return Err(held_by(&holder));
            }
            stale_run = Some(holder.run);
        }
        let epoch = epoch + 1;
        let since = jiff::Timestamp::now().as_second().max(0) as u64;
        let owner = LockOwner {
            run: run.to_owned(),
            epoch,
            user: self.operator.user.clone(),
            host: self.operator.host.clone(),
            pid: self.operator.pid,
            since,
            verb: verb.to_owned(),
        };
        let take = Change::LockTake {
            owner,
            stale_after_s: STALE_AFTER_S,
            over: stale_run,
        };
        let outcomes = run_on_all(self.fleet, managers, take).await;
        if count_done(&outcomes) < majority {
            release(self.fleet, managers, run).await;
            return Err(match self.holder().await? {
                Some(holder) => held_by(&holder),
                None => not_taken(managers, outcomes),
            });
        }
        let fenced = CancellationToken::new();
        let beat = tokio::spawn(beat(
            self.fleet.clone(),
            managers.to_vec(),
            run.to_owned(),
            fenced.clone(),
        ));
        Ok(HeldLock {
            fleet: self.fleet.clone(),
            managers: managers.to_vec(),
            run: run.to_owned(),
            epoch,
            beat,
            fenced,
        })
    }

    /// Releases the lock of a run that no longer exists. If that run continues after all, its fencing token is outdated
    /// and the nodes reject its changes.
    ///
    /// # Errors
    /// If another run holds the lock now, or no majority of the managers released it.
    pub async fn unlock(&self, holder: &Holder) -> Result<(), Error> {
        let (_, now, _) = self.read().await?;
        match now {
            Some(now) if now.run == holder.run => {}
            Some(now) => return Err(held_by(&now)),
            None => return Ok(()),
        }
        let managers = self.managers;
        let done = count_done(&release(self.fleet, managers, &holder.run).await);
        if done < managers.len() / 2 + 1 {
            return Err(Error::new(
                Kind::Unreachable,
                "lock.not-released",
                format!("{done} of {} lock nodes released the lock", managers.len()),
            )
            .help(
                "restore the connection to the other lock nodes, then run `arcus unlock` again",
            ));
        }
        Ok(())
    }
}

/// Sends heartbeats for the lock, and cancels `fenced` if another run has taken over. Each manager has its own loop:
/// otherwise one that does not answer would delay the others until their lock becomes stale.
async fn beat(fleet: Arc<Fleet>, managers: Vec<String>, run: String, fenced: CancellationToken) {
    let loops = managers.iter().map(async |node| {
        while !fenced.is_cancelled() {
            tokio::time::sleep(HEARTBEAT_INTERVAL).await;
            let beat = Change::LockBeat { run: run.clone() };
            let outcomes = run_on_all(&fleet, std::slice::from_ref(node), beat).await;
            if outcomes
                .iter()
                .flatten()
                .any(|outcome| matches!(outcome, Outcome::Fenced { .. }))
            {
                fenced.cancel();
            }
        }
    });
    join_all(loops).await;
}

/// The error if no majority of the managers took the lock, although nobody holds it.
fn not_taken(managers: &[String], outcomes: Vec<Option<Outcome>>) -> Error {
    let message = format!(
        "the lock was taken on {} of {} lock nodes; {} are needed",
        count_done(&outcomes),
        managers.len(),
        managers.len() / 2 + 1
    );
    let mut error = Error::new(Kind::Locked, "lock.not-taken", message).help(
        "`arcus status` shows who holds it and which nodes answer; then run the command again",
    );
    for (node, outcome) in managers.iter().zip(outcomes) {
        let Some(Outcome::Failed(failure) | Outcome::Refused(failure)) = outcome else {
            continue;
        };
        // The manager's own disk is the cause, not another run.
        if matches!(failure.code.as_str(), "state.failed" | "node.no-space") {
            error.kind = Kind::Input;
        }
        let tail =
            (!failure.tail.is_empty()).then(|| String::from_utf8_lossy(&failure.tail).into_owned());
        let help = "this node stores the lock: free space on its disk, or mount it writable again";
        error.troubles.push(ErrorDetail {
            code: failure.code,
            message: failure.message,
            help: Some(help.into()),
            node: Some(node.clone()),
            tail,
            ..ErrorDetail::default()
        });
    }
    error
}

/// The error of a run that another one has replaced.
pub fn taken_over() -> Error {
    Error::new(
        Kind::Locked,
        "run.fenced",
        "another run has taken over; this run stopped making changes",
    )
    .help("`arcus status` shows who runs it")
}

fn held_by(holder: &Holder) -> Error {
    let since = jiff::Timestamp::from_second(holder.since as i64)
        .map(|at| at.to_string())
        .unwrap_or_default();
    let message = format!(
        "{}@{} (process {}) has been running `{}` since {since} (run {}); last heartbeat {} s ago",
        holder.user, holder.host, holder.pid, holder.verb, holder.run, holder.idle_s
    );
    Error::new(Kind::Locked, "lock.held", message)
        .help("wait until it ends; if that run no longer exists, run `arcus unlock`")
}

fn process_exists(pid: u32) -> bool {
    let Some(pid) = i32::try_from(pid)
        .ok()
        .and_then(rustix::process::Pid::from_raw)
    else {
        return true;
    };
    // "Not permitted" means that the process exists.
    !matches!(
        rustix::process::test_kill_process(pid),
        Err(rustix::io::Errno::SRCH)
    )
}
