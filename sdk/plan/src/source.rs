//! A manifest can name other files. `arcus plugin build` and the fake cluster insert their content, so the operator
//! sees and approves one complete manifest. Paths are relative to the file that names them.
//!
//! ```toml
//! include = ["checks.toml", { file = "../shared/queries.toml", with = { folder = "/srv/shelf" } }]
//!
//! [[permissions.query]]
//! id = "space"
//! script = "queries/space.sh"
//! ```
//!
//! `script` makes a file the `stdin` of a query or command, so that ShellCheck can check it. `argv` is `["sh"]` unless
//! you set it. A first line with `#!` is left out. Quote typed placeholders to keep the file valid shell: `count='<uint>'`.
//!
//! `include` adds files that hold a part of a manifest, such as queries that two plugins share. Tables are merged, and
//! lists are appended. A value or the id of a query must not occur twice. For each key of `with`, `@KEY@` is replaced
//! in the values and scripts of the file. An included file cannot have `include`, `schema` or `defaults`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use serde::Deserialize;
use toml::{Table, Value};

use crate::manifest::{Manifest, ManifestError};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Include {
    file: String,
    #[serde(default)]
    with: BTreeMap<String, String>,
}

impl Manifest {
    /// Reads `manifest.toml` in this folder, with the files that it names.
    ///
    /// # Errors
    /// As [`Manifest::from_source`].
    pub fn read(folder: impl AsRef<Path>) -> Result<Self, ManifestError> {
        let folder = folder.as_ref();
        let text = read(&folder.join("manifest.toml")).map_err(ManifestError::Shape)?;
        Self::from_source(&text, folder)
    }

    /// Parses the text of the `manifest.toml` in this folder, and reads the files that it names.
    ///
    /// # Errors
    /// If a file cannot be read, or the result is not a valid manifest.
    pub fn from_source(text: &str, folder: &Path) -> Result<Self, ManifestError> {
        let shape = |error: toml::de::Error| ManifestError::Shape(error.to_string());
        let written: Table = text.parse().map_err(shape)?;
        let whole = expand(written.clone(), folder).map_err(ManifestError::Shape)?;
        if whole == written {
            // Only the text has line numbers for errors.
            return Self::from_toml(text);
        }
        let manifest: Self = whole.try_into().map_err(shape)?;
        let (mut queries, mut ids) = (manifest.permissions.query.iter(), BTreeSet::new());
        if let Some(query) = queries.find(|query| !ids.insert(&query.id)) {
            return Err(ManifestError::Shape(format!(
                "two queries have the id `{}`",
                query.id
            )));
        }
        manifest.check().map(|()| manifest)
    }
}

fn read(path: &Path) -> Result<String, String> {
    let text = fs::read(path).map(crate::text::decode);
    let text = text.map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    // Git can check files out with the line endings of Windows, which a shell does not accept.
    Ok(text.replace("\r\n", "\n"))
}

fn expand(mut manifest: Table, folder: &Path) -> Result<Table, String> {
    insert_scripts(&mut manifest, folder)?;
    let entries = match manifest.remove("include") {
        None => Vec::new(),
        Some(Value::Array(entries)) => entries,
        Some(_) => return Err("`include` must be a list".into()),
    };
    for entry in entries {
        let include = match entry {
            Value::String(file) => Include {
                file,
                with: BTreeMap::new(),
            },
            table => table
                .try_into()
                .map_err(|why| format!("`include`: {why}"))?,
        };
        let merged = include.read(folder).and_then(|it| merge(&mut manifest, it));
        merged.map_err(|why| format!("included file {}: {why}", include.file))?;
    }
    Ok(manifest)
}

impl Include {
    fn read(&self, folder: &Path) -> Result<Table, String> {
        let path = folder.join(&self.file);
        let mut part = read(&path)?.parse::<Table>().map_err(|it| it.to_string())?;
        // `settings!` reads only manifest.toml.
        for key in ["include", "schema", "defaults"] {
            if part.contains_key(key) {
                return Err(format!("only manifest.toml can have `{key}`"));
            }
        }
        insert_scripts(&mut part, path.parent().unwrap_or(folder))?;
        part.iter_mut().try_for_each(|(_, it)| self.fill(it))?;
        Ok(part)
    }

    fn fill(&self, value: &mut Value) -> Result<(), String> {
        let text = match value {
            Value::String(text) => text,
            Value::Array(list) => return list.iter_mut().try_for_each(|it| self.fill(it)),
            Value::Table(table) => return table.iter_mut().try_for_each(|(_, it)| self.fill(it)),
            _ => return Ok(()),
        };
        for (key, replacement) in &self.with {
            *text = text.replace(&format!("@{key}@"), replacement);
        }
        let is_key = |word: &&str| {
            !word.is_empty() && word.chars().all(|c| c.is_ascii_lowercase() || c == '-')
        };
        let words = text.split_inclusive('@').skip(1);
        match words.filter_map(|it| it.strip_suffix('@')).find(is_key) {
            Some(key) => Err(format!("`with` has no value for `@{key}@`")),
            None => Ok(()),
        }
    }
}

fn insert_scripts(manifest: &mut Table, folder: &Path) -> Result<(), String> {
    for kind in ["command", "query"] {
        let permissions = manifest.get_mut("permissions");
        let entries = permissions.and_then(|it| it.get_mut(kind)?.as_array_mut());
        for entry in entries
            .into_iter()
            .flatten()
            .filter_map(Value::as_table_mut)
        {
            let Some(path) = entry.remove("script") else {
                continue;
            };
            let path = path.as_str().ok_or("`script` must be the path of a file")?;
            let text = read(&folder.join(path))?;
            let script = match text.split_once('\n') {
                Some((first, rest)) if first.starts_with("#!") => rest,
                _ => &text,
            };
            if entry.insert("stdin".into(), script.into()).is_some() {
                return Err(format!(
                    "the {kind} with the script {path} also has `stdin`"
                ));
            }
            entry.entry("argv").or_insert_with(|| vec!["sh"].into());
        }
    }
    Ok(())
}

fn merge(whole: &mut Table, part: Table) -> Result<(), String> {
    for (key, value) in part {
        match (whole.get_mut(&key), value) {
            (None, value) => _ = whole.insert(key, value),
            (Some(Value::Table(table)), Value::Table(more)) => {
                merge(table, more).map_err(|why| format!("{key}.{why}"))?;
            }
            (Some(Value::Array(list)), Value::Array(more)) => list.extend(more),
            (Some(_), _) => return Err(format!("{key} is set twice")),
        }
    }
    Ok(())
}
