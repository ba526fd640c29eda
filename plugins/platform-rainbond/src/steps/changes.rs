//! Changes of the cluster file that would cost a running Rainbond its data or its images.

use crate::config::layout::NAMESPACE;
use crate::config::provisioner::{CLASS, PROVISIONER};
use crate::config::{Config, database, hub};
use crate::facts::leader::Observations;
use crate::facts::{Existing, Facts, charts};
use arcus_sdk::prelude::*;

/// Components whose images have Rainbond's version.
const VERSIONED: [&str; 5] = ["rbd-api", "rbd-app-ui", "rbd-chaos", "rbd-mq", "rbd-worker"];

fn fixed(pointer: &str, message: String, help: impl Into<String>) -> Problem {
    problem("rainbond.fixed", message).at(pointer).help(help)
}

/// Refuses another place for Rainbond's volumes, once they exist. On an empty one, it would delete all applications.
pub fn keep_volumes(cluster: &Cluster<Config>, facts: &Facts, plan: &mut Plan) {
    let (config, observed) = (&cluster.config, &facts.leader);
    let Known(Some(operator)) = &observed.operator else {
        return;
    };
    let old = operator.class.as_str();
    if old.is_empty() || observed.lacks_volumes_of(old) {
        return;
    }
    let new = config.storage_class.as_deref().unwrap_or(CLASS);
    let is_ours = matches!(&observed.class, Known(Some(it)) if it.provisioner == PROVISIONER);
    if old != new {
        let message = format!(
            "Rainbond's volumes have the storage class {old}, which cannot change to {new}"
        );
        let help = match old == CLASS {
            true => "restore the earlier value of `storage-class`, or remove it if there was none"
                .into(),
            false => format!("write `storage-class: {old}`"),
        };
        plan.problem(fixed("/storage-class", message, help));
    } else if new == CLASS && is_ours && !config.has_volumes() {
        let message = format!(
            "Arcus provides the storage class {CLASS}; with `storage-class`, it would no longer mount Rainbond's volumes"
        );
        plan.problem(fixed("/storage-class", message, "remove `storage-class`"));
    }
    // One wrong link is damage, which `apply` corrects.
    let links = facts
        .links
        .iter()
        .filter_map(|(_, it)| it.as_ref()?.known());
    let links = Vec::from_iter(links.map(OutputText::text));
    let used = Vec::from_iter(
        links
            .iter()
            .filter_map(|it| it.trim().strip_suffix("/rainbond")),
    );
    let new = config.shared_directory.as_str();
    if let Some(old) = used.first().filter(|_| !used.contains(&new)) {
        let message = format!("Rainbond's volumes are in {old}, which cannot change to {new}");
        let help = format!("write `shared-directory: {old}`");
        plan.problem(fixed("/shared-directory", message, help));
    }
}

/// Refuses a chart that is older than a running program. An upgrade in the console changes only the components' images.
pub fn refuse_downgrade(observed: &Observations, chart: Option<[u32; 3]>, plan: &mut Plan) {
    let Some((listed, chart)) = observed.components.known().zip(chart) else {
        return;
    };
    let version = |name: &&str| {
        let tag = listed
            .get(name)?
            .image
            .split('@')
            .next()?
            .rsplit_once(':')?
            .1;
        charts::numbers(tag.trim_start_matches('v').split('-').next()?)
    };
    if let Some(running) = VERSIONED
        .iter()
        .filter_map(version)
        .max()
        .filter(|it| *it > chart)
    {
        let [running, chart] = [running, chart].map(|[a, b, c]| format!("{a}.{b}.{c}"));
        let message = format!(
            "Rainbond {running} runs, as after an upgrade in its console; the chart {chart} would start older programs on its database"
        );
        let help = format!(
            "write `version: {running}` below `rainbond:`; without internet access, add `--artifact rainbond-chart=PATH`"
        );
        plan.problem(
            problem("rainbond.downgrade", message)
                .at("/version")
                .help(help),
        );
    }
}

/// The registry that Rainbond would leave. It has only one login, so applications can no longer pull their images there.
pub fn left_registry<'a>(
    cluster: &Cluster<Config>,
    observed: &'a Observations,
    plan: &mut Plan,
) -> Option<&'a str> {
    let old = observed.settings.known()?.as_ref()?.registry.as_str();
    let registry = cluster.config.registry.as_ref();
    let new = registry.map_or(hub::REGISTRY, |it| &it.host);
    if old.is_empty() || old == new {
        return None;
    }
    let message = format!(
        "the images of Rainbond's applications stay in {old}, and their pods lose its login: they run on, but may not start again until you build them for {new}"
    );
    let help = "build each component again directly after the apply, or restore the earlier value of `registry`";
    plan.warn(problem("rainbond.registry.data-loss", message).help(help));
    Some(old)
}

/// With `existing: true`, the settings only describe Rainbond. Refuses those that would have to change it.
pub fn keep_existing(cluster: &Cluster<Config>, facts: &Existing, plan: &mut Plan) {
    let is_ours = matches!(&facts.operator, Known(Some(it)) if !it.installed.is_empty());
    if is_ours && facts.helm_run.is_known_and(Option::is_some) {
        let message = "Arcus has installed this Rainbond; with `existing: true`, nodes would lose its volumes and the login of its registry";
        plan.problem(fixed(
            "/existing",
            message.into(),
            "remove `existing: true`",
        ));
    }
    let Known(Some(settings)) = &facts.settings else {
        return;
    };
    let config = &cluster.config;
    let database = config.database.as_ref().map(|_| database::server(config));
    let registry = config.registry.as_ref().map(|it| it.host.clone());
    for (key, named, used) in [
        ("database", database, settings.database()),
        ("registry", registry, settings.registry.clone()),
    ] {
        if let Some(named) = named.filter(|it| *it != used) {
            let message = format!(
                "Rainbond's {key} is {used}; with `existing: true`, Arcus does not change it to {named}"
            );
            let help = format!(
                "describe the {key} that `kubectl -n {NAMESPACE} get rainbondcluster -o yaml` shows, or remove `{key}`"
            );
            plan.problem(fixed(&format!("/{key}"), message, help));
        }
    }
}
