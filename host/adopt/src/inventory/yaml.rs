//! Inventories in YAML, and the files of variables beside an inventory.

use std::fs;
use std::path::{Path, PathBuf};

use indexmap::IndexMap;
use serde::Deserialize;
use serde_json::Value;
use serde_saphyr::Spanned;

use super::{Entry, Inventory, Variables};
use crate::source::{read_text, read_yaml, scalar};

type Map<T> = Option<IndexMap<String, T>>;
type Written = Map<Spanned<Value>>;

#[derive(Default, Deserialize)]
#[serde(default)]
struct Group {
    hosts: Map<Spanned<Written>>,
    children: Map<Option<Group>>,
    vars: Written,
}

pub fn read(inventory: &mut Inventory, name: &str, text: &str) -> Result<(), String> {
    add(inventory, name, None, read_yaml(name, text)?)
}

fn add(
    inventory: &mut Inventory,
    file: &str,
    parent: Option<usize>,
    groups: Map<Option<Group>>,
) -> Result<(), String> {
    for (name, group) in groups.into_iter().flatten() {
        let (number, group) = (inventory.group(&name, file), group.unwrap_or_default());
        inventory.groups[number].parents.extend(parent);
        inventory.groups[number].variables[0].extend(&variables(file, group.vars));
        for (pattern, own) in group.hosts.into_iter().flatten() {
            let place = format!("{file}:{}", own.referenced.line());
            inventory.add_hosts(number, &pattern, &variables(file, own.value), &place)?;
        }
        add(inventory, file, Some(number), group.children)?;
    }
    Ok(())
}

fn variables(file: &str, written: Written) -> Variables {
    let mut all = Variables::default();
    for (key, it) in written.into_iter().flatten() {
        let place = format!("{file}:{}", it.referenced.line());
        all.set(&key, &scalar(&it.value).unwrap_or_default(), place);
    }
    all
}

/// Reads the file or folder of each entry. Returns a line for each file that is encrypted.
pub fn read_folder(
    entries: &mut IndexMap<String, Entry>,
    folder: &Path,
) -> Result<Vec<String>, String> {
    let mut encrypted = Vec::new();
    if !folder.is_dir() {
        return Ok(encrypted);
    }
    for (name, entry) in entries
        .iter_mut()
        .filter(|it| !it.0.contains('/') && !it.0.starts_with('.'))
    {
        let mut paths = ENDINGS.iter().map(|it| folder.join(format!("{name}{it}")));
        for path in paths.find(|it| it.exists()).map(files).unwrap_or_default() {
            let (name, text) = (path.display().to_string(), read_text(&path)?);
            match text.starts_with("$ANSIBLE_VAULT") {
                true => encrypted.push(format!("the variables in {name}: it is encrypted")),
                false => entry.variables[1].extend(&variables(&name, read_yaml(&name, &text)?)),
            }
        }
    }
    Ok(encrypted)
}

const ENDINGS: [&str; 4] = ["", ".yml", ".yaml", ".json"];

/// This file, or those of variables below this folder.
fn files(path: PathBuf) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(&path) else {
        return vec![path];
    };
    let is_read = |name: &String| {
        let ending = name.rfind('.').map_or("", |at| &name[at..]);
        !name.starts_with('.') && !name.ends_with('~') && ENDINGS.contains(&ending)
    };
    let names = entries
        .flatten()
        .filter_map(|it| it.file_name().into_string().ok());
    let names = std::collections::BTreeSet::from_iter(names.filter(is_read));
    names.iter().flat_map(|it| files(path.join(it))).collect()
}
