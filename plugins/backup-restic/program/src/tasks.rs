//! The command line. The plugin and its timer use the tasks that [`USAGE`] lacks.

use std::ffi::OsString;
use std::fs::{self, File};
use std::os::unix::process::CommandExt as _;
use std::path::Path;

use anyhow::{Context, Error, Result, bail, ensure};

use crate::model::applications::Scope;
use crate::model::{DUMPS, report};
use crate::requests;
use crate::restore::claim::{self, Request};
use crate::restore::{dump, kubernetes, volumes};
use crate::run::save::Order;
use crate::run::session::Session;
use crate::run::{locks, save};
use crate::system::connect::connect;
use crate::system::machine::{self, Machine};
use crate::system::notes::{self, BACKUP_LOCK, NOTES, RESTORE_LOCK, RESTORING, WANTED, WORKING};
use crate::system::{check, metrics, restic, status};

const USAGE: &str = "usage:
  arcus-backup now            save a backup
  arcus-backup status         print what this node knows about the backups, as JSON
  arcus-backup check          check the repository, and read a sample of its data
  arcus-backup dump NAMESPACE/NAME [--before TIME]
                              print the last dump of a pod, or of the pod with this PVC
  arcus-backup restic WORDS   run restic with the repository and its password, for example `restic snapshots`";

pub fn run(arguments: &[OsString]) -> Result<()> {
    let words = Vec::from_iter(arguments.iter().map(|it| it.to_str().unwrap_or_default()));
    let (task, rest) = words
        .split_first()
        .map_or(("", &[][..]), |(task, rest)| (*task, rest));
    let _lock = lock(task)?;
    let machine = || Machine::open(WORKING);
    match (task, rest) {
        ("--help" | "-h" | "help", _) => println!("{USAGE}"),
        ("restic", _) => {
            let mut command = machine()?.restic.command(&[]);
            if rest
                .iter()
                .any(|it| ["repair", "rebuild-index"].contains(it))
            {
                notes::write(notes::REPAIRED, "")?;
            }
            Err(command.args(&arguments[1..]).exec()).context("cannot run restic")?
        }
        ("now", []) => now(None, None).map(|()| eprintln!("the backup is saved"))?,
        ("preview", _) => print(&requests::preview(&machine()?, &requests::parse(rest)?))?,
        ("save" | "perform", _) => requests::perform(&machine()?, &requests::parse(rest)?, now)?,
        ("times", []) => print(&report::times(&restic::noted_catalog()))?,
        ("due", []) => noted(due)?,
        ("check", []) => noted(|it| check::check(&it.restic).map(|()| Vec::new()))?,
        ("dump", _) => dump::print(&machine()?, rest)?,
        ("create" | "connect", []) => connect(task == "create")?,
        ("adopt", []) => notes::remove("earlier")?,
        ("save-files", []) => {
            may_save().and_then(|()| save::save_files(&mut Session::open(&machine()?)?))?
        }
        ("status", []) => print(&status::read()?)?,
        ("list", _) => list(&machine()?, rest)?,
        ("open", [run]) => {
            connect(false)?;
            ["opened-", "fetched-", "restored-"]
                .into_iter()
                .try_for_each(notes::remove_all)?;
            notes::write(format!("opened-{run}"), "")?;
        }
        ("inspect", _) => print(&Request::parse(rest)?.inspect(&machine()?))?,
        ("fetch", _) => Request::parse(rest)?.fetch(&machine()?)?,
        ("claim", _) => Request::parse(rest)?.replace(&machine()?)?,
        ("download", [_, ..]) => kubernetes::download(&machine()?, rest)?,
        ("files", [id]) => volumes::restore(&machine()?, id)?,
        ("close", []) => {
            notes::remove_all("files-")?;
            ["restored", "earlier", RESTORING]
                .into_iter()
                .try_for_each(notes::remove)?;
        }
        ("forget", []) => {
            kubernetes::remove_placed()?;
            [
                RESTORING,
                &format!("{RESTORING}.new"),
                NOTES,
                metrics::FILE,
                WANTED,
            ]
            .into_iter()
            .try_for_each(notes::remove)?;
        }
        _ => bail!("unknown task `{}`; {USAGE}", words.join(" ")),
    }
    Ok(())
}

fn lock(task: &str) -> Result<Option<File>> {
    let file = match task {
        "dump" | "open" | "fetch" | "claim" | "perform" => {
            notes::lock(RESTORE_LOCK, task == "dump", 3600, "a restore or an expiry")?
        }
        "now" | "save" | "due" | "check" | "create" | "connect" | "adopt" | "save-files"
        | "download" | "files" | "close" | "forget" => {
            notes::lock(BACKUP_LOCK, false, 86_400, "a backup")?
        }
        _ => return Ok(None),
    };
    fs::create_dir_all(NOTES)?;
    // The caller's directory can be in a storage that hangs.
    std::env::set_current_dir("/")?;
    Ok(Some(file))
}

fn may_save() -> Result<()> {
    ensure!(
        !Path::new(RESTORING).exists(),
        "a restore is not finished; run `arcus restore` again"
    );
    ensure!(
        notes::read("earlier").is_none(),
        "the repository has the backups of an earlier cluster; to get its data, run `arcus reset` and `arcus restore`; to let new backups replace them, run `arcus apply --accept adopt:backups`"
    );
    Ok(())
}

fn now(scope: Option<Scope>, keep_until: Option<i64>) -> Result<()> {
    let order = Order {
        is_forced: true,
        scope,
        keep_until,
    };
    let saved = noted(|machine| may_save().map(|()| save::save(machine, &order)));
    for path in restic::noted_catalog()
        .last()
        .iter()
        .flat_map(|it| &it.list.waiting)
    {
        eprintln!(
            "warning: the pod {} does not run, so it has no new dump",
            path.trim_start_matches(DUMPS)
        );
    }
    saved
}

/// The task of the timer.
fn due(machine: &Machine) -> Result<Vec<Error>> {
    may_save()?;
    let mut errors = save::save(machine, &Order::default());
    if check::is_due()
        && restic::noted_catalog().has_backups()
        && locks::is_idle(machine).unwrap_or(false)
    {
        errors.extend(check::check(&machine.restic).err());
    }
    Ok(errors)
}

/// Keeps the first error for `arcus verify`, and returns it. The others can be its consequences.
fn noted(work: impl FnOnce(&Machine) -> Result<Vec<Error>>) -> Result<()> {
    let result = Machine::open(WORKING).and_then(|it| work(&it));
    let mut errors = result.unwrap_or_else(|error| vec![error]).into_iter();
    let first = errors.next();
    errors.for_each(|error| eprintln!("also failed: {error:#}"));
    let written = match &first {
        Some(error) => notes::write_lines("error", [format!("error: {error:#}")]),
        None => notes::remove("error"),
    };
    let written = written.and_then(|()| metrics::write(&machine::settings(WORKING)?));
    first.map_or(written, Err)
}

/// For `arcus restore --list`: the backups of `all`, or those of a volume. It changes no note.
fn list(machine: &Machine, volume: &[&str]) -> Result<()> {
    let catalog = machine.restic.current_catalog()?;
    match volume {
        ["all"] => print(&report::listing(&catalog)),
        _ => print(&claim::copies(&catalog, &claim::path(volume)?)),
    }
}

fn print(answer: &impl serde::Serialize) -> Result<()> {
    println!("{}", serde_json::to_string(answer)?);
    Ok(())
}
