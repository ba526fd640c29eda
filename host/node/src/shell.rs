//! Sends a batch as a script to a shell, and turns the output into a report.
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use std::{collections::HashMap, io};

use arcus_contract::types::Problem;
use async_trait::async_trait;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::task::AbortOnDropHandle;
use zeroize::Zeroizing;

use crate::frames::{Frame, Kind, Parser};
use crate::idle_shell::IdleShell;
use crate::layout::{NEWER_STATE, UNREADABLE_STATE};
use crate::probes::{Part, Parts};
use crate::script::{self, Script};
use crate::{
    Answer, Batch, Change, Event, Failure, Layout, Link, Lost, Outcome, Report, Sink, Source, Task,
    tasks,
};

/// Opens shells on one node.
#[async_trait]
pub trait Shells: Send + Sync {
    /// Starts `sh -s` as root (with sudo if needed), ready to read its script.
    async fn open(&self) -> Result<Shell, Broken>;
    /// Whether the connection is known to be lost.
    fn is_lost(&self) -> bool;
    /// Closes the connection.
    async fn close(&self);
}

/// A shell that waits for its script.
pub struct Shell {
    pub feed: Box<dyn Feed>,
    pub drain: Box<dyn Drain>,
    /// Output that was read before the script is sent.
    pub early: Vec<u8>,
}

/// Writes to the stdin of a shell.
#[async_trait]
pub trait Feed: Send {
    /// Sends all bytes. Can block forever if the shell does not read, so call it in a separate task.
    async fn send(&mut self, bytes: &[u8]) -> io::Result<()>;
}

/// Reads the output of a shell.
#[async_trait]
pub trait Drain: Send {
    /// The next piece of output; `None` at its end.
    async fn next(&mut self) -> Option<Piece>;

    /// Called after the last frame: the shell now ends by itself, so dropping this must not kill it.
    fn through(&mut self) {}

    /// How the shell ended: `status 1`. None: it has not, or the connection ended first.
    fn status(&self) -> Option<String> {
        None
    }
}

/// The last line that is not empty.
pub fn last_line(output: &[u8]) -> Option<String> {
    let output = String::from_utf8_lossy(output);
    let mut lines = output.lines().rev().map(str::trim);
    lines.find(|line| !line.is_empty()).map(str::to_owned)
}

pub const OTHER_USER: &str = "node.other-user";
pub const OTHER_USER_HELP: &str =
    "write that user into the cluster file: `ssh: { user: NAME }`; Arcus then uses sudo";

/// Code and message for a login shell that ended before it ran a command. `files` are its start-up files.
pub fn shell_ended(status: &str, output: &[u8], files: &str) -> (&'static str, String) {
    // cloud-init gives the key of root this as its only command.
    if let Some(line) = last_line(output).filter(|it| it.starts_with("Please login as the user ")) {
        let reason = format!(
            "the machine allows no such login: {}",
            crate::shortened(&line, 200)
        );
        return (OTHER_USER, reason);
    }
    let output = match last_line(output) {
        Some(line) => format!("last output: {}", crate::shortened(&line, 200)),
        None => "no output".to_owned(),
    };
    let reason = format!(
        "the login shell ended ({status}, {output}) instead of running a command; see its start-up files, such as {files}"
    );
    ("node.no-shell", reason)
}

/// A piece of a shell's output.
#[derive(Debug)]
pub enum Piece {
    /// From stdout.
    Out(Vec<u8>),
    /// From stderr.
    Err(Vec<u8>),
}

/// Why no shell could be started.
#[derive(Debug, Clone)]
pub struct Broken {
    /// A code of [`Lost`].
    pub code: &'static str,
    /// What happened.
    pub reason: String,
}

/// A link to a node that has a shell, either remote or local.
pub struct ShellLink {
    node: String,
    layout: Layout,
    shells: Box<dyn Shells>,
    idle_shell: IdleShell,
}

