//! Runs other programs, and ends those that hang.

use std::fs::{self, File};
use std::io::{self, BufReader, Read, Write};
use std::os::fd::AsRawFd as _;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustix::fs::{MemfdFlags, memfd_create};
use rustix::process::{Pid, Signal, kill_process};

use crate::shorten::shortened;

/// A program gets this long to clean up. restic removes its lock.
const GRACE: Duration = Duration::from_secs(5);

#[derive(Clone, Copy)]
pub enum Limit {
    None,
    Seconds(i64),
    /// The same, but it closes the program's input first. Nothing else may use that.
    InputSeconds(i64),
    /// Seconds without work, while this program waits for it.
    Idle(i64),
}

/// Its input and output are pipes. A program that is dropped is ended before its input.
pub struct Process {
    name: String,
    input: Option<ChildStdin>,
    output: Option<ChildStdout>,
    messages: File,
    flags: Arc<Flags>,
    watcher: Option<JoinHandle<End>>,
}

#[derive(Default)]
struct Flags {
    is_awaited: AtomicBool,
    must_end: AtomicBool,
}

#[derive(Clone, Copy, PartialEq)]
pub enum End {
    Status(i32),
    TimedOut,
    /// By a signal.
    Stopped,
}

pub struct Ended {
    name: String,
    pub end: End,
    messages: File,
}

fn reopen(file: &File) -> io::Result<BufReader<File>> {
    File::open(format!("/proc/self/fd/{}", file.as_raw_fd())).map(BufReader::new)
}

fn lines(reader: impl io::BufRead) -> impl Iterator<Item = String> {
    let all = reader.split(b'\n').map_while(Result::ok);
    all.map(|it| String::from_utf8_lossy(&it).trim().to_owned())
        .filter(|it| !it.is_empty())
}

impl Process {
    pub fn start(command: &mut Command, limit: Limit) -> Result<Self> {
        Self::watching(command, limit, Some(Box::new(|_| false)))
    }

    /// `is_fatal` gets each line of its messages, and can end it. `None` drops them.
    pub fn watching(
        command: &mut Command,
        limit: Limit,
        is_fatal: Option<IsFatal>,
    ) -> Result<Self> {
        let name = command.get_program().to_string_lossy().into_owned();
        // A pipe would stay open while a child of the program hangs.
        let messages = File::from(memfd_create("messages", MemfdFlags::CLOEXEC)?);
        let stderr = if is_fatal.is_some() {
            messages.try_clone()?.into()
        } else {
            Stdio::null()
        };
        command
            .env("LC_ALL", "C")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(stderr);
        let mut child = command
            .spawn()
            .with_context(|| format!("cannot run {name}"))?;
        let input = child
            .stdin
            .take_if(|_| !matches!(limit, Limit::InputSeconds(_)));
        let (output, flags) = (child.stdout.take(), Arc::<Flags>::default());
        let (mut reader, own) = (reopen(&messages)?, flags.clone());
        let mut is_fatal = is_fatal.unwrap_or(Box::new(|_| false));
        let watcher = thread::spawn(move || {
            watch(child, limit, &own, || {
                lines(&mut reader).any(|it| is_fatal(&it))
            })
        });
        Ok(Self {
            name,
            input,
            output,
            messages,
            flags,
            watcher: Some(watcher),
        })
    }

    /// Closes its input, and drops the rest of its output.
    pub fn wait(mut self) -> Result<Ended> {
        self.input = None;
        self.flags.is_awaited.store(true, Relaxed);
        if let Some(mut output) = self.output.take() {
            thread::spawn(move || io::copy(&mut output, &mut io::sink()));
        }
        let watcher = self.watcher.take().context("it has ended")?;
        Ok(Ended {
            name: self.name.clone(),
            end: watcher.join().unwrap_or(End::Stopped),
            messages: self.messages.try_clone()?,
        })
    }

    /// Gives its output to `read`.
    pub fn finish<T>(mut self, read: impl FnOnce(&mut dyn Read) -> T) -> Result<(T, Ended)> {
        self.input = None;
        let value = read(&mut BufReader::new(&mut self));
        Ok((value, self.wait()?))
    }

    /// Whether it has refused input, because it has ended.
    pub fn has_closed_input(&self) -> bool {
        self.input.is_none()
    }

