//! `arcus log`: shows earlier runs from the journal.

use arcus_engine::{Entry, Error, Journal, Kind, open_state};

use crate::cli::Context;
use crate::cli::args::Log;
use crate::cli::folder::Folder;
use crate::cli::output::{runs, table::table};

pub fn run(context: &Context, args: &Log) -> Result<(), Error> {
    let folder = Folder::open(&context.global.file)?;
    let console = &context.console;
    let unreadable = |what: &str, error: std::io::Error| {
        Error::new(
            Kind::Input,
            "log.unreadable",
            format!("cannot read {what}: {error}"),
        )
        .help("run as the user who ran `arcus apply`, or change the owner of the folder")
    };
    // `open_state` creates the folder, so call it only if the folder exists.
    let state = match folder.dir.symlink_metadata(".arcus") {
        Ok(_) => Some(open_state(&folder.dir)?),
        Err(_) => None,
    };
    arcus_engine::migrate(&folder.dir)?;
    let known = match &state {
        Some(state) => Journal::runs(state).map_err(|error| unreadable(".arcus/runs", error))?,
        None => vec![],
    };
    if let Some(run) = &args.run {
        let Some(state) = state.filter(|_| known.contains(run)) else {
            return Err(Error::new(
                Kind::Input,
                "log.unknown-run",
                format!("no run `{run}` in this folder"),
            )
            .help("to list the runs: arcus log"));
        };
        let entries = Journal::read(&state, run).map_err(of_log)?;
        console.report("run", run);
        console.report("entries", &entries);
        console.data(runs::run(&entries, console.terminal().out));
        return Ok(());
    }
    let (mut rows, mut report, mut troubles) = (vec![], vec![], vec![]);
    for run in &known {
        let Some(state) = &state else { break };
        // First, so that a run which ends meanwhile has its last entry.
        let is_running = Journal::is_running(state, run);
        match Journal::read(state, run) {
            Ok(entries) => {
                rows.push(runs::line(
                    run,
                    &entries,
                    is_running,
                    console.terminal().out,
                ));
                report.push(summary(run, &entries, is_running));
            }
            Err(error) => troubles.extend(of_log(error).troubles),
        }
    }
    console.report("runs", &report);
    if known.is_empty() {
        console.note("no runs in this folder");
    } else if !rows.is_empty() {
        console.data(table(&rows));
    }
    Error::many(Kind::Input, troubles).into_result()
}

/// This command has a code of its own for a damaged journal.
fn of_log(mut error: Error) -> Error {
    for trouble in &mut error.troubles {
        if trouble.code == "state.unreadable" {
            trouble.code = "log.unreadable".into();
        }
    }
    error
}

fn summary(run: &str, entries: &[Entry], is_running: bool) -> serde_json::Value {
    let begun = entries.iter().find_map(|entry| match entry {
        Entry::Run {
            verb, operator, at, ..
        } => Some((verb, operator, at)),
        _ => None,
    });
    let end = entries.iter().rev().find_map(|entry| match entry {
        Entry::End { end, .. } => Some(end),
        _ => None,
    });
    let open: Vec<String> = Journal::open_steps(entries)
        .into_iter()
        .map(|(plugin, step, node)| format!("{plugin}/{step} on {node}"))
        .collect();
    serde_json::json!({
        "run": run,
        "verb": begun.map(|(verb, _, _)| verb),
        "operator": begun.map(|(_, operator, _)| operator),
        "at": begun.map(|(_, _, at)| at),
        "end": end,
        "running": is_running && end.is_none(),
        "changes": Journal::changes(entries),
        "open": open,
    })
}