/// The message for probes after a task that failed.
const NOT_PROBED: &str = "not probed, because an earlier task did not succeed";

/// Most bytes that a node may print to stderr.
const MAX_STDERR: usize = 16 << 20;

/// Time limit for the first frame. A login shell with a slow `.bashrc` needs long on a busy machine.
const GREETING_TIMEOUT: Duration = Duration::from_secs(if cfg!(test) { 2 } else { 45 });

/// Time limit between two tasks.
const TASK_GAP: Duration = Duration::from_secs(60);

/// Time limit for the first frame of a shell that has answered before. Probes and the lock must notice a lost node soon.
/// Steps wait longer, because giving up fails the run, and all nodes begin at once, also those that share a hypervisor.
fn idle_timeout(batch: &Batch) -> Duration {
    let changes = |it: &Task| !matches!(it.change, Change::Nothing);
    match batch.fence.is_some() && batch.tasks.iter().any(changes) {
        true => TASK_GAP,
        false => Duration::from_secs(20),
    }
}

impl ShellLink {
    pub fn new(node: &str, layout: &Layout, shells: Box<dyn Shells>) -> Arc<Self> {
        Arc::new(Self {
            node: node.into(),
            layout: layout.clone(),
            shells,
            idle_shell: IdleShell::default(),
        })
    }

    fn problem(&self, code: &str, message: &str, retryable: bool) -> Problem {
        Problem {
            retryable,
            ..Problem::new(code, message).on(&self.node)
        }
    }

    /// The answers, with the name of the node in each problem.
    fn answers(&self, script: Script, parts: Parts) -> Vec<Answer> {
        let node = &self.node;
        script
            .probes
            .answers(&parts)
            .into_iter()
            .map(|answer| {
                answer.map_err(|problem| Problem {
                    node: Some(node.clone()),
                    ..problem
                })
            })
            .collect()
    }
}

/// A batch that was sent, and what the node has reported so far.
struct RunningBatch<'a> {
    node: &'a str,
    batch: &'a Batch,
    script: Script,
    orders: mpsc::UnboundedSender<Order>,
    sink: &'a mut dyn Sink,
    greeted: bool,
    outcomes: Vec<Outcome>,
    /// The task that has begun, but not ended.
    open: Option<usize>,
    /// The last task whose content was sent.
    sent: Option<usize>,
    parts: HashMap<u32, Part>,
    /// The local time when the node asked for it.
    clock_asked: Option<(SystemTime, Instant)>,
    /// This time, and how long the node took to answer.
    clock: Option<(SystemTime, Duration)>,
    /// Fencing token of the run that has taken over.
    fenced: Option<u64>,
    /// When the node counts as lost, unless it reports something.
    deadline: Instant,
}

