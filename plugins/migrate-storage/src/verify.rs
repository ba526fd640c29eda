//! The state of the migration, for `status` and `verify`.

use crate::observations::Observations;
use crate::phase::{self, Phase};
use crate::route::Route;
use crate::steps;
use arcus_sdk::prelude::*;

/// Checks the phase, then each node.
pub fn verify(route: &Route, seen: &Observations, checks: &mut Checks) {
    match &seen.phase {
        Unknown(problem) => checks.of_cluster("phase").unanswered(problem),
        Known(phase) => {
            let over = seen.members.iter().all(|member| member.is_switched(route));
            let check = checks.of_cluster("phase");
            match phase {
                Phase::None if over => check.passed(format!(
                    "migration {}: finished; remove `migrating-from` from the cluster file",
                    phase::ends(route)
                )),
                Phase::None => check.passed(format!(
                    "migration {}: not begun; run `arcus migrate start`",
                    phase::ends(route)
                )),
                phase => check.warned(status_message(route, seen, *phase)),
            }
        }
    }
    for member in &seen.members {
        if let Known(Phase::None | Phase::Copying | Phase::Thawed | Phase::Confirming) = &seen.phase
        {
            checks
                .on(member.node, "users")
                .evaluate(&member.users, |users| {
                    match (member.blocked.as_slice(), member.stopped.as_slice()) {
                        ([], []) => passed(format!("{} units", users.len())),
                        (blocked, []) => failed(format!("blocked: {}", blocked.join(", "))),
                        (_, stopped) => failed(format!("not running: {}", stopped.join(", "))),
                    }
                });
        }
        let look = member.mounts.as_ref();
        let switched = matches!(seen.phase, Known(Phase::Thawed)) && !member.is_switched(route);
        checks
            .on(member.node, "where")
            .evaluate(&look, |_| match switched {
                true => failed(format!(
                    "does not use {} yet; run `arcus migrate start`",
                    route.new.name
                )),
                false => steps::place(route, member),
            });
    }
}

/// The state for `status`; nothing if no migration is in progress.
pub fn pending(route: &Route, seen: &Observations) -> Vec<Problem> {
    match &seen.phase {
        Known(Phase::None) => Vec::new(),
        Known(phase) => vec![problem(
            "migrate.under-way",
            status_message(route, seen, *phase),
        )],
        Unknown(silent) => vec![problem(
            "migrate.phase-unknown",
            format!(
                "the phase of the migration {} is unknown: {}",
                phase::ends(route),
                silent.message
            ),
        )],
    }
}

/// Phase, writable storage, progress, problems and next command.
fn status_message(route: &Route, seen: &Observations, phase: Phase) -> String {
    let (old, new) = (route.old.name, route.new.name);
    let mut words = vec![format!(
        "migration {}: {}",
        phase::ends(route),
        if phase == Phase::Freezing && seen.copying.is_some() {
            "phase 4 of 7, delta and compare"
        } else {
            phase.words()
        }
    )];
    words.push(match phase {
        Phase::Freezing | Phase::Switching | Phase::Reversing => "users are stopped".into(),
        Phase::Thawed | Phase::Confirming => format!("{new} is in use"),
        _ => format!("{old} is in use"),
    });
    words.extend(seen.copying.clone().filter(|line| !line.is_empty()));
    words.extend(
        seen.failed
            .as_ref()
            .map(|why| format!("the last attempt failed: {why}")),
    );
    if phase == Phase::Freezing {
        for member in &seen.members {
            if let Known(holders) = &member.holders
                && !holders.is_empty()
                && !member.blocked.is_empty()
            {
                words.push(format!(
                    "{}: {}",
                    member.node.name,
                    shared::in_use_by(holders)
                ));
            }
        }
    }
    if !matches!(phase, Phase::Thawed | Phase::Confirming) {
        // Arcus cannot make a NAS refuse a node.
        let or = if route.serves {
            ", or add it to `exclude`"
        } else {
            ""
        };
        words.extend(
            seen.members
                .iter()
                .filter(|member| matches!(member.mounts, Unknown(_)))
                .map(|member| {
                    format!(
                        "{} does not answer, and the migration waits for it: repair it{or}",
                        member.node.name
                    )
                }),
        );
    }
    let switched = seen
        .members
        .iter()
        .filter(|member| member.is_switched(route))
        .count();
    words.push(format!(
        "{switched} of {} nodes use {new}",
        seen.members.len()
    ));
    words.push(match phase {
        Phase::Thawed => "next: `arcus migrate confirm`; `arcus migrate rollback` copies all changes back and stops the users again".into(),
        Phase::Reversing | Phase::Returning => "next: `arcus migrate rollback` continues".into(),
        Phase::Confirming => "next: `arcus migrate confirm` continues".into(),
        _ => "next: `arcus migrate start` continues; `arcus migrate rollback` returns immediately, without data loss".into(),
    });
    words.join("; ")
}
