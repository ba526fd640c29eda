//! Copies what the last release wrote to `tests/fixtures/release-N`, without the names and paths of this machine.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use arcus_lab::releases;
use arcus_lab::{World, nodes_of};
use arcus_tests::Checkout;
use serde_json::Value;

use super::{LAST, LIMIT, fixtures};

/// Prints the text files of Arcus on a node as one JSON object, by path. Each character of a secret becomes `x`.
const NODE_FILES: &str = r#"python3 - <<'END'
import glob, json, os
found = {}
for top in glob.glob('/var/lib/arcus*'):
    for folder, _, names in os.walk(top):
        for path in (os.path.join(folder, name) for name in names):
            if os.path.isfile(path) and os.path.getsize(path) < 4000:
                text = open(path, errors='replace').read()
                found[path] = 'x' * len(text) if '/secrets/' in path else text
print(json.dumps(found, indent=1, sort_keys=True))
END"#;

/// Writes a fixture. The local machine is called `desk` in it.
pub fn text(name: &str, text: &str) -> Result<()> {
    let host = fs::read_to_string("/proc/sys/kernel/hostname")?;
    let host = host.trim();
    let text = text
        .replace(&format!("@{host}"), "@desk")
        .replace(&format!("\"{host}\""), "\"desk\"")
        .replace(&format!("\\\"{host}\\\""), "\\\"desk\\\"");
    let path = fixtures(LAST).join(name);
    fs::create_dir_all(path.parent().context("no folder")?)?;
    Ok(fs::write(path, text)?)
}

/// As [`text`]. The operator's folder is called `/cluster`.
fn local(checkout: &Checkout<'_>, name: &str, content: &str) -> Result<()> {
    let folder = checkout.folder().to_string_lossy();
    text(name, &content.replace(&*folder, "/cluster"))
}

/// Copies a file, or a folder with all its files.
fn copy(checkout: &Checkout<'_>, from: &Path, name: &str) -> Result<()> {
    if !from.is_dir() {
        let content = fs::read_to_string(from).with_context(|| from.display().to_string())?;
        return local(checkout, name, &content);
    }
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        // It would hide the fixtures from Git.
        if entry.file_name() == ".gitignore" {
            continue;
        }
        let name = format!("{name}/{}", entry.file_name().display());
        copy(checkout, &entry.path(), &name)?;
    }
    Ok(())
}

pub fn output(checkout: &Checkout<'_>, printed: &BTreeMap<&str, Value>) -> Result<()> {
    printed.iter().try_for_each(|(name, value)| {
        let mut value = value.clone();
        // The list has all manifests. Two are enough.
        if *name == "plugin-list"
            && let Some(plugins) = value["plugins"].as_array_mut()
        {
            plugins
                .retain(|one| one["name"] == "gateway-keepalived" || one["name"] == "storage-nfs");
        }
        let name = format!("output/{name}.json");
        local(checkout, &name, &format!("{value}\n"))
    })
}

/// The state on these nodes.
pub fn nodes(world: &World, cluster: &str, names: &[&str]) -> Result<()> {
    names.iter().try_for_each(|name| {
        let files = world.node(name)?.sh(NODE_FILES)?;
        text(&format!("{cluster}/nodes/{name}.json"), &files)
    })
}

/// The operator's files.
pub fn small(checkout: &Checkout<'_>) -> Result<()> {
    // Journals have other names in each recording.
    let _ = fs::remove_dir_all(fixtures(LAST).join("small/dot-arcus"));
    for (from, name) in [
        (".arcus", "small/dot-arcus"),
        ("known_hosts", "small/known_hosts"),
        ("plan.json", "small/plan.json"),
    ] {
        copy(checkout, &checkout.folder().join(from), name)?;
    }
    let mut accepted = fs::read_dir(checkout.state_home().join("arcus/accepted-host-keys"))?;
    let accepted = accepted.next().context("no accepted keys")??.path();
    copy(checkout, &accepted, "small/accepted-host-keys.json")
}

/// What the small cluster lacks: jobs, artifacts, fetched files, and a migration that is not confirmed.
pub fn migration() -> Result<()> {
    let file = fixtures(LAST).join("migration/cluster.yaml");
    let world = arcus_tests::bare(&nodes_of(&file)?, |options| options)?;
    world.wait_ssh(&["one", "two", "three", "four"], LIMIT)?;
    let mut checkout = Checkout::new(&world, &file)?;
    checkout.use_binary(releases::binary(LAST));
    // Arcus fetches backups when managers join a platform that is in use.
    let grown = checkout.text()?;
    let first = grown.replace("[manage, gateway, storage]", "[storage]");
    for file in [first, grown] {
        checkout.write(&file)?;
        let apply = ["apply", "--yes", "--no-verify", "--accept", "quorum"];
        checkout.run(&apply, LIMIT)?.code(0)?;
    }
    for name in ["kept/index.jsonl", "artifacts.json"] {
        let from = checkout.folder().join(".arcus").join(name);
        copy(&checkout, &from, &format!("migration/dot-arcus/{name}"))?;
    }

    let source = "awk '$2 == \"/grdata\" { print $1 }' /etc/fstab";
    let source = world.node("one")?.sh(source)?;
    let old = format!(
        "migrating-from: existing\n  existing: {{ source: \"{}\", type: glusterfs }}",
        source.trim()
    );
    checkout.replace(
        "glusterfs: { volume: old, brick: /data/old,",
        &format!("{old}\n  glusterfs: {{ volume: new, brick: /data/new,"),
    )?;
    text("migration/migrating.yaml", &checkout.text()?)?;
    checkout
        .run(&["migrate", "start", "--yes", "--accept", "outage"], LIMIT)?
        .code(0)?;
    nodes(&world, "migration", &["one"])?;
    drop(checkout);
    world.stop()
}