impl RunningBatch<'_> {
    fn lost(&self, code: &'static str, reason: impl Into<String>) -> Lost {
        Lost {
            node: self.node.to_owned(),
            code,
            reason: reason.into(),
            outcomes: self.outcomes.clone(),
            open: self.open,
            untouched: !self.greeted,
        }
    }

    fn unexpected(&self) -> Lost {
        self.lost(
            "node.nonsense",
            "invalid answer from the node: unexpected frame",
        )
    }

    /// Between two tasks, and before the probes.
    fn extend_deadline(&mut self) {
        self.deadline = Instant::now()
            + if self.outcomes.len() == self.batch.tasks.len() {
                self.script.look_within
            } else {
                TASK_GAP
            };
    }

    /// Sends the orders, and reads until the last frame. `greeting`: time limit for the first frame. Also returns the shell
    /// if it waits for another script.
    async fn converse(
        &mut self,
        shell: Shell,
        greeting: Duration,
    ) -> Result<(End, Noise, Option<Shell>), Lost> {
        let (orders, inbox) = mpsc::unbounded_channel();
        let _ = orders.send(Order::Bytes(self.script.text.clone()));
        self.orders = orders;
        let Shell {
            feed,
            mut drain,
            early,
        } = shell;
        // In a separate task, aborted when this call ends: a write can block forever if the shell is gone.
        let (report, mut upload) = watch::channel(String::new());
        let mut writer = AbortOnDropHandle::new(tokio::spawn(write(feed, inbox, report)));
        let mut writing = true;

        let mut parser = Parser::new(&self.script.nonce);
        let mut noise = Noise::default();
        let mut pieces = vec![Piece::Out(early)];
        self.deadline = Instant::now() + greeting;
        let end = 'reading: loop {
            for piece in pieces.drain(..) {
                let bytes = match piece {
                    Piece::Out(bytes) => bytes,
                    Piece::Err(bytes) => {
                        noise.add_stderr(&bytes);
                        if noise.stderr_bytes > MAX_STDERR {
                            let reason = format!(
                                "the node prints without end: {} bytes on stderr so far",
                                noise.stderr_bytes
                            );
                            return Err(self.lost("node.nonsense", reason));
                        }
                        continue;
                    }
                };
                if !self.greeted {
                    noise.add_early(&bytes);
                }
                let frames = parser.push(&bytes).map_err(|nonsense| {
                    let reason = format!("invalid answer from the node: {nonsense}");
                    self.lost("node.nonsense", reason)
                })?;
                for frame in frames {
                    if self.receive(frame)? {
                        if !self.script.keeps_shell {
                            drain.through();
                        }
                        break 'reading End::LastFrame;
                    }
                }
            }
            // A node that prints all the time never reaches the timeout below.
            if Instant::now() >= self.deadline {
                break End::Timeout;
            }
            tokio::select! {
                piece = timeout_at(self.deadline, drain.next()) => match piece {
                    Ok(Some(piece)) => pieces.push(piece),
                    Ok(None) => break End::Closed(drain.status()),
                    Err(_) => break End::Timeout,
                },
                Ok(()) = upload.changed() => {
                    let line = upload.borrow_and_update().clone();
                    if let Some(task) = self.open {
                        self.deadline = Instant::now() + self.script.patience[task];
                        self.sink.event(Event::Line { task, line });
                    }
                }
                result = &mut writer, if writing => {
                    writing = false;
                    if let Ok(Err(error)) = result
                        && let Some(task) = self.open {
                            // The local file cannot be read, or the node is gone. The task cannot succeed in either
                            // case.
                            return Err(self.lost("node.lost", format!("cannot send the content of task {task}: {error}")));
                        }
                }
            }
        };
        if !(matches!(end, End::LastFrame) && self.script.keeps_shell && writing) {
            return Ok((end, noise, None));
        }
        // The writer returns the feed when no more orders can come.
        self.orders = mpsc::unbounded_channel().0;
        let feed = timeout(Duration::from_secs(1), writer).await;
        let shell = feed.ok().and_then(|feed| {
            Some(Shell {
                feed: feed.ok()?.ok()?,
                drain,
                early: vec![],
            })
        });
        Ok((end, noise, shell))
    }

    /// Evaluates one frame. Returns whether it was the last one.
    fn receive(&mut self, frame: Frame) -> Result<bool, Lost> {
        let Frame {
            kind,
            index,
            status,
            bytes,
        } = frame;
        let task = index as usize;
        match kind {
            // Only the first one: each would extend the deadline again.
            Kind::Hello if !self.greeted => {
                self.greeted = true;
                self.extend_deadline();
            }
            Kind::Begin if task == self.outcomes.len() && task < self.batch.tasks.len() => {
                self.open = Some(task);
                self.deadline = Instant::now() + self.script.patience[task];
                self.sink.event(Event::Begin { task });
            }
            Kind::Line if self.open == Some(task) => {
                if !bytes.is_empty() {
                    let line = String::from_utf8_lossy(&bytes).into_owned();
                    self.sink.event(Event::Line { task, line });
                }
            }
            Kind::Result if self.open == Some(task) => {
                let outcome = tasks::outcome(status, &bytes).ok_or_else(|| self.unexpected())?;
                self.open = None;
                self.outcomes.push(outcome.clone());
                self.extend_deadline();
                self.sink.event(Event::End { task, outcome });
            }
            Kind::Answer if self.script.probes.expects(index) => {
                if self.clock.is_none() {
                    self.clock = self.clock_asked.map(|(at, from)| (at, from.elapsed()));
                }
                self.parts.insert(index, Part { status, bytes });
            }
            Kind::Want if index == i32::MAX as u32 && self.clock_asked.is_none() => {
                let _ = self.orders.send(Order::Bytes(b"\n".to_vec().into()));
                self.clock_asked = Some((SystemTime::now(), Instant::now()));
            }
            Kind::Want => match self.script.streams.get(task) {
                Some(Some(source)) if self.open == Some(task) && self.sent != Some(task) => {
                    self.sent = Some(task);
                    let _ = self.orders.send(Order::Source(source.clone()));
                }
                _ => return Err(self.unexpected()),
            },
            Kind::Fenced if index == 0 => {
                let epoch = std::str::from_utf8(&bytes)
                    .ok()
                    .and_then(|text| text.trim().parse().ok());
                self.fenced = Some(epoch.ok_or_else(|| self.unexpected())?);
                return Ok(true);
            }
            Kind::Fenced if matches!(index, 2 | 3) => {
                let code = if index == 2 {
                    NEWER_STATE
                } else {
                    UNREADABLE_STATE
                };
                let reason = String::from_utf8_lossy(&bytes);
                return Err(Lost {
                    untouched: self.outcomes.is_empty() && self.open.is_none(),
                    ..self.lost(code, crate::shortened(&reason, 300))
                });
            }
            Kind::Fenced => {
                let why = String::from_utf8_lossy(&bytes);
                let reason = format!("the node cannot keep its state: {}", why.trim());
                return Err(Lost {
                    untouched: self.outcomes.is_empty(),
                    ..self.lost("node.no-state", reason)
                });
            }
            Kind::End => return Ok(true),
            Kind::Hello | Kind::Begin | Kind::Line | Kind::Result | Kind::Answer => {
                return Err(self.unexpected());
            }
        }
        Ok(false)
    }
}

