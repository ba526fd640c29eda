//! `arcus migrate`: moves the shared directory to another storage, and back.

use arcus_engine::{Direction, Error, PlanMode, Ran};

use crate::cli::args::{ApplyFlags, Migrate};
use crate::cli::commands::repair::run_plan;
use crate::cli::session::ClusterSession;
use crate::cli::{Context, commands, prompts};

/// Runs a subcommand. `status` is `arcus status`, which lists the phase of a migration as pending work.
pub async fn run(context: &Context, command: &Migrate) -> Result<(), Error> {
    match command {
        Migrate::Status => commands::status::run(context, &Default::default()).await,
        Migrate::Start(flags) => migrate(context, flags, Direction::Forward).await,
        Migrate::Rollback(flags) => migrate(context, flags, Direction::Back).await,
        Migrate::Confirm(flags) => migrate(context, flags, Direction::Confirm).await,
    }
}

async fn migrate(context: &Context, flags: &ApplyFlags, direction: Direction) -> Result<(), Error> {
    prompts::check_risks(&flags.accept)?;
    let session = ClusterSession::open(context).await?;
    let result = run_plan(context, flags, &session, PlanMode::Migrate(direction)).await;
    commands::apply::end(context, &session).await;
    context.console.data(match (result?, direction) {
        (Ran::DryRun, _) => return Ok(()),
        (Ran::NoChanges, _) => "nothing to migrate",
        (Ran::Applied, Direction::Forward) => {
            "the new storage is in use; to keep it: arcus migrate confirm; to return: arcus migrate rollback"
        }
        (Ran::Applied, Direction::Back) => "the old storage is in use again",
        (Ran::Applied, Direction::Confirm) => {
            "confirmed; now delete `migrating-from` and the section of the old storage from the cluster file"
        }
    });
    Ok(())
}
