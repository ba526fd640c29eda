//! Reports the age of the last backups, and whether the next ones will be saved.

use crate::Config;
use crate::nodes::{self, Savers};
use crate::status::{self, Backup, Kind, Status};
use arcus_sdk::prelude::*;

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) {
    let savers = Savers::of(cluster);
    let seen = Status::ask(cluster, &savers.all());
    savers
        .timer()
        .verify(cluster, "timer", &[nodes::program()], checks);
    for (node, status) in &seen {
        checks.on(node, "run").evaluate(status, |status| match status.error() {
            _ if status.is_restoring() => failed("a restore is not finished; run `arcus restore` again"),
            _ if !status.is_connected() => failed("the repository has not opened with the current settings and password; run `arcus apply`"),
            _ if status.is_earlier() => failed(crate::EARLIER),
            Some(error) => warned(error),
            None => passed("no error"),
        });
        match status.known().and_then(Status::checked) {
            Some(Ok(())) => checks
                .on(node, "repository")
                .passed("complete, and a sample is readable"),
            Some(Err(said)) => checks.on(node, "repository").failed(said),
            None => {}
        }
    }
    for kind in Kind::ALL {
        let own = Vec::from_iter(
            seen.iter()
                .filter(|(node, _)| savers.saves(node, kind))
                .map(|(_, it)| it),
        );
        let known = Vec::from_iter(own.iter().filter_map(|it| it.known()));
        if own.is_empty() {
            continue;
        }
        let why = known
            .iter()
            .find_map(|it| it.error())
            .map(|it| format!(": {it}"))
            .unwrap_or_default();
        let future = known
            .iter()
            .find_map(|it| it.backups(kind).pop().filter(|it| it.is_future));
        let last = status::last(known.iter().copied(), kind);
        // Nodes read the list of backups once an hour, so the one that does not answer can have saved a newer one.
        let silent = own.iter().find_map(|it| match it {
            Unknown(problem) => Some(problem),
            Known(_) => None,
        });
        let is_old = last.as_ref().is_none_or(|it| {
            it.behind.is_none()
                && it
                    .age_s
                    .is_some_and(|age| status::is_late(&cluster.config, age))
        });
        if let Some(problem) = silent.filter(|_| is_old && why.is_empty()) {
            checks.of_cluster(kind.word()).unanswered(problem);
            continue;
        }
        checks.of_cluster(kind.word()).is(match (last.map(|it| (it.age_s, it.behind)), future) {
            (None, _) => failed(format!("there is none{why}")),
            (Some((None, path)), _) => failed(format!("{} has none{why}", path.unwrap_or("a volume"))),
            (Some((Some(age), path)), _) if status::is_late(&cluster.config, age) => {
                failed(format!("{}{}{why}", old(age), path.map(|it| format!(" for {it}")).unwrap_or_default()))
            }
            (Some((Some(age), Some(path))), _) => warned(format!("the last run could not save {path}, whose backup is {}{why}", old(age))),
            (Some((Some(age), None)), Some(Backup { id, time, .. })) => warned(format!(
                "{}; one is dated {time} UTC, and does not count: correct the clocks, then run `arcus-backup restic forget {id}`",
                old(age)
            )),
            (Some((Some(age), None)), None) => passed(old(age)),
        });
    }
}

fn old(seconds: u64) -> String {
    match seconds / 60 {
        minutes @ ..120 => format!("{minutes} min old"),
        minutes @ ..2880 => format!("{} hours old", minutes / 60),
        minutes => format!("{} days old", minutes / 1440),
    }
}
