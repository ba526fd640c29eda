//! Steps that migration and rollback share.

use crate::observations::{Member, Observations, is, receipt};
use crate::route::{BACK, MEMORY, NEW, OLD, Route};
use crate::{disks, users};
use arcus_sdk::contract::actions::CopyTree;
use arcus_sdk::prelude::*;
use arcus_sdk::{Finding, bind};

/// Longest time for a copy: one week, in seconds.
const COPY_S: u32 = 604_800;
/// Seconds until all files are closed after the units have stopped.
const QUIET_S: u32 = 90;

/// Creates the directory for the plugin's files on every node.
pub fn memory(route: &Route, plan: &mut Plan) -> Vec<Planned> {
    route
        .members
        .iter()
        .map(|node| plan.directory("memory", node, MEMORY, 0o700))
        .collect()
}

/// Mounts the new storage on the copying node.
pub fn stage(route: &Route, seen: &Observations, after: &[Planned], plan: &mut Plan) -> Planned {
    let node = route.copier;
    let offer = route.new.offer;
    let mut options = offer.options.clone();
    // Without this option, access control lists cannot be copied.
    if offer.fstype == "glusterfs" {
        options.push("acl".into());
    }
    plan.mount(
        "stage",
        node,
        mount(offer.source.as_str(), NEW, offer.fstype.as_str())
            .options(options)
            .live_only(),
    )
    .title(format!("mount {} at {NEW}", route.new.name))
    .after(after)
    .needs_anywhere(milestone::STORAGE_READY)
    .needs(milestone::STORAGE_CLIENT, [node])
    .known(&seen.of(node).mounts)
}

/// Mounts the old storage again on the copying node, unless that node is its server.
pub fn old_at(
    route: &Route,
    verb: &str,
    place: &str,
    how: &str,
    after: &[Planned],
    plan: &mut Plan,
) -> Option<Planned> {
    let offer = route.old.offer;
    let options = offer
        .options
        .iter()
        .map(String::as_str)
        .filter(|option| *option != "rw" && *option != "ro")
        .chain([how]);
    (!route.serves).then(|| {
        plan.mount(
            verb,
            route.copier,
            mount(offer.source.as_str(), place, offer.fstype.as_str())
                .options(options)
                .live_only(),
        )
        .title(format!("mount {} at {place}", route.old.name))
        .after(after)
    })
}

/// Copies one directory to another, and writes a receipt.
pub fn copy(
    route: &Route,
    name: &str,
    ways: (&str, &str),
    compare: bool,
    after: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let (source, target) = ways;
    let action = CopyTree {
        source: source.into(),
        target: target.into(),
        mirror: true,
        compare,
        receipt: receipt(name),
    };
    let title = match compare {
        true => format!("copy changes from {source} to {target}, and compare all files"),
        false => format!("copy {source} to {target} while it is in use"),
    };
    plan.action(
        &format!("copy-{name}"),
        route.copier,
        title,
        Action::CopyTree(action),
        COPY_S,
    )
    .after(after)
}

/// Stops and blocks the units that use the directory on a node, and waits until no file is open.
pub fn quiet(route: &Route, member: &Member, after: &[Planned], plan: &mut Plan) -> Planned {
    let (node, path) = (member.node, &route.shared.path);
    let users = users::recorded_or_named(route, node, &member.users);
    let noted = plan
        .file(
            "note-units",
            node,
            file(users::path()).content(users::text(&users)).mode(0o600),
        )
        .title(format!("record the units that use {path}, and their state"))
        .after(after)
        .known(&member.users);
    let mut blocked = vec![noted.clone()];
    for user in &users {
        let step = plan.service("hold", node, user.unit.as_str()).blocked();
        let step = if user.enabled { step } else { step.disabled() };
        // One at a time: the first unit can start the others again.
        let last = blocked.last().cloned();
        blocked.push(
            step.of(format!("{}@{}", user.unit, node.name))
                .after(last.iter())
                .disrupts(Disruption::Outage),
        );
    }
    released("quiet", node, path, plan).after(&blocked)
}

