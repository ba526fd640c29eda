//! Runs many short scenarios on one lab, because starting a lab takes longer. A failure does not stop the others.

use std::time::Instant;

use anyhow::Result;
use rustix::process::{Signal, getpid, kill_process};

/// With `ARCUS_LAB_HOLD`, stops this process, so that a developer can examine the nodes after a failure.
pub(crate) fn hold(error: &anyhow::Error) {
    if std::env::var_os("ARCUS_LAB_HOLD").is_some() {
        eprintln!(
            "{error:#}\nthe lab waits; continue with `kill -CONT {}`",
            std::process::id()
        );
        let _ = kill_process(getpid(), Signal::STOP);
    }
}

/// The results of scenarios.
#[derive(Debug, Default)]
pub struct Scenes {
    count: usize,
    failed: Vec<String>,
}

impl Scenes {
    /// Runs a scenario and prints its result.
    pub fn play(&mut self, name: &str, scene: impl FnOnce() -> Result<()>) {
        let began = Instant::now();
        let result = scene();
        self.count += 1;
        let word = if result.is_ok() { "ok" } else { "FAILED" };
        eprintln!("{word:>8}  {name} ({:.1} s)", began.elapsed().as_secs_f32());
        if let Err(error) = result {
            eprintln!("{error:#}\n");
            // The summary of a run shows only the end of the output.
            self.failed
                .push(format!("{name}: {:.600}", format!("{error:#}")));
            hold(&error);
        }
    }

    /// Runs a scenario that all later ones need, such as the first apply.
    ///
    /// # Panics
    /// If it fails.
    pub fn require(&mut self, name: &str, scene: impl FnOnce() -> Result<()>) {
        let failed = self.failed.len();
        self.play(name, scene);
        if self.failed.len() > failed {
            std::mem::take(self).end();
        }
    }

    /// Checks that all scenarios passed.
    ///
    /// # Panics
    /// If a scenario failed, or none was run.
    pub fn end(self) {
        assert!(self.count > 0, "no scenario was run");
        assert!(
            self.failed.is_empty(),
            "{} of {} scenarios failed:\n{}",
            self.failed.len(),
            self.count,
            self.failed.join("\n")
        );
    }
}
