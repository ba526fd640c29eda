//! The plan: copy the files to one control plane, compare them with the releases, and run Helm.

mod change;
mod copies;
pub mod edits;
mod files;
pub mod install;
mod secrets;
mod unlisted;

use crate::config::{Config, FOLDER, HELM, PROGRAM};
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::helm::{self, Revision};
use arcus_sdk::prelude::*;

probes! {
    struct Facts(config: &Config) {
        revisions: Observed<Vec<Revision>> = helm::revisions(),
        helm: Observed<Option<FileFact>> = probe::file(HELM),
        charts: Vec<Observed<Option<FileFact>>> = Vec::from_iter(config.iter().map(|it| probe::file(it.path(&it.file())))),
    }
}

pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Problem> {
    let addon = Addon::with_file(cluster, PROGRAM)?;
    let leader = addon.leader;
    let facts = cluster.ask_node(leader, Facts::ask(&cluster.config));
    let revisions = facts.revisions.known().map(Vec::as_slice);
    unlisted::warn(&cluster.config, addon, revisions.unwrap_or_default(), plan);
    if cluster.config.is_empty() {
        return Ok(());
    }
    warn_of_shared_downloads(&cluster.config, plan);
    let top = plan.directory("folder", leader, FOLDER, 0o700);
    let secrets = secrets::plan(cluster, addon, &top, plan)?;
    let mut programs = helm::install(cluster, leader, (HELM, &facts.helm), &top, plan);
    programs.push(plan.file("program", leader, files::script()).after([&top]));
    let copied = files::plan(&cluster.config, leader, &facts.charts, &secrets, &top, plan);
    install::plan(cluster, addon, revisions, &copied, programs, plan);
    Ok(())
}

/// The name of a download lacks its repository, so the last add-on with this chart and version decides.
fn warn_of_shared_downloads(config: &Config, plan: &mut Plan) {
    for entry in config {
        let last = config.iter().rfind(|it| it.artifact() == entry.artifact());
        if let Some(last) = last.filter(|it| it.repository != entry.repository) {
            let message = format!(
                "the add-on {} gets its chart from the repository of {}, because name and version are the same; if the charts differ, run `helm pull`, and write the file as `chart`",
                entry.name, last.name
            );
            plan.warn(problem("addons.same-chart", message));
        }
    }
}
