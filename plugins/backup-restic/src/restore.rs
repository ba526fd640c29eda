//! The stages of `arcus restore`.

use crate::nodes::{NOTES, PROGRAM, Savers};
use crate::status::{Backup, Kind, Status};
use crate::{Config, TRANSFER_S, claim, marks};
use arcus_sdk::backup::RESTORING;
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

pub fn plan(
    cluster: &Cluster<Config>,
    request: &RestoreRequest,
    plan: &mut Plan,
) -> Result<(), Problem> {
    let savers = Savers::of(cluster);
    let mut answers = cluster.ask_each(savers.all(), Status::ask());
    let nodes = savers.all().into_iter();
    let mut seen = Vec::from_iter(nodes.filter_map(|it| Some((it, answers.remove(it)?))));
    if request.claim.is_some() {
        let is_usable = |(node, status): &(&Node, Observed<Status>)| {
            savers.saves(node, Kind::Volumes) && status.known().is_some()
        };
        // A reinstalled node has neither the password nor the volumes.
        seen.sort_by_key(|(_, status)| !status.is_known_and(Status::is_connected));
        seen = Vec::from_iter(seen.into_iter().find(is_usable));
    }
    let seen = seen
        .into_iter()
        .map(|(node, status)| Ok((node, status.or_problem()?)));
    let seen = seen.collect::<Result<Vec<_>, Problem>>()?;
    let Some((first, status)) = seen.first() else {
        return Err(
            problem("backup.no-volumes", "no node that answers saves volumes")
                .help("`arcus status` shows the nodes"),
        );
    };
    let chosen = seen.iter().find_map(|(_, it)| it.restoring());
    match (request.stage, &request.claim) {
        (RestoreStage::Open, _) => {
            let nodes = seen.iter().map(|(node, _)| *node);
            let written = cluster.survey(savers.written(nodes.collect()));
            for (node, _) in &seen {
                let installed = savers.install(node, &written, plan)?;
                let opened = run(
                    &["open", &request.id],
                    node,
                    &format!("opened-{}", request.id),
                    plan,
                );
                opened.title("read the list of backups").after(&installed);
            }
        }
        (_, Some(name)) => claim::plan(cluster, request, name, first, status, plan)?,
        (RestoreStage::Keys, None) => download(&savers, request, status, chosen, plan)?,
        (RestoreStage::Data, None) => {
            let id = chosen.as_ref().and_then(|ids| ids.get(1));
            if let (Some(id), Some(node)) = (id, savers.of_kind(Kind::Volumes).first()) {
                run(&["files", id], node, &format!("files-{id}"), plan)
                    .title("restore the files of the volumes, unless they still have files");
            }
        }
        (RestoreStage::Close, None) => {
            for (_, status) in &seen {
                warn_of_volumes(status, plan);
            }
            // While the first control plane has its download, the restore can continue.
            let mut before = Vec::new();
            for node in savers.of_kind(Kind::Kubernetes).into_iter().rev() {
                let closed = plan.job("close", node, [PROGRAM, "close"]).until(
                    [probe::directory(RESTORING).on(node)],
                    "the download is deleted",
                    10,
                );
                before = vec![closed.title("delete the download").after(&before)];
            }
        }
    }
    Ok(())
}

/// Names volumes that return from an earlier backup than the chosen one.
pub fn warn_of_older(behind: &[(&str, &str)], plan: &mut Plan) {
    if !behind.is_empty() {
        let all = Vec::from_iter(behind.iter().map(|(path, time)| format!("{path} ({time})")));
        let message = format!(
            "this backup could not save all volumes; the last complete ones, in UTC: {}",
            all.join(", ")
        );
        plan.warn(problem("backup.behind", message).help("these return as they were then"));
    }
}

/// `arguments`: those of `arcus-backup dump`, with the pod first.
pub fn warn_of_dump(arguments: &str, plan: &mut Plan) {
    let pod = arguments.split(' ').next().unwrap_or_default();
    let message =
        format!("you must load the dump of the pod {pod}: its files were saved while it ran");
    plan.warn(problem("backup.load-dump", message).help(format!(
        "`arcus-backup dump {arguments}` prints it on a control plane; docs/tasks/backup-databases.md shows how to load it"
    )));
}