/// Waits until no file below a path is open on a node.
pub fn released(verb: &str, node: &Node, path: &str, plan: &mut Plan) -> Planned {
    plan.wait(
        verb,
        node,
        [probe::open_files(path).on(node)],
        &format!("no file in {path} is open on {}", node.name),
        QUIET_S,
    )
}

/// The entry for a storage in the node's fstab.
fn noted<'m>(member: &'m Member, route: &Route, offer: &StorageOffer) -> Option<&'m Mounted> {
    member.mounts.known()?.iter().find(|mounted| {
        mounted.target == route.shared.path && is(mounted, offer) && mounted.fstab.is_some()
    })
}

/// Mount options from fstab, or from the storage's offer. If both have none, a reboot must at least wait for the
/// network.
pub fn options(member: &Member, route: &Route, offer: &StorageOffer) -> Vec<String> {
    let offered = || {
        let mut options = offer.options.clone();
        options.extend(
            options
                .iter()
                .all(|option| option == "defaults")
                .then(|| "_netdev".to_owned()),
        );
        options
    };
    noted(member, route, offer)
        .and_then(|mounted| mounted.fstab.clone())
        .unwrap_or_else(offered)
        .into_iter()
        .filter(|option| option != "noauto")
        .collect()
}

/// The source of the mount as the node's fstab has it.
pub fn source(member: &Member, route: &Route, offer: &StorageOffer) -> String {
    noted(member, route, offer)
        .map_or(&offer.source, |mounted| &mounted.source)
        .clone()
}

/// Unmounts the storage, and prevents a reboot from mounting it.
pub fn detach(
    route: &Route,
    member: &Member,
    verb: &str,
    offer: &StorageOffer,
    after: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let mut options = options(member, route, offer);
    options.push("noauto".into());
    let source = source(member, route, offer);
    plan.mount(
        verb,
        member.node,
        mount(
            source.as_str(),
            route.shared.path.as_str(),
            offer.fstype.as_str(),
        )
        .options(options)
        .not_now(),
    )
    .title(format!("unmount {source}, also after a reboot"))
    .after(after)
    .known(&member.mounts)
}

/// Makes the server's own directory read-only, also after a reboot.
pub fn seal(route: &Route, after: &[Planned], plan: &mut Plan) -> Planned {
    let path = route.shared.path.as_str();
    plan.mount(
        "seal",
        route.copier,
        bind(path, path).options(["bind", "ro"]).over_files(),
    )
    .until(
        [probe::mounts().on(route.copier)],
        format!("{path} is read-only on {}", route.copier.name),
        10,
    )
    .title(format!(
        "make {path} read-only on {}, which serves it",
        route.copier.name
    ))
    .after(after)
}

/// The live mount at the shared directory, from the first request of a goal.
fn mounted_there<'a, C>(cluster: &Cluster<C>, case: &Case<'a>) -> GoalResult<Option<&'a Mounted>> {
    let path = &shared::directory(cluster)?.path;
    let mounts = case.get::<Vec<Mounted>>(0)?;
    Ok(mounts.at(path).filter(|mounted| mounted.live))
}

pub fn is_sealed<C>(cluster: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    match mounted_there(cluster, case)? {
        Some(mounted) if mounted.options.iter().any(|option| option == "ro") => met(),
        Some(_) => unmet("the directory is still writable"),
        None => unmet("the read-only mount is missing"),
    }
}

/// Mounts the new storage in place of the old one.
pub fn switch(route: &Route, member: &Member, after: &[Planned], plan: &mut Plan) -> Planned {
    let offer = route.new.offer;
    let path = route.shared.path.as_str();
    let over = if route.is_server(member.node) {
        path.to_owned()
    } else {
        source(member, route, route.old.offer)
    };
    plan.mount(
        "switch",
        member.node,
        mount(offer.source.as_str(), path, offer.fstype.as_str())
            .options(&offer.options)
            .over_mount(over),
    )
    .until(
        [probe::mounts().on(member.node)],
        format!("{path} is a mount of {}", offer.source),
        20,
    )
    .after(after)
    .needs(milestone::STORAGE_CLIENT, [member.node])
    .known(&member.mounts)
    .group("switch")
    .provides(milestone::STORAGE_MOUNTED)
}

