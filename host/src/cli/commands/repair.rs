//! `arcus repair`: repairs what `apply` cannot, such as an interrupted membership change.

use arcus_engine::{Fault, PlanMode};

use crate::cli::args::ApplyFlags;
use crate::cli::session::ClusterSession;
use crate::cli::{Context, commands, output, prompts, saved};
use crate::safe;

pub async fn run(context: &Context, flags: &ApplyFlags) -> Result<(), Fault> {
    prompts::check_risks(&flags.accept)?;
    let session = ClusterSession::open(context).await?;
    let result = run_plan(context, flags, &session, PlanMode::Repair).await;
    commands::apply::end(context, &session).await;
    if result? == Ran::NoChanges {
        context.console.data(safe!("nothing to repair"));
    }
    Ok(())
}

/// How a plan ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ran {
    Applied,
    /// The plan had no steps.
    NoChanges,
    /// The plan was only shown.
    DryRun,
}

/// Shows the plan of a mode, asks, and applies it. Also used by `migrate` and `node remove`.
pub async fn run_plan(
    context: &Context,
    flags: &ApplyFlags,
    session: &ClusterSession,
    mode: PlanMode,
) -> Result<Ran, Fault> {
    let console = &context.console;
    let is_restore = matches!(mode, PlanMode::Restore(_));
    let preview = session.read_only(session.engine.plan_for(mode)).await?;
    session.pause();
    console.report("plan", &saved::as_json(&preview));
    if preview.is_empty() && preview.blocked.is_empty() {
        return Ok(Ran::NoChanges);
    }
    console.say(match is_restore {
        true => output::plan::restore(&preview, context.err()),
        false => output::plan::plan(&preview, false, context.err()),
    });
    if let Some(fault) = preview.refusal().or_else(|| preview.standstill()) {
        return Err(fault);
    }
    if flags.dry_run {
        return preview.conflicts().map_or(Ok(Ran::DryRun), Err);
    }
    commands::apply::apply_plan(context, flags, session, &preview, flags.yes).await?;
    Ok(Ran::Applied)
}
