//! Checks that each layer of the engine, the SDK, the agent and the large plugins imports only those below it.

use std::fs;
use std::path::Path;

use anyhow::Result;

/// Folders, each with its modules from the bottom to the top. The modules in one string are one layer.
const CRATES: &[(&str, &[&str])] = &[
    (
        "plugins/storage-glusterfs/src/",
        &["config", "facts", "steps", "checks"],
    ),
    (
        "plugins/backup-restic/src/",
        &[
            "config",
            "marks",
            "status volumes",
            "program",
            "losses nodes tasks",
            "claim list plan verify",
            "requests restore",
        ],
    ),
    (
        "plugins/backup-restic/program/src/",
        &[
            "compat shorten",
            "model",
            "settings",
            "run",
            "system",
            "restore",
            "requests",
            "simulation tasks",
        ],
    ),
    (
        "plugins/addons/src/",
        &["config", "facts", "steps", "checks"],
    ),
    (
        "plugins/kubernetes-kubeadm/src/",
        &["config", "facts", "steps", "checks"],
    ),
    (
        "plugins/kubernetes-kubeadm/src/steps/",
        &[
            "shared",
            "keys",
            "machine",
            "components",
            "nodes",
            "addons",
            "recovery",
            "goals",
        ],
    ),
    (
        "plugins/gateway-keepalived/src/",
        &["config", "facts", "steps", "checks"],
    ),
    (
        "host/agent/src/",
        &[
            "compat metrics repeat",
            "config",
            "state",
            "client credentials",
            "controller node",
            "lift",
            "simulation",
        ],
    ),
    (
        "host/agent/src/node/",
        &["system", "network", "mount", "volumes", "linux"],
    ),
    (
        "host/agent/src/node/volumes/",
        &[
            "failures folders read_only usage",
            "recovery",
            "disks",
            "csi moments",
        ],
    ),
    (
        "plugins/platform-rainbond/src/",
        &["config", "facts", "steps", "checks"],
    ),
    (
        "plugins/platform-rainbond-5/src/",
        &["config", "facts", "steps", "checks"],
    ),
    (
        "plugins/platform-rainbond-5/src/steps/",
        &["nodes", "first", "failover", "goals"],
    ),
    (
        "sdk/src/",
        &[
            "host problem worlds",
            "ask",
            "plan",
            "check",
            "export fake parts",
        ],
    ),
    (
        "host/engine/src/",
        &[
            "model", "local", "cluster", "plan", "run", "commands", "engine",
        ],
    ),
];

/// Returns one line for each finding.
pub fn check(root: &Path) -> Result<Vec<String>> {
    let mut findings = Vec::new();
    for (folder, layers) in CRATES {
        let files = super::files(root, &["--", &format!("{folder}*.rs")])?;
        if files.is_empty() {
            findings.push(format!("{folder} has no source files"));
        }
        for path in files {
            let text = fs::read_to_string(root.join(&path))?;
            let wrong = mistakes(folder, layers, &path, &text);
            findings.extend(wrong.into_iter().map(|why| format!("{path}: {why}")));
        }
    }
    Ok(findings)
}

/// The folder's own module is above all layers. Only the top layer may use its items. Tests may use all layers.
fn mistakes(folder: &str, layers: &[&str], path: &str, text: &str) -> Vec<String> {
    let (root, module) = (module_of(folder), module_of(path));
    let name = match module[root.len()..] {
        [] | ["testing"] | [.., "tests"] => return Vec::new(),
        [name, ..] => name,
    };
    let level = |name: &str| {
        layers
            .iter()
            .position(|layer| layer.split(' ').any(|it| it == name))
    };
    let Some(own) = level(name) else {
        return vec![format!("it is in no layer; add `{name}` in {}", file!())];
    };
    let text = text.replace("#[cfg(test)]\nuse ", "// ");
    let code = text.split("#[cfg(test)]\nmod tests {").next();
    let lines = code.unwrap_or(&text).lines();
    let code = Vec::from_iter(lines.filter(|it| !it.trim().starts_with("//"))).join("\n");
    let mut found = Vec::new();
    for import in imports(&code, &module) {
        if let Some([first, ..]) = import.strip_prefix(root.as_slice())
            && level(first).map_or(own + 1 < layers.len(), |level| level > own)
        {
            let import = import.join("::");
            found.push(format!("the layer `{name}` must not use crate::{import}"));
        }
    }
    found
}

/// The path of the module in this file or folder, without `crate`.
fn module_of(path: &str) -> Vec<&str> {
    let path = path.split_once("src/").map_or(path, |(_, rest)| rest);
    let names = path.trim_end_matches(".rs").split('/');
    Vec::from_iter(names.filter(|name| !["", "lib", "main", "mod"].contains(name)))
}

fn is_in_name(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// All paths in the code of `module` that begin with `crate` or `super`, resolved.
fn imports<'a>(code: &'a str, module: &[&'a str]) -> Vec<Vec<&'a str>> {
    let mut found = Vec::new();
    for word in ["crate::", "super::"] {
        for (start, _) in code.match_indices(word) {
            let before = &code[..start];
            if !before.ends_with("::") && !before.ends_with('$') && !before.ends_with(is_in_name) {
                read_paths(&code[start..], module.to_vec(), &mut found);
            }
        }
    }
    found
}

/// Reads `a::b` or `a::{b, c::d}` at the start of the text, and returns the rest.
fn read_paths<'a>(text: &'a str, mut path: Vec<&'a str>, found: &mut Vec<Vec<&'a str>>) -> &'a str {
    let mut rest = text.trim_start();
    if rest.starts_with('{') {
        while let Some(item) = rest.strip_prefix(['{', ',']) {
            // This also skips `as NAME`.
            rest =
                read_paths(item, path.clone(), found).trim_start_matches(|c| c != ',' && c != '}');
        }
        return rest.strip_prefix('}').unwrap_or(rest);
    }
    let end = rest.find(|c| !is_in_name(c) && c != '*');
    let (name, rest) = rest.split_at(end.unwrap_or(rest.len()));
    match name {
        "crate" => path.clear(),
        "super" => _ = path.pop(),
        "self" | "" => {}
        name => path.push(name),
    }
    if let Some(rest) = rest.strip_prefix("::") {
        return read_paths(rest, path, found);
    }
    found.push(path);
    rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_imports_from_below_pass() {
        let layers = ["config file_paths", "facts", "steps"];
        for (path, text, count) in [
            ("steps/a.rs", "use crate::facts::A; use super::C;", 0),
            ("config.rs", "use crate::file_paths; \n/// crate::steps", 0),
            ("facts.rs", "#[cfg(test)]\nmod tests { use crate::A; }", 0),
            ("facts/a.rs", "use crate::{\nconfig::{self, A},\n};", 0),
            ("lib.rs", "use crate::steps;", 0),
            ("facts/a.rs", "crate::steps::run::<A>()", 1),
            ("facts/a.rs", "use crate::{config::{A as B}, steps, C};", 2),
            ("facts/a.rs", "use super::super::steps::A;", 1),
            ("facts/mod.rs", "use super::*;", 1),
            ("other.rs", "", 1),
        ] {
            let found = mistakes("x/src/", &layers, &format!("x/src/{path}"), text);
            assert_eq!(found.len(), count, "{path}: {text}: {found:?}");
        }
        let text = "use crate::steps; use crate::node::steps;";
        assert_eq!(
            mistakes("x/src/node/", &layers, "x/src/node/facts.rs", text),
            ["the layer `facts` must not use crate::node::steps"]
        );
    }
}
