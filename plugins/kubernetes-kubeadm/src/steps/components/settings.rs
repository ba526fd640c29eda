//! Gives a running cluster the settings that kubeadm reads only once: `names`, `api-server`, `kubelet`, `kube-proxy`,
//! `hardening`.
//!
//! Each node has a note with the settings that it has. So Arcus can remove its own, and keeps those of others.

use crate::config::{Config, ENCRYPTION, layout, paths};
use crate::facts::installed::Installed;
use crate::facts::node_report::PARTS;
use crate::facts::state::State;
use crate::steps::components::{component_repair, failover, hardening};
use crate::steps::keys::serving;
use crate::steps::nodes::join::Prepared;
use crate::steps::shared::{kubeadm_config, membership, obstacles, reconfigure};
use arcus_kubernetes::yaml;
use arcus_sdk::prelude::*;
use serde_json::{Value, json};

/// The keys of a note.
const KEYS: [&str; 6] = [
    "names",
    "api-server",
    "hardening",
    "kubelet",
    "kube-proxy",
    "skip-phases",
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

/// The note that this node should have.
fn wanted(config: &Config, node: &Node) -> Value {
    let mut all = json!({ "kubelet": config.kubelet_fields() });
    if layout::is_control_plane(node) {
        all["names"] = json!(config.names);
        all["api-server"] = json!(config.api_arguments());
        if config.is_hardened() {
            all["hardening"] = json!("cis");
        }
        all["kube-proxy"] = json!(config.kube_proxy);
        all["skip-phases"] = json!(config.skip_phases);
    }
    let set = all
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(_, value)| **value != json!({}) && **value != json!([]));
    set.map(|(key, value)| (key.clone(), value.clone()))
        .collect()
}

fn note(file: Option<&FileFact>) -> Value {
    let note = file.and_then(|file| serde_json::from_slice(&file.content).ok());
    note.filter(Value::is_object).unwrap_or_else(|| json!({}))
}

/// The note that a node has.
pub fn had(state: &State<'_>, node: &Node) -> Observed<Value> {
    state
        .machine(node)
        .settings
        .as_ref()
        .map(|file| note(file.as_ref()))
}

/// Whether the node has joined with other settings than those of the cluster file.
pub fn differ(config: &Config, state: &State<'_>, node: &Node) -> bool {
    state.has_joined(node) && had(state, node).is_known_and(|had| *had != wanted(config, node))
}

/// Whether [`plan`] restarts the kubelet of this node with other fields.
pub fn changes_kubelet(config: &Config, state: &State<'_>, node: &Node) -> bool {
    had(state, node).is_known_and(|had| had["kubelet"] != wanted(config, node)["kubelet"])
}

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
        if let (true, Known(old)) = (differ(config, state, node), had(state, node)) {
            let (task, new) = ("settings", wanted(config, node));
            all.push(Change {
                task,
                node,
                old,
                new,
            });
        }
    }
    let checks = |note: &Value| !note["api-server"][serving::AUTHORITY].is_null();
    if all.iter().all(|it| checks(&it.old) == checks(&it.new)) {
        return all;
    }
    let mut first = Vec::new();
    for change in &mut all {
        let new = partly(&change.old, &change.new, first_keys(config));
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
        let (new, old) = (wanted(&cluster.config, node), had(state, node));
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
    let settled = match before.is_empty() {
        true => Known(()),
        false => Unknown(problem("kubernetes.changes", "the API has its new address")),
    };
    for Change {
        task,
        node,
        old,
        new,
    } in changes(cluster, state)
    {
        let input = refusal(cluster, state, node, &old, &new)
            .map_or_else(|| input(cluster, state, installed, node, &old, &new), Err);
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
        let (job, written) = reconfigure::job(task, node, &input, each, plan);
        let mut requests = vec![probe::content(paths::SETTINGS, 65_536).on(node)];
        if layout::is_control_plane(node) {
            requests.extend(membership::member_probes(node, node));
        }
        let expect = format!("{} works with the new settings", node.name);
        let names = Vec::from_iter(KEYS.into_iter().filter(|key| old[key] != new[key]));
        let mut changed = each(job.until(requests, expect, 120))
            .title(format!("change {}", names.join(", ")))
            .timeout_s(900)
            .after(&written);
        if names.contains(&"kubelet") && state.is_initialised() {
            changed = serving::after(cluster, state, node, changed, prepared, plan);
        }
        done.push(changed);
    }
    done
}

