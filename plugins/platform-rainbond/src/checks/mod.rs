//! Checks and drills.

pub mod access;
pub mod drills;
pub mod gateways;
pub mod nodes;
pub mod passwords;
pub mod platform;
pub mod test_app;

use crate::config::layout::{self, Kubernetes};
use crate::config::{Config, paths, provisioner};
use crate::facts::running;
use arcus_sdk::prelude::*;

survey! {
    struct Answers(cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>) {
        nodes: PerNode<nodes::Facts> = survey::each(layout::all(cluster), nodes::Facts::ask(cluster)),
        gateways: Vec<gateways::Facts> =
            survey::all(layout::gateways(cluster).into_iter().map(gateways::Facts::ask)),
        access: access::Facts = access::Facts::ask(cluster, kubernetes),
        platform: platform::Facts = survey::one(kubernetes.leader, platform::Facts::ask(cluster, kubernetes)),
        admin_created: PerNode<Observed<Option<FileFact>>> =
            survey::each(cluster.named(kubernetes.names), probe::file(paths::ADMIN_CREATED)),
    }
}

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Problem> {
    let kubernetes = Kubernetes::of(cluster)?;
    let answers = cluster.survey(Answers::ask(cluster, kubernetes));
    let api = answers.platform.or_better(cluster, kubernetes);
    let pods = api.pods.known().map_or(&[][..], Vec::as_slice);
    let starts = running::starts(pods);
    for node in layout::all(cluster) {
        let facts = answers.nodes.of(node);
        facts.check(cluster, node, api.settings.as_ref(), starts, checks);
    }
    for (node, facts) in layout::gateways(cluster).into_iter().zip(&answers.gateways) {
        facts.check(cluster, node, pods, checks);
    }
    api.check(cluster, checks);
    answers
        .access
        .check(cluster, api.has_administrator(), checks);
    let creator = answers.admin_created.known().find(|(_, it)| it.is_some());
    api.check_console(cluster, creator.map(|(node, _)| node), checks);
    passwords::check(cluster, kubernetes, checks);
    deleted_claims(cluster, kubernetes, checks);
    Ok(())
}

/// Adds the check `deleted-claims`, unless the agent's plugin has it. It has its own round trip, because the mount can hang.
fn deleted_claims(cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>, checks: &mut Checks) {
    if !cluster.config.has_volumes() || provisioner::has_agent(cluster) {
        return;
    }
    let deleted = format!("{}/deleted-claims", cluster.config.shared_directory);
    let found = cluster.ask_one(kubernetes.leader, probe::directory(&deleted));
    (checks.of_cluster("deleted-claims")).evaluate(&found, |found| match found {
        Some(found) if found.entries > 0 => warned(format!(
            "{deleted} has the files of deleted claims (folders: {}); remove those that nobody needs",
            found.entries
        )),
        _ => passed("none"),
    });
}