/// Why nothing more is read from a shell.
enum End {
    LastFrame,
    Timeout,
    /// Its output ended. Contains how the shell ended, if it did.
    Closed(Option<String>),
}

/// What the node prints beside its frames. It explains why no shell answered.
#[derive(Default)]
struct Noise {
    /// The start of stderr.
    stderr: Vec<u8>,
    stderr_bytes: usize,
    /// The end of stdout before the first frame.
    early: Vec<u8>,
}

impl Noise {
    fn add_stderr(&mut self, bytes: &[u8]) {
        let rest = 4096_usize.saturating_sub(self.stderr.len());
        self.stderr
            .extend_from_slice(&bytes[..bytes.len().min(rest)]);
        self.stderr_bytes += bytes.len();
    }

    fn add_early(&mut self, bytes: &[u8]) {
        self.early
            .extend_from_slice(&bytes[bytes.len().saturating_sub(4096)..]);
        let old = self.early.len().saturating_sub(4096);
        self.early.drain(..old);
    }

    /// Code and reason of a batch without an end.
    fn explain(&self, end: End, greeted: bool) -> (&'static str, String) {
        let stderr = String::from_utf8_lossy(&self.stderr).trim().to_owned();
        match end {
            End::LastFrame | End::Timeout if greeted => {
                ("node.timeout", "the node sent no result in time".into())
            }
            End::LastFrame | End::Timeout => (
                "node.timeout",
                format!("no shell answered within {} s", GREETING_TIMEOUT.as_secs()),
            ),
            End::Closed(Some(status)) if greeted => (
                "node.lost",
                format!("the shell ended ({status}) before the batch ended: {stderr}"),
            ),
            End::Closed(None) if greeted => {
                ("node.lost", "connection lost before the batch ended".into())
            }
            End::Closed(Some(status)) => {
                let output = if stderr.is_empty() {
                    &self.early
                } else {
                    stderr.as_bytes()
                };
                shell_ended(&status, output, "/root/.bashrc")
            }
            End::Closed(None) if !stderr.is_empty() => (
                "node.no-shell",
                format!("no shell answered; the node printed: {stderr}"),
            ),
            End::Closed(None) => (
                "node.lost",
                "connection lost before a shell answered".into(),
            ),
        }
    }
}

