//! Records what a run intended and what happened, as JSON lines in `.arcus/runs/`. The journal is only a history: the
//! next run reads the current state from the nodes.

use std::io::Write;
use std::sync::Mutex;

use cap_std::fs::{Dir, File, OpenOptions};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::drill::{DrillResult, Timeline};
use crate::engine::Engine;
use crate::error::{Fault, Kind};
use crate::state::lock::HeldLock;
use crate::state::stored;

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
    pub(crate) fn begin(state: &Dir, run: &str, entry: &Entry) -> Result<Self, Fault> {
        let name = format!("runs/{run}.jsonl");
        let file = state
            .create_dir_all("runs")
            .and_then(|()| state.open_with(&name, OpenOptions::new().append(true).create_new(true)))
            .map_err(|error| unwritable(&error))?;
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
    pub fn write(&self, entry: &Entry) -> Result<(), Fault> {
        self.write_all(std::slice::from_ref(entry))
    }

    /// Appends several entries with one sync.
    ///
    /// # Errors
    /// Same as [`Journal::write`].
    pub fn write_all(&self, entries: &[Entry]) -> Result<(), Fault> {
        let write = || {
            let mut text = Vec::new();
            for entry in entries {
                serde_json::to_writer(&mut text, entry)?;
                text.push(b'\n');
            }
            let mut file = self.file.lock().expect("no panic while held");
            file.write_all(&text)?;
            file.sync_data()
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
    pub fn read(state: &Dir, run: &str) -> Result<Vec<Entry>, Fault> {
        let name = format!("runs/{run}.jsonl");
        let read = || {
            let bytes = stored::content(state, &name)?.unwrap_or_default();
            stored::parse_lines(&bytes, FORMAT, crate::compat::reader(&bytes))
        };
        read().map_err(|why| why.fault(&name, "the history lacks this run"))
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

impl Engine {
    /// Takes the lock and begins the journal of a run, with the risks that the operator accepted. The caller ends the journal and releases the lock.
    pub(crate) async fn begin_run(
        &self,
        verb: &str,
        accepted: Vec<String>,
    ) -> Result<(HeldLock, Journal), Fault> {
        let state = self.state()?;
        let run = run_id();
        let held = self.take_lock(&run, verb).await?;
        let begun = Entry::Run {
            format: FORMAT,
            run: run.clone(),
            verb: verb.into(),
            operator: self.operator_name(),
            at: now(),
            plugins: self.plugins.digests(),
            accepted,
        };
        match Journal::begin(&state, &run, &begun) {
            Ok(journal) => Ok((held, journal)),
            Err(fault) => {
                held.release().await;
                Err(fault)
            }
        }
    }
}

/// A run id that sorts by time and is unique among operators.
pub fn run_id() -> String {
    let time = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%S").to_string();
    let unique = uuid::Uuid::new_v4().simple().to_string();
    format!("{time}-{}", &unique[..6])
}

fn unwritable(error: &std::io::Error) -> Fault {
    Fault::new(
        Kind::Step,
        "journal.unwritable",
        format!("cannot write the journal: {error}"),
    )
    .help("nothing more was changed; free disk space in the cluster file's folder, then run `arcus apply` again")
}

/// The current time in the format of journals and reports.
pub fn now() -> String {
    jiff::Timestamp::now()
        .strftime("%Y-%m-%dT%H:%M:%S%.3fZ")
        .to_string()
}

/// Opens `.arcus` in the folder of the cluster file. Creates it with mode 0700 if it does not exist.
///
/// # Errors
/// If it is a link, belongs to another user, or is accessible to others.
pub fn state_folder(folder: &Dir) -> std::io::Result<Dir> {
    use cap_std::fs::{DirBuilder, DirBuilderExt as _, MetadataExt as _, PermissionsExt as _};
    const NAME: &str = ".arcus";
    let wrong = |text: &str| Err(std::io::Error::other(text.to_owned()));
    let meta = match folder.symlink_metadata(NAME) {
        Ok(meta) => meta,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            let mut builder = DirBuilder::new();
            builder.mode(0o700);
            folder.create_dir_with(NAME, &builder)?;
            folder.symlink_metadata(NAME)?
        }
        Err(error) => return Err(error),
    };
    if !meta.is_dir() {
        return wrong("it is a link or a file, not a folder");
    }
    if meta.uid() != rustix::process::geteuid().as_raw() {
        return wrong("it belongs to another user");
    }
    if meta.permissions().mode() & 0o077 != 0 {
        return wrong("other users can access it");
    }
    folder.open_dir(NAME)
}

/// Opens `.arcus` if it exists. Reading must not create it.
pub fn existing_state_folder(folder: &Dir) -> Option<Dir> {
    folder.symlink_metadata(".arcus").ok()?;
    state_folder(folder).ok()
}

/// Reads a cache in `.arcus`. None: there is none, or it is damaged.
pub fn read_cache<T: DeserializeOwned>(folder: &Dir, name: &str) -> Option<T> {
    serde_json::from_slice(&existing_state_folder(folder)?.read(name).ok()?).ok()
}

/// Stores a value that may be lost. A plan does not create `.arcus`: then nothing is stored.
pub fn write_cache(folder: &Dir, name: &str, value: &impl Serialize) -> Option<()> {
    let state = existing_state_folder(folder)?;
    let new = format!("{name}.new");
    state.write(&new, serde_json::to_vec(value).ok()?).ok()?;
    state.rename(&new, &state, name).ok()
}
