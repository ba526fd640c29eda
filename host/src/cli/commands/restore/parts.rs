//! The restores beside the running applications: a copy of a PVC, some of its files, or a namespace.

use std::path::PathBuf;

use arcus_contract::inputs::RestoreRequest;
use arcus_contract::tasks::{ClaimCopy, ClaimFiles, NamespaceRestore, Task, TaskRequest};
use arcus_engine::{Error, Kind, PlanMode};

use super::{files, finish_stage};
use crate::cli::Context;
use crate::cli::args::{ApplyFlags, Restore};
use crate::cli::commands::repair::run_plan;
use crate::cli::commands::task;
use crate::cli::session::ClusterSession;

pub enum Part {
    Claim(ClaimCopy),
    /// With the folder that gets them, and their name in it.
    Files(ClaimFiles, PathBuf, String),
    Namespace(NamespaceRestore),
}

impl Part {
    /// `None`: the command restores one PVC in its place, or the cluster.
    pub fn of(args: &Restore, claim: Option<&(String, String)>) -> Result<Option<Self>, Error> {
        let same = |name: &str| {
            let message = format!("--into names {name} itself");
            Err(Error::new(Kind::Input, "restore.same-target", message)
                .help("name another one for a copy, or leave out --into"))
        };
        if let Some(name) = &args.namespace {
            let target = args.into.as_deref().map(task::namespace).transpose()?;
            if target.as_ref() == Some(name) {
                return same(name);
            }
            let name = task::namespace(name)?;
            return Ok(Some(Self::Namespace(NamespaceRestore { name, target })));
        }
        match (
            claim.cloned(),
            &args.into,
            args.path.as_ref().zip(args.out.clone()),
        ) {
            (Some(source), Some(into), _) => {
                let target = match into.contains('/') {
                    true => task::claim(into)?,
                    false => task::claim(&format!("{}/{into}", source.0))?,
                };
                match target == source {
                    true => same(into),
                    false => Ok(Some(Self::Claim(ClaimCopy { source, target }))),
                }
            }
            (Some(claim), None, Some((path, out))) => {
                let path = files::clean_path(path)?;
                let last = path.rsplit('/').next().filter(|it| !it.is_empty());
                let name = last.unwrap_or(&claim.1).to_owned();
                files::require_free(&out.join(&name))?;
                Ok(Some(Self::Files(ClaimFiles { claim, path }, out, name)))
            }
            _ => Ok(None),
        }
    }

    pub async fn restore(
        self,
        context: &Context,
        flags: &ApplyFlags,
        opening: RestoreRequest,
        session: &ClusterSession,
    ) -> Result<(), Error> {
        let request = |task| TaskRequest {
            id: opening.id.clone(),
            before: opening.before.clone(),
            task,
        };
        // For the steps that change nothing of the applications.
        let confirmed = ApplyFlags {
            yes: true,
            accept: Vec::new(),
            ..flags.clone()
        };
        let (task, done) = match self {
            Self::Claim(copy) => {
                let always = ApplyFlags {
                    dry_run: false,
                    ..confirmed
                };
                let open = PlanMode::Restore(opening.clone());
                if !finish_stage(context, &always, session, &open).await? {
                    return Ok(());
                }
                session.resume();
                (Task::CopyClaim(copy), "the copy has its files")
            }
            Self::Namespace(own) if own.target.is_some() => (
                Task::RestoreNamespace(own),
                "the copy of the namespace is ready; it runs no pods until you scale its workloads",
            ),
            Self::Namespace(own) => (Task::RestoreNamespace(own), "the namespace is restored"),
            Self::Files(wanted, folder, name) => {
                let fetch = request(Task::FetchFiles(wanted));
                let Some(outcome) = task::run(context, &confirmed, &fetch, session).await? else {
                    return Ok(());
                };
                let fetched =
                    files::fetch(context, &outcome.archive, &folder, &name, session).await;
                let clean_up = PlanMode::Task(request(Task::CleanUp));
                let cleaned = run_plan(context, &confirmed, session, clean_up).await;
                return fetched.and_then(|it| cleaned.map(|_| it.show(context)));
            }
        };
        if task::run(context, flags, &request(task), session)
            .await?
            .is_some()
        {
            context.console.data(done);
        }
        Ok(())
    }
}
