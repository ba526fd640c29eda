//! Tests that every name of a release still exists: commands, flags, settings and check ids. Its editions must be unchanged.
//!
//! The stored lists are in `tests/fixtures/release-N/names`. New names need no entry there. `xtask/contract/src/codes.rs`
//! tests the problem codes.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use arcus_plan::manifest::Manifest;
use serde_json::Value;

const RELEASES: [u8; 4] = [2, 3, 4, 5];
/// Each released edition, with the first release that had it.
const EDITIONS: [(u32, u8); 1] = [(2027, 5)];

type Names = BTreeSet<String>;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// With `ARCUS_RECORD_NAMES=FOLDER`, writes today's list there, for the next release.
fn record(list: &str, today: &Names) {
    if let Some(folder) = std::env::var_os("ARCUS_RECORD_NAMES") {
        let lines: Vec<&str> = today.iter().map(String::as_str).collect();
        fs::write(Path::new(&folder).join(list), lines.join("\n") + "\n").unwrap();
    }
}

fn stored(release: u8, list: &str) -> String {
    let path = root().join(format!("tests/fixtures/release-{release}/names/{list}"));
    let stored = fs::read_to_string(path).unwrap();
    assert!(!stored.is_empty(), "{list} is empty");
    stored
}

/// Fails with the lines of a stored list that are not among today's.
fn require(list: &str, today: &Names) {
    record(list, today);
    for release in RELEASES {
        let stored = stored(release, list);
        let lost: Vec<&str> = stored
            .lines()
            .filter(|line| !today.contains(*line))
            .collect();
        assert!(
            lost.is_empty(),
            "users rely on these {list} of release {release}; keep them beside the new ones:\n{}",
            lost.join("\n")
        );
    }
}

fn commands(command: &clap::Command, path: &str, names: &mut Names) {
    names.insert(path.to_owned());
    let positionals = command.get_positionals().enumerate();
    let mut all: Vec<(String, &clap::Arg)> = positionals
        .map(|(place, argument)| (format!("<{}>", place + 1), argument))
        .collect();
    for argument in command.get_arguments() {
        let aliases = argument.get_all_aliases().unwrap_or_default();
        let longs = argument.get_long().into_iter().chain(aliases);
        all.extend(longs.map(|long| (format!("--{long}"), argument)));
        let aliases = argument.get_all_short_aliases().unwrap_or_default();
        let shorts = argument.get_short().into_iter().chain(aliases);
        all.extend(shorts.map(|short| (format!("-{short}"), argument)));
    }
    for (name, argument) in all {
        let action = argument.get_action();
        let name = match action.takes_values() {
            true => format!("{path} {name} VALUE"),
            false => format!("{path} {name}"),
        };
        let properties = [
            (!argument.is_required_set(), "optional"),
            (argument.is_global_set(), "global"),
            (matches!(action, clap::ArgAction::Append), "repeatable"),
            (argument.get_value_delimiter() == Some(','), "commas"),
        ];
        let properties = properties.iter().filter(|(holds, _)| *holds);
        names.extend(properties.map(|(_, word)| format!("{name}: {word}")));
        if action.takes_values() {
            for value in argument.get_possible_values() {
                let words = value.get_name_and_aliases();
                names.extend(words.map(|word| format!("{name} = {word}")));
            }
        }
        names.insert(name);
    }
    for sub in command.get_subcommands() {
        for name in sub.get_all_aliases().chain([sub.get_name()]) {
            commands(sub, &format!("{path} {name}"), names);
        }
    }
}

#[test]
fn commands_and_flags_remain() {
    let mut names = Names::new();
    commands(&super::args::command(), "arcus", &mut names);
    require("commands", &names);
}

