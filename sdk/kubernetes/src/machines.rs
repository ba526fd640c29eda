//! Checks of machines that run pods: the disk for containers, and the registries that containerd knows.

use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// Folders of containers and their images.
const CONTAINERS: [&str; 3] = [
    "/var/lib/containerd",
    "/var/lib/kubelet",
    "/var/lib/rancher",
];
/// Used space in percent. From 85 on, Kubernetes deletes images, and then stops pods.
const FULL: u64 = 80;
/// Seconds in which the agent restarts a pod with a dead mount.
const RESTORE_S: u32 = 30;

/// Adds the check `disk` for each node, and `registries` if a platform brings some. The manifest needs their titles,
/// and the query `registries`; also `pod-volumes` and `dead-mounts`. `remedy`: how containerd gets to know a registry.
pub fn verify<C>(cluster: &Cluster<C>, nodes: &[&Node], remedy: &str, checks: &mut Checks) {
    let registries = cluster.requirements.registries.iter();
    // Without the port.
    let hosts: Vec<&str> = registries
        .filter_map(|registry| registry.name.split(':').next())
        .collect();
    let named = hosts.iter().map(|host| probe::query("registries", [*host]));
    let asks = (probe::mounts(), named.collect::<Vec<_>>());
    let dead = cluster
        .requirements
        .shared
        .iter()
        .map(|_| probe::query("dead-mounts", []));
    let seen = cluster.ask_each(nodes.iter().copied(), (asks, dead.collect::<Vec<_>>()));
    for node in nodes {
        let ((mounts, files), dead) = seen.of(node);
        for dead in dead {
            checks.on(node, "pod-volumes").evaluate(dead, pod_volumes);
        }
        checks
            .on(node, "disk")
            .evaluate(mounts, |mounts| disk(mounts));
        if hosts.is_empty() {
            continue;
        }
        let check = checks.on(node, "registries");
        match files.iter().find_map(Observed::problem) {
            Some(problem) => check.unanswered(problem),
            None => check.is(registries_of(&hosts, files, remedy)),
        }
    }
}

/// A pod keeps its mount when the node mounts the shared directory again.
fn pod_volumes(dead: &Output) -> Finding {
    let pods = dead.text();
    match Vec::from_iter(pods.lines()).join(", ") {
        pods if pods.is_empty() => passed("no pod has a dead mount"),
        pods => pending(
            RESTORE_S,
            format!("{pods}: still has the mount of a client that has ended"),
        ),
    }
}

/// Whether files of containerd name all of these hosts. `files`: those with each host.
fn registries_of(hosts: &[&str], files: &[Observed<Output>], remedy: &str) -> Finding {
    let is_missing = |files: &Observed<Output>| files.is_known_and(|files| files.stdout.is_empty());
    let missing: Vec<&str> = hosts
        .iter()
        .zip(files)
        .filter_map(|(host, files)| is_missing(files).then_some(*host))
        .collect();
    match missing.is_empty() {
        true => passed(hosts.join(", ")),
        false => failed(format!(
            "containerd has no settings for {}, so it cannot download images from there; {remedy}",
            missing.join(" and ")
        )),
    }
}

/// The fullest file system with containers.
fn disk(mounts: &[Mounted]) -> Finding {
    let of = |path: &str| {
        let above = |mount: &&Mounted| {
            let target = mount.target.trim_end_matches('/');
            let rest = path.strip_prefix(target);
            mount.live
                && mount.size_bytes > 0
                && rest.is_some_and(|rest| rest.starts_with('/') || rest.is_empty())
        };
        mounts
            .iter()
            .filter(above)
            .max_by_key(|mount| mount.target.len())
    };
    let used = |mount: &Mounted| 100 - mount.free_bytes * 100 / mount.size_bytes;
    let fullest = CONTAINERS
        .iter()
        .filter_map(|path| of(path))
        .max_by_key(|mount| used(mount));
    match fullest {
        None => unknown("no file system has a size"),
        Some(mount) if used(mount) > FULL => warned(format!(
            "{} is {} % full; from 85 % on, Kubernetes deletes images, and then stops pods: free space, or enlarge it",
            mount.target,
            used(mount)
        )),
        Some(mount) => passed(format!("{} is {} % full", mount.target, used(mount))),
    }
}
