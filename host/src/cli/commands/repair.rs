//! `arcus repair`: repairs what `apply` cannot, such as a lost majority.

use arcus_engine::{Error, Health, HealthResult, PlanMode, PlanPreview, Ran};

use crate::cli::args::ApplyFlags;
use crate::cli::safe::Safe;
use crate::cli::session::ClusterSession;
use crate::cli::{Context, commands, output, prompts, saved};
use crate::safe;

pub async fn run(context: &Context, flags: &ApplyFlags) -> Result<(), Error> {
    prompts::check_risks(&flags.accept)?;
    let session = ClusterSession::open(context).await?;
    let result = repair(context, flags, &session).await;
    let health = match result {
        Ok(Ran::NoChanges) => session.read_only(session.engine.health(None)).await.ok(),
        _ => None,
    };
    commands::apply::end(context, &session).await;
    if result? == Ran::NoChanges {
        context.console.data(unsolved(health, context));
    }
    Ok(())
}

/// What `repair` says if it has no step.
fn unsolved(health: Option<Health>, context: &Context) -> Safe {
    let Some(health) = health.filter(|it| it.result > HealthResult::Warned) else {
        return safe!("nothing to repair");
    };
    context.console.report("health", &health);
    let mut text =
        safe!("nothing to repair, but the cluster is not healthy; this needs another step:\n");
    text.push(&output::health::problems(&health, context.out()));
    text
}

async fn repair(
    context: &Context,
    flags: &ApplyFlags,
    session: &ClusterSession,
) -> Result<Ran, Error> {
    let (engine, mut is_first) = (&session.engine, true);
    let first = session.read_only(engine.plan_for(PlanMode::Repair)).await?;
    let run = async |preview: &PlanPreview| {
        let (mut flags, risks) = (flags.clone(), preview.risks());
        // A consent that a later plan does not need is no mistake.
        flags.accept.retain(|it| is_first || risks.contains(it));
        is_first = false;
        let result = show_and_apply(context, &flags, session, preview).await;
        session.resume();
        result
    };
    let result = engine.repair(first, run).await;
    session.pause();
    result
}

/// Shows the plan of a mode, asks, and applies it. Also used by `migrate` and `node remove`.
pub async fn run_plan(
    context: &Context,
    flags: &ApplyFlags,
    session: &ClusterSession,
    mode: PlanMode,
) -> Result<Ran, Error> {
    let preview = session.read_only(session.engine.plan_for(mode)).await?;
    show_and_apply(context, flags, session, &preview).await
}

async fn show_and_apply(
    context: &Context,
    flags: &ApplyFlags,
    session: &ClusterSession,
    preview: &PlanPreview,
) -> Result<Ran, Error> {
    let console = &context.console;
    session.pause();
    console.report("plan", &saved::as_json(preview));
    if preview.is_empty() && preview.blocked.is_empty() {
        // They name what a repair cannot solve.
        if preview.mode == PlanMode::Repair && !preview.warnings.is_empty() {
            console.say(output::plan::all_warnings(preview, context.err()));
        }
        return Ok(Ran::NoChanges);
    }
    console.say(match preview.mode {
        PlanMode::Restore(_) | PlanMode::Undelete(..) | PlanMode::Task(_) | PlanMode::Repair => {
            output::plan::restore(preview, context.err())
        }
        _ => output::plan::plan(preview, false, context.err()),
    });
    if let Some(error) = preview.refusal().or_else(|| preview.standstill()) {
        return Err(error);
    }
    if flags.dry_run {
        return preview.conflicts().map_or(Ok(Ran::DryRun), Err);
    }
    commands::apply::apply_plan(context, flags, session, preview, flags.yes).await?;
    Ok(Ran::Applied)
}
