//! The second volume, which keeps the agent's disks in shards: its name and its options.

use crate::config::Config;
use crate::config::options::DELAY;
use arcus_sdk::{DISK_DIRECTORY, prelude::*};

/// Without this option, clients see only the first shard of each file.
pub const OPTION: &str = "features.shard";

/// The options of the volume, besides those for all volumes with disks.
pub const OPTIONS: &[(&str, &str)] = &[
    (OPTION, "on"),
    ("features.shard-block-size", "64MB"),
    // Otherwise, new shards avoid a set that is almost full. Two writes at the same time then leave a shard unreadable.
    ("cluster.min-free-disk", "0"),
    ("cluster.min-free-inodes", "0"),
    // A fence must not lose the last write to a disk.
    (DELAY, "0"),
    // Bricks still give healing the least priority.
    ("cluster.shd-max-threads", "4"),
    // Otherwise, clients ask only one set for a shard. After the volume has grown, they would take old shards for holes.
    ("cluster.lookup-optimize", "off"),
    // As in `virt`, the options of GlusterFS for images of virtual machines.
    ("performance.quick-read", "off"),
];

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

/// Whether the option is one that shards depend on. GlusterFS also accepts a name without its first part.
pub fn is_option(name: &str) -> bool {
    // The choice of the sets for new shards switches `open-behind`.
    let parts = ["min-free-", "lookup-", "open-behind"];
    name.trim_start_matches("features.").starts_with("shard")
        || parts.iter().any(|it| name.contains(it))
}

pub fn is_on(value: &str) -> bool {
    ["on", "yes", "true", "enable", "1"].contains(&value.to_lowercase().as_str())
}

/// Reports an option of the cluster file that turns sharding off.
pub fn turned_off(config: &Config) -> Option<Problem> {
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
    let is_hidden = |path: &str| std::path::Path::new(path).starts_with(DISK_DIRECTORY);
    for (pointer, path) in config.bricks().filter(|(_, it)| is_hidden(it)) {
        let message = format!("the mount of {DISK_DIRECTORY} would hide the brick {path}");
        let help = format!("choose another `brick`, or {WITHOUT}");
        problems.push(
            problem("gluster.brick-path", message)
                .at(pointer)
                .help(help),
        );
    }
    problems
}
