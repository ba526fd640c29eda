//! The old storage's place for disks.
//!
//! The copying node mounts it on a folder of the old shared directory. So both are one tree, which one copy counts,
//! mirrors and compares. During the freeze, `disks.sh` then moves the disks from the copy of that folder to their usual
//! paths. A rollback moves them there again before it copies. Without a place, this module plans nothing.

use crate::observations::{Member, Observations, is, receipt};
use crate::phase::Phase;
use crate::route::{BACK, MOUNTS, OLD, Route};
use crate::steps;
use arcus_sdk::DISK_DIRECTORY;
use arcus_sdk::prelude::*;

const SCRIPT: &str = "/var/lib/arcus-migration/disks.sh";
/// Seconds for a task. It renames each disk, and copies nothing.
const TASK_S: u32 = 1800;

/// A task of `disks.sh`.
pub struct Task {
    /// The verb of its step.
    pub verb: &'static str,
    /// The copy whose receipt gets a line when the task is done.
    copy: &'static str,
    title: &'static str,
}

pub const TOUCH: Task = Task {
    verb: "touch-disks",
    copy: "live",
    title: "mark disks that were not unmounted cleanly as changed",
};
pub const MERGE: Task = Task {
    verb: "merge-disks",
    copy: "final",
    title: "move the copied disks to the other volumes",
};
pub const SPLIT: Task = Task {
    verb: "split-disks",
    copy: "final",
    title: "separate the disks that return to the place for disks",
};
pub const CHECK: Task = Task {
    verb: "check-disks",
    copy: "back",
    title: "check that the disks are back in the place for disks",
};

/// The script's name for a task.
fn word(verb: &str) -> &str {
    verb.trim_end_matches("-disks")
}

/// Mount point of the place, below a mount of the old shared directory.
fn inside(parent: &str) -> String {
    format!("{parent}/.arcus-migration")
}

/// What a node has at the path of the place, now or in fstab.
fn mounts_of<'m>(member: &'m Member) -> impl Iterator<Item = &'m Mounted> {
    let all = member.mounts.known().into_iter().flatten();
    all.filter(|mounted| mounted.target == DISK_DIRECTORY)
}

/// Reports if the cluster file and the nodes disagree about the place.
pub fn mismatch(route: &Route, seen: &Observations, phase: Phase) -> Option<Problem> {
    let old = route.old.name;
    let help = format!(
        "keep `agent` and the section `{old}` of the cluster file as in the last apply, until the migration is confirmed"
    );
    let is_offered = |mounted: &Mounted| route.disks.is_some_and(|offer| is(mounted, offer));
    for member in &seen.members {
        // Also an empty one: it can get a disk during the live copy.
        if let Some(mounted) = mounts_of(member).find(|mounted| !is_offered(mounted)) {
            let message = format!(
                "{DISK_DIRECTORY} on {} is {}, but the cluster file does not give {old} this place for disks, so its disks would not be copied",
                member.node.name, mounted.source
            );
            let hidden = problem("migrate.hidden-disks", message);
            return Some(hidden.on(member.node).help(help));
        }
    }
    let source = &route.disks?.source;
    let lacks_it = |it: &Member| it.mounts.known().is_some() && mounts_of(it).next().is_none();
    (phase == Phase::None && seen.members.iter().all(lacks_it)).then(|| {
        let message = format!(
            "the cluster file gives {old} a place for disks ({source}), but no node mounts it at {DISK_DIRECTORY}"
        );
        let missing = problem("migrate.no-disks", message);
        missing.on(route.copier).help(help)
    })
}

/// Writes the script, and mounts the place below `parent` on the copying node.
pub fn stage(
    route: &Route,
    verb: &str,
    parent: &str,
    after: &[Planned],
    plan: &mut Plan,
) -> Option<Planned> {
    let (offer, node) = (route.disks?, route.copier);
    let script = file(SCRIPT).content(include_str!("disks.sh")).mode(0o600);
    let script = plan.file("script", node, script).after(after);
    let wanted = mount(offer.source.as_str(), inside(parent), offer.fstype.as_str());
    // A copy that has lost this mount leaves files in the folder.
    let wanted = wanted.options(&offer.options).live_only().over_files();
    Some(plan.mount(verb, node, wanted).after(after).after([&script]))
}

/// Undoes [`stage`].
pub fn unstage(route: &Route, after: &[Planned], plan: &mut Plan) -> Vec<Planned> {
    if route.disks.is_none() {
        return Vec::new();
    }
    let node = route.copier;
    let all = [
        plan.absent("forget-script", node, SCRIPT),
        plan.unmount("unmount-old-disks", node, inside(OLD)),
        plan.unmount("unmount-back-disks", node, inside(BACK)),
    ];
    all.map(|step| step.after(after)).into()
}

/// Waits until a node uses no disk of the place, and unmounts it. Without its line in fstab, neither a reboot nor the
/// agent can mount it again.
pub fn detach(
    route: &Route,
    member: &Member,
    after: &[Planned],
    plan: &mut Plan,
) -> Option<Planned> {
    let (offer, node) = (route.disks?, member.node);
    // After the confirmation, the new storage can have its own place there.
    if mounts_of(member).any(|mounted| !is(mounted, offer)) {
        return None;
    }
    let quiet = steps::released("quiet-disks", node, DISK_DIRECTORY, plan).after(after);
    let step = plan.unmount("detach-disks", node, DISK_DIRECTORY);
    Some(step.after(after).after([&quiet]).known(&member.mounts))
}

/// Undoes [`detach`].
pub fn restore(
    route: &Route,
    member: &Member,
    after: &[Planned],
    plan: &mut Plan,
) -> Option<Planned> {
    let offer = route.disks?;
    let wanted = mount(offer.source.as_str(), DISK_DIRECTORY, offer.fstype.as_str());
    let step = plan.mount("restore-disks", member.node, wanted.options(&offer.options));
    Some(step.after(after).known(&member.mounts))
}

/// Runs a task on the copying node.
pub fn run(route: &Route, task: &Task, after: &[Planned], plan: &mut Plan) -> Option<Planned> {
    route.disks?;
    let (node, receipt) = (route.copier, receipt(task.copy));
    let step = plan
        .command(task.verb, node, ["sh", SCRIPT, MOUNTS])
        .stdin(arcus_sdk::text![format!("{}\n", word(task.verb))])
        .until(
            [probe::content(receipt.as_str(), 4096).on(node)],
            format!("{receipt} records it"),
            10,
        );
    Some(step.title(task.title).timeout_s(TASK_S).after(after))
}

/// Evaluates the step of a [`Task`].
pub fn is_done<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    let note = format!("disks: {}", word(case.verb()));
    match case.get::<Option<FileFact>>(0)? {
        Some(receipt) if receipt.text().lines().any(|line| line == note) => met(),
        _ => unmet("not done yet"),
    }
}
