//! Converts what earlier releases left in `.arcus`, so that no other code reads old forms.
//!
//! Each migration finds its own work, and replaces whole files. So one that was killed continues in the next run.

use std::io::{self, BufRead as _, BufReader};

use arcus_cluster::File;
use arcus_plugin::replace_file;
use cap_std::fs::Dir;
use serde_json::{Value, json};

use crate::local::folder::existing_state_folder;
use crate::local::journal::Journal;
use crate::local::stored;
use crate::model::error::{Error, Kind};

const MIGRATIONS: [fn(&Dir) -> io::Result<()>; 2] = [journals, applied_files];

const RAINBOND_5: &str = "platform-rainbond-5";
/// Its name in release 1. Since release 2, this is the plugin for Rainbond 6.
const FORMER_RAINBOND_5: &str = "platform-rainbond";

/// The part of a step's id before the colon, with today's.
const RAINBOND_5_STEPS: [(&str, &str); 12] = [
    ("agent-well", "agent-healthy"),
    ("alone", "force-new-cluster"),
    ("aside", "move-data"),
    ("expel", "remove-member"),
    ("gone", "agent-silent"),
    ("place", "install-grctl"),
    ("refresh", "restart-agent"),
    ("seal", "protect-passwords"),
    ("silence", "stop"),
    ("together", "accept-members"),
    ("trial", "disk-test"),
    ("without", "others-healthy"),
];

/// Today's id of a step of release 1. `plugin` has today's name.
fn step_id(plugin: &str, id: &str) -> Option<String> {
    let (verb, subject) = id.split_once(':')?;
    match plugin {
        RAINBOND_5 => {
            let mut all = RAINBOND_5_STEPS.iter();
            let (_, today) = all.find(|(former, _)| *former == verb)?;
            Some(format!("{today}:{subject}"))
        }
        "gateway-keepalived" => {
            let rest = subject.strip_prefix("managers-vip")?;
            Some(format!("{verb}:control-plane-vip{rest}"))
        }
        _ => None,
    }
}

/// Runs all migrations. Damaged and newer files stay, for their readers to report.
///
/// # Errors
/// If a file cannot be replaced.
pub fn migrate(folder: &Dir) -> Result<(), Error> {
    let Some(state) = existing_state_folder(folder) else {
        return Ok(());
    };
    let result = MIGRATIONS.iter().try_for_each(|one| one(&state));
    result.map_err(|error| {
        let message = format!("cannot convert the files of an earlier release in .arcus: {error}");
        Error::new(Kind::Input, "state.unusable", message)
            .help("make the folder writable or free disk space, then run the command again")
    })
}

/// Whether this plugin was installed with a password that today's rules refuse for a new installation.
pub(crate) fn accepts_any_secret(folder: &Dir, plugin: &str) -> bool {
    existing_state_folder(folder).is_some_and(|state| state.exists(any_secret(plugin)))
}

fn any_secret(plugin: &str) -> String {
    format!("any-secret-{plugin}")
}

/// Gives the journals of release 1 today's names of plugins, steps and commands.
fn journals(state: &Dir) -> io::Result<()> {
    for run in Journal::runs(state).unwrap_or_default() {
        let name = format!("runs/{run}.jsonl");
        if is_of_release_1(state, &name) != Some(true) {
            continue;
        }
        let (mut text, mut has_installed) = (Vec::new(), false);
        for line in state.read(&name)?.split_inclusive(|byte| *byte == b'\n') {
            let Ok(mut entry @ Value::Object(_)) = serde_json::from_slice(line) else {
                text.extend(line);
                continue;
            };
            rename(&mut entry);
            has_installed |= entry["plugin"] == RAINBOND_5
                && (entry["step"].as_str()).is_some_and(|it| it.starts_with("init:"));
            text.extend(format!("{entry}\n").bytes());
        }
        // First, because the new journal no longer shows its release.
        if has_installed {
            replace_file(state, any_secret(RAINBOND_5), 0o600, b"")?;
        }
        replace_file(state, &name, 0o600, &text)?;
    }
    Ok(())
}

/// All later releases record the accepted risks in the first line.
fn is_of_release_1(state: &Dir, name: &str) -> Option<bool> {
    // Opening a pipe could block.
    state.is_file(name).then_some(())?;
    let first = BufReader::new(state.open(name).ok()?).lines().next()?;
    let run: Value = serde_json::from_str(&first.ok()?).ok()?;
    Some(run["event"] == "run" && run["format"] == 1 && run.get("accepted").is_none())
}

fn rename(entry: &mut Value) {
    if entry["event"] == "run" {
        entry["accepted"] = json!([]);
    }
    if entry["verb"] == "mend" {
        entry["verb"] = "repair".into();
    }
    if let Some(plugins) = entry.get_mut("plugins").and_then(Value::as_object_mut)
        && let Some(digest) = plugins.remove(FORMER_RAINBOND_5)
    {
        plugins.insert(RAINBOND_5.into(), digest);
    }
    if entry["plugin"] == FORMER_RAINBOND_5 {
        entry["plugin"] = RAINBOND_5.into();
    }
    if let (Some(plugin), Some(id)) = (entry["plugin"].as_str(), entry["step"].as_str())
        && let Some(today) = step_id(plugin, id)
    {
        entry["step"] = today.into();
    }
}

/// Up to release 6, the copy of the last applied file could have the names of release 1.
fn applied_files(state: &Dir) -> io::Result<()> {
    for entry in state.entries()? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.starts_with("applied-")
            && name.ends_with(".yaml")
            && let Ok(file) = File::read(state, &name)
            && stored::check_version(file.value(), 1).is_ok()
            && let Some(text) = file.migrated()
        {
            replace_file(state, &name, 0o600, text.as_bytes())?;
        }
    }
    Ok(())
}