/// Mounts the old storage again.
pub fn restore(route: &Route, member: &Member, after: &[Planned], plan: &mut Plan) -> Planned {
    let offer = route.old.offer;
    let path = route.shared.path.as_str();
    if route.is_server(member.node) {
        return plan
            .unmount("restore", member.node, path)
            .title(format!(
                "unmount the new storage from {path} on {}",
                member.node.name
            ))
            .after(after)
            .known(&member.mounts);
    }
    let source = source(member, route, offer);
    plan.mount(
        "restore",
        member.node,
        mount(source.as_str(), path, offer.fstype.as_str())
            .options(options(member, route, offer))
            .over_mount(&route.new.offer.source),
    )
    .until(
        [probe::mounts().on(member.node)],
        format!("{path} is a mount of {source}"),
        20,
    )
    .after(after)
    .known(&member.mounts)
    .group("restore")
}

/// Evaluates `switch` and `restore`: the right storage is mounted.
pub fn is_mounted<C>(cluster: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    let [new, old] = cluster.offers.storage.as_slice() else {
        return unmet("the cluster file must have two storages");
    };
    let (name, offer) = if case.verb() == "switch" { new } else { old };
    match mounted_there(cluster, case)? {
        Some(mounted) if is(mounted, offer) => met(),
        Some(mounted) => unmet(format!(
            "{} ({}) is mounted, not {name}",
            mounted.source, mounted.fstype
        )),
        None => unmet("nothing is mounted"),
    }
}

/// Unmounts the storages that the migration mounted on the copying node.
pub fn unstage(
    route: &Route,
    seen: &Observations,
    after: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let inner = disks::unstage(route, after, plan);
    let mut mounted = vec![("unstage", NEW)];
    if !route.serves {
        mounted.extend([("unmount-old", OLD), ("unmount-back", BACK)]);
    }
    let unmount = |(verb, path): (&str, &str)| {
        plan.unmount(verb, route.copier, path)
            .after(after)
            .after(&inner)
            .known(&seen.of(route.copier).mounts)
    };
    mounted
        .into_iter()
        .map(unmount)
        .chain(inner.clone())
        .collect()
}

/// Restores the units' state from before the freeze.
pub fn release(route: &Route, member: &Member, after: &[Planned], plan: &mut Plan) -> Vec<Planned> {
    let node = member.node;
    let users = users::recorded_or_named(route, node, &member.users);
    let mut all: Vec<Planned> = Vec::new();
    // In reverse order: the unit that was stopped first can start the others.
    for user in users.iter().rev() {
        let step = plan
            .service("release", node, user.unit.as_str())
            .title(format!("start {} again", user.unit));
        let step = if user.running { step } else { step.stopped() };
        let step = if user.enabled { step } else { step.disabled() };
        let last = all.last().cloned();
        all.push(
            step.of(format!("{}@{}", user.unit, node.name))
                .after(after)
                .after(last.iter())
                .known(&member.users),
        );
    }
    all
}

/// The current mount at the shared directory.
pub fn place(route: &Route, member: &Member) -> Finding {
    let path = &route.shared.path;
    match member.live(path) {
        Some(mounted) if is(mounted, route.new.offer) => {
            arcus_sdk::passed(format!("{path} is {} ({})", route.new.name, mounted.source))
        }
        Some(mounted) if is(mounted, route.old.offer) => {
            arcus_sdk::passed(format!("{path} is {} ({})", route.old.name, mounted.source))
        }
        Some(mounted) if route.is_server(member.node) && mounted.source == *path => {
            arcus_sdk::passed(format!("{path} is a local directory, read-only"))
        }
        Some(mounted) => {
            arcus_sdk::warned(format!("{path} is {} ({})", mounted.source, mounted.fstype))
        }
        None if route.is_server(member.node) => arcus_sdk::passed(format!(
            "{path} is a local directory, exported by this node"
        )),
        None => arcus_sdk::warned(format!("nothing is mounted at {path}")),
    }
}
