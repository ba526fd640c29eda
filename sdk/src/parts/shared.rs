//! The shared directory on its nodes: its mount after a reboot, who reaches its servers, and how a node leaves the cluster.

use crate::{
    Case, Checks, Cluster, Finding, GoalResult, Plan, failed, inodes, met, passed, probe, unmet,
};
use arcus_contract::facts::{FileUser, Mounted};
use arcus_contract::inputs::{SharedDirectory, StorageOffer};
use arcus_contract::types::Node;

/// Time in which processes must close their files.
const RELEASE_TIMEOUT_S: u32 = 180;
/// Number of processes that a message names.
const MAX_NAMED: usize = 5;
/// How the types of network file systems begin that report a size while their server answers.
const MEASURED: [&str; 5] = ["nfs", "fuse.", "cifs", "smb", "ceph"];

/// The shared directory, if its nodes mount it. A migration only prepares them.
pub fn attached<C>(cluster: &Cluster<C>) -> Option<&SharedDirectory> {
    let shared = cluster.requirements.shared.as_ref();
    shared.filter(|shared| shared.attach)
}

/// The shared directory, for goals.
pub fn directory<C>(cluster: &Cluster<C>) -> GoalResult<&SharedDirectory> {
    match &cluster.requirements.shared {
        Some(shared) => Ok(shared),
        None => unmet("the platform needs no shared directory"),
    }
}

/// A server of a storage: its address or name, and the first and last of its TCP ports.
pub type Server<'a> = (&'a str, (u16, u16));

/// The servers that clients of a storage connect to. If the offer lists none, the one in its source. Empty: unknown.
pub fn servers(offer: &StorageOffer) -> Vec<Server<'_>> {
    let usual: &[(u16, u16)] = match offer.fstype.trim_start_matches("fuse.") {
        "nfs" | "nfs4" => &[(2049, 2049)],
        "glusterfs" => &[(24007, 24007), (49152, 60999)],
        _ => &[],
    };
    let listed = offer.servers.iter();
    let mut all = Vec::from_iter(listed.map(|(host, port)| (host.as_str(), (*port, *port))));
    let mut hosts = Vec::from_iter(all.iter().map(|it| it.0));
    if hosts.is_empty() {
        let source = &offer.source;
        let host = source.split_once(":/").or(source.split_once(':'));
        hosts.extend(host.map(|it| it.0.trim_matches(['[', ']'])));
    }
    all.extend(
        hosts
            .iter()
            .flat_map(|host| usual.iter().map(|ports| (*host, *ports))),
    );
    all.sort_unstable();
    all.dedup();
    all
}

/// For storage plugins: adds the check `closed` as a warning, if the cluster file leaves the storage open.
pub fn warn_if_open<C>(cluster: &Cluster<C>, who: &str, checks: &mut Checks) {
    if cluster.preparation.storage_clients.is_none() {
        checks.of_cluster("closed").warned(format!(
            "{who} can mount the storage, and read and change all files; write `machines: {{ close-storage: true }}` in the cluster file"
        ));
    }
}

/// Quick checks of a storage, in one round trip: `mounted` on each of `nodes`, and `space`. `is_ours` recognises the storage.
/// No probe opens the directory, because that waits as long as the server is away.
pub fn health<C>(
    cluster: &Cluster<C>,
    nodes: &[&Node],
    checks: &mut Checks,
    is_ours: impl Fn(&Mounted) -> bool,
) {
    check_mounts(cluster, nodes, checks, is_ours);
}

/// As [`health`]. Returns the nodes whose mount answers, for [`check_inodes`].
pub fn check_mounts<'n, C>(
    cluster: &Cluster<C>,
    nodes: &[&'n Node],
    checks: &mut Checks,
    is_ours: impl Fn(&Mounted) -> bool,
) -> Vec<&'n Node> {
    let Some(SharedDirectory { path, .. }) = attached(cluster) else {
        return Vec::new();
    };
    let seen = cluster.ask_each(nodes.iter().copied(), probe::mounts());
    let (mut space, mut answering) = (None, Vec::new());
    for node in nodes {
        let finding =
            |mounts: &Vec<Mounted>| match mounts.iter().rfind(|it| it.live && it.target == *path) {
                None => failed(format!("nothing is mounted at {path}")),
                Some(it) if !is_ours(it) => failed(format!(
                    "{} ({}) is mounted at {path}",
                    it.source, it.fstype
                )),
                Some(it) if it.options.contains(&"ro".into()) => failed("mounted read-only"),
                Some(it) if it.size_bytes == 0 => {
                    match MEASURED.iter().any(|kind| it.fstype.starts_with(kind)) {
                        true => failed(format!("{path} is mounted, but does not answer")),
                        false => passed(format!("from {}", it.source)),
                    }
                }
                Some(it) => {
                    space = Some(free_space(it));
                    answering.push(*node);
                    passed(format!("from {}", it.source))
                }
            };
        checks.on(node, "mounted").evaluate(seen.of(node), finding);
    }
    if let Some(space) = space {
        checks.of_cluster("space").is(space);
    }
    answering
}

