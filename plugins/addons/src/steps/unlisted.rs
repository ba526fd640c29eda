//! Releases of Arcus that the cluster file no longer has. Arcus never uninstalls one: its volumes would go, too.

use crate::config::{Config, Entry, FOLDER, HELM};
use crate::facts::history::MARK;
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::helm::Revision;
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

/// The namespace and name of each.
fn all<'a>(config: &Config, revisions: &'a [Revision]) -> BTreeSet<(&'a String, &'a String)> {
    let is_listed = |own: &Revision| {
        config
            .iter()
            .any(|it| it.name == own.name && it.namespace == own.namespace)
    };
    let is_past = |it: &Revision| ["superseded", "uninstalled"].contains(&it.status.as_str());
    let unlisted = revisions
        .iter()
        .filter(|it| !it.label(MARK).is_empty() && !is_past(it) && !is_listed(it));
    unlisted.map(|it| (&it.namespace, &it.name)).collect()
}

pub fn warn(config: &Config, addon: Addon<'_>, revisions: &[Revision], plan: &mut Plan) {
    let (node, kubeconfig) = (&addon.leader.name, &addon.offer.kubeconfig);
    for (namespace, name) in all(config, revisions) {
        let message = format!(
            "the add-on {namespace}/{name} still runs, but is not in the cluster file; to remove it with its claims, run on {node}: {HELM} --kubeconfig {kubeconfig} --namespace {namespace} uninstall {name}"
        );
        plan.warn(problem("addons.unlisted", message));
    }
}

/// The namespace and name that a new add-on probably had before: a release with its name, or with its chart.
pub fn predecessor<'a>(
    cluster: &Cluster<Config>,
    leader: &Node,
    entry: &Entry,
    revisions: &'a [Revision],
) -> Option<(&'a String, &'a String)> {
    // The file of a chart from the operator has the name of its add-on, so any such chart can be the same.
    let start = (entry.chart.as_ref()).map(|chart| match entry.is_published() {
        true => format!("chart-{chart}-"),
        false => "addon-".into(),
    });
    let had_chart = |name: &str, start: &String| {
        let folder = format!("{FOLDER}/releases/{name}");
        let files = cluster.ask_one(leader, probe::query("files", [folder.as_str()]));
        (files.known()).is_none_or(|it| it.text().lines().any(|it| it.starts_with(start)))
    };
    let mut unlisted = all(&cluster.config, revisions).into_iter();
    unlisted.find(|(_, name)| **name == entry.name || start.iter().any(|it| had_chart(name, it)))
}
