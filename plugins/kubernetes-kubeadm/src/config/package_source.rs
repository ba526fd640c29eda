//! The public package repository of Kubernetes: its addresses, and what a node's package manager finds there.

use crate::config::version::{KNOWN, Version};
use crate::config::{Config, Region};
use arcus_kubernetes::{api, registry};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// One key signs all repositories. When its validity is extended, only the folders of maintained versions get the new
/// copy. This is the oldest one that was maintained when the key last expired.
const RENEWED: u32 = 35;

/// The signed repository of this minor version, with a final slash.
pub fn url(config: &Config, minor: u32, is_rpm: bool) -> String {
    let base = match config.region {
        Some(Region::China) => "https://mirrors.aliyun.com/kubernetes-new/core/stable",
        None => "https://pkgs.k8s.io/core:/stable:",
    };
    let kind = if is_rpm { "rpm" } else { "deb" };
    format!("{base}/v1.{minor}/{kind}/")
}

/// The places of its key, in the order in which they are tried.
pub fn keys(config: &Config, minor: u32, is_rpm: bool) -> Vec<String> {
    let name = match is_rpm {
        true => "repodata/repomd.xml.key",
        false => "Release.key",
    };
    let in_folder = |it| url(config, it, is_rpm) + name;
    with_key(minor).map(in_folder).collect()
}

fn with_key(minor: u32) -> impl Iterator<Item = u32> {
    (minor.max(RENEWED)..=KNOWN.1).chain((minor < RENEWED).then_some(minor))
}

pub fn is_red_hat(os: &Observed<Os>) -> bool {
    os.known().and_then(Family::of) == Some(Family::RedHat)
}

/// Lets the package manager read the repository, in a temporary folder.
pub fn ask(cluster: &Cluster<Config>, version: Version, os: &Observed<Os>) -> Ask<Output> {
    let (config, is_rpm) = (&cluster.config, is_red_hat(os));
    let url = url(config, version.minor, is_rpm);
    let [way, proxy] = registry::way(&url, cluster.preparation.proxy.as_ref());
    let keys = Vec::from_iter(with_key(version.minor).map(|it| format!("v1.{it}"))).join("-");
    probe::query("published", [way.as_str(), &proxy, &url, &keys])
}

/// Reads the queries `offered` and `published`.
pub fn versions(output: &Output, minor: u32) -> impl Iterator<Item = Version> {
    let text = output.text();
    let without_epoch = text.lines().filter_map(|it| it.rsplit(':').next());
    let all = Vec::from_iter(without_epoch.filter_map(Version::parse));
    all.into_iter().filter(move |it| it.minor == minor)
}

/// Adds the preflight check `packages`: the node's repositories have the version, or the public one has it.
pub fn inspect(cluster: &Cluster<Config>, version: Version, nodes: &[&Node], checks: &mut Checks) {
    let config = &cluster.config;
    let offered = probe::query("offered", ["kubeadm", config.version.as_str()]);
    let seen = cluster.ask_each(nodes.iter().copied(), (probe::os(), offered));
    let lacking = nodes
        .iter()
        .filter(|node| !seen.of(node).1.is_known_and(OutputText::is_ok));
    let mut batch = cluster.batch();
    let found = batch.each_of(lacking.map(|it| (*it, ask(cluster, version, &seen.of(it).0))));
    let found = batch.send().take(found);
    for node in nodes {
        let (os, own) = seen.of(node);
        let url = url(config, version.minor, is_red_hat(os));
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
        true if versions(found, minor).any(|it| config.accepts(it)) => {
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
