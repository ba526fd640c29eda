//! Reads the output of `addon.sh state`, and compares the workloads of a release with those that run.

use super::objects::{Chart, Object};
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

    /// Each object of the release, with the one in Kubernetes.
    fn pairs(&self) -> impl Iterator<Item = (&Object, &Object)> {
        let all = self.released.iter();
        let pairs = all.filter_map(|it| Some((it, it.find_in(&self.live, &self.namespace)?)));
        // KEDA stops idle workloads, and Kubernetes does not record who has scaled one to 0.
        let may_idle = self.released.iter().any(|it| it.group() == "keda.sh");
        pairs.filter(move |(_, live)| !may_idle || live.pods != Some(0))
    }

    /// A workload that somebody has scaled to 0, and that Helm would start again.
    pub fn stopped(&self) -> Option<String> {
        let mut pairs = self.pairs();
        let (own, live) = pairs.find(|(own, live)| own.pods > Some(0) && live.pods == Some(0))?;
        edit(own, live)
    }

    /// The workloads that somebody has scaled, or given other images.
    pub fn edited(&self) -> impl Iterator<Item = String> {
        self.pairs().filter_map(|(own, live)| edit(own, live))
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

/// How a running workload differs from that of the chart.
pub fn edit(own: &Object, live: &Object) -> Option<String> {
    match (own.pods, live.pods.filter(|_| !live.is_autoscaled())) {
        (Some(wanted), Some(pods)) if wanted != pods => {
            Some(format!("{own} is scaled to {pods} instead of {wanted}"))
        }
        (None, Some(0)) => Some(format!(
            "{own} is scaled to 0; its chart sets no number, so use `kubectl scale`"
        )),
        _ if own.images != live.images => {
            Some(format!("{own} has other images: {}", live.images.trim()))
        }
        _ => None,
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
