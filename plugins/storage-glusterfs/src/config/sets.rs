//! Groups the storage nodes into replica sets: as `sets` says, or else in the order of their names.

use crate::config::layout::{Brick, storage};
use crate::config::{Config, disks, shards};
use arcus_sdk::prelude::*;

/// The bricks of each set, with the arbiter last. There is at least one set, and all have the same size.
pub fn of(cluster: &Cluster<Config>) -> Result<Vec<Vec<Brick>>, Problem> {
    let (config, nodes) = (&cluster.config, storage(cluster));
    if let Some(name) = &config.arbiter
        && !nodes.iter().any(|it| it.name == *name)
    {
        return Err(no_arbiter(cluster, name));
    }
    let groups = match config.sets.is_empty() {
        true => by_name(config, nodes)?,
        false => as_written(config, &nodes)?,
    };
    let mut sets: Vec<Vec<Brick>> = Vec::new();
    for (place, mut nodes) in groups.into_iter().enumerate() {
        nodes.sort_by_key(|it| is_arbiter(config, it));
        let (path, disks) = location(config, place);
        // One arbiter serves all sets, with one directory for each.
        let number = 1 + sets.iter().filter(|it| it[0].path == path).count();
        sets.push(Vec::from_iter(nodes.into_iter().map(|node| Brick {
            node: node.name.clone(),
            address: node.address.clone(),
            path: match is_arbiter(config, node) && number > 1 {
                true => format!("{path}-{number}"),
                false => path.into(),
            },
            arbiter: is_arbiter(config, node),
            device: disks.and_then(|it| it.on(&node.name)).cloned(),
        })));
    }
    require_separate(&sets)?;
    Ok(sets)
}

/// The directory and the disks of the set at this place.
pub fn location(config: &Config, place: usize) -> (&str, Option<&disks::Disks>) {
    let set = config.sets.get(place);
    let own = set.and_then(|it| it.disk.as_ref());
    match set.and_then(|it| it.brick.as_ref()) {
        Some(path) if *path != config.brick => (path, own),
        _ => (&config.brick, own.or(config.disk.as_ref())),
    }
}

fn is_arbiter(config: &Config, node: &Node) -> bool {
    config.arbiter.as_ref() == Some(&node.name)
}

/// Three copies; or two copies and an arbiter; or two copies if the operator accepted the risk.
fn by_name<'a>(config: &Config, nodes: Vec<&'a Node>) -> Result<Vec<Vec<&'a Node>>, Problem> {
    let (arbiter, data): (Vec<_>, Vec<_>) =
        nodes.into_iter().partition(|it| is_arbiter(config, it));
    let count = data.len();
    let fits = |size| count > 0 && count.is_multiple_of(size);
    let size = match arbiter.is_empty() {
        true if fits(3) => 3,
        true if fits(2) && config.accept_split_brain_risk => 2,
        true => return Err(wrong_count(count)),
        false if fits(2) => 2,
        false => {
            let message = format!(
                "an arbiter needs an even number of other storage nodes, but there are {count}"
            );
            let help = "use two storage nodes and the arbiter for one replica set, four for two";
            return Err(problem("gluster.arbiter-count", message)
                .at("/arbiter")
                .help(help));
        }
    };
    Ok(data
        .chunks(size)
        .map(|it| [it, &arbiter].concat())
        .collect())
}

fn as_written<'a>(config: &Config, servers: &[&'a Node]) -> Result<Vec<Vec<&'a Node>>, Problem> {
    let allows_two = config.accept_split_brain_risk && config.arbiter.is_none();
    let size = match config.sets[0].nodes.len() {
        2 if allows_two => 2,
        _ => 3,
    };
    let mut groups = Vec::new();
    for (place, set) in config.sets.iter().enumerate() {
        let wrong = |message| {
            let help = format!("list {size} different nodes with the role `storage`");
            Err(mistake(format!("/sets/{place}/nodes"), message, &help))
        };
        let mut nodes = servers.to_vec();
        nodes.retain(|it| set.nodes.contains(&it.name));
        let is_missing = |name: &&String| !nodes.iter().any(|it| it.name == **name);
        if let Some(name) = set.nodes.iter().find(is_missing) {
            return wrong(format!("{name} is no storage node"));
        }
        if nodes.len() != size {
            return wrong(format!("this set has {} nodes, not {size}", nodes.len()));
        }
        if let Some(name) = config.arbiter.as_ref().filter(is_missing) {
            return wrong(format!("each set must include the arbiter {name}"));
        }
        groups.push(nodes);
    }
    let used = groups.concat();
    if let Some(node) = servers.iter().find(|it| !used.contains(it)) {
        let message = format!("the storage node {} is in no set", node.name);
        return Err(mistake(
            "/sets".into(),
            message,
            "list all sets, also the existing ones",
        ));
    }
    Ok(groups)
}

/// Refuses two bricks of a node in one directory, and disks that do not have one mount point each.
fn require_separate(sets: &[Vec<Brick>]) -> Result<(), Problem> {
    let is_in = |inner: &Brick, outer: &Brick| {
        let inner = std::path::Path::new(&inner.path);
        inner.starts_with(&outer.path) || inner.starts_with(shards::brick(&outer.path))
    };
    for (place, set) in sets.iter().enumerate() {
        for old in sets[..place].iter().flatten() {
            let Some(new) = set.iter().find(|it| it.node == old.node) else {
                continue;
            };
            let is_beside = disks::target(&old.path) == disks::target(&new.path);
            let has_wrong_disk = new.device.is_some() && is_beside != (old.device == new.device);
            if is_in(old, new) || is_in(new, old) || has_wrong_disk {
                let message = format!(
                    "the bricks {} and {} on {} need separate directories and disks",
                    old.path, new.path, new.node
                );
                let help = "give this set its own `brick`, such as /bricks/2/brick; Arcus mounts its `disk` at the directory above";
                return Err(mistake(format!("/sets/{place}"), message, help));
            }
        }
    }
    Ok(())
}

fn mistake(pointer: String, message: String, help: &str) -> Problem {
    problem("gluster.sets", message).at(pointer).help(help)
}

fn no_arbiter(cluster: &Cluster<Config>, name: &str) -> Problem {
    let message = match cluster.node(name) {
        Some(_) => format!("the arbiter {name} does not have the role `storage`"),
        None => format!("the arbiter {name} is not a node of this cluster"),
    };
    let names: Vec<&str> = storage(cluster)
        .into_iter()
        .map(|node| node.name.as_str())
        .collect();
    problem("gluster.arbiter-unknown", message)
        .at("/arbiter")
        .help(format!(
            "use one of the storage nodes: {}",
            names.join(", ")
        ))
}

fn wrong_count(count: usize) -> Problem {
    match count {
        0 | 1 => problem("gluster.too-few-nodes", format!("the cluster has {count} storage nodes, but GlusterFS needs at least 2"))
            .help("give three nodes the role `storage`; one of them may be an `arbiter`"),
        _ if count.is_multiple_of(2) => problem(
            "gluster.split-brain-risk",
            format!("{count} storage nodes without an arbiter: if two nodes lose contact, both accept writes and files can be lost"),
        )
        .help("add a storage node as `arbiter` (a small machine is enough), or set `accept-split-brain-risk: true`"),
        _ => problem("gluster.node-count", format!("{count} storage nodes cannot form replica sets of 3"))
            .help("use 3, 6, 9, … storage nodes, or an even number and one more as `arbiter`"),
    }
}
