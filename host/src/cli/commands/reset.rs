//! `arcus reset`: removes what Arcus has installed.

use arcus_engine::{Error, Kind, PlanMode, Ran};

use crate::cli::args::ApplyFlags;
use crate::cli::commands::repair::run_plan;
use crate::cli::session::ClusterSession;
use crate::cli::{Context, commands, prompts};

pub async fn run(context: &Context, delete_data: bool, flags: &ApplyFlags) -> Result<(), Error> {
    prompts::check_risks(&flags.accept)?;
    let session = ClusterSession::open(context).await?;
    let result = reset(context, delete_data, flags, &session).await;
    commands::apply::end(context, &session).await;
    context.console.data(match result? {
        Ran::DryRun => return Ok(()),
        Ran::NoChanges => "nothing to remove",
        Ran::Applied => "the cluster is removed; `arcus apply` builds a new one",
    });
    Ok(())
}

async fn reset(
    context: &Context,
    delete_data: bool,
    flags: &ApplyFlags,
    session: &ClusterSession,
) -> Result<Ran, Error> {
    let mode = PlanMode::Reset(delete_data);
    let ran = run_plan(context, flags, session, mode.clone()).await?;
    if ran == Ran::Applied {
        let left = session.read_only(session.engine.plan_for(mode)).await?;
        if !left.is_empty() || !left.blocked.is_empty() {
            let error = Error::new(
                Kind::Pending,
                "reset.unfinished",
                "some nodes still have parts of the cluster",
            );
            return Err(error.help("when all nodes answer, run `arcus reset` again"));
        }
        session.engine.forget_file();
    }
    Ok(ran)
}
