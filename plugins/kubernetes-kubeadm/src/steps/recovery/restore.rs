//! Restores a snapshot of etcd on one control plane: its data is lost, or it has no majority for good. `arcus apply` adds
//! the other control planes again, as new members.

use crate::config::{Config, layout, names, paths};
use crate::facts::etcd;
use crate::facts::state::State;
use crate::steps::shared::{programs, snapshot};
use arcus_kubernetes::api;
use arcus_sdk::contract::facts::Request;
use arcus_sdk::prelude::*;

/// The key of its Secrets, if the cluster has another one.
const KEY: &str = "encryption-key";
/// Time in seconds until the API answers with the restored data.
const START_S: u32 = 300;

/// Where the snapshot comes from.
#[derive(Clone, Copy, PartialEq)]
pub enum Source {
    /// The artifact.
    Operator,
    /// A backup plugin has put it on the node. The cluster is new, and has nothing to lose.
    Backup,
}

/// Adds the steps, and returns the last one. `Err`: no control plane can get the data.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    source: Source,
    plan: &mut Plan,
) -> Result<Planned, Problem> {
    let Some((&first, others)) = state.members().split_first() else {
        let message =
            "no control plane that answers has Kubernetes, so a snapshot cannot be restored";
        return Err(problem("kubernetes.no-control-plane", message)
            .help("run `arcus apply` first, and then this command again"));
    };
    let programs: Vec<Planned> = state
        .members()
        .iter()
        .map(|node| programs::restore(node, plan))
        .collect();
    let (task, copied) = match source {
        Source::Operator => ("read", copy(cluster, first, plan)),
        Source::Backup => ("read-backup", Vec::new()),
    };
    // A damaged snapshot is refused here, while everything still runs.
    let mut before = vec![
        plan.job("read-snapshot", first, [paths::RESTORE, task])
            .until(
                requests(source, first, [probe::content(paths::READ, 100).on(first)]),
                "etcd can read the snapshot",
                10,
            )
            .title("read the snapshot")
            .timeout_s(1800)
            .after(&programs)
            .after(&copied),
    ];
    if source == Source::Operator && has_snapshot(cluster, first) {
        let message = format!(
            "{} has restored this snapshot before, and keeps its newer data",
            first.name
        );
        plan.warn(problem("kubernetes.restored-before", message).help(format!(
            "to restore it once more, run `rm {}` there, and then this command",
            paths::RESTORED
        )));
    } else if source == Source::Operator && state.listed.known().is_some() {
        // The API answers, so its data can be newer than the snapshot.
        before.push(snapshot::save(state, snapshot::FRESH, &before, plan));
    }
    let saved = before.clone();
    // Empty machines have no pods, and should start none before they join again.
    let task = match source {
        Source::Operator => "leave",
        Source::Backup => "stop",
    };
    for node in others {
        let left = [
            probe::directory(paths::DATA).on(node),
            probe::file(paths::ETCD).on(node),
        ];
        let stopped = plan
            .job("stop-etcd", node, [paths::RESTORE, task])
            .until(requests(source, first, left), "its data is moved aside", 10)
            .title("stop the API and etcd, and move the data of etcd aside")
            .timeout_s(600)
            .after(&saved);
        before.push(stopped);
    }
    let silent = layout::control_planes(cluster).into_iter();
    for node in silent.filter(|node| !state.answers(node)) {
        plan.warn(old_member(node));
    }
    Ok(start(source, first, &before, plan))
}

/// Starts etcd with the data of the snapshot.
fn start(source: Source, first: &Node, before: &[Planned], plan: &mut Plan) -> Planned {
    // `arcus apply` needs the API at its address, which must first move here.
    let answers = [
        probe::query("etcd-health", []).on(first),
        probe::query("ready", []).on(first),
    ];
    let restored = plan
        .job("restore", first, [paths::RESTORE, "start"])
        .until(
            requests(source, first, answers),
            "the API answers with the data of the snapshot",
            START_S,
        )
        .of(format!("etcd@{}", first.name))
        .title("replace the data of etcd by the snapshot")
        .timeout_s(1800)
        .after(before);
    match source {
        Source::Operator => restored.disrupts(Disruption::Data),
        Source::Backup => restored,
    }
}

