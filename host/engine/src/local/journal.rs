//! Records what a run intended and what happened, as JSON lines in `.arcus/runs/`. The journal is only a history: the
//! next run reads the current state from the nodes.

use std::collections::HashMap;
use std::fs::{File, TryLockError};
use std::io::Write;
use std::sync::Mutex;

use arcus_contract::actions::Step;
use arcus_plan::file_match;
use cap_std::fs::{Dir, OpenOptions};
use serde::{Deserialize, Serialize};

use crate::local::stored;
use crate::model::drill::{DrillResult, Timeline};
use crate::model::error::{Error, Kind};
use crate::model::time::now;

/// Version of the journal format.
pub const FORMAT: u32 = 1;

/// One line of the journal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "event")]
pub enum Entry {
    /// A run began.
    Run {
        #[serde(default = "stored::oldest")]
        format: u32,
        /// Id of the run.
        run: String,
        /// Command: `apply`, `drill`.
        verb: String,
        /// User and machine.
        operator: String,
        /// Time, RFC 3339.
        at: String,
        /// Digests of the plugins, by name.
        plugins: std::collections::BTreeMap<String, String>,
        /// Risks that the operator accepted.
        #[serde(default)]
        accepted: Vec<String>,
    },
    /// A step is about to run.
    Intent {
        plugin: String,
        /// Id of the step.
        step: String,
        node: String,
        #[serde(default)]
        title: String,
        /// Kind of action.
        action: String,
        /// Digest of the desired state of this step.
        wanted: String,
        /// Time, RFC 3339.
        at: String,
    },
    /// A step ended.
    Outcome {
        plugin: String,
        /// Id of the step.
        step: String,
        node: String,
        /// `done`, `became-so`, `failed`, `unknown`, `stale`, `detached`, `held`.
        end: String,
        /// Explanation, for people.
        detail: String,
        #[serde(default)]
        took_ms: u64,
        /// Time, RFC 3339.
        at: String,
    },
    /// An operation of a live step. Only release 1 had such steps.
    Live {
        plugin: String,
        /// Id of the step.
        step: String,
        node: String,
        what: String,
        /// Its result in words. Empty: it is about to run.
        end: String,
        /// Time, RFC 3339.
        at: String,
    },
    /// A drill ended.
    Drill {
        /// The fault in words.
        title: String,
        /// What had to hold.
        expected: Vec<String>,
        result: Box<DrillResult>,
        timeline: Timeline,
        /// Time, RFC 3339.
        at: String,
    },
    /// A later run found out what happened to a step without an outcome.
    Decided {
        /// The earlier run.
        run: String,
        plugin: String,
        /// Id of the step.
        step: String,
        node: String,
        /// `done`, `not-done`, `running`, `unknown`.
        as_seen: String,
        /// Time, RFC 3339.
        at: String,
    },
    /// The run ended.
    End {
        /// `done`, `failed`, `interrupted`, `blocked`, `fenced`.
        end: String,
        /// Time, RFC 3339.
        at: String,
    },
}

/// A journal being written.
pub struct Journal {
    run: String,
    file: Mutex<File>,
}

impl Journal {
    /// Creates the journal of a run, `.arcus/runs/<run>.jsonl`.
    ///
    /// # Errors
    /// If the file cannot be created. Without a journal nothing may be changed.
    pub(crate) fn begin(state: &Dir, run: &str, entry: &Entry) -> Result<Self, Error> {
        let name = format!("runs/{run}.jsonl");
        let file = state
            .create_dir_all("runs")
            .and_then(|()| state.open_with(&name, OpenOptions::new().append(true).create_new(true)))
            .map_err(|error| unwritable(&error))?
            .into_std();
        // It only shows that the run is alive, so a file system without locks is no error.
        let _ = file.lock();
        let journal = Self {
            run: run.to_owned(),
            file: Mutex::new(file),
        };
        journal.write(entry)?;
        Ok(journal)
    }

    /// Id of the run.
    pub fn run(&self) -> &str {
        &self.run
    }

    /// Appends an entry. Returns when it is on disk.
    ///
    /// # Errors
    /// If it cannot be written. Then no new batch may be sent.
    pub fn write(&self, entry: &Entry) -> Result<(), Error> {
        self.write_all(std::slice::from_ref(entry))
    }

    /// Appends several entries with one sync.
    ///
    /// # Errors
    /// Same as [`Journal::write`].
    pub fn write_all(&self, entries: &[Entry]) -> Result<(), Error> {
        self.append(entries)?;
        let file = self.file.lock().expect("no panic while held");
        file.sync_data().map_err(|error| unwritable(&error))
    }