/// What the writer sends to the shell.
enum Order {
    Bytes(Zeroizing<Vec<u8>>),
    Source(Source),
}

#[async_trait]
impl Link for ShellLink {
    fn node(&self) -> &str {
        &self.node
    }

    async fn run(&self, batch: &Batch, sink: &mut dyn Sink) -> Result<Report, Lost> {
        let script = match script::render(batch, &self.layout, &script::nonce()) {
            Ok(script) => script,
            Err((task, problem)) => return Ok(self.refused(batch, task, problem, sink)),
        };
        if batch.tasks.is_empty() && script.probes.script.is_empty() {
            // All answers are known without the node.
            let missing = self.problem("node.not-reached", "the node was not asked", false);
            return Ok(Report {
                outcomes: vec![],
                answers: self.answers(
                    script,
                    Parts {
                        parts: HashMap::new(),
                        missing,
                        clock: None,
                    },
                ),
            });
        }
        tracing::debug!(
            node = self.node,
            tasks = batch.tasks.len(),
            looks = batch.looks.len(),
            bytes = script.text.len(),
            "batch"
        );
        let mut running = RunningBatch {
            node: &self.node,
            batch,
            script,
            orders: mpsc::unbounded_channel().0,
            sink,
            greeted: false,
            outcomes: vec![],
            open: None,
            sent: None,
            parts: HashMap::new(),
            clock_asked: None,
            clock: None,
            fenced: None,
            deadline: Instant::now(),
        };
        let mut ended = None;
        if let Some(shell) = self.idle_shell.take() {
            let limit = idle_timeout(batch);
            match running.converse(shell, limit).await? {
                // Something has ended it while it waited. It has run nothing of this script.
                (End::Closed(_), ..) if !running.greeted => {}
                (End::Timeout, ..) if !running.greeted => {
                    let reason = format!("the node did not answer within {} s", limit.as_secs());
                    return Err(running.lost("node.lost", reason));
                }
                other => ended = Some(other),
            }
        }
        let (end, noise, shell) = match ended {
            Some(ended) => ended,
            None => {
                let shell = self.idle_shell.instead(self.shells.open()).await;
                let shell = shell.map_err(|broken| running.lost(broken.code, broken.reason))?;
                running.converse(shell, GREETING_TIMEOUT).await?
            }
        };
        if let Some(shell) = shell {
            self.idle_shell.keep(shell).await;
        }
        self.report(running, end, &noise)
    }

    fn is_lost(&self) -> bool {
        self.shells.is_lost()
    }

    async fn close(&self) {
        self.shells.close().await;
    }
}

impl ShellLink {
    /// The report for a batch whose output has ended, or why there is none.
    fn report(
        &self,
        mut running: RunningBatch<'_>,
        end: End,
        noise: &Noise,
    ) -> Result<Report, Lost> {
        let tasks = running.batch.tasks.len();
        let all_done =
            running.outcomes.len() == tasks && running.outcomes.iter().all(Outcome::is_done);
        let reached_looks = running.greeted && all_done;
        // Without the last answers, the others still count.
        let is_complete =
            matches!(end, End::LastFrame) || matches!(end, End::Timeout) && reached_looks;
        if !is_complete {
            let (code, reason) = noise.explain(end, running.greeted);
            return Err(running.lost(code, reason));
        }
        if let Some(epoch) = running.fenced {
            let outcome = Outcome::Fenced { epoch };
            running.sink.event(Event::End {
                task: running.outcomes.len(),
                outcome: outcome.clone(),
            });
            running.outcomes.push(outcome);
        }
        running.outcomes.resize(tasks, Outcome::NotReached);
        let missing = if reached_looks {
            let message = "the node did not answer this probe in time";
            self.problem("node.timeout", message, true)
        } else {
            self.problem("node.not-reached", NOT_PROBED, true)
        };
        let parts = Parts {
            parts: running.parts,
            missing,
            clock: running.clock,
        };
        Ok(Report {
            outcomes: running.outcomes,
            answers: self.answers(running.script, parts),
        })
    }

