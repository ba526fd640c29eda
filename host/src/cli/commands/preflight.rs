//! `arcus preflight`: checks whether the machines meet the requirements.

use arcus_engine::{Error, Kind, Verified};

use crate::cli::Context;
use crate::cli::output::{View, checks};
use crate::cli::safe::Safe;
use crate::cli::session::ClusterSession;

pub async fn run(context: &Context) -> Result<(), Error> {
    let session = ClusterSession::open(context).await?;
    let result = session.read_only(session.engine.preflight()).await;
    session.end(context).await;
    let verified = result?;
    context.console.report_all(&verified);
    context
        .console
        .data(shown(&session, &verified, context.out()));
    if !verified.passed() || verified.checks.is_empty() {
        context.console.cause(Kind::Input);
    }
    Ok(())
}

/// The same before an apply that changes new machines. A failed check refuses it, because it could stop half-way.
pub async fn before_apply(context: &Context, session: &ClusterSession) -> Result<(), Error> {
    let work = session.read_only(session.engine.preflight_before_apply());
    let Some(verified) = session.with_progress(work).await? else {
        return Ok(());
    };
    context.console.report("preflight", &verified);
    context
        .console
        .say(shown(session, &verified, context.err()));
    verified.refusal().map_or(Ok(()), Err)
}

fn shown(session: &ClusterSession, verified: &Verified, view: View) -> Safe {
    let relaxed = session.engine.cluster().relax.iter();
    let relaxed: Vec<String> = relaxed.map(|relaxed| relaxed.name.clone()).collect();
    checks::checks(verified, &relaxed, view)
}
