//! Gives a running cluster the settings that kubeadm reads only once; see [`KEYS`].

use crate::config::{Config, ENCRYPTION, arguments, layout, paths};
use crate::facts::applied;
use crate::facts::parts::PARTS;
use crate::facts::state::State;
use crate::steps::components::{risks, settings_input};
use crate::steps::keys::serving;
use crate::steps::shared::{self, Prepared, membership, obstacles, reconfigure};
use arcus_sdk::prelude::*;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The keys of a note, each with what its change restarts.
const KEYS: [(&str, &str); 9] = [
    ("names", "nothing"),
    ("api-server", "the API server"),
    (
        "hardening",
        "the API server, the controller manager and the scheduler",
    ),
    ("controller-manager", "the controller manager"),
    ("scheduler", "the scheduler"),
    ("etcd", "etcd"),
    ("kubelet", "the kubelet, but no pod"),
    ("kube-proxy", "kube-proxy"),
    ("skip-phases", "nothing"),
];
/// Fields of the kubelet whose value comes from kubeadm. The kubelet's own default would break the node.
const OF_KUBEADM: [&str; 8] = [
    "authentication",
    "authorization",
    "cgroupDriver",
    "clusterDNS",
    "clusterDomain",
    "containerRuntimeEndpoint",
    "rotateCertificates",
    "staticPodPath",
];

/// The keys that all nodes get before the others, when the API begins or ends to check the certificates of kubelets.
/// In the other order, `kubectl logs` would fail in between.
fn first_keys(config: &Config) -> &'static [&'static str] {
    match config.has_serving_certificates() {
        true => &["kubelet"],
        false => &["names", "api-server", "hardening"],
    }
}

/// The change of one node's note in one job.
struct Change<'a> {
    task: &'static str,
    node: &'a Node,
    old: Value,
    new: Value,
}

/// The changes of the nodes that have joined, in their order.
fn changes<'a>(cluster: &'a Cluster<Config>, state: &State<'_>) -> Vec<Change<'a>> {
    let config = &cluster.config;
    let mut all = Vec::new();
    for node in layout::all(cluster) {
        if let (true, Known(old)) = (
            applied::differ(config, state, node),
            applied::had(state, node),
        ) {
            let (task, new) = ("settings", applied::wanted(config, node));
            all.push(Change {
                task,
                node,
                old,
                new,
            });
        }
    }
    let checks = |note: &Value| !note["api-server"][arguments::KUBELET_AUTHORITY].is_null();
    if all.iter().all(|it| checks(&it.old) == checks(&it.new)) {
        return all;
    }
    let mut first = Vec::new();
    for change in &mut all {
        let new = settings_input::partly(&change.old, &change.new, first_keys(config));
        let old = std::mem::replace(&mut change.old, new.clone());
        let (task, node) = ("presettings", change.node);
        first.push(Change {
            task,
            node,
            old,
            new,
        });
    }
    first.extend(all);
    first.retain(|it| it.old != it.new);
    first
}

/// Adds the steps after `before`, and returns those that new nodes and upgrades must wait for.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    prepared: &mut Prepared,
    before: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    // A new node gets the settings from the cluster when it joins.
    for node in layout::all(cluster) {
        let (new, old) = (
            applied::wanted(&cluster.config, node),
            applied::had(state, node),
        );
        if !state.has_joined(node) && (new != json!({}) || old.is_known_and(|old| *old != new)) {
            let own = prepared.entry(node.name.clone()).or_default();
            let note = file(paths::SETTINGS).content(format!("{new}\n"));
            let noted = plan.file("note-settings", node, note.mode(0o600));
            own.push(noted.after(&*own));
        }
    }
    let mut done = Vec::<Planned>::new();
    let Known(installed) = &state.installed else {
        return done;
    };
    // A new address of the API rewrites the same settings first.
    let mut warnings = Vec::new();
    let settled = shared::known_after(before, "the API has its new address");
    for Change {
        task,
        node,
        old,
        new,
    } in changes(cluster, state)
    {
        let input = refusal(cluster, state, node, &old, &new).map_or_else(
            || settings_input::input(cluster, state, installed, node, &old, &new),
            Err,
        );
        let input = match input {
            Ok(input) => input,
            Err(problem) => {
                plan.problem(problem);
                break;
            }
        };
        let own = &prepared[&node.name];
        let each = |step: Planned| {
            step.rolling(task)
                .known(&settled)
                .after(own.iter().chain(before).chain(done.last()))
        };
        let (job, written) = reconfigure::job(task, node, &input, prepared, each, plan);
        let mut requests = vec![probe::content(paths::SETTINGS, 65_536).on(node)];
        if layout::is_control_plane(node) {
            requests.extend(membership::member_probes(node, node));
        }
        let expect = format!("{} works with the new settings", node.name);
        let keys = KEYS.into_iter().filter(|it| old[it.0] != new[it.0]);
        let names = Vec::from_iter(keys.clone().map(|it| it.0));
        let mut changed = each(job.until(requests, expect, 120))
            .title(format!("change {}", names.join(", ")))
            .timeout_s(900)
            .after(&written);
        let (disrupts, mut own): (Vec<_>, Vec<_>) = risks::of(&old, &new).into_iter().unzip();
        own.extend(keys.map(|(key, restarts)| {
            let values = differences(key, &old[key], &new[key]).join("; ");
            problem(
                "kubernetes.changes",
                format!("{values}. This restarts {restarts}"),
            )
        }));
        for risk in [Disruption::Data, Disruption::Outage] {
            if disrupts.contains(&risk) {
                changed = changed.disrupts(risk);
            }
        }
        warnings.retain(|it| !own.contains(it));
        warnings.extend(own);
        if names.contains(&"kubelet") && state.is_initialised() {
            changed = serving::after(cluster, state, node, changed, prepared, plan);
        }
        done.push(changed);
    }
    warnings.into_iter().for_each(|it| plan.warn(it));
    done
}

