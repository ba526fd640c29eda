//! Previews and performs what the operator asks for on their own machine.

use anyhow::{Context, Result};
use arcus_backup_types::Preview;
use arcus_contract::tasks::{SaveTask, Task, TaskOutcome, TaskRequest};
use arcus_contract::types::Problem;

use crate::model::applications::Scope;
use crate::model::catalog::Catalog;
use crate::model::choice::Choice;
use crate::model::{DAY, date, is_plain};
use crate::restore::files::{self, Files};
use crate::restore::namespace::Namespace;
use crate::restore::new_claim::NewClaim;
use crate::restore::refusal::{Refused, refusal};
use crate::run::node::{Node as _, Repository as _};
use crate::system::machine::Machine;
use crate::system::{self, notes, restic};

/// The manifest allows only short, plain words. So they are the JSON of the request, in hexadecimal digits.
pub fn parse(words: &[&str]) -> Result<TaskRequest> {
    let read = || {
        anyhow::Ok(serde_json::from_slice::<TaskRequest>(&hex::decode(
            words.concat(),
        )?)?)
    };
    (read().ok().filter(|it| is_plain(&it.id)))
        .context("this is no request of Arcus; run `arcus backup` or `arcus restore` instead")
}

/// It only reads.
pub fn preview(machine: &Machine, request: &TaskRequest) -> Result<Preview, Problem> {
    let choice = Choice::of(request.before.as_deref());
    let catalog = || machine.restic.current_catalog();
    let previewed = || match &request.task {
        Task::Save(save) => preview_save(machine, save),
        Task::CopyClaim(copy) => Ok(NewClaim::find(machine, &catalog()?, choice, copy)?.preview()),
        Task::FetchFiles(wanted) => Files::find(machine, &catalog()?, choice, wanted)?.preview(),
        Task::RestoreNamespace(wanted) => {
            Namespace::find(machine, &catalog()?, choice, wanted)?.preview()
        }
        Task::DeleteCopies(_) | Task::CleanUp => Ok(Preview::default()),
    };
    previewed().map_err(|error| match error.downcast() {
        Ok(Refused(problem)) => problem,
        Err(error) => Problem::new("backup.unreadable", format!("{error:#}"))
            .help("`arcus verify` shows whether the repository, the storage and the API work"),
    })
}

/// Notes the outcome for the plugin. `save` runs a backup.
pub fn perform(
    machine: &Machine,
    request: &TaskRequest,
    save: fn(Option<Scope>, Option<i64>) -> Result<()>,
) -> Result<()> {
    let (choice, id) = (Choice::of(request.before.as_deref()), &request.id);
    let catalog = || machine.restic.catalog();
    let outcome = match &request.task {
        Task::Save(wanted) => {
            let begun = system::now();
            save(
                scope(wanted),
                wanted.keep_days.map(|it| begun + i64::from(it) * DAY),
            )?;
            TaskOutcome {
                backup: saved_since(&restic::noted_catalog(), begun),
                ..TaskOutcome::default()
            }
        }
        Task::CopyClaim(copy) => NewClaim::find(machine, &catalog()?, choice, copy)?.create(id)?,
        Task::FetchFiles(wanted) => Files::find(machine, &catalog()?, choice, wanted)?.fetch()?,
        Task::RestoreNamespace(wanted) => {
            Namespace::find(machine, &catalog()?, choice, wanted)?.restore(id)?
        }
        Task::CleanUp => {
            files::remove(machine)?;
            return notes::remove(format!("done-{id}"));
        }
        Task::DeleteCopies(_) => TaskOutcome::default(),
    };
    notes::remove_all("done-")?;
    notes::write(format!("done-{id}"), serde_json::to_vec(&outcome)?)
}

fn scope(wanted: &SaveTask) -> Option<Scope> {
    Some(Scope {
        namespace: wanted.namespace.clone()?,
        claim: wanted.claim.clone(),
    })
}

/// The id that `arcus restore --list` shows for it.
fn saved_since(catalog: &Catalog, begun: i64) -> Option<String> {
    let volumes = catalog.last().map(|it| (&it.id, it.time));
    let kubernetes = catalog.last_of_kubernetes().map(|it| (&it.id, it.time));
    let mut both = volumes.into_iter().chain(kubernetes);
    both.find(|it| it.1 >= begun).map(|it| it.0.clone())
}

fn preview_save(machine: &Machine, wanted: &SaveTask) -> Result<Preview> {
    let mut title = "save a backup".to_owned();
    if let Some(scope) = scope(wanted) {
        require_content(machine, &scope)?;
        title += &format!(" of {scope}");
    }
    title.extend((wanted.keep_days).map(|days| {
        format!(
            ", and keep it until {}",
            &date(system::now() + i64::from(days) * DAY)[..10]
        )
    }));
    Ok(Preview {
        title,
        ..Preview::default()
    })
}

fn require_content(machine: &Machine, scope: &Scope) -> Result<()> {
    let missing = |what| {
        refusal(
            "backup.no-claim",
            format!("there is no {what} {scope}"),
            "`arcus volumes` lists the PVCs",
        )
    };
    let Some(name) = &scope.claim else {
        let found = system::objects::get(&machine.settings, &["namespace", &scope.namespace])?;
        return found.map(drop).ok_or_else(|| missing("namespace"));
    };
    let all = machine.applications()?;
    let claim = all
        .claim(&scope.namespace, name)
        .ok_or_else(|| missing("PVC"))?;
    let has_dump =
        (all.pods.iter()).any(|it| it.uses(claim) && it.is_running && it.dump_hook.is_some());
    let (why, help) = match claim.volume {
        _ if has_dump => return Ok(()),
        Some(_) if !claim.is_excluded => return Ok(()),
        Some(_) => (
            "is excluded from backups",
            "remove its annotation `arcus/backup`",
        ),
        None => (
            "has no volume in the shared storage, and no running pod dumps it",
            "give its pod the annotation `arcus/backup-dump`",
        ),
    };
    Err(refusal("backup.not-saved", format!("{scope} {why}"), help))
}
