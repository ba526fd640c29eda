//! `arcus node maintenance`: prepares a machine for hours or days of work, and takes it back.

use arcus_engine::{Error, PlanMode};

use crate::cli::args::Maintenance;
use crate::cli::commands::plan::unknown_node;
use crate::cli::commands::reboot::{check_flags, require_consent};
use crate::cli::session::ClusterSession;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, commands, output, prompts};
use crate::safe;

pub async fn run(context: &Context, args: &Maintenance) -> Result<(), Error> {
    check_flags(context, &args.accept)?;
    let mut session = ClusterSession::open(context).await?;
    session.off = Some(args.node.clone());
    let result = match unknown_node(&session, std::slice::from_ref(&args.node)) {
        Some(error) => Err(error),
        None if args.end => end(context, &args.node, &session).await,
        None => begin(context, args, &session).await,
    };
    commands::apply::end(context, &session).await;
    result
}

async fn begin(
    context: &Context,
    args: &Maintenance,
    session: &ClusterSession,
) -> Result<(), Error> {
    let (console, engine, node) = (&context.console, &session.engine, &args.node);
    let name = Untrusted::word(node);
    let is_on = session.read_only(engine.is_on(node)).await?;
    if !args.dry_run {
        require_consent(session, node, &args.accept)?;
    }
    if is_on {
        let mode = PlanMode::BeforeReboot(node.clone());
        let preview = session.read_only(engine.plan_for(mode)).await?;
        session.pause();
        console.say(output::plan::plan(&preview, false, context.err()));
    } else {
        session.pause();
        console.say(safe!(
            "{} does not answer, so Arcus only records its maintenance",
            name
        ));
    }
    if args.dry_run {
        return Ok(());
    }
    if !args.yes {
        prompts::yes(
            console,
            safe!("Begin the maintenance of {}? [y/N]", name),
            "--yes",
        )?;
    }
    let begun = engine.begin_maintenance(node, args.accept.clone());
    session.with_progress(begun).await?;
    console.changed();
    console.data(safe!(
        "{} is in maintenance, and may be switched off; afterwards: arcus node maintenance {} --end",
        name,
        name
    ));
    Ok(())
}

async fn end(context: &Context, node: &str, session: &ClusterSession) -> Result<(), Error> {
    session
        .with_progress(session.engine.end_maintenance(node))
        .await?;
    context.console.changed();
    context.console.data(safe!(
        "{} works again; `arcus apply` gives it the changes that it has missed",
        Untrusted::word(node)
    ));
    Ok(())
}