/// Evaluates `settings`.
pub fn are_changed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let new = wanted(&cluster.config, case.node()?);
    serves_with(case, |had| *had == new)
}

/// Evaluates `presettings`.
pub fn are_prepared(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let new = wanted(&cluster.config, case.node()?);
    serves_with(case, |had| {
        *had == partly(had, &new, first_keys(&cluster.config))
    })
}

fn serves_with(case: &Case<'_>, is_wanted: impl Fn(&Value) -> bool) -> GoalResult {
    if !is_wanted(&note(case.get::<Option<FileFact>>(0)?.as_ref())) {
        return unmet("it has other settings");
    }
    match case.len() {
        1 => met(),
        _ => membership::serves(case, 1),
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
        json!(texts(&old["skip-phases"])),
        texts(&new["skip-phases"]),
    );
    let is_installed =
        |phase: &&str| component_repair::has_addon(state, phase.trim_start_matches("addon/"));
    if texts(&had).iter().any(|phase| !skips.contains(phase))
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
    (old["api-server"] != new["api-server"])
        .then(|| obstacles::manual_edits(cluster, state, &[node], &PARTS).pop())?
}

fn texts(list: &Value) -> Vec<&str> {
    list.as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .collect()
}

/// The files for `reconfigure settings`.
fn input(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    installed: &Installed,
    node: &Node,
    old: &Value,
    new: &Value,
) -> Result<Vec<(&'static str, String)>, Problem> {
    let changes = |key: &str| old[key] != new[key];
    let changed = |key: &str, text: &str| {
        let unreadable = || {
            problem(
                "kubernetes.unreadable",
                format!("cannot read the settings `{key}` that {} has", node.name),
            )
            .help("correct their YAML")
        };
        let mut value = yaml::read(text)
            .filter(Value::is_object)
            .ok_or_else(unreadable)?;
        merge(&mut value, &old[key], &new[key]);
        Ok::<_, Problem>(yaml::document(&value))
    };
    let patch = |key: &str, text: &str| json!({ "data": { key: text } }).to_string();
    let mut input = vec![("note", new.to_string())];
    if changes("kubelet") {
        input.push((
            "kubelet",
            changed("kubelet", &state.machine(node).facts.kubelet_text())?,
        ));
    }
    if !layout::is_control_plane(node) {
        return Ok(input);
    }
    input.extend([
        (
            "note-after-kubelet",
            partly(old, new, &["kubelet"]).to_string(),
        ),
        (
            "note-after-api",
            partly(old, new, &["kubelet", "names", "api-server", "hardening"]).to_string(),
        ),
    ]);
    input.push((
        "cluster",
        kubeadm_config::stored(installed, node, &of_cluster(installed, old, new)),
    ));
    input.extend(
        ["names", "api-server", "hardening"]
            .into_iter()
            .filter(|key| changes(key))
            .map(|key| (key, String::new())),
    );
    if changes("kubelet") {
        let name = match installed.version.minor {
            minor @ ..24 => format!("kubelet-config-1.{minor}"),
            _ => "kubelet-config".into(),
        };
        if let Some(text) = stored(cluster, state, &name, "kubelet")? {
            input.extend([
                (
                    "stored-kubelet",
                    patch("kubelet", &changed("kubelet", &text)?),
                ),
                ("kubelet-map", name),
            ]);
        }
    }
    if changes("kube-proxy")
        && let Some(text) = stored(cluster, state, "kube-proxy", "config.conf")?
    {
        input.push((
            "kube-proxy",
            patch("config.conf", &changed("kube-proxy", &text)?),
        ));
        input.push(("old-kube-proxy", patch("config.conf", &text)));
    }
    Ok(input)
}

