//! `arcus verify`: checks that the cluster works as configured.

use arcus_engine::{Error, Kind, Verified, VerifyOptions};

use crate::cli::Context;
use crate::cli::args::Verify;
use crate::cli::output::checks;
use crate::cli::session::ClusterSession;

/// Runs all checks. Changes nothing on the nodes except temporary test files and pods.
pub async fn run(context: &Context, args: &Verify) -> Result<(), Error> {
    let session = ClusterSession::open(context).await?;
    // Not `read_only`: after an interrupt, the temporary test files must be removed.
    let options = VerifyOptions {
        no_wait: args.no_wait,
        read_only: args.read_only,
    };
    let result = session.engine.verify_with(options).await;
    let stopped = session.is_stopped();
    session.end(context).await;
    let verified = result?;
    context.console.report_all(&verified);
    show(context, &verified);
    if stopped {
        context.console.cause(Kind::Interrupted);
    }
    Ok(())
}

/// Shows the checks and records failed ones for the exit code.
pub fn show(context: &Context, verified: &Verified) {
    context
        .console
        .data(checks::checks(verified, &[], context.out()));
    // No checks prove nothing, so this is a failure too.
    if !verified.passed() || verified.checks.is_empty() {
        context.console.cause(Kind::Verification);
    }
}
