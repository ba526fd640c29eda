//! What the commands for backups and volumes share.

use arcus_contract::tasks::{TaskOutcome, TaskRequest};
use arcus_engine::{Error, Kind, PlanMode, Ran};
use jiff::Timestamp;

use crate::cli::args::ApplyFlags;
use crate::cli::commands::repair::run_plan;
use crate::cli::session::ClusterSession;
use crate::cli::{Context, output};

pub fn new_id() -> String {
    Timestamp::now().as_millisecond().to_string()
}

/// Applies the steps of a task, and shows its notes. `None`: the plan was only shown, or was stopped.
pub async fn run(
    context: &Context,
    flags: &ApplyFlags,
    request: &TaskRequest,
    session: &ClusterSession,
) -> Result<Option<TaskOutcome>, Error> {
    let mode = PlanMode::Task(request.clone());
    let verb = mode.verb();
    let ran = run_plan(context, flags, session, mode).await;
    let ran = ran.map_err(|it| it.continued_by(&verb))?;
    if ran == Ran::DryRun || session.is_stopped() {
        return Ok(None);
    }
    let outcome = session.read_only(session.engine.outcome(request)).await?;
    session.pause();
    let outcome = outcome.ok_or_else(|| match ran {
        Ran::NoChanges => Error::new(
            Kind::Input,
            "backup.unsupported",
            "the backup plugin of this cluster cannot do this",
        )
        .help("its README says how to save and restore; docs/tasks/backup.md has a plugin that can do this"),
        Ran::Applied | Ran::DryRun => {
            let message = format!("the {verb} is not finished");
            Error::new(Kind::Pending, "restore.unfinished", message)
                .help("when the nodes answer, run the same command again")
        }
    })?;
    context.console.report("notes", &outcome.notes);
    if !outcome.notes.is_empty() {
        (context.console).say(output::plan::notes(&outcome.notes, context.err()));
    }
    Ok(Some(outcome))
}

fn is_name(text: &str, longest: usize) -> bool {
    let is_allowed = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.');
    let is_end = |it: char| it.is_ascii_alphanumeric();
    text.starts_with(is_end)
        && text.ends_with(is_end)
        && text.len() <= longest
        && text.bytes().all(is_allowed)
}

pub fn namespace(text: &str) -> Result<String, Error> {
    if is_name(text, 63) && !text.contains('.') {
        return Ok(text.into());
    }
    let message = format!("`{text}` is not the name of a namespace");
    Err(Error::new(Kind::Input, "restore.bad-namespace", message)
        .help("write at most 63 lower-case letters, digits and hyphens"))
}

/// Without a namespace, `default` as for kubectl.
pub fn claim(text: &str) -> Result<(String, String), Error> {
    let (place, name) = text.split_once('/').unwrap_or(("default", text));
    if namespace(place).is_ok() && is_name(name, 253) {
        return Ok((place.into(), name.into()));
    }
    let message = format!("`{text}` is not the name of a claim");
    Err(Error::new(Kind::Input, "restore.bad-claim", message)
        .help("write NAMESPACE/NAME; `arcus volumes` lists them"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_has_names_of_kubernetes() {
        assert_eq!(claim("db-0").unwrap(), ("default".into(), "db-0".into()));
        for text in ["", "a/", "a/../b", "a/*", "-a/b", "a/b c", "a.b/c", "a/b-"] {
            assert!(claim(text).is_err(), "{text}");
        }
    }
}
