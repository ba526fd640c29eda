//! Reads journals: the steps of each run, their results, and how the next run decided open steps.

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Context, Result, ensure};
use arcus_tests::Checkout;
use serde_json::Value;

/// Plugin and step, as in journals.
pub type Step = (String, String);

/// One run.
pub struct Run {
    /// Its id; ids sort by time.
    pub id: String,
    entries: Vec<Value>,
}

/// All runs from a checkout, oldest first.
pub fn runs(checkout: &Checkout<'_>) -> Result<Vec<Run>> {
    let folder = checkout.folder().join(".arcus/runs");
    let mut runs = Vec::new();
    for entry in fs::read_dir(&folder).with_context(|| format!("reading {}", folder.display()))? {
        let path = entry?.path();
        let id = path
            .file_stem()
            .and_then(|stem| stem.to_str())
            .context("a run without a name")?
            .to_owned();
        let text = fs::read_to_string(&path)?;
        // The last line of a killed run can be incomplete.
        let entries = text
            .lines()
            .filter_map(|line| serde_json::from_str(line).ok())
            .collect();
        runs.push(Run { id, entries });
    }
    runs.sort_by(|one, other| one.id.cmp(&other.id));
    Ok(runs)
}

/// The newest run.
pub fn last(checkout: &Checkout<'_>) -> Result<Run> {
    runs(checkout)?.pop().context("there is no run")
}

impl Run {
    fn of<'a>(&'a self, event: &'a str) -> impl Iterator<Item = &'a Value> {
        self.entries
            .iter()
            .filter(move |entry| entry["event"] == event)
    }

    /// Started steps, in order.
    pub fn begun(&self) -> Vec<Step> {
        self.of("intent").map(step).collect()
    }

    /// Started steps without a known result.
    pub fn open(&self) -> BTreeSet<Step> {
        let ended = |entry: &&Value| entry["end"] != "unknown" && entry["end"] != "detached";
        let ended: BTreeSet<Step> = self.of("outcome").filter(ended).map(step).collect();
        self.begun()
            .into_iter()
            .filter(|step| !ended.contains(step))
            .collect()
    }

    /// Decisions about the open steps of `earlier`: the step and its state.
    pub fn decided(&self, earlier: &Run) -> Vec<(Step, String)> {
        let of_it = self
            .of("decided")
            .filter(|entry| entry["run"] == earlier.id.as_str());
        of_it
            .map(|entry| (step(entry), text(&entry["as_seen"])))
            .collect()
    }

    /// The run's end; `None` if it was killed.
    pub fn end(&self) -> Option<String> {
        self.of("end").last().map(|entry| text(&entry["end"]))
    }

    /// The operator who started the run.
    pub fn operator(&self) -> String {
        self.of("run")
            .map(|entry| text(&entry["operator"]))
            .collect()
    }
}

/// Requires that a later run decided every open step.
pub fn all_decided(checkout: &Checkout<'_>) -> Result<()> {
    let runs = runs(checkout)?;
    for (place, run) in runs.iter().enumerate() {
        for open in run.open() {
            let words: Vec<String> = runs[place + 1..]
                .iter()
                .flat_map(|later| later.decided(run))
                .filter(|(step, _)| *step == open)
                .map(|(_, word)| word)
                .collect();
            let known = ["done", "not-done", "running"];
            ensure!(
                words.iter().any(|word| known.contains(&word.as_str())),
                "no later run decided {open:?} of run {}: {words:?}",
                run.id
            );
        }
    }
    Ok(())
}

fn step(entry: &Value) -> Step {
    (text(&entry["plugin"]), text(&entry["step"]))
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
