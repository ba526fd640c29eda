//! `arcus backup`, and the restores of a copy, of files and of a namespace. The program previews and performs them.

use crate::config::{Config, NOTES, PROGRAM, TRANSFER_S};
use crate::nodes::Savers;
use crate::status::{self, Kind, Status};
use crate::volumes::{self, parts};
use crate::{claim, tasks};
use arcus_backup_types::{CHOICE, Preview};
use arcus_sdk::contract::tasks::{ClaimCopy, Task, TaskOutcome, TaskRequest};
use arcus_sdk::prelude::*;

probes! {
    /// What a node has noted about a request.
    struct Notes(id: &str) {
        done: Observed<Option<FileFact>> = probe::content(done(id), 1 << 20),
        restored: Observed<Option<FileFact>> = probe::file(format!("{NOTES}/restored-{id}")),
    }
}

fn done(id: &str) -> String {
    format!("{NOTES}/done-{id}")
}

impl Notes {
    fn outcome(&self) -> Option<TaskOutcome> {
        match self.done.known()? {
            Some(file) => serde_json::from_str(&file.text()).ok(),
            // A claim that exists gets its copy as in any restore.
            None => (self.restored.is_known_and(Option::is_some)).then(TaskOutcome::default),
        }
    }
}

/// The volumes are saved last, so their node has the id of the backup.
pub fn outcome(cluster: &Cluster<Config>, request: &TaskRequest) -> Option<TaskOutcome> {
    let nodes = Savers::of(cluster).all();
    let notes = cluster.ask_each(nodes.clone(), Notes::ask(&request.id));
    nodes.iter().rev().find_map(|node| {
        let mut outcome = notes.of(node).outcome()?;
        (outcome.archive.iter_mut()).for_each(|it| it.0.clone_from(&node.name));
        Some(outcome)
    })
}

pub fn plan(
    cluster: &Cluster<Config>,
    request: &TaskRequest,
    plan: &mut Plan,
) -> Result<(), Problem> {
    if matches!(request.task, Task::DeleteCopies(_)) {
        return Ok(());
    }
    let savers = Savers::of(cluster);
    let notes = cluster.ask_each(savers.all(), Notes::ask(&request.id));
    let is_done = |node: &&Node| notes.of(node).done.is_known_and(Option::is_some);
    if request.task == Task::CleanUp {
        for node in savers.all().into_iter().filter(is_done) {
            let argv = [PROGRAM.into(), "perform".into()]
                .into_iter()
                .chain(words(request));
            plan.job("clean-up", node, argv)
                .until(
                    [probe::file(done(&request.id)).on(node)],
                    "it is deleted",
                    10,
                )
                .title("delete the download from the storage")
                .timeout_s(TRANSFER_S);
        }
        return Ok(());
    }
    let seen = cluster.ask_each(savers.all(), status::ask());
    let mut before = None;
    for node in nodes(&savers, &request.task, &seen)?
        .into_iter()
        .filter(|it| !is_done(it))
    {
        if let (Task::CopyClaim(copy), Some(status)) = (&request.task, seen.of(node).known())
            && replace(cluster, request, copy, (node, status), plan)?
        {
            return Ok(());
        }
        // Only a control plane has the API.
        let is_plane = savers.saves(node, Kind::Kubernetes);
        let preview = match (&request.task, is_plane) {
            (Task::Save(_), false) => Preview {
                title: "save the volumes".into(),
                ..Preview::default()
            },
            _ => preview(cluster, node, request)?,
        };
        preview.warnings.into_iter().for_each(|it| plan.warn(it));
        let pinned = words(&TaskRequest {
            before: preview.before,
            ..request.clone()
        });
        let task = if matches!(request.task, Task::Save(_)) {
            "save"
        } else {
            "perform"
        };
        let words = Vec::from_iter([task].into_iter().chain(pinned.iter().map(String::as_str)));
        let step = tasks::run(&words, node, &format!("done-{}", request.id), plan);
        before = Some(
            step.of(format!("{}@{}", request.id, node.name))
                .title(preview.title)
                .after(&before),
        );
    }
    Ok(())
}

