//! Preflight checks of the packages of Kubernetes and containerd.

use crate::config::version::Version;
use crate::config::{Config, containerd_config, package_source};
use crate::facts::releases;
use crate::facts::system::SystemFacts;
use arcus_kubernetes::{api, registry};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

probes! {
    /// What the preflight reads from each node.
    pub struct Facts(cluster: &Cluster<Config>) {
        pub system: SystemFacts = SystemFacts::ask(),
        pub report: Observed<Output> = probe::query("node-report", []),
        apparmor: Observed<Option<FileFact>> = probe::content("/sys/module/apparmor/parameters/enabled", 8),
        offered_containerd: Observed<Output> = probe::query("offered", ["containerd", "any"]),
        offered_kubeadm: Observed<Output> = probe::query("offered", ["kubeadm", cluster.config.version.as_str()]),
    }
}

/// Adds the preflight check `packages`: the node's repositories have the version, or the public one has it.
pub fn check_kubernetes(
    cluster: &Cluster<Config>,
    version: Version,
    nodes: &[&Node],
    seen: &PerNode<Facts>,
    checks: &mut Checks,
) {
    let config = &cluster.config;
    let lacks_it = |it: &&Node| !seen.of(it).offered_kubeadm.is_known_and(OutputText::is_ok);
    let ask = |it| releases::ask_published(cluster, version, &seen.of(it).system.os);
    let found = cluster.survey(survey::each_of(nodes.iter().copied().filter(lacks_it), ask));
    for node in nodes {
        let (os, own) = (&seen.of(node).system.os, &seen.of(node).offered_kubeadm);
        let url = package_source::url(config, version.minor, package_source::is_red_hat(os));
        checks
            .on(node, "packages")
            .evaluate(own, |own| match found.get(&node.name) {
                None => passed("in the repositories of the node"),
                Some(Known(output)) => public(config, &url, version.minor, output, own),
                Some(Unknown(problem)) => unknown(problem.message.as_str()),
            });
    }
}

/// `own`: the query `offered`, which names repositories of the operator that look like those of Kubernetes.
fn public(config: &Config, url: &str, minor: u32, found: &Output, own: &Output) -> Finding {
    let why = match found.is_ok() {
        true if releases::versions(found, minor).any(|it| config.accepts(it)) => {
            return passed(format!("from {}", registry::authority(url)));
        }
        true => format!("{url} has no version {}", config.version),
        false => format!("{url}: {}", api::reason(found)),
    };
    match own.text().lines().next() {
        Some(file) => warned(format!(
            "{why}; the apply fails unless the repository in {file} has it"
        )),
        None => failed(why),
    }
}

/// Adds the preflight check `containerd-version`, on nodes where the version is known.
pub fn check_containerd(version: Version, node: &Node, facts: &Facts, checks: &mut Checks) {
    let least = (1, if version.minor < 26 { 3 } else { 6 }, 0);
    let (system, offered) = (&facts.system, &facts.offered_containerd);
    let installed = [&system.docker_package, &system.containerd_package]
        .into_iter()
        .find_map(|it| it.known()?.clone());
    let takes_it = system.os.is_known_and(containerd_config::is_in_system)
        && system.containerd_unit.is_known_and(Option::is_none);
    let offered = offered.known().filter(|it| takes_it && it.is_ok());
    let text = installed.or(offered.map(OutputText::text));
    let Some(found) = text.and_then(|it| it.lines().filter_map(numbers).max()) else {
        return;
    };
    let name = format!("containerd {}.{}", found.0, found.1);
    let is_on = |it: &Option<FileFact>| it.as_ref().is_some_and(|it| it.content.starts_with(b"Y"));
    let is_new = |os: &Os| numbers(&os.kernel) >= Some((6, 17, 0));
    if facts.apparmor.is_known_and(is_on) && system.os.is_known_and(is_new) && denies_sockets(found)
    {
        checks.on(node, "containerd-apparmor").warned(format!(
            "on this kernel, the profile of {name}.{} denies Unix sockets to pods, unless your distribution has corrected it",
            found.2
        ));
    }
    checks
        .on(node, "containerd-version")
        .is(match found >= least {
            true if version.minor >= 36 && found < (2, 2, 0) => warned(format!(
                "{name}; for this Kubernetes, its makers recommend 2.2 or later"
            )),
            true => passed(name),
            false => failed(format!("{name}, but this Kubernetes needs 1.{}", least.1)),
        });
}

/// The first three numbers of the version of a package or a kernel.
fn numbers(text: &str) -> Option<(u32, u32, u32)> {
    let parts = text.rsplit(':').next()?.split(['.', '-', '+', '~']);
    let mut parts = parts.map(|it| it.parse().ok());
    let (major, minor) = (parts.next()??, parts.next()??);
    Some((major, minor, parts.next().flatten().unwrap_or(0)))
}

/// See <https://github.com/containerd/containerd/issues/12726>.
fn denies_sockets(containerd: (u32, u32, u32)) -> bool {
    match containerd {
        (1, 7, patch) => patch < 31,
        (2, 1, patch) => patch < 7,
        other => other < (2, 2, 2),
    }
}