    fn awaiting<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        self.flags.is_awaited.store(true, Relaxed);
        let result = work(self);
        self.flags.is_awaited.store(false, Relaxed);
        result
    }
}

pub type IsFatal = Box<dyn FnMut(&str) -> bool + Send>;

impl Read for Process {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.awaiting(|it| it.output.as_mut().map_or(Ok(0), |it| it.read(buffer)))
    }
}

impl Write for Process {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        let written = self.awaiting(|it| it.input.as_mut().map_or(Ok(0), |it| it.write(data)));
        self.input.take_if(|_| {
            written
                .as_ref()
                .is_err_and(|it| it.kind() == io::ErrorKind::BrokenPipe)
        });
        written
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.flags.must_end.store(true, Relaxed);
        let _ = self.watcher.take().map(JoinHandle::join);
    }
}

impl Ended {
    pub fn messages(&self) -> impl Iterator<Item = String> + use<> {
        reopen(&self.messages).into_iter().flat_map(lines)
    }

    /// The message that says best why it has failed.
    pub fn reason(&self) -> String {
        let error = self.messages().find(|it| {
            [
                "Fatal",
                "error",
                "ignoring error",
                "unable to",
                "subprocess",
            ]
            .iter()
            .any(|start| it.starts_with(start))
        });
        match (self.end, error.or_else(|| self.messages().last())) {
            (End::TimedOut, _) => format!("{} has not ended in time", self.name),
            (End::Stopped, _) => format!("{} was killed", self.name),
            (End::Status(status), None) => format!("{} has failed with status {status}", self.name),
            (_, Some(line)) => shortened(line.trim_start_matches("error: "), 400),
        }
    }

    pub fn check(&self) -> Result<()> {
        match self.end {
            End::Status(0) => Ok(()),
            _ => bail!(self.reason()),
        }
    }
}

/// Returns the output of a program that must succeed.
pub fn output(command: &mut Command, limit: Limit) -> Result<String> {
    let (text, ended) = Process::start(command, limit)?.finish(|it| io::read_to_string(it))?;
    ended.check()?;
    Ok(text?)
}

fn watch(
    mut child: Child,
    limit: Limit,
    flags: &Flags,
    mut has_failed: impl FnMut() -> bool,
) -> End {
    let (begun, mut active) = (Instant::now(), (Instant::now(), 0));
    let is_over =
        |since: Instant, seconds: i64| since.elapsed().as_secs() >= seconds.unsigned_abs();
    let end = loop {
        if let Some(end) = wait(&mut child, Duration::from_millis(50)) {
            return end;
        }
        let is_late = match limit {
            Limit::None => false,
            Limit::Seconds(seconds) | Limit::InputSeconds(seconds) => is_over(begun, seconds),
            Limit::Idle(seconds) => {
                let done = work_done(child.id());
                if !flags.is_awaited.load(Relaxed) || done > active.1 + 200 {
                    active = (Instant::now(), done);
                }
                is_over(active.0, seconds)
            }
        };
        if is_late {
            break End::TimedOut;
        } else if flags.must_end.load(Relaxed) || has_failed() {
            break End::Stopped;
        }
    };
    let had_input = child.stdin.take().is_some();
    if !had_input {
        let _ = kill_process(Pid::from_child(&child), Signal::INT);
    }
    // A program that waits for a lost mount survives even this.
    if wait(&mut child, GRACE).is_none() && child.kill().is_ok() {
        wait(&mut child, GRACE);
    }
    end
}

fn wait(child: &mut Child, limit: Duration) -> Option<End> {
    let begun = Instant::now();
    while begun.elapsed() < limit {
        if let Ok(Some(status)) = child.try_wait() {
            return Some(status.code().map_or(End::Stopped, End::Status));
        }
        thread::sleep(Duration::from_millis(5));
    }
    None
}

/// The KiB that a process has read and written, plus the hundredths of a second that it has computed.
fn work_done(process: u32) -> u64 {
    let read = |name| fs::read_to_string(format!("/proc/{process}/{name}")).unwrap_or_default();
    let sum = |text: &str, skip| {
        text.split_whitespace()
            .skip(skip)
            .flat_map(str::parse::<u64>)
            .take(2)
            .sum::<u64>()
    };
    sum(&read("io"), 0) / 1024 + sum(read("stat").rsplit(')').next().unwrap_or_default(), 11)
}
