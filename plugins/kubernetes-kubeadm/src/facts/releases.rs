//! Finds the patch release for a `version` such as 1.35: the newest at the first apply, and from then on the cluster's.

use crate::config::version::Version;
use crate::config::{Config, layout, package_source};
use crate::facts::state::State;
use arcus_kubernetes::{api, registry};
use arcus_sdk::prelude::*;

pub fn version(cluster: &Cluster<Config>, state: &State<'_>) -> Result<Version, Problem> {
    let least = Version::supported(&cluster.config.version)?;
    if let Some(exact) = cluster.config.exact_version() {
        return Ok(exact);
    }
    let bundle = cluster.preparation.bundle.as_ref();
    let bundled = bundle.and_then(|it| it.versions.iter().find(|it| it.0 == "kubeadm"));
    let bundled = bundled.and_then(|it| Version::parse(&it.1));
    match (present(cluster, state, least.minor), bundled) {
        (Some(own), Some(bundled)) if own != bundled => Err(other_bundle(own, bundled)),
        (Some(found), _) | (None, Some(found)) => Ok(found),
        // The upgrade refuses these.
        _ if state.installed.is_known_and(|it| {
            !(it.version.minor..=it.version.minor + 1).contains(&least.minor)
        }) =>
        {
            Ok(least)
        }
        _ => newest(cluster, state, least),
    }
}

/// The release that the cluster has. While its API does not answer, that of a kubelet, or of the backup that is restored.
fn present(cluster: &Cluster<Config>, state: &State<'_>, minor: u32) -> Option<Version> {
    let fits = |it: &Version| it.minor == minor;
    if let Known(installed) = &state.installed {
        return Some(installed.version).filter(fits);
    }
    let of_node = |node: &Node| {
        let facts = &state.machine(node).system;
        let kubelet = facts.kubelet_version().filter(|_| facts.has_joined());
        let saved = state.report(node).saved.evidence().and_then(Version::parse);
        saved.or(kubelet).filter(fits)
    };
    layout::all(cluster).into_iter().filter_map(of_node).min()
}

/// The node's own repositories win, as in the installation.
fn newest(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    least: Version,
) -> Result<Version, Problem> {
    let own = probe::query("offered", ["kubeadm", cluster.config.version.as_str()]);
    let (node, os) = (state.leader, &state.machine(state.leader).system.os);
    let own = cluster.ask_one(node, own);
    if let Some(found) = versions(own.as_ref().or_problem()?, least.minor).max() {
        return Ok(found);
    }
    let public = cluster.ask_one(node, ask_published(cluster, least, os));
    let public = public.as_ref().or_problem()?;
    versions(public, least.minor).max().ok_or_else(|| {
        let message = format!(
            "{} finds no release of Kubernetes 1.{}: {}",
            node.name,
            least.minor,
            api::reason(public)
        );
        problem("kubernetes.no-release", message).at("/version").help(format!(
            "write `region: china` or `machines: {{ proxy: URL }}`; for your own repository, write the whole version, such as 1.{}.1",
            least.minor
        ))
    })
}

fn other_bundle(own: Version, bundled: Version) -> Problem {
    let message = format!("the cluster runs Kubernetes {own}, but the bundle has {bundled}");
    problem("kubernetes.other-bundle", message)
        .at("/version")
        .help(format!(
            "write `version: {own}`, or a newer one to upgrade, and create the bundle again"
        ))
}

/// Lets the package manager read the repository, in a temporary folder.
pub fn ask_published(
    cluster: &Cluster<Config>,
    version: Version,
    os: &Observed<Os>,
) -> Ask<Output> {
    let (config, is_rpm) = (&cluster.config, package_source::is_red_hat(os));
    let url = package_source::url(config, version.minor, is_rpm);
    let [way, proxy] = registry::way(&url, cluster.preparation.proxy.as_ref());
    let keys = Vec::from_iter(package_source::with_key(version.minor).map(|it| format!("v1.{it}")))
        .join("-");
    probe::query("published", [way.as_str(), &proxy, &url, &keys])
}

/// Reads the queries `offered` and `published`.
pub fn versions(output: &Output, minor: u32) -> impl Iterator<Item = Version> {
    let text = output.text();
    let without_epoch = text.lines().filter_map(|it| it.rsplit(':').next());
    let all = Vec::from_iter(without_epoch.filter_map(Version::parse));
    all.into_iter().filter(move |it| it.minor == minor)
}
