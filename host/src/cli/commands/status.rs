//! `arcus status`: shows the cluster's health, then pending work, the lock's holder and which nodes answer.

use std::time::Duration;

use arcus_engine::{Error, Health, HealthResult, Kind};

use crate::cli::Context;
use crate::cli::args::Status;
use crate::cli::output;
use crate::cli::session::ClusterSession;

/// Reads the nodes. Changes nothing and needs no lock.
pub async fn run(context: &Context, args: &Status) -> Result<(), Error> {
    let session = ClusterSession::open_to_read(context).await?;
    let result = match args.health {
        true => only_health(context, &session, args.timeout).await,
        false => everything(context, &session).await,
    };
    session.end(context).await;
    result
}

async fn only_health(
    context: &Context,
    session: &ClusterSession,
    timeout: Option<u16>,
) -> Result<(), Error> {
    // Probes wait 3 s for a service or a mount, and then name it as the cause. The rest is for the login.
    let default = 5 + session.cluster.nodes.len() as u64 / 10;
    let limit = Duration::from_secs(timeout.map_or(default, u64::from));
    let health = show_health(context, session, Some(limit)).await?;
    if !health.missing.is_empty() {
        context.console.cause(Kind::Unreachable);
    } else if health.result > HealthResult::Warned {
        context.console.cause(Kind::Verification);
    }
    Ok(())
}

async fn everything(context: &Context, session: &ClusterSession) -> Result<(), Error> {
    show_health(context, session, None).await?;
    context.console.data("\n");
    let status = session.read_only(session.engine.status());
    let status = session.with_progress(status).await?;
    context.console.report_all(&status);
    context
        .console
        .data(output::status::status(&status, context.out()));
    if (status.nodes.iter()).any(|(name, node)| !node.reached && !session.is_off(name)) {
        context.console.cause(Kind::Unreachable);
    }
    Ok(())
}

async fn show_health(
    context: &Context,
    session: &ClusterSession,
    limit: Option<Duration>,
) -> Result<Health, Error> {
    let health = session.read_only(session.engine.health(limit)).await?;
    session.pause();
    let (console, cluster) = (&context.console, &session.cluster.name);
    console.report("cluster", cluster);
    console.report("health", &health);
    console.data(output::health::health(cluster, &health, context.out()));
    Ok(health)
}
