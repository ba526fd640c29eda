//! `arcus volumes`: lists the PVCs, and deletes the copies of deleted ones.

use arcus_contract::tasks::{Task, TaskRequest};
use arcus_engine::{Error, PlanMode, Ran};
use jiff::tz::TimeZone;

use crate::cli::args::{ApplyFlags, Volumes};
use crate::cli::commands::repair::run_plan;
use crate::cli::commands::task;
use crate::cli::session::ClusterSession;
use crate::cli::{Context, commands, output, prompts};

pub async fn run(context: &Context, args: &Volumes) -> Result<(), Error> {
    prompts::check_risks(&args.flags.accept)?;
    let session = ClusterSession::open(context).await?;
    let result = match &args.delete_copies {
        Some(paths) => delete(context, &args.flags, paths, &session).await,
        None => list(context, &session).await,
    };
    commands::apply::end(context, &session).await;
    result
}

async fn list(context: &Context, session: &ClusterSession) -> Result<(), Error> {
    let all = session.read_only(session.engine.volumes()).await?;
    session.pause();
    context.console.report_all(&output::volumes::json(&all));
    (context.console).data(output::volumes::text(&all, &TimeZone::system()));
    Ok(())
}

async fn delete(
    context: &Context,
    flags: &ApplyFlags,
    paths: &[String],
    session: &ClusterSession,
) -> Result<(), Error> {
    let mode = PlanMode::Task(TaskRequest {
        id: task::new_id(),
        before: None,
        task: Task::DeleteCopies(paths.to_vec()),
    });
    let verb = mode.verb();
    let ran = run_plan(context, flags, session, mode).await;
    if ran.map_err(|it| it.continued_by(&verb))? == Ran::NoChanges {
        context.console.data("there are no deleted copies");
    }
    Ok(())
}