/// The note of a node that has only these keys of the new settings.
fn partly(old: &Value, new: &Value, keys: &[&str]) -> Value {
    let fields = |note: &Value| note.as_object().cloned().unwrap_or_default();
    let (mut note, mut changed) = (fields(old), fields(new));
    note.retain(|key, _| !keys.contains(&key.as_str()));
    changed.retain(|key, _| keys.contains(&key.as_str()));
    note.extend(changed);
    Value::Object(note)
}

/// A text in a ConfigMap. `None`: there is no such ConfigMap.
pub fn stored(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    name: &str,
    key: &str,
) -> Result<Option<String>, Problem> {
    let answer = cluster.ask_one(state.leader, probe::query("config-map", [name]));
    let data = |output: &Output| match output.is_ok() {
        true => Ok(output.json::<Value>().unwrap_or_default()),
        false => Err(arcus_kubernetes::api::reason(output)),
    };
    let data = arcus_kubernetes::api::parsed(answer, data, state.leader).or_problem()?;
    Ok(data[key].as_str().map(str::to_owned))
}

/// The settings that kubeadm stores, with the new names and arguments.
fn of_cluster(installed: &Installed, old: &Value, new: &Value) -> String {
    let mut all = installed.value();
    let server = &mut all["apiServer"];
    let (had, wanted) = (texts(&old["names"]), texts(&new["names"]));
    let mut names = texts(&server["certSANs"]);
    names.retain(|name| !had.contains(name) && !wanted.contains(name));
    server["certSANs"] = json!([names, wanted].concat());
    let is_list = installed.format().ends_with("v1beta4");
    change_arguments(server, &old["api-server"], &new["api-server"], is_list);
    if old["hardening"] != new["hardening"] {
        let own = hardening::volumes();
        let mut volumes = server["extraVolumes"]
            .as_array()
            .cloned()
            .unwrap_or_default();
        volumes.retain(|it| own.iter().all(|own| own["name"] != it["name"]));
        volumes.extend(own.into_iter().filter(|_| !new["hardening"].is_null()));
        server["extraVolumes"] = volumes.into();
        let (name, value) = hardening::PROFILING;
        let [old, new] = [old, new].map(|note| match note["hardening"] {
            Value::Null => Value::Null,
            _ => json!({ name: value }),
        });
        for component in failover::COMPONENTS {
            change_arguments(&mut all[component], &old, &new, is_list);
        }
    }
    yaml::document(&all)
}

/// Removes the arguments `old` from the section of a program, and adds those of `new`.
fn change_arguments(section: &mut Value, old: &Value, new: &Value, is_list: bool) {
    if !is_list {
        return merge(&mut section["extraArgs"], old, new);
    }
    let mut list = section["extraArgs"].as_array().cloned().unwrap_or_default();
    list.retain(|entry| {
        entry["name"]
            .as_str()
            .is_some_and(|name| old[name].is_null() && new[name].is_null())
    });
    let added = new.as_object().into_iter().flatten();
    list.extend(added.map(|(name, value)| json!({ "name": name, "value": value })));
    section["extraArgs"] = list.into();
}

/// Removes the fields of `old` from a mapping, and adds those of `new`.
fn merge(value: &mut Value, old: &Value, new: &Value) {
    if !value.is_object() {
        *value = json!({});
    }
    let fields = [old, new]
        .into_iter()
        .flat_map(|all| all.as_object().into_iter().flatten());
    for (key, field) in fields {
        match &new[key] {
            Value::Object(_) => merge(&mut value[key], &old[key], &new[key]),
            Value::Null if field.is_object() => merge(&mut value[key], field, &Value::Null),
            given => value[key] = given.clone(),
        }
        if let Some(all) = value
            .as_object_mut()
            .filter(|all| all[key].is_null() || all[key] == json!({}))
        {
            all.remove(key);
        }
    }
}
