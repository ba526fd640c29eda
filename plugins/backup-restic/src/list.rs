//! The lines of `arcus restore --list`, and the times of `arcus volumes`.

use crate::claim;
use crate::config::Config;
use crate::nodes::Savers;
use crate::status::{self, Backup, Kind};
use crate::volumes::{self, Volume};
use arcus_backup_types::{CHOICE, Listing, VolumeCopy};
use arcus_sdk::contract::tasks::VolumeLine;
use arcus_sdk::prelude::*;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

pub fn backups(
    cluster: &Cluster<Config>,
    request: &RestoreRequest,
) -> Result<Option<Vec<SavedBackup>>, Problem> {
    let savers = Savers::of(cluster);
    let seen = cluster.ask_each(savers.all(), status::ask());
    let mut known = savers
        .all()
        .into_iter()
        .filter_map(|it| Some((it, seen.of(it).known()?)));
    let Some((node, _)) = known.find(|(_, it)| it.is_connected()) else {
        return Ok(None);
    };
    let has_volumes = !savers.of_kind(Kind::Volumes).is_empty();
    Ok(Some(match &request.claim {
        None => of_cluster(&ask(cluster, node, vec!["all"])?, has_volumes),
        Some(names) => of_claim(cluster, node, names)?,
    }))
}

fn ask<T: DeserializeOwned>(
    cluster: &Cluster<Config>,
    node: &Node,
    words: Vec<&str>,
) -> Result<T, Problem> {
    let output = cluster
        .ask_one(node, probe::query("list", words))
        .or_problem()?;
    if output.status == 0 {
        return status::parse(&output);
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
fn of_cluster(listing: &Listing, has_volumes: bool) -> Vec<SavedBackup> {
    let [kubernetes, volumes] = Kind::ALL.map(|it| listing.of(it));
    let mut lines = Vec::new();
    for (own, others) in [(&volumes, &kubernetes), (&kubernetes, &volumes)] {
        for backup in own {
            let other = others
                .iter()
                .rfind(|it| it.seconds <= backup.seconds)
                .or(others.first());
            let is_shown = lines
                .iter()
                .any(|it: &SavedBackup| it.before.contains(&backup.id));
            if !is_shown && (other.is_some() || !has_volumes) {
                lines.push(line(backup, other.copied()));
            }
        }
    }
    lines.sort_by_key(|it| it.time);
    lines
}

fn line(backup: &Backup, other: Option<&Backup>) -> SavedBackup {
    let both = Vec::from_iter([backup].into_iter().chain(other));
    let mut marks = Vec::new();
    for it in &both {
        marks.extend(it.marks.iter().cloned());
        for (applies, mark) in [
            (!it.behind.is_empty(), "incomplete"),
            (!it.waiting.is_empty(), "old dump"),
            (it.is_unfinished, "unfinished"),
            (it.is_partial, "partly expired"),
        ] {
            marks.extend(applies.then(|| mark.into()));
        }
    }
    marks.extend(backup.scope.iter().map(|it| format!("only {it} is new")));
    marks.extend(
        backup
            .kept_until
            .iter()
            .map(|it| format!("kept until {it} UTC")),
    );
    marks.extend(backup.is_future.then(|| "future".into()));
    if let Some(hours @ 1..) = other.map(|it| it.seconds.abs_diff(backup.seconds) / 3600) {
        marks.push(format!("Kubernetes and volumes are {hours} h apart"));
    }
    let ids = Vec::from_iter(both.iter().map(|it| it.id.as_str()));
    SavedBackup {
        id: backup.id.clone(),
        time: backup.seconds,
        bytes: both
            .iter()
            .try_fold(0, |sum, it| it.bytes?.checked_add(sum)),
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
    let (parent, folder) = &volumes::place_of(cluster, all.known().map_or(&[], |it| it), names);
    let (parent, folder) = (parent.as_str(), folder.as_str());
    let copies: Vec<VolumeCopy> = ask(
        cluster,
        node,
        [vec![parent], volumes::parts(folder)].concat(),
    )?;
    let line = |mut it: VolumeCopy| {
        if it.path != "." && it.path.split_once('/') != Some((parent, folder)) {
            it.marks.push(format!("earlier volume {}", it.path));
        }
        SavedBackup {
            before: format!("{CHOICE}{}", it.id),
            id: it.id,
            time: it.seconds,
            bytes: it.bytes,
            marks: it.marks,
        }
    };
    Ok(copies.into_iter().map(line).collect())
}

/// The last backup of each claim in the shared storage, as far as any node knows.
pub fn times(cluster: &Cluster<Config>) -> Result<Vec<VolumeLine>, Problem> {
    let answers = cluster.ask_each(Savers::of(cluster).all(), probe::query("times", []));
    let known = answers
        .known()
        .flat_map(|it| status::parse::<BTreeMap<String, u64>>(it.1));
    let known = Vec::from_iter(known);
    let shared = cluster
        .requirements
        .shared
        .as_ref()
        .map(|it| it.path.as_str());
    let line = |volume: &Volume| {
        let (parent, folder) = volume.place(shared?)?;
        let path = format!("{parent}/{folder}");
        Some(VolumeLine {
            claim: (volume.namespace.clone(), volume.claim.clone()),
            saved: known.iter().filter_map(|it| it.get(&path).copied()).max(),
            ..VolumeLine::default()
        })
    };
    Ok(claim::volumes(cluster)?.iter().filter_map(line).collect())
}