/// Adds the check `inodes` for the shared directory, which these nodes have mounted. See [`crate::inodes`].
pub fn check_inodes<C>(cluster: &Cluster<C>, nodes: &[&Node], checks: &mut Checks) {
    let Some(SharedDirectory { path, .. }) = attached(cluster) else {
        return;
    };
    let seen = cluster.ask_each(nodes.iter().copied().take(3), inodes::ask(path));
    if let Some(finding) = seen.iter().find_map(|(_, it)| inodes::finding(path, it)) {
        checks.of_cluster("inodes").is(finding);
    }
}

/// Warns below a tenth of the size.
fn free_space(mounted: &Mounted) -> Finding {
    let (free, size) = (mounted.free_bytes, mounted.size_bytes);
    let detail = format!(
        "{} of {} GiB free in {}",
        free >> 30,
        size >> 30,
        mounted.target
    );
    match free {
        0 => failed(detail),
        _ if free < size / 10 => crate::warned(detail),
        _ => passed(detail),
    }
}

/// Checks that a reboot mounts this source with these options. If a systemd unit mounts it, its options are the
/// operator's.
pub fn at_boot(path: &str, mounts: &[Mounted], source: &str, options: &[String]) -> Finding {
    let defined = mounts
        .iter()
        .filter(|mounted| mounted.target == path)
        .find_map(|mounted| Some((mounted, mounted.fstab.as_ref()?)));
    match defined {
        None => failed(format!(
            "no entry for {path}, so it is not mounted after a reboot"
        )),
        Some((mounted, _)) if mounted.source != source => {
            failed(format!("source is {}, should be {source}", mounted.source))
        }
        Some((
            Mounted {
                boot_file: Some(file),
                ..
            },
            _,
        )) => passed(format!("from {source}, by {file}")),
        Some((_, found)) if found.as_slice() != options => failed(format!(
            "options are {}, should be {}",
            found.join(","),
            options.join(",")
        )),
        Some(_) => passed(format!("from {source}")),
    }
}

/// Plans to unmount the shared directory on a node that leaves; see [`crate::Plugin::remove_node`]. The step `released`
/// first waits until no process has files open; [`is_released`] evaluates it. Does nothing if the node does not use it.
pub fn remove_node<C>(cluster: &Cluster<C>, node: &Node, plan: &mut Plan) {
    let Some(shared) = cluster
        .requirements
        .shared
        .as_ref()
        .filter(|shared| shared.nodes.contains(&node.name))
    else {
        return;
    };
    let path = shared.path.as_str();
    let released = plan.wait(
        "released",
        node,
        [probe::open_files(path).on(node)],
        &format!("no process has files open below {path}"),
        RELEASE_TIMEOUT_S,
    );
    plan.unmount("unmount", node, path).after([&released]);
}

/// Evaluates a goal whose only request is [`probe::open_files`]: met if no process has files open.
pub fn is_released<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    match case.get::<Vec<FileUser>>(0)?.as_slice() {
        [] => met(),
        users => unmet(in_use_by(users)),
    }
}

/// Describes the processes that have files open.
pub fn in_use_by(users: &[FileUser]) -> String {
    let one = |user: &FileUser| {
        let unit = user
            .unit
            .as_ref()
            .map(|unit| format!(" of {unit}"))
            .unwrap_or_default();
        format!(
            "{}{unit} (pid {}{})",
            user.command,
            user.pid,
            if user.writing { ", writing" } else { "" }
        )
    };
    let more = if users.len() > MAX_NAMED {
        format!(" and {} more", users.len() - MAX_NAMED)
    } else {
        String::new()
    };
    format!(
        "still in use by {}{more}",
        users
            .iter()
            .take(MAX_NAMED)
            .map(one)
            .collect::<Vec<_>>()
            .join(", ")
    )
}
