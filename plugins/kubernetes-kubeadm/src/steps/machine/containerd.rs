//! Configures and runs containerd.

use crate::config::names::CONTAINERD_UNIT;
use crate::config::version::Version;
use crate::config::{Config, containerd_config, paths};
use crate::facts::report;
use crate::facts::state::State;
use crate::facts::system::SystemFacts;
use arcus_kubernetes::registry;
use arcus_sdk::prelude::*;

/// Nodes that have joined restart containerd one at a time, so that a wrong setting stops only the first one.
const RESTARTS: &str = "containerd";

/// Adds the steps after those that install containerd, and returns the one that runs it.
pub fn plan(
    cluster: &Cluster<Config>,
    version: Version,
    state: &State<'_>,
    node: &Node,
    installed: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let (config, facts) = (&cluster.config, &state.machine(node).system);
    let folder = plan
        .directory("containerd-folder", node, paths::CONTAINERD_FOLDER, 0o755)
        .after(installed);
    let mut before = vec![folder.clone()];
    if facts.own_configuration().is_none() {
        // containerd does not start if a file that it imports is missing.
        let logins = config.has_logins().then(|| {
            let logins = file(paths::LOGINS).content(containerd_config::logins(config, version));
            plan.file("registry-logins", node, logins.mode(0o600))
                .after([&folder])
        });
        let first = logins.as_ref().unwrap_or(&folder);
        before.extend(configure(cluster, version, node, facts, first, plan));
        if logins.is_none() && facts.logins.is_known_and(Option::is_some) {
            plan.absent("old-logins", node, paths::LOGINS)
                .after(&before);
        }
        before.extend(logins);
    } else if config.has_logins() {
        plan.problem(reads_no_logins(node));
    }
    before.extend(mirrors(cluster, state, node, &folder, plan));
    let runs = plan
        .service("run-containerd", node, CONTAINERD_UNIT)
        .newer_than(files(config, facts))
        .after(&before);
    match facts.has_joined() {
        true => runs.rolling(RESTARTS),
        false => runs,
    }
}

/// Replaces the configuration that the node has.
fn configure(
    cluster: &Cluster<Config>,
    version: Version,
    node: &Node,
    facts: &SystemFacts,
    folder: &Planned,
    plan: &mut Plan,
) -> [Planned; 2] {
    let found = &facts.containerd_text().unwrap_or_default();
    let text = containerd_config::text(&cluster.config, version, found);
    let settings = file(paths::CONTAINERD).content(text).keep_original();
    let mut written = plan.file("configure-containerd", node, settings);
    let replaced = facts.replaced_configuration();
    if replaced.is_some() || containerd_config::has_settings_of_others(found) {
        let why = replaced.map(|it| format!(": {it}")).unwrap_or_default();
        written = written
            .of(format!("containerd@{}", node.name))
            .title(format!(
                "replace the settings of containerd, except the places of its data{why}"
            ))
            .disrupts(Disruption::Adopt);
    }
    let drop_ins = "/etc/systemd/system/containerd.service.d";
    let folder = (plan.directory("limits-folder", node, drop_ins, 0o755)).after([folder]);
    let limits = file(paths::CONTAINERD_LIMITS).content(containerd_config::drop_in(cluster));
    [plan.file("limits", node, limits), written].map(|step| step.after([&folder]))
}

/// Writes a file for each registry, and removes those that Arcus no longer needs.
pub fn mirrors(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    node: &Node,
    folder: &Planned,
    plan: &mut Plan,
) -> Vec<Planned> {
    let (config, report) = (&cluster.config, state.report(node));
    let has_bundle = cluster.preparation.bundle.is_some() || report.bundle.evidence().is_some();
    let registries =
        containerd_config::registries(config, &cluster.requirements.registries, has_bundle);
    let subject = |name: &str| format!("{name}@{}", node.name);
    for path in report.mirrors.all() {
        let name = path.rsplit('/').nth(1).unwrap_or_default();
        if !registries.contains_key(name) {
            let removed = plan.absent("old-mirror", node, path).of(subject(name));
            if registries.contains_key("_default") {
                remove_folder(node, name, plan)
                    .of(subject(name))
                    .after([&removed]);
            }
        }
    }
    let mut written = Vec::new();
    if registries.is_empty() {
        return written;
    }
    let of_others = state.machine(node).system.own_configuration();
    if of_others.is_some_and(|text| !text.contains(paths::MIRRORS)) {
        plan.problem(reads_no_mirrors(node));
    }
    let parent = (plan.directory("mirrors-folder", node, paths::MIRRORS, 0o755)).after([folder]);
    let place = (paths::CONTAINERD_FOLDER, folder);
    let authorities = registry::copy_authorities(&config.registries, node, place, plan);
    for (name, text) in registries {
        let path = format!("{}/{name}", paths::MIRRORS);
        let folder = plan.directory("mirror-folder", node, &path, 0o755);
        let folder = folder.of(subject(&name)).after([&parent]);
        let hosts = file(format!("{path}/hosts.toml")).content(text).mode(0o600);
        let hosts = plan.file("mirror", node, hosts).of(subject(&name));
        // Without this fact, the file could lose the mirror of a bundle.
        let hosts = hosts.known(&report::observed(
            &state.machine(node).report,
            report.bundle.first(),
        ));
        written.push(hosts.after(authorities.iter().chain([&folder])));
    }
    written
}

/// containerd ignores the mirror `_default` for a registry that has a folder, even an empty one.
fn remove_folder(node: &Node, registry: &str, plan: &mut Plan) -> Planned {
    let folder = format!("{}/{registry}", paths::MIRRORS);
    let report = [probe::query("node-report", []).on(node)];
    plan.command(
        "old-mirror-folder",
        node,
        ["rmdir", "--ignore-fail-on-non-empty", &folder],
    )
    .until(report, "containerd has no empty folder for it", 10)
    .title(format!("use the default mirror for {registry}"))
}

pub fn has_no_folder(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let registry = case.subject().split('@').next().unwrap_or_default();
    let folder = format!("{}/{registry}/", paths::MIRRORS);
    match case.query("node-report")?.text().contains(&folder) {
        true => unmet(format!("{folder} exists")),
        false => met(),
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

fn reads_no_logins(node: &Node) -> Problem {
    let message = format!(
        "Arcus cannot give the logins of `registries` to containerd on {}",
        node.name
    );
    problem("kubernetes.own-containerd", message).on(node).help(format!(
        "others have written {}: remove it, and Arcus writes its own; or use `private-registry` instead of `login`",
        paths::CONTAINERD
    ))
}

/// Files that containerd reads when it starts. The operator decides when it reads a configuration of others.
pub fn files(config: &Config, facts: &SystemFacts) -> Vec<&'static str> {
    let mut files = vec![paths::CONTAINERD, paths::CONTAINERD_LIMITS];
    files.extend(config.has_logins().then_some(paths::LOGINS));
    facts.own_configuration().map_or(files, |_| vec![])
}
