//! `arcus backup`: saves a backup now.

use arcus_contract::tasks::{SaveTask, Task, TaskRequest};
use arcus_engine::{Error, Kind};

use crate::cli::args::{ApplyFlags, Backup};
use crate::cli::commands::task;
use crate::cli::session::ClusterSession;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, commands};
use crate::safe;

const MOST_DAYS: u32 = 3650;

pub async fn run(context: &Context, args: &Backup) -> Result<(), Error> {
    let (of_claim, claim) = (args.claim.as_deref().map(task::claim).transpose()?).unzip();
    let namespace = args.namespace.as_deref().map(task::namespace).transpose()?;
    let request = TaskRequest {
        id: task::new_id(),
        before: None,
        task: Task::Save(SaveTask {
            namespace: namespace.or(of_claim),
            claim,
            keep_days: args.keep.as_deref().map(days).transpose()?,
        }),
    };
    let session = ClusterSession::open(context).await?;
    let result = save(context, &request, &session).await;
    commands::apply::end(context, &session).await;
    result
}

async fn save(
    context: &Context,
    request: &TaskRequest,
    session: &ClusterSession,
) -> Result<(), Error> {
    if session.cluster.backup.is_none() {
        let message = "the cluster file has no section `backup`";
        return Err(Error::new(Kind::Input, "backup.no-section", message)
            .help("add one, as docs/tasks/backup.md shows, and run `arcus apply`"));
    }
    // It changes nothing that needs a confirmation.
    let flags = ApplyFlags {
        dry_run: false,
        yes: true,
        accept: Vec::new(),
        despite_unreachable: false,
    };
    let outcome = task::run(context, &flags, request, session).await?;
    if let Some(id) = outcome.and_then(|it| it.backup) {
        context.console.report("backup", &id);
        (context.console).data(safe!("saved the backup {}", Untrusted::word(&id)));
    }
    Ok(())
}

fn days(text: &str) -> Result<u32, Error> {
    let (number, factor) = match text.strip_suffix('w') {
        Some(weeks) => (weeks, 7),
        None => (text.strip_suffix('d').unwrap_or(text), 1),
    };
    let days = number.parse::<u32>().map(|it| it.saturating_mul(factor));
    days.ok()
        .filter(|it| (1..=MOST_DAYS).contains(it))
        .ok_or_else(|| {
            let message = format!("`{text}` is no time between 1 and {MOST_DAYS} days");
            Error::new(Kind::Input, "backup.bad-keep", message).help("write 30d or 8w, for example")
        })
}

#[cfg(test)]
mod tests {
    use super::days;

    #[test]
    fn a_backup_is_kept_for_days_or_weeks() {
        assert_eq!(
            ["30d", "30", "8w"].map(|it| days(it).unwrap()),
            [30, 30, 56]
        );
        for text in ["", "0d", "12h", "1m", "-1d", "3651d", "4000000000w"] {
            assert!(days(text).is_err(), "{text}");
        }
    }
}
