//! Waits until all copies of the files are complete.

use crate::config::layout::Layout;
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

/// Evaluates `healed`: every brick is online, and no file needs healing.
pub fn is_healed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let layout = Layout::of_case(cluster, case)?;
    let (bricks, heal) = (case.query("bricks")?, case.query("heal")?);
    match status::online(bricks) {
        // Another command can hold the pool's lock for a moment.
        None => return unmet("cannot read the state of the bricks"),
        Some(online) if online.len() < layout.bricks.len() => {
            return unmet(format!(
                "{} of {} bricks are online",
                online.len(),
                layout.bricks.len()
            ));
        }
        Some(_) => {}
    }
    match status::entries(heal) {
        None => unmet("cannot read the list of files to heal"),
        Some((_, silent)) if !silent.is_empty() => {
            unmet(format!("no heal information from {}", silent.join(", ")))
        }
        Some((0, _)) => met(),
        Some((count, _)) => unmet(format!("{count} files need healing")),
    }
}

/// Time in seconds in which files that changed during a reboot are copied.
const HEAL_S: u32 = 3600;

/// The same with disks. One without shards is compared as a whole, and GlusterFS reports no progress within a file.
const HEAL_DISKS_S: u32 = 24 * 3600;

/// Waits until all copies are complete. A storage node can have the only current one.
pub fn wait(cluster: &Cluster<Config>, layout: &Layout, node: &Node, plan: &mut Plan) -> Planned {
    let probes = requests(layout, node);
    let heal_s = if layout.disks { HEAL_DISKS_S } else { HEAL_S };
    let within = options::after_restore(&cluster.config) + heal_s;
    let expect = "every brick is online, and no file needs healing";
    plan.wait(&layout.id("healed"), node, probes, expect, within)
}