/// Each entry that changes, with its old and its new value.
fn differences(path: &str, old: &Value, new: &Value) -> Vec<String> {
    let maps = [old, new].into_iter().filter_map(Value::as_object);
    let mut keys = BTreeSet::from_iter(maps.flat_map(|it| it.keys()));
    if keys.is_empty() {
        return vec![format!(
            "`{path}` changes from {} to {}",
            risks::shown(old),
            risks::shown(new)
        )];
    }
    keys.retain(|key| old[key] != new[key]);
    let below = |key: &String| differences(&format!("{path}.{key}"), &old[key], &new[key]);
    keys.into_iter().flat_map(below).collect()
}

/// Evaluates `settings`.
pub fn are_changed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let new = applied::wanted(&cluster.config, case.node()?);
    serves_with(case, |had| *had == new)
}

/// Evaluates `presettings`.
pub fn are_prepared(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let new = applied::wanted(&cluster.config, case.node()?);
    serves_with(case, |had| {
        *had == settings_input::partly(had, &new, first_keys(&cluster.config))
    })
}

fn serves_with(case: &Case<'_>, is_wanted: impl Fn(&Value) -> bool) -> GoalResult {
    if !is_wanted(&applied::note(case.file(paths::SETTINGS)?.as_ref())) {
        return unmet("it has other settings");
    }
    match layout::is_control_plane(case.node()?) {
        true => membership::serves(case),
        false => met(),
    }
}

/// Why the node cannot get the new settings.
fn refusal(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    node: &Node,
    old: &Value,
    new: &Value,
) -> Option<Problem> {
    let fixed = |key: &str, what: String, old: &Value, new: &str| {
        Some(obstacles::fixed(&what, &old.to_string(), new).at(format!("/{key}")))
    };
    if let Some(key) = OF_KUBEADM
        .iter()
        .find(|key| !old["kubelet"][key].is_null() && new["kubelet"][key].is_null())
    {
        return fixed(
            "kubelet",
            format!("`{key}` of the kubelet"),
            &old["kubelet"][key],
            "empty",
        );
    }
    if state.encrypts() && !cluster.config.wants_key() {
        let new = &cluster.config.api_server[ENCRYPTION];
        return fixed(
            "api-server",
            format!("`{ENCRYPTION}`"),
            &json!(paths::KEY),
            new,
        );
    }
    let (had, skips) = (
        json!(settings_input::texts(&old["skip-phases"])),
        settings_input::texts(&new["skip-phases"]),
    );
    let is_installed = |phase: &&str| state.has_addon(phase.trim_start_matches("addon/"));
    if settings_input::texts(&had)
        .iter()
        .any(|phase| !skips.contains(phase))
        || (had != json!(skips) && skips.iter().any(is_installed))
    {
        return fixed(
            "skip-phases",
            "`skip-phases`".into(),
            &had,
            &json!(skips).to_string(),
        );
    }
    let stored = state.installed.known()?.version;
    if state.version(node).is_some_and(|own| own != stored) {
        let message = format!(
            "settings cannot change while {} is upgraded to {stored}",
            node.name
        );
        return Some(
            problem("kubernetes.upgrade-first", message)
                .help("take the change back, run `arcus apply`, and make it again"),
        );
    }
    let programs = ["api-server", "controller-manager", "scheduler"];
    (programs.iter().any(|key| old[key] != new[key]))
        .then(|| obstacles::manual_edits(cluster, state, &[node], &PARTS).pop())?
}
