//! Configures and runs containerd.

use crate::config::names::CONTAINERD_UNIT;
use crate::config::version::Version;
use crate::config::{Config, containerd_config, paths};
use crate::facts::node_report::NodeReport;
use crate::facts::system::SystemFacts;
use arcus_sdk::prelude::*;

/// Nodes that have joined restart containerd one at a time, so that a wrong setting stops only the first one.
const RESTARTS: &str = "containerd";
const LIMITS: &str = "/etc/systemd/system/containerd.service.d/30-arcus-limits.conf";

/// Configures and runs containerd.
pub fn plan(
    cluster: &Cluster<Config>,
    version: Version,
    node: &Node,
    (facts, signs): (&SystemFacts, &NodeReport),
    installed: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let config = &cluster.config;
    let folder = plan
        .directory("containerd-folder", node, "/etc/containerd", 0o755)
        .after(installed);
    let mut before = vec![folder.clone()];
    let own = facts.own_configuration();
    if own.is_none() {
        let found = facts.containerd_text().unwrap_or_default();
        let text = containerd_config::text(config, version, &found);
        let settings = file(paths::CONTAINERD).content(text).keep_original();
        let mut written = plan.file("configure-containerd", node, settings);
        if containerd_config::has_settings_of_others(&found) {
            written = written
                .of(format!("containerd@{}", node.name))
                .title("replace the settings of containerd, except the places of its data")
                .disrupts(Disruption::Adopt);
        }
        let folder = plan
            .directory(
                "limits-folder",
                node,
                "/etc/systemd/system/containerd.service.d",
                0o755,
            )
            .after([&folder]);
        before.push(
            plan.file(
                "limits",
                node,
                file(LIMITS).content(containerd_config::drop_in(cluster)),
            )
            .after([&folder]),
        );
        before.push(written.after([&folder]));
    }
    let has_bundle = cluster.preparation.bundle.is_some() || signs.first("bundle").is_some();
    let registries =
        containerd_config::registries(config, &cluster.requirements.registries, has_bundle);
    for path in signs.all("mirror") {
        let name = path.rsplit('/').nth(1).unwrap_or_default();
        if !registries.contains_key(name) {
            plan.absent("old-mirror", node, path)
                .of(format!("{name}@{}", node.name));
        }
    }
    if !registries.is_empty() && own.is_some_and(|text| !text.contains(paths::MIRRORS)) {
        plan.problem(reads_no_mirrors(node));
    }
    if !registries.is_empty() {
        let parent = plan
            .directory("mirrors-folder", node, paths::MIRRORS, 0o755)
            .after([&folder]);
        for (name, text) in registries {
            let subject = format!("{name}@{}", node.name);
            let path = format!("{}/{name}", paths::MIRRORS);
            let folder = plan
                .directory("mirror-folder", node, &path, 0o755)
                .of(&subject)
                .after([&parent]);
            let hosts = file(format!("{path}/hosts.toml")).content(text).mode(0o600);
            before.push(
                plan.file("mirror", node, hosts)
                    .of(&subject)
                    .after([&folder]),
            );
        }
    }
    let runs = plan
        .service("run-containerd", node, CONTAINERD_UNIT)
        .newer_than(files(facts))
        .after(&before);
    match facts.has_joined() {
        true => runs.rolling(RESTARTS),
        false => runs,
    }
}

fn reads_no_mirrors(node: &Node) -> Problem {
    let (file, folder) = (paths::CONTAINERD, paths::MIRRORS);
    let message = format!(
        "containerd on {} does not read mirrors from {folder}",
        node.name
    );
    problem("kubernetes.own-containerd", message).on(node).help(format!(
        "others have written {file}: add `config_path = \"{folder}\"` to its section for registries, and restart containerd; or remove it, and Arcus writes its own"
    ))
}

/// Files that containerd reads when it starts. The operator decides when it reads a configuration of others.
pub fn files(facts: &SystemFacts) -> Vec<&'static str> {
    facts
        .own_configuration()
        .map_or(vec![paths::CONTAINERD, LIMITS], |_| vec![])
}
