//! Shows that a value has arrived on the nodes, and that applications still have their files.

use crate::row::Row;
use arcus_sdk::fake::World;
use serde_json::Value;
use std::collections::BTreeSet;

/// Everything on the machines, as one text.
pub fn everything(world: &World) -> String {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let mut all = Vec::new();
    let mut memories = vec![&world.memory];
    for machine in world.machines.values() {
        let files = machine.files.iter();
        all.extend(files.flat_map(|(path, file)| [path.clone(), text(&file.content)]));
        all.push(format!("{:?} {:?}", machine.mounts, machine.interfaces));
        memories.extend([&machine.memory, &machine.sysctls]);
    }
    let entries = memories.into_iter().flatten();
    all.extend(entries.map(|(key, value)| format!("{key} {value}")));
    all.join("\n")
}

/// `values`: the setting before and after. `states`: what the nodes have before and after.
pub fn has_arrived(row: &Row, values: [&Value; 2], states: [&str; 2]) -> Result<(), String> {
    let [old, new] = values.map(|value| words(row, value));
    let counts = |word: &str| states.map(|state| state.matches(word).count());
    let added = Vec::from_iter(new.difference(&old));
    let gone = Vec::from_iter(old.difference(&new).filter(|_| !row.keeps_old));
    if added.is_empty() && gone.is_empty() {
        return Err("nothing can show the effect; use `seen_as`".into());
    }
    for word in added {
        let [before, after] = counts(word);
        if after <= before {
            return Err(format!("`{word}` has not arrived on the nodes"));
        }
    }
    for word in gone {
        let [before, after] = counts(word);
        if after >= before {
            return Err(format!("`{word}` has not left the nodes"));
        }
    }
    Ok(())
}

/// The texts by which a value can be found.
fn words(row: &Row, value: &Value) -> BTreeSet<String> {
    let word = match value {
        Value::Array(all) => return all.iter().flat_map(|it| words(row, it)).collect(),
        Value::Object(all) => return all.values().flat_map(|it| words(row, it)).collect(),
        Value::String(text) => text.clone(),
        Value::Null | Value::Number(_) | Value::Bool(_) => value.to_string(),
    };
    let text = match row.seen_as.iter().find(|(own, _)| *own == word) {
        Some((_, text)) => (*text).to_owned(),
        None if value.is_boolean() || value.is_null() => String::new(),
        None => word,
    };
    BTreeSet::from_iter(Some(text).filter(|it| !it.is_empty()))
}

const FILE: &str = "file-of-an-application";

/// Writes a file on each node that mounts the shared directory, and returns these nodes.
pub fn write_files(world: &mut World, directory: &str) -> Vec<String> {
    let mut nodes = Vec::from_iter(world.machines.keys().cloned());
    nodes.retain(|node| {
        let mut mounts = world.at(node).mounts.iter();
        mounts.any(|it| it.live && it.target == directory)
    });
    for node in &nodes {
        world.write(node, &format!("{directory}/{FILE}"), "");
    }
    nodes
}

/// `directory`: where applications look for their files now.
pub fn has_files(world: &World, directory: &str, nodes: &[String]) -> Result<(), String> {
    let path = format!("{directory}/{FILE}");
    match nodes.iter().find(|it| world.read(it, &path).is_none()) {
        Some(node) => Err(format!("{directory} on {node} has lost its files")),
        None => Ok(()),
    }
}