/// Adds each key below `schema` with its types and values. `top` has the definitions that `$ref` names.
fn settings(top: &Value, schema: &Value, path: &str, names: &mut Names) {
    let list = |key: &str| match &schema[key] {
        Value::Array(items) => items.as_slice(),
        Value::Null => &[],
        one => std::slice::from_ref(one),
    };
    let target = schema["$ref"].as_str();
    let target = target.and_then(|target| top.pointer(target.strip_prefix('#')?));
    for part in list("anyOf").iter().chain(list("oneOf")).chain(target) {
        settings(top, part, path, names);
    }
    let types = list("type").iter().filter_map(Value::as_str);
    names.extend(types.map(|kind| format!("{path}: {kind}")));
    names.extend(list("enum").iter().map(|value| format!("{path} = {value}")));
    for (key, inner) in schema["properties"].as_object().into_iter().flatten() {
        let path = format!("{path}.{key}");
        if !list("required").iter().any(|required| required == key) {
            names.insert(format!("{path}: optional"));
        }
        settings(top, inner, &path, names);
    }
    for (key, suffix) in [("items", "[]"), ("additionalProperties", ".*")] {
        if schema[key].is_object() {
            settings(top, &schema[key], &format!("{path}{suffix}"), names);
        }
    }
}

/// The manifests of the built-in plugins.
fn manifests() -> Vec<Manifest> {
    let folders = fs::read_dir(root().join("plugins")).unwrap();
    folders
        .map(|folder| folder.unwrap().path())
        .filter(|path| path.join("manifest.toml").exists())
        .map(|path| Manifest::read(path).unwrap())
        .collect()
}

#[test]
fn settings_remain() {
    let mut names = Names::new();
    let schema = arcus_cluster::schema();
    settings(&schema, &schema, "file", &mut names);
    for manifest in manifests() {
        let (plugin, permissions) = (&manifest.name, &manifest.permissions);
        settings(&manifest.schema, &manifest.schema, plugin, &mut names);
        let roles = manifest.roles.keys().map(|name| ("role", name));
        let artifacts = permissions.artifacts.iter().map(|name| ("artifact", name));
        let secrets = permissions.secrets.keys().map(|name| ("secret", name));
        let all = roles.chain(artifacts).chain(secrets);
        names.extend(all.map(|(kind, name)| format!("{plugin} {kind} {name}")));
    }
    require("settings", &names);
}

/// An added entry fails too, because it would change the clusters that have this edition.
#[test]
fn released_editions_remain_unchanged() {
    for (year, release) in EDITIONS {
        let mut today = Names::new();
        for manifest in manifests() {
            for entry in arcus_plan::edition::of(&manifest.defaults, year) {
                let entry = serde_json::to_string(entry).unwrap();
                today.insert(format!("{} {entry}", manifest.name));
            }
        }
        let list = format!("edition-{year}");
        record(&list, &today);
        let then = Names::from_iter(stored(release, &list).lines().map(String::from));
        let lost = then.difference(&today).map(|line| format!("- {line}\n"));
        let added = today.difference(&then).map(|line| format!("+ {line}\n"));
        assert!(
            today == then,
            "release {release} has published `defaults: {year}`; undo these changes to `[[defaults]]`, or move them to a later edition:\n{}",
            String::from_iter(lost.chain(added))
        );
    }
}

/// A plugin can report only the checks of its manifest.
#[test]
fn check_ids_remain() {
    let mut names = Names::new();
    for manifest in manifests() {
        let plugin = &manifest.name;
        names.extend(manifest.checks.keys().map(|id| format!("{plugin} {id}")));
        let relaxable = manifest.relaxable();
        names.extend(relaxable.map(|id| format!("{plugin} {id}: relaxable")));
    }
    require("checks", &names);
}

#[test]
fn json_keys_of_adopt_remain() {
    let running = serde_json::to_value(arcus_adopt::RunningCluster::default()).unwrap();
    let mut names = Names::new();
    for (key, value) in running.as_object().unwrap() {
        names.insert(format!("running.{key}"));
        let inner = value.as_object().into_iter().flatten();
        names.extend(inner.map(|(inner, _)| format!("running.{key}.{inner}")));
    }
    require("adopt", &names);
}
