//! `arcus restore`: brings a part of the cluster or all of it back from the backup, or a claim from its deleted volume.

mod files;
mod parts;

use arcus_contract::inputs::{RestoreRequest, RestoreStage, SavedBackup};
use arcus_engine::{Error, Kind, MayDownload, PlanMode, Ran};
use jiff::tz::TimeZone;
use jiff::{Timestamp, civil};

use crate::cli::args::{Apply, ApplyFlags, Restore};
use crate::cli::commands::repair::run_plan;
use crate::cli::commands::task::{self, claim};
use crate::cli::session::ClusterSession;
use crate::cli::{Context, commands, output, prompts};

const CLAIM_IS_RESTORED: &str = "the files of the claim are restored; start its pods again";
const CLAIM_HAS_COPY: &str =
    "the copy belongs to the claim again; start its pods, or create it if it is missing";
/// How often a restore applies the cluster file in one stage.
const REBUILDS: u32 = 3;

pub async fn run(context: &Context, args: &Restore) -> Result<(), Error> {
    prompts::check_risks(&args.flags.accept)?;
    let before = args.before.as_deref();
    let request = RestoreRequest {
        stage: RestoreStage::Open,
        id: task::new_id(),
        before: before
            .map(|it| in_utc(it, TimeZone::system()))
            .transpose()?,
        claim: args.claim.as_deref().map(claim).transpose()?,
    };
    let part = parts::Part::of(args, request.claim.as_ref())?;
    let session = ClusterSession::open(context).await?;
    let result = match &args.deleted {
        Some(copy) => {
            let stage = RestoreStage::Data;
            let mode = PlanMode::Undelete(RestoreRequest { stage, ..request }, copy.clone());
            undelete(context, &args.flags, mode, &session).await
        }
        None => from_backup(context, args, (request, part), &session).await,
    };
    commands::apply::end(context, &session).await;
    result
}

async fn undelete(
    context: &Context,
    flags: &ApplyFlags,
    mode: PlanMode,
    session: &ClusterSession,
) -> Result<(), Error> {
    match run_plan(context, flags, session, mode)
        .await
        .map_err(as_restore)?
    {
        Ran::NoChanges => {
            let message = "no plugin of this cluster keeps deleted volumes";
            let help = "only the agent does, with `volumes: true`; without --deleted, the files come from the backup";
            return Err(Error::new(Kind::Input, "restore.no-deleted", message).help(help));
        }
        Ran::Applied if !session.is_stopped() => context.console.data(CLAIM_HAS_COPY),
        Ran::Applied | Ran::DryRun => {}
    }
    Ok(())
}

async fn from_backup(
    context: &Context,
    args: &Restore,
    (mut request, part): (RestoreRequest, Option<parts::Part>),
    session: &ClusterSession,
) -> Result<(), Error> {
    if session.cluster.backup.is_none() {
        let error = Error::new(
            Kind::Input,
            "restore.no-backup",
            "the cluster file has no section `backup`",
        );
        return Err(error.help(match request.claim {
            Some(_) => "for the files of a deleted PVC, add --deleted; otherwise, add the section with which the backup was made",
            None => "add the section with which the backup was made",
        }));
    }
    if args.list || args.from.is_some() {
        let Some(mut all) = backups(context, &args.flags, &request, session).await? else {
            return Ok(());
        };
        if args.list || request.claim.is_some() || part.is_some() {
            session.engine.do_without_missing().await;
        }
        let Some(id) = &args.from else {
            session.pause();
            context
                .console
                .report("backups", &output::backups::json(&all));
            context
                .console
                .data(output::backups::text(&all, &TimeZone::system()));
            return Ok(());
        };
        // `arcus backup` prints the id of a whole backup.
        if request.claim.is_some() && !all.iter().any(|it| has_id(it, id)) {
            let whole = RestoreRequest {
                claim: None,
                ..request.clone()
            };
            all = (session.read_only(session.engine.backups(&whole)).await?).unwrap_or_default();
        }
        request.before = Some(choose(all, id, args.claim.as_deref())?.before);
    }
    match part {
        Some(part) => part.restore(context, &args.flags, request, session).await,
        None => restore(context, &args.flags, &request, session).await,
    }
}

/// On new machines, this first opens the repository. `None`: that plan was only shown, or was stopped.
async fn backups(
    context: &Context,
    flags: &ApplyFlags,
    request: &RestoreRequest,
    session: &ClusterSession,
) -> Result<Option<Vec<SavedBackup>>, Error> {
    let ask = || session.read_only(session.engine.backups(request));
    if let Some(all) = ask().await? {
        return Ok(Some(all));
    }
    let ran = run_plan(context, flags, session, PlanMode::Restore(request.clone())).await;
    if ran.map_err(as_restore)? == Ran::DryRun || session.is_stopped() {
        return Ok(None);
    }
    session.resume();
    ask().await?.map(Some).ok_or_else(|| {
        Error::new(
            Kind::Pending,
            "restore.unfinished",
            "no node has opened the repository",
        )
        .help("when all nodes answer, run the same command again")
    })
}

fn has_id(backup: &SavedBackup, id: &str) -> bool {
    backup.id.eq_ignore_ascii_case(id.trim())
}

fn choose(all: Vec<SavedBackup>, id: &str, claim: Option<&str>) -> Result<SavedBackup, Error> {
    let found = all.into_iter().find(|it| has_id(it, id));
    found.ok_or_else(|| {
        let option = claim.map(|it| format!(" --claim {it}")).unwrap_or_default();
        let of = claim.map(|it| format!(" of {it}")).unwrap_or_default();
        let mut help = format!("`arcus restore --list{option}` shows the ids");
        help.extend(claim.map(|it| {
            format!("; for the backup of another PVC, write `--claim OTHER --into {it}`")
        }));
        let message = format!("there is no backup `{id}`{of}");
        Error::new(Kind::Input, "restore.unknown-backup", message).help(help)
    })
}

