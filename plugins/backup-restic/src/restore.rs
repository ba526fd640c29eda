//! The stages of `arcus restore`.

use crate::config::{Config, PROGRAM, TRANSFER_S};
use crate::nodes::Savers;
use crate::status::{self, Backup, Kind, Status};
use crate::tasks::{last, run, warn_of_dump, warn_of_older};
use crate::{claim, marks, program};
use arcus_backup_types::Outcome;
use arcus_sdk::backup::RESTORING;
use arcus_sdk::contract::text::size;
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

pub fn plan(
    cluster: &Cluster<Config>,
    request: &RestoreRequest,
    plan: &mut Plan,
) -> Result<(), Problem> {
    let savers = Savers::of(cluster);
    let mut answers = cluster.ask_each(savers.all(), status::ask());
    let nodes = savers.all().into_iter();
    let mut seen = Vec::from_iter(nodes.filter_map(|it| Some((it, answers.remove(it)?))));
    if request.claim.is_some() {
        // A reinstalled node has neither the password nor the volumes.
        seen.sort_by_key(|(_, it)| {
            let is_connected = it.is_known_and(Status::is_connected);
            (!is_connected, !status::lacks_program(it))
        });
    }
    for (_, status) in &mut seen {
        // This stage installs it.
        if request.stage == RestoreStage::Open && status::lacks_program(status) {
            *status = Known(Status::default());
        }
    }
    if request.claim.is_some() {
        let is_usable = |(node, status): &(&Node, Observed<Status>)| {
            savers.saves(node, Kind::Volumes) && status.known().is_some()
        };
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
    let chosen = seen.iter().find_map(|(_, it)| it.restoring.as_ref());
    let chosen = chosen.map(|ids| Vec::from_iter(ids.iter().map(String::as_str)));
    match (request.stage, &request.claim) {
        (RestoreStage::Open, _) => {
            let nodes = seen.iter().map(|(node, _)| *node);
            let written = cluster.survey(savers.written(nodes.collect()));
            let programs = cluster.ask_each(savers.all(), program::Facts::ask());
            for (node, _) in &seen {
                let installed = savers.install(node, &programs, &written, plan)?;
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

/// Names the volumes that the stage `data` has not restored, or has restored from a backup with a mark or a dump.
fn warn_of_volumes(status: &Status, plan: &mut Plan) {
    for outcome in [Outcome::Dump, Outcome::OnlyDump] {
        for arguments in BTreeSet::from_iter(status.with_outcome(outcome)) {
            warn_of_dump(arguments, outcome == Outcome::Dump, plan);
        }
    }
    for arguments in status.with_outcome(Outcome::SpareDump) {
        let pod = arguments.split(' ').next().unwrap_or_default();
        let message = format!(
            "the shared volumes of the pod {pod} have survived, and are newer than its dump"
        );
        plan.warn(problem("backup.spare-dump", message).help(format!(
            "if it also had data on a node, load the output of `arcus-backup dump {arguments}`"
        )));
    }
    if let empty @ [_, ..] = &status.with_outcome(Outcome::Empty)[..] {
        let message = format!(
            "these are empty, because their PVCs were excluded from the backup: {}",
            empty.join(", ")
        );
        plan.warn(
            problem("backup.excluded", message).help("their applications must fill them again"),
        );
    }
    let marked = status.with_outcome(Outcome::Marked);
    if !marked.is_empty() {
        plan.warn(marks::warning(&marked.join(", ")));
    }
    for (outcome, code, why, help) in [
        (
            Outcome::Left,
            "backup.left",
            "they still have files",
            "to replace the files of one, run `arcus restore --claim NAMESPACE/NAME`",
        ),
        (
            Outcome::Lacks,
            "backup.lacks",
            "the backup lacks them",
            "try an earlier backup with `arcus restore --claim NAMESPACE/NAME --before TIME`",
        ),
        (
            Outcome::Failed,
            "backup.lacks",
            "their download has failed",
            "correct the cause, and run `arcus restore --claim NAMESPACE/NAME`; if the backup is damaged, add `--before TIME`",
        ),
    ] {
        let paths = status.with_outcome(outcome);
        // The kubelet creates these folders.
        let empty = match outcome != Outcome::Left
            && paths.iter().any(|it| it.starts_with("rainbond/"))
        {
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
        warn_of_older(backup.behind.iter().chain(&backup.waiting), plan);
        let size = backup.bytes.map(|it| format!(" ({})", size(it)));
        title.push(format!(
            "{} as on {} UTC{}",
            kind.title(),
            backup.time,
            size.unwrap_or_default()
        ));
        ids.push(backup.id.as_str());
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
