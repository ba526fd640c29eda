//! Writes the script for a batch, which `sh -s` reads.
//!
//! The script is one group, `{ ... }`: functions, then one call with the nonce of the batch. A
//! shell runs nothing of a group before it has read the whole group. So if the connection ends in
//! the middle of the script, nothing runs. (Functions without a group would not be enough: of
//! `watch() {`, the first letter alone is the program `w`.)
//!
//! If the script reads no content of a file, the group has a subshell. Then the shell can run the next script.
use std::collections::BTreeSet;
use std::time::Duration;

use arcus_contract::types::Problem;
use zeroize::Zeroizing;

use crate::layout::FORMAT;
use crate::library::{PATH, PIECES, Piece};
use crate::probes::{self, ProbeScript};
use crate::{Batch, Change, Layout, Source, Task, quote, tasks};

/// A batch as a script, and what is needed to read its output.
pub struct Script {
    /// May hold secrets.
    pub text: Zeroizing<Vec<u8>>,
    /// Random text that each frame begins with.
    pub nonce: String,
    /// For each task, the content to send when the task asks for it.
    pub streams: Vec<Option<Source>>,
    /// For each task, how long it may take before the node counts as lost.
    pub patience: Vec<Duration>,
    /// How long all probes may take together.
    pub look_within: Duration,
    /// Turns the parts of the output into answers.
    pub probes: ProbeScript,
    /// The shell waits for another script after this one.
    pub keeps_shell: bool,
}

/// Writes the script. A change that no node could perform, such as a path with a newline, is an
/// error here. It contains the index of the task.
pub fn render(batch: &Batch, layout: &Layout, nonce: &str) -> Result<Script, (usize, Problem)> {
    let mut needs = BTreeSet::from([Piece::Core]);
    let mut functions = Zeroizing::new(Vec::new());
    let mut calls = Zeroizing::new(String::new());
    let mut streams = Vec::new();
    let mut patience = Vec::new();
    if !batch.tasks.is_empty() {
        needs.extend([Piece::Replace, Piece::Task]);
        let is_silent = |task: &Task| matches!(task.change, Change::Nothing);
        calls.push_str(match batch.tasks.iter().all(is_silent) {
            true => "OUTPUT=/dev/null\n",
            false => "private\n",
        });
        if batch.fence.is_some() {
            calls.push_str("fence\n");
        }
    }
    for (index, task) in batch.tasks.iter().enumerate() {
        let rendered = tasks::render(index, batch, layout).map_err(|problem| (index, problem))?;
        needs.extend(rendered.needs);
        functions.extend_from_slice(&rendered.functions);
        calls.push_str(&format!(
            "begin {index}\n{} >>\"$OUTPUT\" 2>&1 </dev/null\nend {} || finish\n",
            rendered.call.as_str(),
            quote::word(&task.id.replace(['\n', '\0'], " "))
        ));
        streams.push(rendered.stream);
        patience.push(rendered.patience);
    }
    let probes = probes::render(&batch.looks, layout);
    needs.extend(probes.needs.iter().copied());
    if probes.private {
        calls.push_str("private\n");
    }
    calls.push_str(&probes.script);

    let mut text = Zeroizing::new(Vec::with_capacity(
        functions.len() + calls.len() + (64 << 10),
    ));
    // Input that a script leaves unread would become the next command of the shell. The clock's newline does no harm.
    let keeps_shell = streams.iter().all(Option::is_none);
    let (open, close) = if keeps_shell {
        ("{ (\n", ") || exit; }")
    } else {
        ("{\n", "}")
    };
    text.extend_from_slice(open.as_bytes());
    for (piece, source) in PIECES.iter() {
        if needs.contains(piece) {
            text.extend_from_slice(source.as_bytes());
        }
    }
    text.extend_from_slice(&functions);
    text.extend_from_slice(b"arcus() {\n");
    text.extend_from_slice(variables(batch, layout, nonce).as_bytes());
    text.extend_from_slice(b"[ \"${1-}\" = \"$NONCE\" ] || exit 64\nstart\ncheck_format\n");
    text.extend_from_slice(calls.as_bytes());
    text.extend_from_slice(format!("finish\n}}\narcus '{nonce}'\n{close}\n").as_bytes());

    let look_within = if batch.look_within.is_zero() {
        probes.patience
    } else {
        batch.look_within
    };
    Ok(Script {
        text,
        nonce: nonce.into(),
        streams,
        patience,
        look_within,
        probes,
        keeps_shell,
    })
}

/// The variables that the shell functions expect; `sh/core.sh` explains them.
fn variables(batch: &Batch, layout: &Layout, nonce: &str) -> String {
    let (token, run) = match &batch.fence {
        Some(fence) => (fence.epoch, quote::file_name(&fence.run)),
        None => (0, "-".into()),
    };
    format!(
        "NONCE={nonce} STATE={} FORMAT={FORMAT} RUNTIME_DIR={} FSTAB={} TOKEN={token} RUN={}\n\
         PATH={PATH} LC_ALL=C LANGUAGE=C\nexport PATH LC_ALL LANGUAGE\n",
        quote::word(&layout.state),
        quote::word(&layout.run),
        quote::word(&layout.fstab),
        quote::word(&run),
    )
}

/// A nonce that nobody on the node can guess.
pub fn nonce() -> String {
    let mut bytes = [0u8; 16];
    getrandom::fill(&mut bytes).expect("the system has random numbers");
    hex::encode(bytes)
}
