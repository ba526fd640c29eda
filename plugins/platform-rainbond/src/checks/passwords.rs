//! Checks that Rainbond has the database of the cluster file, and generated passwords.

use crate::config::layout::Kubernetes;
use crate::config::{Config, database, hub};
use crate::steps::{self, components};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;
use base64::prelude::{BASE64_STANDARD, Engine as _};

probes! {
    struct Facts(kubernetes: Kubernetes<'_>) {
        database: Observed<Output> = steps::database::differences(kubernetes),
        components: Observed<Output> = components::differences(kubernetes),
    }
}

pub fn check(cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>, checks: &mut Checks) {
    if cluster.config.existing {
        return;
    }
    let has_gaps = |it: &Facts| !it.database.is_known_and(OutputText::is_ok);
    let ask = |node| cluster.ask_node(node, Facts::ask(kubernetes));
    let mut facts = ask(kubernetes.leader);
    if has_gaps(&facts) {
        let others = cluster.named(kubernetes.names).into_iter();
        let mut answers = others
            .filter(|it| it.name != kubernetes.leader.name)
            .map(ask);
        facts = answers.find(|it| !has_gaps(it)).unwrap_or(facts);
    }
    for (id, answer, good) in [
        (
            "database",
            &facts.database,
            database::server(&cluster.config),
        ),
        ("minio-password", &facts.components, "generated".into()),
    ] {
        let check = checks.of_cluster(id);
        if answer
            .problem()
            .is_some_and(|it| it.code == "query.missing")
        {
            check.is(failed("Arcus has not generated its password yet"));
            continue;
        }
        check.evaluate(answer, |it| match steps::database::is_same(it) {
            Ok(()) => passed(good),
            Err(difference) => failed(difference),
        });
    }
}

/// Searches a node for the registry's password of earlier releases, which follows from the id of the cluster.
pub fn search_derived(cluster: &Cluster<Config>) -> Ask<Output> {
    let password = cluster.stable_uuid(hub::REGISTRY);
    let login = BASE64_STANDARD.encode(format!("{}:{password}", hub::USER));
    probe::query("derived", [password.as_str(), login.as_str()])
}

/// The result of [`search_derived`].
pub fn derived(files: &Output) -> Finding {
    match files.text().lines().next() {
        None => passed("it does not follow from `cluster.id`"),
        Some(path) => failed(format!(
            "the one in {path} follows from `cluster.id`, so it is no secret"
        )),
    }
}