    /// Appends entries that reach the disk with the next sync. For outcomes: after a power loss of this machine, the
    /// next apply reads them from the nodes.
    ///
    /// # Errors
    /// Same as [`Journal::write`].
    pub fn append(&self, entries: &[Entry]) -> Result<(), Error> {
        let write = || {
            let mut text = Vec::new();
            for entry in entries {
                serde_json::to_writer(&mut text, entry)?;
                text.push(b'\n');
            }
            let mut file = self.file.lock().expect("no panic while held");
            file.write_all(&text)
        };
        write().map_err(|error| unwritable(&error))
    }

    /// Records how the run ended.
    pub fn end(&self, end: &str) {
        let _ = self.write(&Entry::End {
            end: end.into(),
            at: now(),
        });
    }

    /// Reads the journal of a run. Ignores an incomplete line, which a crash can leave.
    ///
    /// # Errors
    /// If the file cannot be read, is newer, or another line is invalid.
    pub fn read(state: &Dir, run: &str) -> Result<Vec<Entry>, Error> {
        let name = format!("runs/{run}.jsonl");
        let read = || {
            let bytes = stored::content(state, &name)?.unwrap_or_default();
            stored::parse_lines(&bytes, FORMAT, serde_json::from_value)
        };
        read().map_err(|why| why.error(&name, "the history lacks this run"))
    }

    /// Whether a process still writes this journal.
    pub fn is_running(state: &Dir, run: &str) -> bool {
        let file = state.open(format!("runs/{run}.jsonl"));
        file.is_ok_and(|it| {
            matches!(
                it.into_std().try_lock_shared(),
                Err(TryLockError::WouldBlock)
            )
        })
    }

    /// The titles of the steps that have changed something, each once. Commands and jobs say most, so they are first.
    pub fn changes(entries: &[Entry]) -> Vec<&str> {
        let (mut begun, mut all) = (HashMap::new(), Vec::new());
        for entry in entries {
            match entry {
                Entry::Intent {
                    plugin,
                    step,
                    title,
                    action,
                    ..
                } if action != "wait" && !title.is_empty() => {
                    let is_minor = !["command", "job"].contains(&action.as_str());
                    begun.insert((plugin, step), (is_minor, title.as_str()));
                }
                Entry::Outcome {
                    plugin, step, end, ..
                } if end == "done" => {
                    all.extend(begun.remove(&(plugin, step)));
                }
                _ => {}
            }
        }
        all.sort_by_key(|it| it.0);
        let mut seen = std::collections::HashSet::new();
        let titles = all.into_iter().map(|it| it.1);
        titles.filter(|it| seen.insert(*it)).collect()
    }

    /// Ids of all runs, oldest first.
    ///
    /// # Errors
    /// If the folder cannot be read.
    pub fn runs(state: &Dir) -> std::io::Result<Vec<String>> {
        let mut runs = Vec::new();
        let folder = match state.read_dir("runs") {
            Ok(folder) => folder,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(runs),
            Err(error) => return Err(error),
        };
        for entry in folder {
            let name = entry?.file_name().to_string_lossy().into_owned();
            if let Some(run) = name.strip_suffix(".jsonl") {
                runs.push(run.to_owned());
            }
        }
        runs.sort();
        Ok(runs)
    }

    /// Steps (plugin, id, node) that have an intent but no final outcome.
    pub fn open_steps(entries: &[Entry]) -> Vec<(String, String, String)> {
        let mut open = Vec::new();
        for entry in entries {
            match entry {
                Entry::Intent {
                    plugin, step, node, ..
                } => open.push((plugin.clone(), step.clone(), node.clone())),
                Entry::Outcome {
                    plugin, step, end, ..
                } if end != "unknown" && end != "detached" => {
                    open.retain(|(p, s, _)| (p, s) != (plugin, step));
                }
                _ => {}
            }
        }
        open.dedup();
        open
    }
}

fn unwritable(error: &std::io::Error) -> Error {
    Error::new(
        Kind::Step,
        "journal.unwritable",
        format!("cannot write the journal: {error}"),
    )
    .help("nothing more was changed; free disk space in the cluster file's folder, then run `arcus apply` again")
}

/// Digest of a step's action, as stored in the journal.
pub fn action_digest(step: &Step) -> String {
    file_match::digest(&serde_json::to_vec(&step.action).unwrap_or_default())
}
