//! Changes of the cluster file after which a restore finds less than before. They need consent.

use crate::config::{Config, NOTES};
use crate::status::Status;
use arcus_sdk::prelude::*;

/// Whether the plan has such a change. A warning says what it loses.
pub fn warn(
    cluster: &Cluster<Config>,
    status: &PerNode<Observed<Status>>,
    plan: &mut Plan,
) -> Result<bool, Problem> {
    let found = [moves(cluster, status)?, drops_volumes(cluster, status)];
    let warnings = Vec::from_iter(found.into_iter().flatten());
    warnings.iter().for_each(|it| plan.warn(it.clone()));
    Ok(!warnings.is_empty())
}

/// No section needs the shared directory anymore, but its PVCs can still exist.
fn drops_volumes(cluster: &Cluster<Config>, status: &PerNode<Observed<Status>>) -> Option<Problem> {
    let old = status.known().find_map(|(_, it)| it.shared.as_ref())?;
    let message = format!(
        "no section of the cluster file uses {old} anymore, so new backups lack its volumes"
    );
    let help = "to keep saving them, write `volumes` or `platform` again";
    (cluster.requirements.shared.is_none())
        .then(|| problem("backup.no-volumes", message).help(help))
}

/// Arcus copies no backup to a new repository. After the first node has moved, the others follow it.
fn moves(
    cluster: &Cluster<Config>,
    status: &PerNode<Observed<Status>>,
) -> Result<Option<Problem>, Problem> {
    let new = &cluster.config.repository;
    let known = status.known();
    let used =
        Vec::from_iter(known.filter_map(|(node, it)| Some((node, it.repository.as_deref()?))));
    let is_new = |it: &str| it.trim_end_matches('/') == new.trim_end_matches('/');
    let first = used.first().filter(|_| !used.iter().any(|it| is_new(it.1)));
    let Some((node, old)) = first.and_then(|(name, old)| Some((cluster.node(name)?, old))) else {
        return Ok(None);
    };
    let password = vec![Piece::Secret("backup-password".into())];
    let working = file(format!("{NOTES}/working/password")).content(password);
    let compared = cluster.ask_one(node, probe::file_is(working.mode(0o600)));
    let password = match compared {
        Known(FileMatch::Same) => "",
        Known(FileMatch::Differs | FileMatch::Absent) => {
            "; the new ones get another password, so keep both"
        }
        // The nodes can have a mistyped one, which the old repository has refused. A new one would take it.
        Unknown(why) if why.code == "file.content-unknown" => {
            let message = format!("to move from {old} to {new}, give the secret `backup-password`");
            let help =
                "add `--secret backup-password=prompt`, or `--secret backup-password=file:PATH`";
            let refusal = problem("backup.no-password", message);
            return Err(refusal.at("/repository").help(help));
        }
        Unknown(why) => return Err(why),
    };
    let message = format!(
        "the backups in {old} stay there, and `arcus restore` finds only those in {new}{password}"
    );
    let help = "to keep them in use, first copy all files of the old repository to the new place";
    let warning = problem("backup.moves", message);
    Ok(Some(warning.at("/repository").help(help)))
}
