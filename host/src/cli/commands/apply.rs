//! `arcus apply`: checks the machines, shows the plan, asks, applies it and verifies.

use arcus_engine::{Applied, ApplyOptions, Error, Kind, NodeEnd, PlanPreview};

use crate::cli::args::{Apply, ApplyFlags};
use crate::cli::progress::{RunSummary, time};
use crate::cli::session::ClusterSession;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, commands, output, prompts, saved};
use crate::safe;

pub async fn run(context: &Context, args: &Apply) -> Result<(), Error> {
    prompts::check_risks(&args.flags.accept)?;
    let session = ClusterSession::open(context).await?;
    let result = apply(context, args, &session).await;
    end(context, &session).await;
    result
}

/// Ends the connections, and lists the jobs that continue.
pub async fn end(context: &Context, session: &ClusterSession) {
    let summary = session.end(context).await;
    if summary.failed > 0 {
        context.console.cause(Kind::Step);
    }
    if session.is_stopped() {
        context.console.cause(Kind::Interrupted);
    }
    list_running_jobs(context, &summary);
}

pub async fn apply(context: &Context, args: &Apply, session: &ClusterSession) -> Result<(), Error> {
    let console = &context.console;
    let before = args
        .saved
        .as_ref()
        .map(|path| saved::read(path, &session.cluster))
        .transpose()?;
    let preview = plan(context, args, session).await?;
    console.report("plan", &saved::as_json(&preview));
    if let Some(before) = before.filter(|before| !before.equals(&preview)) {
        console.say(console.terminal().err.yellow(safe!(
            "the plan has changed since it was saved at {}:",
            Untrusted::word(before.saved_at())
        )));
        console.say(before.differences(&preview, console.terminal().err));
        return Err(Error::new(
            Kind::Pending,
            "apply.other-plan",
            "the plan has changed since it was saved; nothing was applied",
        )
        .help("check the changes, then save it again: arcus plan --out FILE"));
    }
    console.say(if args.saved.is_some() {
        output::plan::summary(&preview, console.terminal().err)
    } else {
        output::plan::plan(&preview, false, context.err())
    });
    // A plan that cannot be applied needs no confirmation.
    if let Some(error) = preview.refusal() {
        return Err(error);
    }
    if args.flags.dry_run {
        return preview.conflicts().map_or(Ok(()), Err);
    }
    if preview.runnable == 0 {
        // An interrupted drill may have left a fault. The plan does not show it.
        let restored_first = session
            .with_progress(session.engine.finish_drills())
            .await?;
        for drill in &restored_first {
            console.changed();
            console.data(safe!("restored: {}", Untrusted::line(drill)));
        }
        if restored_first.is_empty() {
            if let Some(error) = preview.standstill() {
                return Err(error);
            }
            // No step runs, but the stored copy of the cluster file loses the section.
            if !preview.abandoned.is_empty() {
                prompts::confirm_plan(console, &preview, true, &args.flags.accept)?;
            }
            console.data(if preview.steps.is_empty() {
                safe!("no changes")
            } else {
                safe!("no changes within --limit")
            });
        }
    } else {
        let approved = args.flags.yes || args.saved.is_some();
        apply_plan(context, &args.flags, session, &preview, approved).await?;
    }
    // Only nodes that were applied can leave later.
    if preview.standstill().is_none() {
        session.engine.keep_file();
    }
    if args.no_verify || session.is_stopped() {
        return Ok(());
    }
    let verified = session.with_progress(session.engine.verify()).await?;
    console.report("verify", &verified);
    commands::verify::show(context, &verified);
    Ok(())
}

/// Plans, and checks the machines if some are new. Nodes that are no longer in the cluster file leave the cluster first.
async fn plan(
    context: &Context,
    args: &Apply,
    session: &ClusterSession,
) -> Result<PlanPreview, Error> {
    let preview = session.read_only(session.engine.plan_to_apply()).await?;
    session.pause();
    if args.flags.dry_run || preview.refusal().is_some() {
        return Ok(preview);
    }
    if preview.runnable > 0 && !args.no_preflight {
        commands::preflight::before_apply(context, session).await?;
    }
    if preview.leaving.is_empty() {
        return Ok(preview);
    }
    if args.saved.is_some() {
        let message = format!(
            "{} must leave the cluster first, and a saved plan removes no node",
            preview.leaving.join(", ")
        );
        return Err(Error::new(Kind::Pending, "apply.leaving", message)
            .help("run `arcus node remove NODE` for each, then save the plan again"));
    }
    // No node leaves for a cluster file that does not work.
    if let Some(error) = preview.conflicts() {
        return Err(error);
    }
    for node in &preview.leaving {
        context.console.say(safe!(
            "{} is no longer in the cluster file, so it leaves the cluster first",
            Untrusted::word(node)
        ));
        session.resume();
        commands::node::leave(context, &args.flags, session, node).await?;
    }
    session.resume();
    let preview = session.read_only(session.engine.plan_to_apply()).await?;
    session.pause();
    Ok(preview)
}

/// Asks for confirmation, applies the plan and shows the result. `approved`: the operator has already confirmed it.
pub async fn apply_plan(
    context: &Context,
    flags: &ApplyFlags,
    session: &ClusterSession,
    preview: &PlanPreview,
    approved: bool,
) -> Result<(), Error> {
    let console = &context.console;
    let mut accept = prompts::confirm_plan(console, preview, approved, &flags.accept)?;
    // A later round can find this risk.
    accept.extend(flags.accept.iter().find(|risk| *risk == "outage").cloned());
    let options = ApplyOptions {
        accept,
        despite_unreachable: flags.despite_unreachable,
    };
    let view = context.err();
    let confirm = |part: &PlanPreview| {
        session.pause();
        console.say(output::plan::known_now(part, view));
        let mut accept = part.risks();
        accept.retain(|risk| flags.accept.contains(risk));
        session.ask_during_run(console, || {
            prompts::confirm_plan(console, part, approved, &accept)
        })?;
        session.resume();
        Ok(())
    };
    session.expect(preview);
    let applied = session
        .with_progress(
            session
                .engine
                .apply_asking(preview, &options, Some(&confirm)),
        )
        .await?;
    record_results(context, session, &applied, preview);
    console.report("applied", &applied);
    console.data(output::applied::applied(&applied, console.terminal().out));
    Ok(())
}

/// Records the results of the nodes for the exit code.
fn record_results(
    context: &Context,
    session: &ClusterSession,
    applied: &Applied,
    preview: &PlanPreview,
) {
    let console = &context.console;
    if applied.performed > 0 {
        console.changed();
    }
    for (node, end) in &applied.nodes {
        match end {
            NodeEnd::NotReached if session.is_off(node) => {}
            NodeEnd::Done | NodeEnd::OutsideLimit | NodeEnd::Away => {}
            NodeEnd::Failed => console.cause(Kind::Step),
            NodeEnd::NotReached => console.cause(Kind::Unreachable),
            NodeEnd::Blocked(_) => console.cause(Kind::Pending),
        }
    }
    if preview.missing.keys().any(|node| !session.is_off(node)) {
        console.cause(Kind::Unreachable);
    }
}

fn list_running_jobs(context: &Context, summary: &RunSummary) {
    for (title, node, took) in &summary.detached {
        context.console.say(safe!(
            "still running on {} after {}: {}; to continue with it: arcus apply",
            Untrusted::word(node),
            time(*took),
            Untrusted::line(title)
        ));
    }
}
