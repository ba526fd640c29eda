//! Reports the age of the last backups, and whether the next ones will be saved.

use crate::Config;
use crate::nodes::{self, Savers};
use crate::status::{self, Kind, Status};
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
            Some(error) => warned(error),
            None => passed("no error"),
        });
    }
    for kind in Kind::ALL {
        let own = Vec::from_iter(
            seen.iter()
                .filter(|(node, _)| savers.saves(node, kind))
                .map(|(_, it)| it),
        );
        let known = Vec::from_iter(own.iter().filter_map(|it| it.known()));
        let Some(first) = own.first() else { continue };
        if let (Unknown(problem), true) = (first, known.is_empty()) {
            checks.of_cluster(kind.word()).unanswered(problem);
            continue;
        }
        let why = known
            .iter()
            .find_map(|it| it.error())
            .map(|it| format!(": {it}"))
            .unwrap_or_default();
        checks.of_cluster(kind.word()).is(
            match known.iter().filter_map(|it| it.age_s(kind)).min() {
                None => failed(format!("there is none{why}")),
                Some(age) if status::is_late(&cluster.config, age) => {
                    failed(format!("{}{why}", old(age)))
                }
                Some(age) => passed(old(age)),
            },
        );
    }
}

fn old(seconds: u64) -> String {
    match seconds / 60 {
        minutes @ ..120 => format!("{minutes} min old"),
        minutes @ ..2880 => format!("{} hours old", minutes / 60),
        minutes => format!("{} days old", minutes / 1440),
    }
}