    /// The report for a batch with an invalid change. Nothing is sent to the node.
    fn refused(&self, batch: &Batch, task: usize, problem: Problem, sink: &mut dyn Sink) -> Report {
        let outcome = Outcome::Refused(Failure {
            code: problem.code,
            message: problem.message,
            status: None,
            tail: vec![],
        });
        let mut outcomes = vec![Outcome::NotReached; batch.tasks.len()];
        outcomes[task] = outcome.clone();
        sink.event(Event::Begin { task });
        sink.event(Event::End { task, outcome });
        let missing = self.problem("node.not-reached", NOT_PROBED, false);
        Report {
            outcomes,
            answers: vec![Err(missing); batch.looks.len()],
        }
    }
}

/// Sends the orders to the shell, in their order. Reports the progress of a stream once a second.
async fn write(
    mut feed: Box<dyn Feed>,
    mut inbox: mpsc::UnboundedReceiver<Order>,
    report: watch::Sender<String>,
) -> io::Result<Box<dyn Feed>> {
    while let Some(order) = inbox.recv().await {
        match order {
            Order::Bytes(bytes) => feed.send(&bytes).await?,
            Order::Source(Source::Bytes(bytes)) => feed.send(bytes.reveal()).await?,
            Order::Source(Source::Stream { size, open, .. }) => {
                let (pieces, mut incoming) = mpsc::channel::<io::Result<Vec<u8>>>(4);
                // Reading files blocks, so it needs a thread of its own.
                tokio::task::spawn_blocking(move || {
                    let mut left = size;
                    let mut read = || -> io::Result<()> {
                        let mut reader = open()?;
                        while left > 0 {
                            let mut piece = vec![0; left.min(64 << 10) as usize];
                            io::Read::read_exact(&mut reader, &mut piece)?;
                            left -= piece.len() as u64;
                            if pieces.blocking_send(Ok(piece)).is_err() {
                                return Ok(());
                            }
                        }
                        Ok(())
                    };
                    if let Err(error) = read() {
                        let _ = pieces.blocking_send(Err(error));
                    }
                });
                let (mut sent, mut reported) = (0, Instant::now());
                while let Some(piece) = incoming.recv().await {
                    let piece = piece?;
                    feed.send(&piece).await?;
                    sent += piece.len() as u64;
                    if reported.elapsed() >= Duration::from_secs(1) {
                        reported = Instant::now();
                        report.send_replace(format!("sent {} of {} MiB", sent >> 20, size >> 20));
                    }
                }
            }
        }
    }
    Ok(feed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_waits_a_minute_for_a_busy_node() {
        let seconds = |change| {
            let task = Task {
                id: "a".into(),
                change,
                timeout: Duration::ZERO,
            };
            let fence = Some(crate::Fence {
                epoch: 1,
                run: "a".into(),
            });
            idle_timeout(&Batch {
                fence,
                tasks: vec![task],
                ..Batch::default()
            })
            .as_secs()
        };
        let command = Change::Command {
            argv: vec!["true".into()],
            stdin: crate::Hidden::new(vec![]),
            ignore_exit_status: false,
        };
        assert_eq!(seconds(command), 60);
        assert_eq!(seconds(Change::Nothing), 20);
    }
}
