//! Protects files on the new storage: the copy deletes everything else there. So it must be empty before the first
//! copy, or the operator accepts the data loss.

use crate::observations::{self, Observations, is};
use crate::phase::Phase;
use crate::route::{NEW, NEW_OWN, Route};
use arcus_sdk::prelude::*;

/// Seconds until the storage is mounted and can be read.
const SEEN_S: u32 = 20;

/// Content of the new storage.
enum TargetState {
    /// Empty, or not read yet.
    Nothing,
    /// Files from an earlier copy of this migration.
    Copied,
    /// Other files; their number.
    Others(u64),
}

fn line(route: &Route) -> String {
    format!(
        "{} holds what a migration copies there\n",
        route.new.offer.source
    )
}

fn blocked(route: &Route, seen: &Observations, phase: Phase) -> TargetState {
    let target = &seen.target;
    let is_ours = target
        .claim
        .is_known_and(|file| file.as_ref().is_some_and(|file| file.text() == line(route)));
    if is_ours || phase > Phase::None {
        return TargetState::Copied;
    }
    let staged = seen
        .of(route.copier)
        .live(NEW)
        .is_some_and(|mounted| is(mounted, route.new.offer));
    match (&target.directory, &target.own) {
        (Known(Some(there)), Known(own)) if staged => match others(there, own.as_ref()) {
            0 => TargetState::Nothing,
            entries => TargetState::Others(entries),
        },
        _ => TargetState::Nothing,
    }
}

/// Number of entries, without the storage's own directory.
fn others(there: &DirectoryFact, own: Option<&DirectoryFact>) -> u64 {
    there.entries - there.entries.min(u64::from(own.is_some()))
}

fn counted(entries: u64) -> String {
    if entries == 1 {
        "one entry".into()
    } else {
        format!("{entries} entries")
    }
}

/// Steps that mark the storage as the migration's target. From then on, the copy may replace its files.
pub fn claim(
    route: &Route,
    seen: &Observations,
    phase: Phase,
    after: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let (node, name) = (route.copier, route.target());
    let blocked = blocked(route, seen, phase);
    let mut before = after.to_vec();
    if let TargetState::Nothing = blocked {
        let asked = [
            probe::mounts().on(node),
            probe::directory(NEW).on(node),
            probe::directory(NEW_OWN).on(node),
        ];
        before.push(
            plan.wait("empty", node, asked, &format!("{name} is empty"), SEEN_S)
                .after(after),
        );
    }
    let claimed = plan
        .file(
            "claim",
            node,
            file(observations::claim()).content(line(route)).mode(0o600),
        )
        .of(name)
        .after(&before);
    match blocked {
        TargetState::Others(entries) => claimed
            .disrupts(Disruption::Data)
            .title(format!("delete the data on {name}: {}", counted(entries))),
        _ => claimed.title(format!("mark {name} as the target of the migration")),
    }
}

/// Evaluates `empty`: the new storage is mounted and has no files.
pub fn is_empty(cluster: &Cluster<crate::Config>, case: &Case<'_>) -> GoalResult {
    let mounts = case.fact(probe::mounts())?;
    let there = case.fact(probe::directory(NEW))?;
    let Ok(route) = Route::read(cluster) else {
        return unmet("the cluster file has mistakes");
    };
    if !mounts
        .iter()
        .any(|mounted| mounted.live && mounted.target == NEW && is(mounted, route.new.offer))
    {
        return unmet(format!("it is not mounted at {NEW} yet"));
    }
    let own = case.fact(probe::directory(NEW_OWN))?;
    match there.as_ref().map(|there| others(there, own.as_ref())) {
        Some(0) => met(),
        None => unmet(format!("{NEW} does not exist")),
        Some(entries) => will_fail(
            problem("migrate.not-empty", format!("{} ({}) already has {}, which the copy would delete", route.target(), route.new.offer.source, counted(entries)))
                .on(route.copier)
                .help(format!("check {NEW} on {} and move the files that you need; then run `arcus migrate start` again, which asks before it deletes the others", route.copier.name)),
        ),
    }
}
