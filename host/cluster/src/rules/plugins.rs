//! Sections of plugins, and paths of plugins that are not built in.

use std::path::{Component, Path};

use cap_std::fs::Dir;
use serde_json::Value;

use crate::diagnostic::Diagnostic;
use crate::document::{MIGRATING_FROM, MIGRATION};
use crate::folder::leads_out;
use crate::model::Concern;
use crate::valid_parts::ValidParts;
use crate::{pointer, wording};

/// Besides `use`, a section has only the settings of the plugin that it uses.
pub fn sections(parts: &ValidParts<'_>) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    for concern in Concern::SELECTABLE {
        let Some(section) = parts.value.get(concern.as_str()).and_then(Value::as_object) else {
            continue;
        };
        let used = parts.uses(concern);
        let from = section
            .get(MIGRATING_FROM)
            .and_then(Value::as_str)
            .filter(|_| concern == Concern::Storage);
        if from.is_some() && from == used {
            let message = format!(
                "{} is both the old and the new storage",
                wording::quoted(from.unwrap_or_default())
            );
            let at = pointer::join("/storage", MIGRATING_FROM);
            found.push(parts.text.diagnose("cluster.migrating-from", &at, message).help("set it to the storage that has the data now, and keep the settings of both"));
        }
        let moving = |key: &str| {
            from.is_some_and(|from| key == from || key == MIGRATING_FROM || key == MIGRATION)
        };
        // The schema check reports a missing `use`.
        let Some(used) = used else { continue };
        for key in section
            .keys()
            .filter(|key| *key != "use" && key.as_str() != used && !moving(key))
        {
            let message = format!(
                "unknown key {}: `{concern}` uses {}",
                wording::quoted(key),
                wording::quoted(used)
            );
            let free = ["use", used]
                .into_iter()
                .filter(|known| !section.contains_key(*known));
            let help = wording::did_you_mean(key, free).unwrap_or_else(|| {
                format!(
                    "settings go under `{used}`, e.g. `{concern}: {{ use: {used}, {used}: {{ … }} }}`; remove settings of other plugins"
                )
            });
            let at = pointer::join(&format!("/{concern}"), key);
            let finding = parts.text.diagnose_key("cluster.unknown-key", &at, message);
            found.push(finding.help(help));
        }
    }
    found
}

/// Warns about a plugin that has a path but is not used.
pub fn used(parts: &ValidParts<'_>) -> Vec<Diagnostic> {
    let plugins = parts.value.get("plugins").and_then(Value::as_object);
    let mut found = Vec::new();
    for name in plugins.into_iter().flatten().map(|(name, _)| name) {
        // Other plugins have no section.
        let Some((concern, rest)) = Concern::SELECTABLE.iter().find_map(|concern| {
            Some((
                *concern,
                name.strip_prefix(concern.as_str())?.strip_prefix('-')?,
            ))
        }) else {
            continue;
        };
        let from = parts
            .value
            .pointer("/storage/migrating-from")
            .and_then(Value::as_str)
            .filter(|_| concern == Concern::Storage);
        if parts.uses(concern) != Some(rest) && from != Some(rest) {
            let help = format!("use it (`{concern}: {{ use: {rest} }}`), or remove this line");
            found.push(
                parts
                    .text
                    .diagnose_key(
                        "cluster.plugin-unused",
                        &pointer::join("/plugins", name),
                        format!("nothing uses the plugin {}", wording::quoted(name)),
                    )
                    .help(help)
                    .warning(),
            );
        }
    }
    found
}

/// The paths of plugins lead to files in the folder of the cluster file.
pub fn paths(parts: &ValidParts<'_>, dir: Option<&Dir>) -> Vec<Diagnostic> {
    let plugins = parts.value.get("plugins").and_then(Value::as_object);
    plugins
        .into_iter()
        .flatten()
        .filter_map(|(name, path)| {
            let (code, message, help) = path_error(path.as_str()?, dir)?;
            Some(
                parts
                    .text
                    .diagnose(code, &pointer::join("/plugins", name), message)
                    .help(help),
            )
        })
        .collect()
}

fn path_error(text: &str, dir: Option<&Dir>) -> Option<(&'static str, String, &'static str)> {
    const OUTSIDE: &str = "cluster.path-outside";
    const HELP: &str =
        "put the component into the folder of the cluster file, and use the path `./NAME.wasm`";
    let quoted = wording::quoted(text);
    if text.is_empty() {
        return Some(("cluster.path-missing", "the path is empty".to_owned(), HELP));
    }
    let path = Path::new(text);
    let home = text.starts_with('~');
    if path.is_absolute() || text.contains('\\') || home {
        return Some((
            OUTSIDE,
            format!("the path {quoted} is not relative to the folder of this file"),
            HELP,
        ));
    }
    if path.components().any(|part| part == Component::ParentDir) {
        return Some((
            OUTSIDE,
            format!("the path {quoted} leaves the folder of this file"),
            HELP,
        ));
    }
    match dir?.metadata(path) {
        Ok(found) if found.is_file() => None,
        Ok(_) => Some((
            "cluster.path-missing",
            format!("{quoted} is not a file"),
            "use the path of the component, a `.wasm` file",
        )),
        Err(error) if leads_out(&error) => Some((
            OUTSIDE,
            format!("the path {quoted} leaves the folder of this file through a link"),
            HELP,
        )),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Some((
            "cluster.path-missing",
            format!("there is no file {quoted} in the folder of this file"),
            "check the path; it is relative to the folder of the cluster file",
        )),
        Err(error) => Some((
            "cluster.path-missing",
            format!("cannot read {quoted}: {error}"),
            "check the path and its permissions",
        )),
    }
}
