//! Runs programs with time limits: waits for lines of output, sends signals, and collects the result.

use std::io::{BufRead, BufReader, Read};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::wait_until;

/// Printed by cargo while it waits for another build.
const CARGO_WAITS: &str = "Blocking waiting for file lock";
/// How long a build may print nothing. The slowest crate takes long on a busy machine.
const MAX_SILENCE: Duration = Duration::from_secs(900);

/// A running program. Dropping it kills the program.
pub struct Running {
    name: String,
    child: Child,
    began: Instant,
    stderr: Arc<Mutex<Vec<String>>>,
    readers: Vec<JoinHandle<String>>,
}

/// The result of a program.
#[derive(Debug)]
pub struct Ended {
    /// The name for messages.
    pub name: String,
    /// The exit status.
    pub status: ExitStatus,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
    /// The duration.
    pub took: Duration,
}

impl Running {
    /// Starts the program and captures its output.
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn start(name: String, command: &mut Command) -> Result<Self> {
        let mut child = command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .with_context(|| name.clone())?;
        let (Some(mut stdout), Some(stderr)) = (child.stdout.take(), child.stderr.take()) else {
            bail!("{name}: the output cannot be captured")
        };
        let lines = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&lines);
        let readers = vec![
            std::thread::spawn(move || {
                let mut bytes = Vec::new();
                let _ = stdout.read_to_end(&mut bytes);
                String::from_utf8_lossy(&bytes).into_owned()
            }),
            std::thread::spawn(move || {
                let mut all = String::new();
                for line in BufReader::new(stderr).split(b'\n').map_while(Result::ok) {
                    let line = String::from_utf8_lossy(&line).into_owned();
                    all.push_str(&line);
                    all.push('\n');
                    seen.lock().expect("no reader panics").push(line);
                }
                all
            }),
        ];
        Ok(Self {
            name,
            child,
            began: Instant::now(),
            stderr: lines,
            readers,
        })
    }

    /// Waits until a line with this text is printed to standard error.
    ///
    /// # Errors
    /// If the line does not come within `limit`, or the program ends without it.
    pub fn says(&mut self, words: &str, limit: Duration) -> Result<String> {
        let until = Instant::now() + limit;
        loop {
            // Read the output after the status, so that the last lines are not missed.
            let ended = self.child.try_wait()?;
            if let Some(line) = self.lines().into_iter().find(|line| line.contains(words)) {
                return Ok(line);
            }
            ensure!(
                ended.is_none(),
                "`{}` ended without printing {words:?}:\n{}",
                self.name,
                self.lines().join("\n")
            );
            ensure!(
                Instant::now() < until,
                "`{}` did not print {words:?} within {} s:\n{}",
                self.name,
                limit.as_secs(),
                self.lines().join("\n")
            );
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    /// The lines printed to standard error so far.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        self.stderr
            .lock()
            .map(|lines| lines.clone())
            .unwrap_or_default()
    }

    /// Whether the program has ended.
    ///
    /// # Errors
    /// If the status cannot be read.
    pub fn is_over(&mut self) -> Result<bool> {
        Ok(self.child.try_wait()?.is_some())
    }

    /// The process id.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends a signal to the program.
    ///
    /// # Errors
    /// If the program has ended.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        let pid = Pid::from_raw(i32::try_from(self.child.id())?).context("no process id")?;
        kill_process(pid, signal).with_context(|| format!("sending {signal:?} to `{}`", self.name))
    }

    /// Kills the program with SIGKILL.
    ///
    /// # Errors
    /// If it had already ended.
    pub fn kill(mut self) -> Result<Ended> {
        if let Some(status) = self.child.try_wait()? {
            bail!(
                "`{}` ended with {status} before it could be killed:\n{}",
                self.name,
                self.lines().join("\n")
            );
        }
        self.signal(Signal::KILL)?;
        self.end(Duration::from_secs(5))
    }

    /// Waits for a cargo build while it makes progress. Waiting for another build does not count.
    ///
    /// # Errors
    /// If it prints nothing for too long. The build is killed.
    pub fn built(self) -> Result<Ended> {
        self.wait_while_active(MAX_SILENCE)
    }

    fn wait_while_active(mut self, max_silence: Duration) -> Result<Ended> {
        let mut progress = (0, Instant::now());
        while self.child.try_wait()?.is_none() {
            let lines = self.lines();
            if lines.len() > progress.0
                || lines.last().is_some_and(|line| line.contains(CARGO_WAITS))
            {
                progress = (lines.len(), Instant::now());
            }
            ensure!(
                progress.1.elapsed() < max_silence,
                "`{}` printed nothing for {} s:\n{}",
                self.name,
                max_silence.as_secs(),
                lines.join("\n")
            );
            std::thread::sleep(Duration::from_millis(50));
        }
        self.end(Duration::from_secs(5))
    }

    /// Waits until the program ends.
    ///
    /// # Errors
    /// If it does not end within `limit`. The program is killed.
    pub fn end(mut self, limit: Duration) -> Result<Ended> {
        let mut status = None;
        let waited = wait_until(&format!("the end of `{}`", self.name), limit, || {
            status = self.child.try_wait()?;
            Ok(status.is_some())
        });
        if let Err(error) = waited {
            let _ = self.child.kill();
            return Err(error.context(self.lines().join("\n")));
        }
        let took = self.began.elapsed();
        let mut texts = self
            .readers
            .drain(..)
            .map(|reader| reader.join().unwrap_or_default());
        let (stdout, stderr) = (
            texts.next().unwrap_or_default(),
            texts.next().unwrap_or_default(),
        );
        drop(texts);
        Ok(Ended {
            name: self.name.clone(),
            status: status.context("the program has no exit status")?,
            stdout,
            stderr,
            took,
        })
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Ended {
    /// Checks the exit code.
    ///
    /// # Errors
    /// If it differs. The message has the complete output.
    pub fn code(self, code: i32) -> Result<Self> {
        if self.status.code() != Some(code) {
            bail!(
                "`{}` ended with {}, expected {code}\n--- stdout\n{}\n--- stderr\n{}",
                self.name,
                self.status,
                self.stdout,
                self.stderr
            );
        }
        Ok(self)
    }

    /// Parses standard output as JSON.
    ///
    /// # Errors
    /// If it is not JSON. The message has the complete output.
    pub fn json(&self) -> Result<Value> {
        serde_json::from_str(&self.stdout).with_context(|| {
            format!(
                "`{}` printed no JSON:\n{}\n{}",
                self.name, self.stdout, self.stderr
            )
        })
    }

    /// Checks that the output contains this text.
    ///
    /// # Errors
    /// If it does not. The message has the complete output.
    pub fn says(self, words: &str) -> Result<Self> {
        if !self.stdout.contains(words) && !self.stderr.contains(words) {
            bail!(
                "`{}` did not print {words:?}\n--- stdout\n{}\n--- stderr\n{}",
                self.name,
                self.stdout,
                self.stderr
            );
        }
        Ok(self)
    }

    /// Checks that the output does not contain this text.
    ///
    /// # Errors
    /// If it does.
    pub fn never_says(self, words: &str) -> Result<Self> {
        ensure!(
            !self.stdout.contains(words) && !self.stderr.contains(words),
            "`{}` printed text that it must not print:\n{}",
            self.name,
            // The words can be a secret.
            format!("{}{}", self.stdout, self.stderr).replace(words, "<HERE>")
        );
        Ok(self)
    }

    /// Checks that an apply has neither skipped a step nor planned one again.
    ///
    /// # Errors
    /// If it has.
    pub fn looks_healthy(self) -> Result<Self> {
        self.never_says("has changed since")?
            .never_says("  skipped ")
    }
}

/// All errors in the JSON output of a command, about nodes or about the cluster file.
#[must_use]
pub fn errors(printed: &Value) -> Vec<&Value> {
    let of = |key: &str| {
        printed["error"][key]
            .as_array()
            .map(Vec::as_slice)
            .unwrap_or_default()
    };
    of("troubles").iter().chain(of("diagnostics")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(line: &str) -> Result<Ended> {
        Running::start("a build".into(), Command::new("sh").args(["-c", line]))?
            .wait_while_active(Duration::from_secs(2))
    }

    #[test]
    #[ignore = "waits for real timeouts: cargo xtask test --lab"]
    fn a_build_has_no_time_limit_while_it_makes_progress_or_waits() {
        run("for n in 1 2 3 4 5; do echo Compiling $n >&2; sleep 0.6; done")
            .unwrap()
            .code(0)
            .unwrap();
        run("echo '    Blocking waiting for file lock on build directory' >&2; sleep 3; echo Finished >&2").unwrap().code(0).unwrap();
        let error = run("echo Compiling one >&2; sleep 20")
            .unwrap_err()
            .to_string();
        assert!(
            error.contains("printed nothing") && error.contains("Compiling one"),
            "{error}"
        );
    }
}
