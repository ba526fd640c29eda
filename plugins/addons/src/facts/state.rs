//! Reads the output of `addon.sh state`.

use super::objects::{Chart, Edit, Object};
use crate::config::Entry;
use arcus_kubernetes::api;
use arcus_sdk::prelude::*;

#[derive(Debug, Default)]
pub struct State {
    namespace: String,
    /// Of the files on the node.
    pub digest: String,
    /// The chart of the last revision. In a preview, then that of the base.
    pub installed: Vec<Chart>,
    /// The objects as Helm has stored them.
    pub released: Vec<Object>,
    /// Those that Kubernetes has of them.
    pub live: Vec<Object>,
    pub edited: Vec<Edit>,
    /// The objects whose stored definition Kubernetes refuses in a dry run, so that their edits are not known.
    pub refused: Vec<String>,
    /// Why it is incomplete, such as a missing object.
    pub error: Option<String>,
    /// In a preview: the chart on the node.
    pub new: Option<Chart>,
    /// In a preview: the objects of that chart.
    pub wanted: Vec<Object>,
    /// In a preview: the CRDs and Secrets that change before Helm runs.
    pub applied: Vec<String>,
}

#[derive(serde::Deserialize)]
#[serde(rename_all = "lowercase")]
enum Line {
    Installed(Chart),
    Released(Object),
    Live(Object),
    Edited(Edit),
    Refused(String),
    New(Chart),
    Wanted(Object),
    Applied(String),
}

impl State {
    pub fn read(entry: &Entry, output: &Output) -> Result<Self, String> {
        let text = output.text();
        let mut lines = text.lines().filter(|it| !it.trim().is_empty());
        let digest = lines.next().filter(|_| !output.truncated);
        let mut state = Self {
            namespace: entry.namespace.clone(),
            digest: digest.ok_or_else(|| api::reason(output))?.into(),
            error: error(output),
            ..Self::default()
        };
        for line in lines {
            match serde_json::from_str(line)
                .map_err(|_| format!("cannot read the answer `{line}`"))?
            {
                Line::Installed(chart) => state.installed.push(chart),
                Line::Released(object) => state.released.push(object),
                Line::Live(object) => state.live.push(object),
                Line::Edited(edit) => state.edited.push(edit),
                Line::Refused(name) => state.refused.push(name),
                Line::New(chart) => state.new = Some(chart),
                Line::Wanted(object) => state.wanted.push(object),
                Line::Applied(name) => state.applied.push(name),
            }
        }
        Ok(state)
    }

    /// A preview must be complete: what it lacks could be a deletion.
    pub fn read_preview(entry: &Entry, output: &Output) -> Result<Self, String> {
        let state = Self::read(entry, output)?;
        if output.is_ok() && state.new.is_some() {
            return Ok(state);
        }
        let reason = Vec::from_iter(output.error_text().split_whitespace()).join(" ");
        Err(format!("the dry run of Helm fails: {reason}"))
    }

    /// The workloads that are scaled to 0, although their chart leaves the number to others.
    pub fn stopped(&self) -> impl Iterator<Item = &Object> {
        // KEDA stops idle workloads.
        let may_idle = self.released.iter().any(|it| it.group() == "keda.sh");
        self.released.iter().filter(move |own| {
            let live = own.find_in(&self.live, &self.namespace);
            !may_idle && own.pods.is_none() && live.is_some_and(|it| it.pods == Some(0))
        })
    }

    /// The workloads that lack ready pods.
    pub fn unready(&self) -> impl Iterator<Item = &Object> {
        self.live.iter().filter(|it| it.pods > Some(it.ready))
    }

    /// The namespace of one of its objects.
    pub fn namespace_of<'a>(&'a self, object: &'a Object) -> &'a str {
        match object.namespace.as_str() {
            "" => &self.namespace,
            own => own,
        }
    }
}

fn error(output: &Output) -> Option<String> {
    const MISSING: &str = "Error from server (NotFound): ";
    let text = output.error_text();
    let lines = text
        .lines()
        .filter(|it| !it.starts_with("Warning") && !it.is_empty());
    let mut lines = lines.map(|it| it.trim_start_matches(MISSING)).peekable();
    match lines.peek() {
        _ if output.is_ok() => None,
        None => Some(api::reason(output)),
        // Kubernetes can remove a Job that has ended.
        Some(_) => lines
            .find(|it| !it.starts_with("jobs.batch "))
            .map(Into::into),
    }
}
