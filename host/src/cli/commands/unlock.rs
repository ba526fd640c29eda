//! `arcus unlock`: releases the lock of a run that has died.

use arcus_engine::{Error, Holder, Kind};

use crate::cli::args::Unlock;
use crate::cli::progress::time;
use crate::cli::safe::Safe;
use crate::cli::session::ClusterSession;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, prompts};
use crate::safe;

pub async fn run(context: &Context, args: &Unlock) -> Result<(), Error> {
    let session = ClusterSession::open(context).await?;
    let result = unlock(context, args, &session).await;
    session.end(context).await;
    result
}

async fn unlock(context: &Context, args: &Unlock, session: &ClusterSession) -> Result<(), Error> {
    let console = &context.console;
    let holder = session.read_only(session.engine.holder()).await?;
    session.pause();
    console.report("holder", &holder);
    let Some(holder) = holder else {
        console.report("unlocked", &false);
        console.data("no lock is held");
        return Ok(());
    };
    console.say(describe(&holder));
    match &args.run {
        Some(run) if *run == holder.run => {}
        Some(run) => {
            return Err(Error::new(
                Kind::Locked,
                "unlock.other-run",
                format!("the lock is held by run {}, not by {run}", holder.run),
            )
            .help(format!(
                "if that run has died: arcus unlock --run {}",
                holder.run
            )));
        }
        None => {
            let what = safe!(
                "If that run is still alive, it can change nothing more. Its jobs on the nodes continue."
            );
            prompts::by_name(console, &session.cluster.name, what, "--run RUN")?;
        }
    }
    session.engine.unlock(&holder).await?;
    console.report("unlocked", &true);
    console.data("unlocked");
    Ok(())
}

fn describe(holder: &Holder) -> Safe {
    let since = i64::try_from(holder.since)
        .ok()
        .and_then(|since| jiff::Timestamp::from_second(since).ok());
    let since = since
        .map(|since| since.strftime("%Y-%m-%dT%H:%M:%SZ").to_string())
        .unwrap_or_default();
    let nodes: Vec<Safe> = holder
        .nodes
        .iter()
        .map(|node| Safe::of(&Untrusted::word(node)))
        .collect();
    let mut text = Safe::new();
    text.line(&safe!(
        "{}@{} (process {}) has run `{}` since {}",
        Untrusted::word(&holder.user),
        Untrusted::word(&holder.host),
        holder.pid,
        Untrusted::word(&holder.verb),
        Untrusted::word(&since)
    ));
    text.line(&safe!(
        "  run {}, fencing token {}, last active {} ago",
        Untrusted::word(&holder.run),
        holder.epoch,
        time(std::time::Duration::from_secs(holder.idle_s))
    ));
    text.line(&safe!("  reported by {}", Safe::join(&nodes, ", ")));
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_holder_is_shown() {
        let holder = Holder {
            run: "r7".into(),
            user: "eva".into(),
            host: "desk".into(),
            pid: 7,
            since: 1_777_000_000,
            verb: "apply".into(),
            idle_s: 75,
            epoch: 3,
            nodes: vec!["manage01".into(), "manage02".into()],
        };
        insta::assert_snapshot!(describe(&holder).as_str());
    }
}
