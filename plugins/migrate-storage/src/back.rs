//! Rollback to the old storage.

use crate::observations::{Observations, receipt};
use crate::phase::{self, Phase};
use crate::route::{BACK, NEW, Route};
use crate::{disks, exports, steps, users};
use arcus_sdk::prelude::*;

/// Steps of the rollback, from any phase.
pub fn plan(route: &Route, seen: &Observations, phase: Phase, plan: &mut Plan) {
    match phase {
        Phase::Confirming => return refuse(route, plan),
        Phase::None
            if seen.members.iter().any(|member| member.is_switched(route))
                && !seen.has("final") =>
        {
            return refuse(route, plan);
        }
        _ => {}
    }
    let after = match phase {
        Phase::Thawed | Phase::Reversing => reverse(route, seen, phase, plan),
        Phase::None => Vec::new(),
        // Write the phase before the receipts are removed: a new migration must copy again.
        _ => phase::write(route, Phase::Returning, &[], plan),
    };
    restore_old_storage(route, seen, phase, &after, plan);
}

fn refuse(route: &Route, plan: &mut Plan) {
    let message = format!(
        "the migration to {} was confirmed, so Arcus cannot roll back to {}",
        route.new.name, route.old.name
    );
    plan.problem(problem("migrate.confirmed", message).on(route.copier).help(
        "start a new migration in the other direction: swap `use` and `migrating-from` in the cluster file",
    ));
}

/// After the thaw, new files exist only on the new storage. They are copied back while in use, if the old storage can
/// be mounted beside it. Then follow a freeze, the remaining changes and a comparison.
fn reverse(route: &Route, seen: &Observations, phase: Phase, plan: &mut Plan) -> Vec<Planned> {
    let node = route.copier;
    let help = match route.serves {
        true => format!(
            "the new storage covers {}, so users are stopped during the whole copy",
            route.shared.path
        ),
        false if route.disks.is_some() => {
            "disks return to the place for disks, so users are stopped during the whole copy".into()
        }
        false => "users are stopped for about as long as in the first freeze".into(),
    };
    plan.warn(
        problem("migrate.reverse", format!("{} has been in use: the rollback copies its changes to {}, stops the users and compares all files", route.new.name, route.old.name))
            .help(help),
    );
    let memory = steps::memory(route, plan);
    let staged = steps::stage(route, seen, &memory, plan);
    let old = steps::old_at(route, "back", BACK, "rw", &memory, plan);
    let mut ready: Vec<Planned> = [staged].into_iter().chain(old).collect();
    ready.extend(disks::stage(route, "back-disks", BACK, &ready, plan));
    // Disks in use cannot be separated from the other files.
    if phase == Phase::Thawed && !route.serves && route.disks.is_none() {
        ready.push(steps::copy(
            route,
            "back-live",
            (NEW, route.back()),
            false,
            &ready,
            plan,
        ));
    }
    let noted = phase::write(route, Phase::Reversing, &ready, plan);
    let begun = plan.join("to-return", node, &noted);
    let mut detached = Vec::new();
    for member in &seen.members {
        let quiet = steps::quiet(route, member, std::slice::from_ref(&begun), plan);
        detached.push(steps::detach(
            route,
            member,
            "leave",
            route.new.offer,
            &[quiet],
            plan,
        ));
    }
    let mut left = vec![plan.join("left", node, &detached)];
    left.extend(disks::run(route, &disks::SPLIT, &left, plan));
    let mut copied = vec![steps::copy(
        route,
        "back",
        (NEW, route.back()),
        true,
        &left,
        plan,
    )];
    copied.extend(disks::run(route, &disks::CHECK, &copied, plan));
    phase::write_next(route, Phase::Returning, &copied, plan)
}

/// Restores the old storage on every node and removes the migration's files.
fn restore_old_storage(
    route: &Route,
    seen: &Observations,
    phase: Phase,
    after: &[Planned],
    plan: &mut Plan,
) {
    let node = route.copier;
    let mut gone: Vec<Planned> = ["final", "live"]
        .map(|name| {
            plan.absent(&format!("forget-{name}"), node, receipt(name))
                .after(after)
        })
        .into();
    gone.extend(after.iter().cloned());
    let mut home = Vec::new();
    let mut opened = gone.clone();
    if route.serves {
        let mut free = gone.clone();
        let uncovered = seen
            .of(node)
            .mounts
            .is_known_and(|_| seen.of(node).live(&route.shared.path).is_none());
        // Once the directory is uncovered and exported, its entries in the kernel's list are clients.
        if !uncovered {
            free.push(exports::let_go(route, &gone, plan));
        }
        let server =
            steps::restore(route, seen.of(node), &free, plan).provides(milestone::STORAGE_MOUNTED);
        opened.push(server.clone());
        home.push(server);
    }
    if let Known(Some(line)) = &seen.export
        && phase > Phase::Copying
    {
        opened.push(exports::open(route, line, &opened, plan));
    }
    for member in seen
        .members
        .iter()
        .filter(|member| !route.is_server(member.node))
    {
        let mut ready = opened.clone();
        // Without a phase, nothing was unmounted, and the place may not exist.
        if phase > Phase::None {
            ready.extend(disks::restore(route, member, &opened, plan));
        }
        home.push(steps::restore(route, member, &ready, plan).provides(milestone::STORAGE_MOUNTED));
    }
    let home = plan.join("home", node, home.iter().chain(&opened));
    let mut last = vec![home.clone()];
    for member in &seen.members {
        last.extend(steps::release(
            route,
            member,
            std::slice::from_ref(&home),
            plan,
        ));
    }
    let all = plan.join("released", node, &last);
    let mut clean = vec![all.clone()];
    clean.extend(steps::unstage(
        route,
        seen,
        std::slice::from_ref(&all),
        plan,
    ));
    clean.extend(forget(route, seen, &[all], plan));
    end(route, &clean, plan);
}

/// Removes the plugin's files from the nodes.
pub fn forget(
    route: &Route,
    seen: &Observations,
    after: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let mut all: Vec<Planned> = seen
        .members
        .iter()
        .map(|member| {
            plan.absent("forget-units", member.node, users::path())
                .after(after)
                .known(&member.users)
        })
        .collect();
    all.push(
        plan.absent("forget-export", route.copier, exports::KEPT)
            .after(after),
    );
    all.extend(["back", "back-live"].map(|name| {
        plan.absent(&format!("forget-{name}"), route.copier, receipt(name))
            .after(after)
    }));
    all
}

/// Removes the phase from all managers: no migration is in progress.
pub fn end(route: &Route, after: &[Planned], plan: &mut Plan) {
    for node in &route.keepers {
        plan.absent("end", node, phase::path())
            .after(after)
            .title("record that no migration is in progress");
    }
}
