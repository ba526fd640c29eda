//! Prints the output of a pod's hook `arcus/backup-dump`.

use std::io::{self, Write as _};
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::model::{DUMPS, choice, date};
use crate::run::locks;
use crate::run::node::Repository as _;
use crate::system::machine::Machine;
use crate::system::process::{self, Limit};

const USAGE: &str = "usage: arcus-backup dump NAMESPACE/CLAIM-OR-POD [--before TIME]";

pub fn print(machine: &Machine, arguments: &[&str]) -> Result<()> {
    let (name, before) = match arguments {
        [name] => (name, None),
        [name, "--before", time] => (
            name,
            Some(seconds(time).context("write the time in UTC, such as '2026-05-01 10:00'")?),
        ),
        _ => bail!(USAGE),
    };
    let (namespace, name) = name.split_once('/').context(USAGE)?;
    let (restic, catalog) = (&machine.restic, machine.restic.catalog()?);
    let choice::Source { member, id, .. } =
        choice::dump(&catalog, namespace, name, before.unwrap_or(catalog.limit()))?;
    eprintln!(
        "the dump of the pod {}, from the backup that began on {} UTC",
        &member.path[DUMPS.len()..],
        date(member.time)
    );
    if member.facts.mark.is_some() {
        eprintln!(
            "warning: nothing proves that this dump is complete; look at its end before you load it"
        );
    }
    let printed = restic.read(
        &mut restic.reading(&["dump", id, "/dump"], locks::access(machine)),
        |from| {
            io::copy(from, &mut io::stdout())?;
            Ok(io::stdout().flush()?)
        },
    );
    printed.context("the output is not complete; try again, or take an earlier dump with --before")
}

/// `date` also knows forms such as `2 days ago`.
fn seconds(time: &str) -> Option<i64> {
    let printed = process::output(
        Command::new("date").args(["-ud", time, "+%s"]),
        Limit::Seconds(10),
    );
    printed.ok()?.trim().parse().ok()
}
