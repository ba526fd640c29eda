//! The lines of `arcus restore --list`.

use crate::config::Config;
use crate::nodes::Savers;
use crate::status::{self, Backup, Installed, Kind, Status};
use crate::tasks::CHOICE;
use crate::volumes::{self, Volume};
use arcus_sdk::prelude::*;

pub fn backups(
    cluster: &Cluster<Config>,
    request: &RestoreRequest,
) -> Result<Option<Vec<SavedBackup>>, Problem> {
    let savers = Savers::of(cluster);
    let seen = cluster.ask_each(savers.all(), Status::ask());
    let mut known = savers
        .all()
        .into_iter()
        .filter_map(|it| Some((it, seen.of(it).known()?)));
    let Some((node, noted)) = known.find(|(_, it)| it.is_connected()) else {
        return Ok(None);
    };
    let has_volumes = !savers.of_kind(Kind::Volumes).is_empty();
    let has_binary = noted.program() == Some(Installed::Binary);
    Ok(Some(match &request.claim {
        None if has_binary => of_cluster(&ask(cluster, node, vec!["all"])?, has_volumes),
        Some(names) if has_binary => of_claim(cluster, node, names)?,
        // The script knows only the list of its last hourly run.
        None => of_cluster(noted, has_volumes),
        Some(_) => noted
            .backups(Kind::Volumes)
            .iter()
            .map(|it| line(noted, it, None))
            .collect(),
    }))
}

fn ask(cluster: &Cluster<Config>, node: &Node, words: Vec<&str>) -> Result<Status, Problem> {
    let output = cluster
        .ask_one(node, probe::query("list", words))
        .or_problem()?;
    if output.status == 0 {
        return Ok(Status::of(&output));
    }
    let said = String::from_utf8_lossy(&output.stderr);
    let found = problem(
        "backup.unreadable",
        said.trim().trim_start_matches("error: "),
    );
    Err(found.on(node).help(
        "correct the cause; `arcus-backup restic snapshots` on that node tries the repository",
    ))
}

/// Each backup of the volumes goes with the last one of Kubernetes before it. The others of Kubernetes get lines of their own.
fn of_cluster(status: &Status, has_volumes: bool) -> Vec<SavedBackup> {
    let [kubernetes, volumes] = Kind::ALL.map(|it| status.backups(it));
    let mut lines = Vec::new();
    for (own, others) in [(&volumes, &kubernetes), (&kubernetes, &volumes)] {
        for backup in own {
            let other = others
                .iter()
                .rfind(|it| it.seconds <= backup.seconds)
                .or(others.first());
            let is_shown = lines
                .iter()
                .any(|it: &SavedBackup| it.before.contains(backup.id));
            if !is_shown && (other.is_some() || !has_volumes) {
                lines.push(line(status, backup, other));
            }
        }
    }
    lines.sort_by_key(|it| it.time);
    lines
}

fn line(status: &Status, backup: &Backup<'_>, other: Option<&Backup<'_>>) -> SavedBackup {
    let ids = Vec::from_iter([backup].into_iter().chain(other).map(|it| it.id));
    let about = |word| ids.iter().flat_map(move |id| status.about(id, word));
    let mut marks = Vec::from_iter(about("mark").map(String::from));
    for (word, mark) in [
        ("behind", "incomplete"),
        ("waiting", "old dump"),
        ("unfinished", "unfinished"),
        ("partial", "partly expired"),
    ] {
        marks.extend(about(word).next().map(|_| mark.into()));
    }
    marks.extend(backup.is_future.then(|| "future".into()));
    if let Some(hours @ 1..) = other.map(|it| it.seconds.abs_diff(backup.seconds) / 3600) {
        marks.push(format!("Kubernetes and volumes are {hours} h apart"));
    }
    SavedBackup {
        id: backup.id.into(),
        time: backup.seconds,
        bytes: ids
            .iter()
            .try_fold(0, |sum, id| status.bytes(id)?.checked_add(sum)),
        marks,
        before: format!("{CHOICE}{}", ids.join(" ")),
    }
}

/// This also works for a claim that was deleted.
fn of_claim(
    cluster: &Cluster<Config>,
    node: &Node,
    names: &(String, String),
) -> Result<Vec<SavedBackup>, Problem> {
    let all = cluster.ask_node(node, probe::list::<Volume>());
    let (found, usual) = (
        all.known().and_then(|it| volumes::find(cluster, it, names)),
        format!("{}_{}_0", names.0, names.1),
    );
    let (parent, folder) = found.map_or(("claims", &*usual), |it| it.1);
    let status = ask(
        cluster,
        node,
        [vec![parent], volumes::parts(folder)].concat(),
    )?;
    let read = |line: &str| {
        let [id, seconds, kib, path, ref words @ ..] = line.split(' ').collect::<Vec<_>>()[..]
        else {
            return None;
        };
        let mut marks = Vec::from_iter(
            words
                .iter()
                .filter(|it| **it != "-")
                .map(ToString::to_string),
        );
        if path != "." && path.split_once('/') != Some((parent, folder)) {
            marks.push(format!("earlier volume {path}"));
        }
        Some(SavedBackup {
            id: id.into(),
            time: seconds.parse().ok()?,
            bytes: status::bytes(kib),
            marks,
            before: format!("{CHOICE}{id}"),
        })
    };
    Ok(status.lines("copy").filter_map(read).collect())
}
