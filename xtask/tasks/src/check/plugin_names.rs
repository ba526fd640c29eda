//! Checks that the host's code names no plugin. It may know concerns, and what manifests and offers tell it.

use std::fs;
use std::path::Path;

use anyhow::Result;

/// The host's code, without the parts that must know plugins.
const PATHS: [&str; 15] = [
    "--",
    "host/*.rs",
    "host/*.sh",
    // It describes clusters that others have installed.
    ":!host/adopt/*",
    ":!host/src/cli/commands/adopt.rs",
    // They read what earlier releases wrote.
    ":!host/*/compat.rs",
    ":!host/cluster/src/migration.rs",
    ":!host/engine/src/local/migrations.rs",
    // `arcus init` chooses plugins.
    ":!host/cluster/src/template.rs",
    ":!host/src/cli/commands/init.rs",
    // Tests.
    ":!host/*tests*",
    ":!host/*/simulation/*",
    ":!host/*/fuzz*",
    ":!host/*/samples.rs",
    ":!host/*/transcripts.rs",
];
/// Names of plugins that are also common words, or a type of file system.
const COMMON: [&str; 4] = ["existing", "routes", "storage", "nfs"];
/// A line with one of these texts may name a plugin.
const EXCEPTIONS: [&str; 8] = [
    // Examples for the operator.
    "example:",
    "such as `",
    "short name of the plugin",
    // The choices of `arcus init`.
    "value_parser = [",
    // Lists of types of file systems.
    "ceph",
    "moosefs",
    // A program that others may run on a node, whatever the plugins are.
    "then balanced_ports",
    // The packages of Kubernetes, also if Arcus has not installed them.
    "kubeadm kubelet kubectl",
];

/// Returns one line for each finding. Comments and tests may name plugins.
pub fn check(root: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(root.join("plugins"))? {
        let folder = entry?.file_name().to_string_lossy().into_owned();
        names.extend(folder.split('-').nth(1).map(str::to_owned));
    }
    names.retain(|name| !COMMON.contains(&name.as_str()));
    let mut findings = Vec::new();
    for file in super::files(root, &PATHS)? {
        let text = fs::read_to_string(root.join(&file))?.to_lowercase();
        let code = text
            .split("#[cfg(test)]\nmod tests {")
            .next()
            .unwrap_or_default();
        for (number, line) in (1..).zip(code.lines().map(str::trim_start)) {
            let is_comment = line.starts_with("//") || line.starts_with("# ");
            let is_excepted = EXCEPTIONS.iter().any(|it| line.contains(it));
            let name = names.iter().find(|name| line.contains(name.as_str()));
            if let Some(name) = name.filter(|_| !is_comment && !is_excepted) {
                findings.push(format!("{file}:{number}: the host names the plugin {name}; use an offer, or a mark in its schema"));
            }
        }
    }
    Ok(findings)
}