/// Returns false if the plan was only shown, or was stopped.
async fn finish_stage(
    context: &Context,
    flags: &ApplyFlags,
    session: &ClusterSession,
    mode: &PlanMode,
) -> Result<bool, Error> {
    let mut runs = 0;
    loop {
        let ran = run_plan(context, flags, session, mode.clone()).await;
        if ran.map_err(as_restore)? == Ran::DryRun || session.is_stopped() {
            return Ok(false);
        }
        runs += 1;
        // A node that does not answer leaves steps out, and the next stage needs them.
        session.resume();
        let left = (session.read_only(session.engine.plan_for(mode.clone()))).await?;
        let later = left.later.iter().chain(&left.blocked).map(|it| &it.title);
        let Some(title) = left.steps.iter().map(|it| &it.title).chain(later).next() else {
            return Ok(true);
        };
        // A restored etcd first shows the pods as they were in the backup. So a wait can end before they have started.
        let can_go_on = *mode == PlanMode::Rebuild && left.runnable > 0;
        if !can_go_on || runs == REBUILDS {
            let message = format!("the restore is not finished; this step is left: {title}");
            let error = Error::new(Kind::Pending, "restore.unfinished", message);
            return Err(error.help("when all nodes answer, run the same command again"));
        }
    }
}

async fn restore(
    context: &Context,
    flags: &ApplyFlags,
    request: &RestoreRequest,
    session: &ClusterSession,
) -> Result<(), Error> {
    let stage = |stage| {
        PlanMode::Restore(RestoreRequest {
            stage,
            ..request.clone()
        })
    };
    let confirmed = ApplyFlags {
        yes: true,
        ..flags.clone()
    };
    let stages = if request.claim.is_some() {
        vec![
            (stage(RestoreStage::Open), flags),
            (stage(RestoreStage::Data), flags),
        ]
    } else {
        refuse_missing_secrets(session).await?;
        commands::preflight::before_apply(context, session).await?;
        vec![
            (stage(RestoreStage::Open), flags),
            // Its plan shows the time of the backup.
            (stage(RestoreStage::Keys), flags),
            (PlanMode::Prepare, &confirmed),
            (PlanMode::Rebuild, &confirmed),
            (stage(RestoreStage::Data), &confirmed),
            // The other control planes join the restored one.
            (PlanMode::Rebuild, &confirmed),
            (stage(RestoreStage::Close), &confirmed),
        ]
    };
    for (mode, flags) in stages {
        session.resume();
        // Only now do the nodes have the files and secrets of the backup.
        if mode == PlanMode::Prepare {
            let obstacles = session.read_only(session.engine.obstacles()).await;
            let refused = obstacles.and_then(|all| Error::many(Kind::Input, all).into_result());
            refused.map_err(as_restore)?;
        }
        if !finish_stage(context, flags, session, &mode).await? {
            return Ok(());
        }
    }
    if request.claim.is_some() {
        session.pause();
        context.console.data(CLAIM_IS_RESTORED);
        return Ok(());
    }
    context
        .console
        .say("the data is restored, except for volumes that a warning above names; if the rest is interrupted, run `arcus apply`");
    let rest = Apply {
        saved: None,
        no_preflight: true,
        no_verify: false,
        flags: confirmed,
    };
    commands::apply::apply(context, &rest, session).await
}

/// No backup has the operator's secrets, so they are named before it is opened. The stages report all other faults.
async fn refuse_missing_secrets(session: &ClusterSession) -> Result<(), Error> {
    session.engine.allow_downloads(MayDownload::Nothing);
    let obstacles = session.read_only(session.engine.obstacles()).await;
    session.engine.allow_downloads(MayDownload::Chosen);
    session.pause();
    let mut missing = match obstacles {
        Err(error) if session.is_stopped() => return Err(error),
        other => other.unwrap_or_default(),
    };
    missing.retain(|it| it.code == "secret.missing");
    Error::many(Kind::Input, missing).into_result()
}

/// An apply would build an empty cluster instead.
fn as_restore(error: Error) -> Error {
    error.continued_by("restore")
}

fn in_utc(text: &str, zone: TimeZone) -> Result<String, Error> {
    let local = |_| {
        Ok::<_, jiff::Error>(
            text.parse::<civil::DateTime>()?
                .to_zoned_datetime(zone)?
                .timestamp(),
        )
    };
    let time = text.parse::<Timestamp>().or_else(local).map_err(|_| {
        Error::new(
            Kind::Input,
            "restore.bad-time",
            format!("`{text}` is not a time"),
        )
        .help("write 2026-05-01, '2026-05-01 10:00', or in UTC '2026-05-01 10:00Z'")
    })?;
    Ok(time.strftime("%F %T").to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_local_unless_they_have_a_zone() {
        let utc = |text| in_utc(text, TimeZone::fixed(jiff::tz::offset(8))).ok();
        assert_eq!(utc("2026-05-01").unwrap(), "2026-04-30 16:00:00");
        assert_eq!(utc("2026-05-01 10:00").unwrap(), "2026-05-01 02:00:00");
        assert_eq!(utc("2026-05-01 10:00Z").unwrap(), "2026-05-01 10:00:00");
        assert_eq!(utc("yesterday"), None);
    }
}
