//! Migration to the new storage.

use crate::observations::Observations;
use crate::phase::{self, Phase};
use crate::route::{NEW, OLD, Route};
use crate::{disks, exports, steps, target};
use arcus_sdk::prelude::*;

/// Steps of the migration, from any phase.
pub fn plan(route: &Route, seen: &Observations, phase: Phase, plan: &mut Plan) {
    match phase {
        Phase::Reversing | Phase::Returning => {
            let message = "a rollback is in progress and must finish first";
            plan.problem(problem("migrate.returning", message).on(route.copier).help(
                "continue with `arcus migrate rollback`; then `arcus migrate start` begins again",
            ));
        }
        Phase::Confirming => plan.problem(
            problem("migrate.confirming", "the migration is being confirmed")
                .on(route.copier)
                .help("continue with `arcus migrate confirm`"),
        ),
        Phase::Thawed => thawed(route, seen, plan),
        _ if phase == Phase::None
            && seen.members.iter().all(|member| member.is_switched(route)) =>
        {
            plan.warn(
                problem(
                    "migrate.may_replace",
                    format!(
                        "every node already uses {}, and no migration is in progress",
                        route.new.name
                    ),
                )
                .help("remove `migrating-from` and the section of the old storage from the cluster file"),
            );
            for member in &seen.members {
                steps::switch(route, member, &[], plan);
            }
        }
        _ => all_phases(route, seen, phase, plan),
    }
}

fn all_phases(route: &Route, seen: &Observations, phase: Phase, plan: &mut Plan) {
    if !check_mounts(route, seen, plan) {
        return;
    }
    if let Some(problem) = disks::mismatch(route, seen, phase) {
        return plan.problem(problem);
    }
    let node = route.copier;
    // Phase 1: prepare.
    let memory = steps::memory(route, plan);
    let rsync = plan.package("rsync", node, "rsync").known(&seen.os);
    let mut ready = vec![plan.join("prepared", node, memory.iter().chain([&rsync]))];
    ready.push(steps::stage(route, seen, &ready, plan));
    // The place for disks needs a new mount point in it.
    let how = if route.disks.is_some() { "rw" } else { "ro" };
    ready.extend(steps::old_at(route, "old", OLD, how, &ready, plan));
    ready.extend(disks::stage(route, "old-disks", OLD, &ready, plan));
    // Phase 2: live copy.
    let mut before = vec![target::claim(route, seen, phase, &ready, plan)];
    before.extend(ready.iter().cloned());
    if phase < Phase::Freezing {
        before.extend(phase::write(route, Phase::Copying, &before, plan));
    }
    before.push(steps::copy(
        route,
        "live",
        (route.source(), NEW),
        false,
        &before,
        plan,
    ));
    // Phase 3: freeze the nodes that have not switched yet.
    if phase < Phase::Switching {
        let noted = phase::write(route, Phase::Freezing, &before, plan);
        before.push(plan.join("to-freeze", node, &noted));
    }
    let mut frozen = freeze(route, seen, &before, plan);
    // Phase 4: copy the changes and compare.
    frozen.extend(disks::run(route, &disks::TOUCH, &frozen, plan));
    let mut compared = vec![steps::copy(
        route,
        "final",
        (route.source(), NEW),
        true,
        &frozen,
        plan,
    )];
    compared.extend(disks::run(route, &disks::MERGE, &compared, plan));
    switch_and_thaw(route, seen, &compared, plan);
}

/// Steps after which nobody writes to the old storage.
fn freeze(route: &Route, seen: &Observations, before: &[Planned], plan: &mut Plan) -> Vec<Planned> {
    let node = route.copier;
    let mut frozen = before.to_vec();
    let mut let_go = Vec::new();
    let mut silent = Vec::new();
    for member in &seen.members {
        if member.is_switched(route) {
            continue;
        }
        let mut quiet = vec![steps::quiet(route, member, before, plan)];
        quiet.extend(disks::detach(route, member, &quiet, plan));
        if route.is_server(member.node) {
            silent.extend(quiet);
        } else {
            let_go.push(steps::detach(
                route,
                member,
                "detach",
                route.old.offer,
                &quiet,
                plan,
            ));
        }
    }
    if !let_go.is_empty() {
        frozen.push(plan.join("detached", node, &let_go));
    }
    // Close the export only after the clients have unmounted it. Otherwise they hang.
    if let Known(Some(line)) = &seen.export
        && !silent.is_empty()
    {
        frozen.push(exports::close(route, line, &frozen, plan));
    }
    if !silent.is_empty() {
        let after: Vec<Planned> = frozen.iter().cloned().chain(silent).collect();
        frozen.push(steps::seal(route, &after, plan));
    }
    frozen
}

