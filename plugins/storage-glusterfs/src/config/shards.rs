//! The second volume, which keeps the agent's disks in shards: its options, and what would lose its disks.

use crate::config::Config;
use crate::facts::state::{Existence, FOLDER, State};
use crate::steps::refusals::conflicts::{covering, wrong_place};
use crate::steps::servers::failover;
use arcus_sdk::{DISK_DIRECTORY, prelude::*};

/// Without this option, clients see only the first shard of each file.
pub const OPTION: &str = "features.shard";

/// The options of the volume, besides those for all volumes with disks.
pub const OPTIONS: &[(&str, &str)] = &[
    (OPTION, "on"),
    ("features.shard-block-size", "64MB"),
    // A fence must not lose the last write to a disk.
    (failover::DELAY, "0"),
    // Bricks still give healing the least priority.
    ("cluster.shd-max-threads", "4"),
    // These two are as in `virt`, the options of GlusterFS for images of virtual machines.
    ("cluster.lookup-optimize", "off"),
    ("performance.quick-read", "off"),
];

/// Options that keep strangers away from a volume.
const PROTECTIONS: [&str; 3] = ["auth.allow", "auth.ssl-allow", "server.ssl"];

pub const WITHOUT: &str = "write `shards: false`, which keeps disks in the shared directory";

/// Whether the cluster file asks for the volume.
pub fn are_wanted(cluster: &Cluster<Config>) -> bool {
    cluster.config.shards && cluster.offers.agent.as_ref().is_some_and(|it| it.disks)
}

pub fn volume(config: &Config) -> String {
    format!("{}-disks", config.volume)
}

/// The brick beside this one of the first volume. With `-disks`, the brick /srv/arcus would give the mount point.
pub fn brick(first: &str) -> String {
    format!("{first}-shards")
}

/// Whether the option is about sharding. GlusterFS also accepts a name without its first part.
pub fn is_option(name: &str) -> bool {
    name.trim_start_matches("features.").starts_with("shard")
}

fn is_on(value: &str) -> bool {
    ["on", "yes", "true", "enable", "1"].contains(&value.to_lowercase().as_str())
}

/// Reports an option of the cluster file that turns sharding off.
fn turned_off(config: &Config) -> Option<Problem> {
    let is_off = |name: &&str| {
        config
            .options
            .get(*name)
            .is_some_and(|it| !is_on(&it.word()))
    };
    let name = [OPTION, "shard"].into_iter().find(is_off)?;
    let message =
        format!("the option {name} turns sharding off, which destroys files that have shards");
    Some(
        problem("gluster.shards-off", message)
            .at(format!("/options/{name}"))
            .help("remove it"),
    )
}

/// Mistakes in a cluster file that asks for the volume.
pub fn mistakes(config: &Config) -> Vec<Problem> {
    let mut problems = Vec::from_iter(turned_off(config));
    if std::path::Path::new(&config.brick).starts_with(DISK_DIRECTORY) {
        let message = format!(
            "the mount of {DISK_DIRECTORY} would hide the brick {}",
            config.brick
        );
        let help = format!("choose another `brick`, or {WITHOUT}");
        problems.push(
            problem("gluster.brick-path", message)
                .at("/brick")
                .help(help),
        );
    }
    problems
}

/// The answers to [`ask`].
pub type Traces = Vec<Observed<Option<DirectoryFact>>>;

/// Probes for a volume that the cluster file does not ask for. Without the brick, it is somebody else's.
pub fn ask(cluster: &Cluster<Config>) -> Vec<Ask<Option<DirectoryFact>>> {
    let config = &cluster.config;
    let paths = [
        format!("{FOLDER}/vols/{}", volume(config)),
        brick(&config.brick),
    ];
    match are_wanted(cluster) {
        true => Vec::new(),
        false => paths.map(probe::directory).to_vec(),
    }
}

/// Refuses a cluster file that has lost the volume. The agent would not find its disks, and no fence would cover them.
pub fn require_listed(config: &Config, traces: &PerNode<Traces>) -> Result<(), Problem> {
    if !traces
        .iter()
        .any(|(_, it)| matches!(it[..], [Known(Some(_)), Known(Some(_))]))
    {
        return Ok(());
    }
    let (name, brick) = (volume(config), brick(&config.brick));
    let message = format!(
        "the volume {name} exists and can have disks, so the cluster file needs `shards: true` below `glusterfs` and `disks: true` below `agent`"
    );
    Err(problem("gluster.shards-stay", message).at("/shards").help(format!(
        "write both again; only if nobody needs the files in {DISK_DIRECTORY}: 1. on each node, remove it from /etc/fstab, run `systemctl daemon-reload`, and unmount it; 2. run `gluster volume stop {name}` and `gluster volume delete {name}`; 3. delete its bricks ({brick}); 4. run `arcus apply`"
    )))
}

/// Reports what only the nodes can show.
pub fn report(cluster: &Cluster<Config>, states: &[State], plan: &mut Plan) {
    match states {
        [first, second] => {
            if second.existence == Existence::Missing {
                report_places(&cluster.config, first, plan);
            }
            warn_if_unprotected(cluster, first, second, plan);
        }
        // The operator can have sharded the first volume.
        _ => {
            let mut volumes = states.iter().filter_map(|it| it.driver().volume());
            if volumes.any(|it| it.option(OPTION).is_some_and(is_on))
                && let Some(problem) = turned_off(&cluster.config)
            {
                plan.problem(problem);
            }
        }
    }
}

/// Reports new bricks that would not be on the file systems of the existing ones. `accept-brick-on-root` does not
/// excuse a disk that is not mounted.
fn report_places(config: &Config, first: &State, plan: &mut Plan) {
    for server in &first.servers {
        let (node, Known(mounts)) = (server.node, &server.mounts) else {
            continue;
        };
        let exists = server.knows_volume == Known(true);
        for old in first.layout.on(node).map(|it| &it.path) {
            let new = brick(old);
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
                let help = "mount the disk; for a reinstalled node, run `arcus repair`; for a new disk, first follow the plan with `shards: false`";
                refusal("which is unmounted, broken or new", help)
            } else if !exists && wrong_place(config, old, mounts).is_some() {
                // The first volume has reported it.
                None
            } else if covering(old, mounts) != covering(&new, mounts) {
                refusal("but one of the two is a mount point", WITHOUT)
            } else {
                wrong_place(config, &new, mounts)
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
