//! `arcus node`: removes a node from the cluster, or declares that it is off.

use arcus_engine::{Error, Kind, PlanMode, Ran};

use crate::cli::args::ApplyFlags;
use crate::cli::commands::plan::unknown_node;
use crate::cli::commands::repair::run_plan;
use crate::cli::session::ClusterSession;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, commands, prompts};
use crate::safe;

pub async fn remove(context: &Context, node: &str, flags: &ApplyFlags) -> Result<(), Error> {
    prompts::check_risks(&flags.accept)?;
    let session = ClusterSession::open(context).await?;
    let result = leave(context, flags, &session, node).await;
    commands::apply::end(context, &session).await;
    result
}

pub async fn fence(context: &Context, node: &str, flags: &ApplyFlags) -> Result<(), Error> {
    prompts::check_risks(&flags.accept)?;
    let mut session = ClusterSession::open(context).await?;
    session.off = Some(node.to_owned());
    let without_agent = session.cluster.agent.is_none().then(|| {
        let message = "this cluster has no agent, which moves the pods of a lost node";
        Error::new(Kind::Input, "fence.no-agent", message).help(
            "set the taint `node.kubernetes.io/out-of-service` with `kubectl`; for the next time, add `failover: fast` to the cluster file",
        )
    });
    let result = match unknown_node(&session, &[node.to_owned()]).or(without_agent) {
        Some(error) => Err(error),
        None => run_plan(context, flags, &session, PlanMode::Fence(node.to_owned())).await,
    };
    commands::apply::end(context, &session).await;
    if result? != Ran::DryRun {
        let name = Untrusted::word(node);
        let text = safe!(
            "{} is fenced; it rejoins by itself when it runs again",
            name
        );
        context.console.data(text);
    }
    Ok(())
}

/// Shows the plan, asks, and applies it. If the operator has deleted the line of the node, the last applied cluster file
/// describes it. Also used by `apply`.
pub async fn leave(
    context: &Context,
    flags: &ApplyFlags,
    session: &ClusterSession,
    node: &str,
) -> Result<(), Error> {
    let mut last = match session.cluster.node(node) {
        Some(_) => None,
        None => session.last_applied(context).await?,
    };
    // A new node can have its address. The steps that clean the old machine must not run there.
    if let Some(last) = &mut last
        && let Some(old) = last.cluster.node(node)
        && let Some(new) = session
            .cluster
            .nodes
            .iter()
            .find(|it| it.node.address == old.node.address)
    {
        last.engine.mark_replaced(node, &new.node.name);
        last.off = Some(node.to_owned());
    }
    let known = last.as_ref().unwrap_or(session);
    if let Some(error) = unknown_node(known, &[node.to_owned()]) {
        return Err(error);
    }
    let ran = run_plan(context, flags, known, PlanMode::Leave(node.to_owned())).await?;
    let name = Untrusted::word(node);
    let file = context.global.file.display().to_string();
    let file = Untrusted::line(&file);
    context.console.data(match (ran, &last) {
        (Ran::DryRun, _) => return Ok(()),
        (Ran::Applied, Some(_)) => safe!("removed {}", name),
        (Ran::Applied, None) => safe!(
            "removed {}; now delete it from {} and run `arcus apply`",
            name,
            file
        ),
        (Ran::NoChanges, Some(_)) => safe!("{} is not a member of the cluster", name),
        (Ran::NoChanges, None) => safe!(
            "{} is not a member of the cluster; delete it from {}",
            name,
            file
        ),
    });
    Ok(())
}
