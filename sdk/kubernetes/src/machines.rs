//! Checks of machines that run pods: the disk for containers, and the registries that containerd knows.

use arcus_sdk::Finding;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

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
/// the query `registries`, and `queries/applications.toml`. `remedy`: how containerd gets to know a registry.
pub fn verify<C>(cluster: &Cluster<C>, nodes: &[&Node], remedy: &str, checks: &mut Checks) {
    let seen = cluster.ask_each(nodes.iter().copied(), Facts::of(cluster));
    for node in nodes {
        seen.of(node).check(checks, node, remedy);
    }
}

probes! {
    /// One machine. As a field of [`probes!`], it saves the round trip of [`verify`].
    pub struct Facts(registries: &[Registry], shares: bool) {
        mounts: Observed<Vec<Mounted>> = probe::mounts(),
        /// By the host of a registry, the files of containerd that name it.
        registries: BTreeMap<String, Observed<Output>> = BTreeMap::from_iter(
            (registries.iter().filter_map(|it| it.name.split(':').next()))
                .map(|host| (host.to_owned(), probe::query("registries", [host])))
        ),
        dead_mounts: Option<Observed<Output>> = shares.then(|| probe::query("dead-mounts", [])),
    }
}

impl Facts {
    /// The probes that this cluster needs.
    pub fn of<C>(cluster: &Cluster<C>) -> Asks<Self> {
        let needed = &cluster.requirements;
        Self::ask(&needed.registries, needed.shared.is_some())
    }

    /// Adds the checks of [`verify`] for one node.
    pub fn check(&self, checks: &mut Checks, node: &Node, remedy: &str) {
        if let Some(dead) = &self.dead_mounts {
            checks.on(node, "pod-volumes").evaluate(dead, pod_volumes);
        }
        (checks.on(node, "disk")).evaluate(&self.mounts, |it| disk(it));
        if self.registries.is_empty() {
            return;
        }
        let check = checks.on(node, "registries");
        match self.registries.values().find_map(Observed::problem) {
            Some(problem) => check.unanswered(problem),
            None => check.is(registries_of(&self.registries, remedy)),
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

/// Whether files of containerd name all of these hosts.
fn registries_of(files: &BTreeMap<String, Observed<Output>>, remedy: &str) -> Finding {
    let hosts = Vec::from_iter(files.keys().map(String::as_str));
    let mut missing = hosts.clone();
    missing.retain(|host| files[*host].is_known_and(|it| it.stdout.is_empty()));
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
        Some(mount) if used(mount) == 100 => failed(format!("{} is full", mount.target)),
        Some(mount) if used(mount) > FULL => warned(format!(
            "{} is {} % full; from 85 % on, Kubernetes deletes images, and then stops pods: free space, or enlarge it",
            mount.target,
            used(mount)
        )),
        Some(mount) => passed(format!("{} is {} % full", mount.target, used(mount))),
    }
}
