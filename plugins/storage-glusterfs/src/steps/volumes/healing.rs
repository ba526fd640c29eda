//! Waits until all copies of the files are complete.

use crate::config::layout::{Layout, Purpose};
use crate::config::{Config, options};
use crate::facts::status;
use arcus_sdk::prelude::*;

/// The probes for [`is_healed`].
pub fn requests(layout: &Layout, speaker: &Node) -> Vec<Request> {
    let name = layout.volume.as_str();
    vec![
        probe::query("bricks", [name]).on(speaker),
        probe::query("heal", [name]).on(speaker),
    ]
}

/// Evaluates `online`.
pub fn are_online(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let all = Layout::of_case(cluster, case)?.bricks.len();
    match status::online(case.query("bricks")?).map(|it| it.len()) {
        // Another command can hold the pool's lock for a moment.
        None => unmet("cannot read the state of the bricks"),
        Some(online) if online < all => unmet(format!("{online} of {all} bricks are online")),
        Some(_) => met(),
    }
}

/// Evaluates `healed`: every brick is online, and no file needs healing.
pub fn is_healed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    are_online(cluster, case)?;
    let indices = (0..case.len()).filter_map(|place| case.get(place).ok());
    let backlog = indices.map(status::backlog).fold(0, u64::saturating_add);
    let count = match case.query("heal").map(status::entries) {
        Ok(Some((_, silent))) if !silent.is_empty() => {
            return unmet(format!("no heal information from {}", silent.join(", ")));
        }
        Ok(Some((0, _))) => return met(),
        Ok(Some((count, _))) => count,
        // A long list takes too long.
        _ if backlog > 0 => backlog,
        answer => return answer.and(unmet("cannot read the list of files to heal")),
    };
    remaining(count, status::need_healing(count))
}

/// Seconds that healing may go without progress.
const HEAL_S: u32 = 3600;

/// The same with disks. One without shards is compared as a whole, and GlusterFS reports no progress within a file.
const HEAL_DISKS_S: u32 = 24 * 3600;

/// Waits until all copies are complete. A storage node can have the only current one.
pub fn wait(cluster: &Cluster<Config>, layout: &Layout, node: &Node, plan: &mut Plan) -> Planned {
    let mut probes = requests(layout, node);
    for brick in &layout.bricks {
        probes.extend(status::ask_backlog(brick).on_each(cluster.node(&brick.node)));
    }
    let within = within_s(&cluster.config, layout);
    let expect = "every brick is online, and no file needs healing";
    plan.wait(&layout.id("healed"), node, probes, expect, within)
}

/// The time limit of a wait for healing.
pub fn within_s(config: &Config, layout: &Layout) -> u32 {
    let has_whole_disks = layout.disks && layout.purpose == Purpose::Shared;
    let heal_s = if has_whole_disks {
        HEAL_DISKS_S
    } else {
        HEAL_S
    };
    options::after_restore(config) + heal_s
}
