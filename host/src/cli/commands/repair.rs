//! `arcus repair`: repairs what `apply` cannot, such as a lost majority.

use std::collections::BTreeSet;

use arcus_engine::{Error, Health, HealthResult, PlanMode, PlanPreview};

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

/// One repair can uncover the next: only a running API shows which kubelets need a certificate. Each gets its own plan.
async fn repair(
    context: &Context,
    flags: &ApplyFlags,
    session: &ClusterSession,
) -> Result<Ran, Error> {
    let plan = async || {
        session
            .read_only(session.engine.plan_for(PlanMode::Repair))
            .await
    };
    let (mut preview, mut flags, mut shown) = (plan().await?, flags.clone(), BTreeSet::new());
    let accepted = flags.accept.clone();
    loop {
        let result = show_and_apply(context, &flags, session, &preview).await;
        let may_go_on = match &result {
            Ok(ran) => *ran == Ran::Applied,
            Err(error) => error.troubles.iter().all(|it| it.code == "plan.outside"),
        };
        if !may_go_on || session.is_stopped() {
            return result;
        }
        shown.extend(step_ids(&preview));
        session.resume();
        match plan().await {
            Ok(next) if next.runnable > 0 && !step_ids(&next).is_subset(&shown) => preview = next,
            // Services can still be starting. The next command reports a fault that stays.
            _ => return result,
        }
        flags.accept = preview.risks();
        flags.accept.retain(|it| accepted.contains(it));
    }
}

fn step_ids(preview: &PlanPreview) -> BTreeSet<String> {
    let later = preview
        .later
        .iter()
        .chain(&preview.blocked)
        .map(|it| (&it.plugin, &it.id));
    let all = preview
        .steps
        .iter()
        .map(|it| (&it.plugin, &it.id))
        .chain(later);
    all.map(|(plugin, id)| format!("{plugin}/{id}")).collect()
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
        PlanMode::Restore(_) | PlanMode::Undelete(..) | PlanMode::Repair => {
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