/// Copies the operator's files to the node.
fn copy(cluster: &Cluster<Config>, first: &Node, plan: &mut Plan) -> Vec<Planned> {
    let copied = plan.file("copy-snapshot", first, snapshot());
    let mut steps = vec![
        copied
            .title("copy the snapshot to the node")
            .timeout_s(3600),
    ];
    if cluster.artifacts.iter().any(|name| name == KEY) {
        steps.push(plan.file(
            "copy-key",
            first,
            file(paths::KEY_COPY).artifact(KEY).mode(0o600),
        ));
    }
    steps
}

/// A control plane that returns with the old data would look like the cluster.
fn old_member(node: &Node) -> Problem {
    let name = &node.name;
    let message = format!("{name} does not answer, and may still have the old data of etcd");
    problem("kubernetes.old-member", message).on(node).help(format!(
        "keep {name} switched off, and reinstall it before it returns; `arcus apply` then adds it again"
    ))
}

fn snapshot() -> arcus_sdk::contract::files::File {
    file(paths::SNAPSHOT_COPY)
        .artifact(names::SNAPSHOT_ARTIFACT)
        .mode(0o600)
        .into()
}

probes! {
    struct Restored() {
        found: Observed<FileMatch> = probe::file_is(snapshot()),
        copy: Observed<Option<FileFact>> = probe::file(paths::SNAPSHOT_COPY),
        note: Observed<Option<FileFact>> = probe::content(paths::RESTORED, 100),
    }
}

/// Whether this snapshot was restored on the control plane.
fn has_snapshot(cluster: &Cluster<Config>, first: &Node) -> bool {
    let Restored { found, copy, note } = cluster.ask_node(first, Restored::ask());
    let (copy, note) = (copy.known(), note.known());
    found.is_known_and(|found| *found == FileMatch::Same)
        && has_digest(copy.and_then(Option::as_ref), note.and_then(Option::as_ref))
}

/// Whether the note has the digest of the copy.
fn has_digest(copy: Option<&FileFact>, note: Option<&FileFact>) -> bool {
    copy.zip(note)
        .is_some_and(|(copy, note)| !copy.sha256.is_empty() && note.text().trim() == copy.sha256)
}

/// The probes for [`is_done`], and others.
fn requests<const N: usize>(source: Source, first: &Node, others: [Request; N]) -> Vec<Request> {
    let mut all = vec![
        match source {
            Source::Operator => probe::file_is(snapshot()).on(first),
            Source::Backup => probe::directory(arcus_sdk::backup::RESTORING).on(first),
        },
        probe::file(paths::SNAPSHOT_COPY).on(first),
        probe::content(paths::RESTORED, 100).on(first),
    ];
    all.extend(others);
    all
}

/// Whether this snapshot was restored. Later, the others have new data that must stay.
fn is_done(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult<bool> {
    is_noted(cluster, case, paths::RESTORED)
}

/// Whether the file at `path` has the digest of this snapshot.
fn is_noted(cluster: &Cluster<Config>, case: &Case<'_>, path: &str) -> GoalResult<bool> {
    let copy = case.file(paths::SNAPSHOT_COPY)?.as_ref();
    let note = case.file(path)?.as_ref();
    Ok(match is_of_operator(cluster) {
        true => case.files_match()? && has_digest(copy, note),
        // A new cluster has no other note.
        false => note.is_some(),
    })
}

fn is_of_operator(cluster: &Cluster<Config>) -> bool {
    cluster
        .artifacts
        .iter()
        .any(|name| name == names::SNAPSHOT_ARTIFACT)
}

/// Evaluates `read-snapshot`.
pub fn is_read(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match is_done(cluster, case)? || is_noted(cluster, case, paths::READ)? {
        true => met(),
        false => unmet("the snapshot was not read"),
    }
}

/// Evaluates `stop-etcd`.
pub fn is_stopped(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let has_data = case.fact(probe::directory(paths::DATA))?.is_some();
    let starts = case.file(paths::ETCD)?.is_some();
    match is_done(cluster, case)? || !has_data && !starts {
        true => met(),
        false => unmet("etcd still has its data"),
    }
}

/// Evaluates `restore`.
pub fn is_restored(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    if !is_done(cluster, case)? {
        return unmet("the snapshot is not restored");
    }
    if !etcd::is_healthy(case.query("etcd-health")?) {
        return unmet("etcd is not healthy");
    }
    let answer = case.query("ready")?;
    match answer.is_ok() {
        true => met(),
        false => unmet(format!("the API does not answer: {}", api::reason(answer))),
    }
}
