//! Reports what would lose or expose the disks in the second volume.

use crate::config::{Config, shards};
use crate::facts::mounts::covering;
use crate::facts::state::State;
use crate::steps::refusals::places::wrong_place;
use arcus_sdk::prelude::*;

/// Options that keep strangers away from a volume.
const PROTECTIONS: [&str; 3] = ["auth.allow", "auth.ssl-allow", "server.ssl"];

/// Reports what only the nodes can show.
pub fn report(cluster: &Cluster<Config>, states: &[State], plan: &mut Plan) {
    match states {
        [first, second] => {
            report_places(&cluster.config, first, second, plan);
            warn_if_unprotected(cluster, first, second, plan);
        }
        // The operator can have sharded the first volume.
        _ => {
            let mut volumes = states.iter().filter_map(|it| it.driver().volume());
            if volumes.any(|it| it.option(shards::OPTION).is_some_and(shards::is_on))
                && let Some(problem) = shards::turned_off(&cluster.config)
            {
                plan.problem(problem);
            }
        }
    }
}

/// Reports new bricks that would not be on the file systems of the existing ones. `accept-brick-on-root` does not
/// excuse a disk that is not mounted.
fn report_places(config: &Config, first: &State, second: &State, plan: &mut Plan) {
    for server in &first.servers {
        let (node, Known(mounts)) = (server.node, &server.mounts) else {
            continue;
        };
        let pairs = first.layout.on(node).zip(second.layout.on(node));
        for (old, new) in pairs.filter(|(_, new)| second.is_new(new)) {
            let exists = server.knows_volume == Known(true) && !first.is_new(old);
            let (old, new) = (&old.path, &new.path);
            let refusal = |why: &str, help: &str| {
                let message = format!(
                    "the brick {new} on {} must be on the disk of {old}, {why}",
                    node.name
                );
                Some(
                    problem("gluster.shards-place", message)
                        .at("/shards")
                        .help(help),
                )
            };
            let found = if exists && !server.marks.iter().any(|mark| mark.path == *old) {
                let help =
                    "mount the disk; for a new disk or a reinstalled node, run `arcus repair`";
                refusal("which is unmounted, broken or new", help)
            } else if !exists && wrong_place(config, old, mounts).is_some() {
                // The first volume has reported it.
                None
            } else if covering(old, mounts) != covering(new, mounts) {
                refusal("but one of the two is a mount point", shards::WITHOUT)
            } else {
                wrong_place(config, new, mounts)
            };
            if let Some(problem) = found {
                plan.problem(problem.on(node));
            }
        }
    }
}

/// The second volume does not inherit what the operator has set by hand on the first.
fn warn_if_unprotected(cluster: &Cluster<Config>, first: &State, second: &State, plan: &mut Plan) {
    let has = |state: &State, name: &str| {
        let value = state.driver().volume().and_then(|it| it.option(name));
        value.is_some_and(|it| !["off", "*"].contains(&it))
    };
    let is_planned = |name: &str| match name {
        _ if cluster.config.options.contains_key(name) => true,
        "auth.allow" => cluster.preparation.storage_clients.is_some(),
        _ => cluster.config.tls,
    };
    let (old, new) = (&first.layout.volume, &second.layout.volume);
    for name in PROTECTIONS {
        if has(first, name) && !has(second, name) && !is_planned(name) {
            let message =
                format!("the option {name} protects the volume {old}, but not the disks in {new}");
            let help =
                format!("set it on {new} too, or let `close-storage` and `tls` protect both");
            plan.warn(problem("gluster.disks-open", message).help(help));
        }
    }
}
