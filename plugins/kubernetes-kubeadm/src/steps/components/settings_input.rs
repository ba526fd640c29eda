//! Builds the files with which `reconfigure settings` gives a node new settings.

use crate::config::{Config, arguments, layout};
use crate::facts::api_objects;
use crate::facts::installed::Installed;
use crate::facts::state::State;
use crate::steps::shared::kubeadm_config;
use arcus_kubernetes::yaml;
use arcus_sdk::prelude::*;
use serde_json::{Value, json};

/// The key of each further program, with the files of its settings and of the note after its restart.
const PROGRAM_FILES: [(&str, &str, &str); 3] = [
    (
        "controller-manager",
        "cluster-controller-manager",
        "note-after-controller-manager",
    ),
    ("scheduler", "cluster-scheduler", "note-after-scheduler"),
    ("etcd", "cluster-etcd", "note-after-etcd"),
];

/// The files for `reconfigure settings`.
pub fn input(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    installed: &Installed,
    node: &Node,
    old: &Value,
    new: &Value,
) -> Result<Vec<(&'static str, String)>, Problem> {
    let changes = |key: &str| old[key] != new[key];
    let changed = |key: &str, text: &str| edited(node, key, text, old, new);
    let patch = |key: &str, text: &str| json!({ "data": { key: text } }).to_string();
    let mut input = vec![("note", new.to_string())];
    if changes("kubelet") {
        let text = state.machine(node).system.kubelet_text();
        input.push(("kubelet", changed("kubelet", &text)?));
    }
    if !layout::is_control_plane(node) {
        return Ok(input);
    }
    let settings =
        |note: &Value| kubeadm_config::stored(installed, node, &of_cluster(installed, old, note));
    let mut note = partly(old, new, &["kubelet", "names", "api-server", "hardening"]);
    input.extend([
        (
            "note-after-kubelet",
            partly(old, new, &["kubelet"]).to_string(),
        ),
        ("note-after-api", note.to_string()),
        ("cluster", settings(&note)),
    ]);
    // Each program gets the settings of those before it, so a failure leaves a note that is true.
    for (key, settings_file, note_file) in PROGRAM_FILES {
        if changes(key) {
            note = partly(&note, new, &[key]);
            input.extend([
                (settings_file, settings(&note)),
                (note_file, note.to_string()),
            ]);
        }
    }
    if changes("etcd") {
        let all = [old, new]
            .into_iter()
            .filter_map(|it| it["etcd"].as_object());
        let own = all.flatten().map(|(name, _)| format!("--{name}=\n"));
        input.push(("own-etcd", String::from_iter(own) + "--initial-cluster"));
    }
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
            let stored = patch("kubelet", &changed("kubelet", &text)?);
            input.extend([("stored-kubelet", stored), ("kubelet-map", name)]);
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

/// The configuration of the kubelet or of kube-proxy, with the change of this key from the note `old` to `new`.
fn edited(node: &Node, key: &str, text: &str, old: &Value, new: &Value) -> Result<String, Problem> {
    let Some(mut value) = yaml::read(text).filter(Value::is_object) else {
        let message = format!("cannot read the settings `{key}` that {} has", node.name);
        return Err(problem("kubernetes.unreadable", message).help("correct their YAML"));
    };
    merge(&mut value, &old[key], &new[key]);
    Ok(yaml::document(&value))
}

/// The note of a node that has only these keys of the new settings.
pub fn partly(old: &Value, new: &Value, keys: &[&str]) -> Value {
    let fields = |note: &Value| note.as_object().cloned().unwrap_or_default();
    let (mut note, mut changed) = (fields(old), fields(new));
    note.retain(|key, _| !keys.contains(&key.as_str()));
    changed.retain(|key, _| keys.contains(&key.as_str()));
    note.extend(changed);
    Value::Object(note)
}

pub fn texts(list: &Value) -> Vec<&str> {
    list.as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .collect()
}

/// A text in a ConfigMap. `None`: there is no such ConfigMap.
pub fn stored(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    name: &str,
    key: &str,
) -> Result<Option<String>, Problem> {
    let map = cluster.ask_node(state.leader, api_objects::config_map(name));
    Ok(map.or_problem()?.and_then(|mut it| it.data.remove(key)))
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
        set_volumes(
            server,
            &arguments::audit_volumes(),
            !new["hardening"].is_null(),
        );
    }
    let has_files = |note: &Value| {
        note["api-server"]
            .to_string()
            .contains(arguments::API_FILES)
    };
    if has_files(old) != has_files(new) {
        set_volumes(server, &[arguments::files_volume()], has_files(new));
    }
    for program in &arguments::PROGRAMS {
        let [old, new] = [old, new].map(|note| {
            let (mut own, (name, value)) = (note[program.key].clone(), arguments::PROFILING);
            if program.is_component() && !note["hardening"].is_null() && own[name].is_null() {
                own[name] = json!(value);
            }
            own
        });
        if old != new {
            change_arguments(program.section(&mut all), &old, &new, is_list);
        }
    }
    yaml::document(&all)
}

/// Adds these volumes to the section of the API server, or removes them.
fn set_volumes(server: &mut Value, own: &[Value], are_wanted: bool) {
    let mut volumes = server["extraVolumes"]
        .as_array()
        .cloned()
        .unwrap_or_default();
    volumes.retain(|it| own.iter().all(|own| own["name"] != it["name"]));
    volumes.extend(own.iter().filter(|_| are_wanted).cloned());
    server["extraVolumes"] = volumes.into();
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
