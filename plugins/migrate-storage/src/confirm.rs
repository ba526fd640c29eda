//! Confirmation: releases the old storage, but keeps its data.

use crate::observations::{self, Observations, receipt};
use crate::phase::{self, Phase};
use crate::route::Route;
use crate::{back, disks, steps};
use arcus_sdk::prelude::*;

/// Removes the migration's mounts and files.
pub fn plan(route: &Route, seen: &Observations, phase: Phase, plan: &mut Plan) {
    let node = route.copier;
    match phase {
        Phase::Thawed | Phase::Confirming => {}
        Phase::None if seen.members.iter().all(|member| member.is_switched(route)) => {}
        _ => {
            let message = format!("the migration cannot be confirmed yet: {}", phase.words());
            plan.problem(
                problem("migrate.not-there", message)
                    .on(node)
                    .help("see `arcus migrate status`"),
            );
            return;
        }
    }
    for member in seen
        .members
        .iter()
        .filter(|member| !member.is_switched(route))
    {
        let message = format!("{} does not use {} yet", member.node.name, route.new.name);
        plan.problem(
            problem("migrate.not-there", message)
                .on(member.node)
                .help("run `arcus migrate start`"),
        );
    }
    let after = if phase == Phase::None {
        Vec::new()
    } else {
        phase::write(route, Phase::Confirming, &[], plan)
    };
    let mut clean = steps::unstage(route, seen, &after, plan);
    for member in &seen.members {
        clean.extend(disks::detach(route, member, &after, plan));
    }
    clean.extend(["final", "live"].map(|name| {
        plan.absent(&format!("forget-{name}"), node, receipt(name))
            .after(&after)
    }));
    clean.push(
        plan.absent("forget-target", node, observations::claim())
            .after(&after),
    );
    clean.extend(back::forget(route, seen, &after, plan));
    back::end(route, &clean, plan);
    let help = match route.serves {
        true => format!(
            "it is on the disk of {}, below the mount; to see it, run `mount --bind / /mnt` and look in /mnt{}",
            node.name, route.shared.path
        ),
        false => match route.disks {
            Some(disks) => format!("it is on {} and {}", route.old.offer.source, disks.source),
            None => format!("it is on {}", route.old.offer.source),
        },
    };
    plan.warn(
        problem("migrate.old-data", "the old data is kept")
            .on(node)
            .help(format!(
                "{help}; remove `migrating-from` from the cluster file"
            )),
    );
}