/// Names the volumes that the stage `data` has not restored, or has restored from a backup with a mark or a dump.
fn warn_of_volumes(status: &Status, plan: &mut Plan) {
    for arguments in BTreeSet::from_iter(status.volumes("dump")) {
        warn_of_dump(arguments, plan);
    }
    let marked = status.volumes("marked");
    if !marked.is_empty() {
        plan.warn(marks::warning(&marked.join(", ")));
    }
    for (word, code, why, help) in [
        (
            "left",
            "backup.left",
            "they still have files",
            "to replace the files of one, run `arcus restore --claim NAMESPACE/NAME`",
        ),
        (
            "lacks",
            "backup.lacks",
            "the backup lacks them",
            "try an earlier backup with `arcus restore --claim NAMESPACE/NAME --before TIME`",
        ),
        (
            "failed",
            "backup.lacks",
            "their download has failed",
            "correct the cause, and run `arcus restore --claim NAMESPACE/NAME`; if the backup is damaged, add `--before TIME`",
        ),
    ] {
        let paths = status.volumes(word);
        // The kubelet creates these folders.
        let empty = match word != "left" && paths.iter().any(|it| it.starts_with("rainbond/")) {
            true => "; pods start with an empty folder for those in rainbond/, so stop them now",
            false => "",
        };
        if !paths.is_empty() {
            plan.warn(
                problem(
                    code,
                    format!(
                        "these are not restored, because {why}: {}{empty}",
                        paths.join(", ")
                    ),
                )
                .help(help),
            );
        }
    }
}

/// `chosen`: a restore that was interrupted continues with the same backups.
fn download(
    savers: &Savers<'_>,
    request: &RestoreRequest,
    status: &Status,
    chosen: Option<Vec<&str>>,
    plan: &mut Plan,
) -> Result<(), Problem> {
    let (mut ids, mut title) = (Vec::new(), Vec::new());
    for kind in Kind::ALL
        .into_iter()
        .filter(|kind| chosen.is_none() && !savers.of_kind(*kind).is_empty())
    {
        let backup = last(status, kind, request)?;
        if let Some(Backup { time, .. }) = status
            .backups(kind)
            .pop()
            .filter(|it| it.is_future && it.id != backup.id)
        {
            let message = format!(
                "a backup of {} is dated {time} UTC, which is in the future for the node",
                kind.title()
            );
            plan.warn(
                problem("backup.future", message).help(
                    "to use it, correct the node's clock, or give a later time with --before",
                ),
            );
        }
        warn_of_older(&status.behind(backup.id), plan);
        title.push(format!("{} as on {} UTC", kind.title(), backup.time));
        ids.push(backup.id);
    }
    let title = match &chosen {
        Some(_) => "continue the restore".into(),
        None => format!("restore {}", title.join(", and ")),
    };
    let ids = chosen.unwrap_or(ids);
    for node in savers.of_kind(Kind::Kubernetes) {
        plan.job(
            "download",
            node,
            [PROGRAM, "download"].iter().chain(&ids).copied(),
        )
        .until(
            [probe::file(format!("{RESTORING}/backups")).on(node)],
            "the backup is on the node",
            10,
        )
        .title(&title)
        .timeout_s(TRANSFER_S);
    }
    Ok(())
}

/// The backup that the request asks for.
pub fn last<'a>(
    status: &'a Status,
    kind: Kind,
    request: &RestoreRequest,
) -> Result<Backup<'a>, Problem> {
    let all = status.backups(kind);
    let help = match all.first() {
        Some(oldest) => format!("the oldest is of {} UTC; give a later time", oldest.time),
        None => "`repository` and `cluster.id` must be those of the cluster that was saved".into(),
    };
    // If all are from the future, the clock of this node is wrong.
    let has_past = all.iter().any(|it| !it.is_future);
    let fits = |it: &Backup<'_>| match request.before.as_deref() {
        Some(before) => it.time < before,
        None => !(it.is_future && has_past),
    };
    let message = format!("the repository has no such backup of {}", kind.title());
    all.into_iter()
        .rfind(fits)
        .ok_or_else(|| problem("backup.none", message).help(help))
}

/// Runs a task of the program, which writes the file `end` when it is done. The task is the verb.
pub fn run(words: &[&str], node: &Node, end: &str, plan: &mut Plan) -> Planned {
    plan.job(words[0], node, [PROGRAM].iter().chain(words).copied())
        .until(
            [probe::file(format!("{NOTES}/{end}")).on(node)],
            "it is done",
            10,
        )
        .timeout_s(TRANSFER_S)
}

/// Evaluates a goal with one file.
pub fn exists(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    case.get::<Option<FileFact>>(0)?
        .as_ref()
        .map_or(unmet("it has not run yet"), |_| met())
}

/// Evaluates a goal with one directory.
pub fn is_gone(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    case.get::<Option<DirectoryFact>>(0)?
        .as_ref()
        .map_or(met(), |_| unmet("it still exists"))
}