/// Phases 5 and 6.
fn switch_and_thaw(route: &Route, seen: &Observations, compared: &[Planned], plan: &mut Plan) {
    let node = route.copier;
    // Phase 5: switch.
    let noted = phase::write(route, Phase::Switching, compared, plan);
    let noted = plan.join("to-switch", node, &noted);
    // The server's directory must not be busy when the new storage is mounted over it.
    let mut ready = vec![noted];
    if still_serves(route, seen) {
        ready.push(exports::let_go(route, &ready, plan));
    }
    let switched: Vec<Planned> = in_turn(route, seen)
        .into_iter()
        .map(|member| steps::switch(route, member, &ready, plan))
        .collect();
    // Phase 6: thaw. From here on, a rollback must copy changes back.
    let switched = plan.join("switched", node, &switched);
    let noted = phase::write_next(route, Phase::Thawed, &[switched], plan);
    let noted = plan.join("to-thaw", node, &noted);
    for member in &seen.members {
        steps::release(route, member, std::slice::from_ref(&noted), plan);
    }
}

/// Whether the node that serves the old storage has not switched yet.
fn still_serves(route: &Route, seen: &Observations) -> bool {
    seen.members
        .iter()
        .any(|member| route.is_server(member.node) && !member.is_switched(route))
}

/// The server of the old storage switches first: if that fails, all other nodes still use the old storage.
fn in_turn<'s, 'a>(
    route: &Route,
    seen: &'s Observations<'a>,
) -> Vec<&'s crate::observations::Member<'a>> {
    let (server, others): (Vec<_>, Vec<_>) = seen
        .members
        .iter()
        .partition(|member| route.is_server(member.node));
    server.into_iter().chain(others).collect()
}

/// Steps after the thaw: nodes that were down or added later still switch.
fn thawed(route: &Route, seen: &Observations, plan: &mut Plan) {
    let noted = phase::write(route, Phase::Thawed, &[], plan);
    for member in &seen.members {
        let mut ready = noted.clone();
        ready.extend(disks::detach(route, member, &noted, plan));
        let switched = steps::switch(route, member, &ready, plan);
        steps::release(route, member, &[switched], plan);
    }
    plan.warn(
        problem("migrate.unconfirmed", format!("{} is in use, and the old data on {} is kept", route.new.name, route.old.name))
            .help("run `arcus migrate confirm` to finish, or `arcus migrate rollback` to copy all changes back"),
    );
}

/// Reports mounts that prevent the migration. Returns whether there are none.
fn check_mounts(route: &Route, seen: &Observations, plan: &mut Plan) -> bool {
    let path = &route.shared.path;
    let copier = seen.of(route.copier);
    let mut fine = true;
    let mut refuse = |problem: Problem| {
        fine = false;
        plan.problem(problem);
    };
    if let Known(mounts) = &copier.mounts {
        let below = format!("{path}/");
        for mounted in mounts
            .iter()
            .filter(|mounted| mounted.live && mounted.target.starts_with(&below))
        {
            let message = format!(
                "{} is mounted below {path} and would be copied with it",
                mounted.target
            );
            refuse(
                problem("migrate.nested-mount", message)
                    .on(route.copier)
                    .help("unmount it, or move its files"),
            );
        }
        if route.serves
            && let Some(mounted) = copier.live(path)
            && mounted.source != *path
            && !copier.is_switched(route)
        {
            let message = format!(
                "{path} is a separate file system ({}) on the node that serves it",
                mounted.source
            );
            refuse(problem("migrate.own-disk", message).on(route.copier).help(format!("mount it elsewhere and make {path} a directory in it, or move its data by hand")));
        }
    }
    for member in seen
        .members
        .iter()
        .filter(|member| !route.is_server(member.node))
    {
        let foreign = member.live(path).filter(|mounted| {
            !crate::observations::is(mounted, route.old.offer)
                && !crate::observations::is(mounted, route.new.offer)
        });
        if let Some(mounted) = foreign {
            let message = format!(
                "{path} on {} is {} ({}), neither {} nor {}",
                member.node.name, mounted.source, mounted.fstype, route.old.name, route.new.name
            );
            refuse(
                problem("migrate.foreign-mount", message)
                    .on(member.node)
                    .help(
                        "correct the section of the old storage in the cluster file, or the mount",
                    ),
            );
        }
    }
    fine
}