/// Those that perform a task, in their order.
fn nodes<'a>(
    savers: &Savers<'a>,
    task: &Task,
    seen: &PerNode<Observed<Status>>,
) -> Result<Vec<&'a Node>, Problem> {
    let first = |kind: Kind| {
        let all = savers.of_kind(kind);
        let found = all
            .iter()
            .find(|it| seen.of(it).is_known_and(Status::is_connected));
        found.copied().ok_or_else(|| {
            let why = all.iter().find_map(|it| {
                seen.of(it)
                    .problem()
                    .filter(|_| status::lacks_program(seen.of(it)))
            });
            let message = format!(
                "no node that saves {} answers, and has opened the repository",
                kind.title()
            );
            why.cloned().unwrap_or_else(|| {
                problem("backup.not-connected", message)
                    .help("run `arcus apply`; `arcus status` shows the nodes")
            })
        })
    };
    let readers = savers.of_kind(Kind::Volumes);
    let has_api = readers.iter().all(|it| savers.saves(it, Kind::Kubernetes));
    let kinds: &[Kind] = match task {
        _ if readers.is_empty() => &[Kind::Kubernetes],
        _ if has_api => &[Kind::Volumes],
        Task::Save(wanted) if wanted.namespace.is_none() => &Kind::ALL,
        Task::FetchFiles(_) | Task::CopyClaim(_) => &[Kind::Volumes],
        _ => {
            let message = "this needs a control plane that mounts the shared directory";
            return Err(problem("backup.no-api", message)
                .help("write `agent: { volumes: true }`, or save and restore the whole cluster"));
        }
    };
    kinds.iter().copied().map(first).collect()
}

/// Plans the copy into a claim that exists. For any other, it only checks the backup, and returns false.
fn replace(
    cluster: &Cluster<Config>,
    request: &TaskRequest,
    ClaimCopy { source, target }: &ClaimCopy,
    (node, status): (&Node, &Status),
    plan: &mut Plan,
) -> Result<bool, Problem> {
    let restore = RestoreRequest {
        stage: RestoreStage::Data,
        id: request.id.clone(),
        before: request.before.clone(),
        claim: Some(source.clone()),
    };
    let all = claim::volumes(cluster)?;
    if volumes::find(cluster, &all, target).is_some() {
        return claim::plan(cluster, &restore, target, node, status, plan).map(|()| true);
    }
    let last = tasks::last(status, Kind::Volumes, &restore).map(|it| it.id.as_str());
    let id = last.or_else(|why| {
        request
            .before
            .as_deref()
            .and_then(|it| it.strip_prefix(CHOICE))
            .ok_or(why)
    })?;
    let (parent, folder) = volumes::place_of(cluster, &all, source);
    // A disk stays a disk, of whatever size.
    let is_disk =
        volumes::find(cluster, &all, source).is_some_and(|it| it.0.disk_bytes().is_some());
    let words = [
        vec![
            id,
            &request.id,
            if is_disk { "0" } else { "folder" },
            &parent,
        ],
        parts(&folder),
    ]
    .concat();
    let (inspected, name) = (
        claim::inspect(cluster, node, &words),
        format!("{}/{}", source.0, source.1),
    );
    claim::check_download(&inspected, &name, request.before.is_some(), plan).map(|()| false)
}

fn preview(
    cluster: &Cluster<Config>,
    node: &Node,
    request: &TaskRequest,
) -> Result<Preview, Problem> {
    let words = words(request);
    let output = (cluster.ask_one(
        node,
        probe::query("preview", words.iter().map(String::as_str)),
    ))
    .or_problem()?;
    if !output.is_ok() {
        let message = format!(
            "{PROGRAM} on {} cannot do this; it may be from an earlier release",
            node.name
        );
        return Err(problem("backup.no-program", message).help("run `arcus apply`"));
    }
    status::parse::<Result<Preview, Problem>>(&output)?
}

/// The manifest allows only short, plain words.
fn words(request: &TaskRequest) -> Vec<String> {
    let json = serde_json::to_vec(request).unwrap_or_default();
    json.chunks(64).map(hex::encode).collect()
}

/// Evaluates `clean-up`.
pub fn is_cleaned(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    (case.get::<Option<FileFact>>(0)?.as_ref()).map_or(met(), |_| unmet("it still exists"))
}
