//! Tries the wanted settings, and keeps them if they open the repository.

use std::fs;

use anyhow::{Error, Result, anyhow, bail};
use serde::Deserialize;

use super::machine::Machine;
use super::notes::{self, WANTED, WORKING};
use crate::run::locks::Access;
use crate::run::node::{Outage, Repository as _};

pub const SETTINGS_FILES: [&str; 4] = ["password", "login", "authority", "settings"];

#[derive(Deserialize)]
struct Config {
    id: String,
}

pub fn connect(may_create: bool) -> Result<()> {
    let Machine {
        settings, restic, ..
    } = Machine::open(WANTED)?;
    let config = || restic.ask_json::<Config>(&["cat", "config"]);
    let Config { id } = match config() {
        Err(error) if error.to_string().contains("wrong password") => {
            bail!("the repository has another password; give the secret backup-password of its first backup; if that came from a file with a byte order mark, it may begin with the mark: leave out `--secret backup-password`, and in bash, export ARCUS_SECRET_BACKUP_PASSWORD=$'\\xef\\xbb\\xbf'PASSWORD")
        }
        Err(error) if may_create && (!error.is::<Outage>() || error.to_string().contains("does not exist")) => {
            restic.ask(&["init"], Access::Locked).and_then(|_| config())
        }
        other => other,
    }
    .map_err(with_advice)?;

    // Backups that exist before a node first opens this repository can be those of an earlier cluster. The plugin decides.
    let opened = format!("{id} {}\n", settings.cluster);
    let is_known = match notes::read("opened") {
        Some(noted) => noted == opened,
        // Release 3 did not note the id.
        None => notes::lines("working/settings")
            .contains(&format!("repository={}", settings.repository)),
    };
    if !restic.catalog()?.has_backups() {
        notes::remove("earlier")?;
    } else if !is_known {
        notes::write("earlier", "")?;
    }
    if !is_known {
        ["saved-files", "unconfirmed", "old-damage"]
            .into_iter()
            .try_for_each(notes::remove)?;
    }
    notes::write("opened", opened)?;
    notes::remove("error")?;
    fs::create_dir_all(WORKING)?;
    for name in SETTINGS_FILES {
        match notes::if_present(fs::read(format!("{WANTED}/{name}")))? {
            Some(content) => notes::write(format!("{WORKING}/{name}"), content)?,
            None => notes::remove(format!("{WORKING}/{name}"))?,
        }
    }
    Ok(())
}

fn with_advice(error: Error) -> Error {
    let said = format!("{error:#}");
    let has = |words: &[&str]| words.iter().any(|it| said.to_lowercase().contains(it));
    let advice = if has(&["unknown authority"]) {
        "name the PEM file of the server's CA in `authority`"
    } else if has(&["access denied", "access key", "signature", "unauthorized"]) {
        "check `user` and the secret `repository-password`"
    } else {
        "check `repository`, and that this node reaches it"
    };
    anyhow!(
        "cannot open the repository: {}; {advice}",
        said.trim_end_matches('.')
    )
}
