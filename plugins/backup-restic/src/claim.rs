//! Restores the files of one claim in a running cluster.

use crate::config::Config;
use crate::status::{self, Kind, Status};
use crate::volumes::{self, Volume, parts, without_id};
use crate::{marks, tasks};
use arcus_backup_types::{Doubt, Inspection, ORIGIN};
use arcus_sdk::contract::text;
use arcus_sdk::{claims, prelude::*};

const IN_USE: &str = "backup.claim-in-use";

probes! {
    struct Facts(namespace: &str) {
        pods: Observed<Vec<claims::User>> = claims::ask_users(namespace),
        volumes: Observed<Vec<Volume>> = probe::list::<Volume>(),
    }
}

/// The claim gets the backup of that of the request, which can be another one.
pub fn plan(
    cluster: &Cluster<Config>,
    request: &RestoreRequest,
    names @ (namespace, name): &(String, String),
    node: &Node,
    status: &Status,
    plan: &mut Plan,
) -> Result<(), Problem> {
    // A chosen id can be that of one volume's snapshot, which only the program knows.
    let (id, backup) = match (
        tasks::last(status, Kind::Volumes, request),
        tasks::chosen(request),
    ) {
        (Err(_), Some(id)) => (id, None),
        (found, _) => found.map(|it| (it.id.as_str(), Some(it)))?,
    };
    let claim = format!("{namespace}/{name}");
    let (leader, seen) = look(cluster, namespace)?;
    claims::require_unused(IN_USE, &seen.pods.or_problem()?, &claim)?;
    let volumes = seen.volumes.or_problem()?;
    let found = volumes::find(cluster, &volumes, names);
    let (volume, (parent, folder)) = found.ok_or_else(|| {
        problem(
            "backup.no-claim",
            format!("there is no claim {claim} with a volume in the shared storage"),
        )
        .help("create the claim again, and wait until `kubectl get pvc` shows it as Bound")
    })?;
    let source = request.claim.as_ref().unwrap_or(names);
    let origin = volumes::place_of(cluster, &volumes, source);
    let (own, saved) = (
        format!("{}/{}", origin.0, origin.1),
        format!("{}/{}", source.0, source.1),
    );
    let behind = backup.into_iter().flat_map(|it| &it.behind);
    tasks::warn_of_older(
        behind.filter(|it| without_id(&it.path) == without_id(&own)),
        plan,
    );
    let size = volume
        .disk_bytes()
        .map_or("folder".into(), |it| it.to_string());
    let mut words = vec!["fetch", id, &request.id, &size, parent];
    words.extend(parts(folder));
    if source != names {
        words.extend([ORIGIN, &origin.0].into_iter().chain(parts(&origin.1)));
    }
    let inspected = inspect(cluster, node, &words[1..]);
    check_download(&inspected, &saved, request.before.is_some(), plan)?;
    let time = (inspected.time.as_ref())
        .or(backup.map(|it| &it.time))
        .map_or(format!("from {id}"), |it| format!("as on {it} UTC"));
    let bytes = inspected.bytes.map(|it| format!(" ({})", text::size(it)));
    let fetched = tasks::run(&words, node, &format!("fetched-{}", request.id), plan).title(
        format!("download {saved} {time}{}", bytes.unwrap_or_default()),
    );
    // A pod that starts meanwhile would write to the folder that is replaced.
    let unused = |verb, after: &Planned, plan: &mut Plan| {
        claims::wait(verb, (node, leader), &claim, volume.source(), plan).after([after])
    };
    let checked = unused("unused", &fetched, plan);
    words[0] = "claim";
    let replaced = tasks::run(&words, node, &format!("restored-{}", request.id), plan)
        .title(format!(
            "replace the files of {claim}; the present ones move to deleted-claims"
        ))
        .after([&fetched, &checked]);
    unused("still-unused", &replaced, plan);
    Ok(())
}

/// Without an answer, the download checks the space itself.
pub fn inspect(cluster: &Cluster<Config>, node: &Node, words: &[&str]) -> Inspection {
    let answer = cluster.ask_one(node, probe::query("inspect", words.iter().copied()));
    (answer.known().and_then(|it| status::parse(it).ok())).unwrap_or_default()
}

/// Warns of a mark or a dump, and refuses a download that would fill the storage, or bring back nothing.
pub fn check_download(
    inspected: &Inspection,
    claim: &str,
    has_chosen: bool,
    plan: &mut Plan,
) -> Result<(), Problem> {
    let choose =
        format!("`arcus restore --list --claim {claim}` shows its backups; choose one with --from");
    if let Some(why) = &inspected.refused {
        let help = format!(
            "{choose}; for the backup of another PVC, write `--claim OTHER --into {claim}`"
        );
        return Err(problem("backup.no-choice", why).help(help));
    }
    if let Some(mark) = &inspected.mark {
        plan.warn(marks::warning(&marks::describe(claim, mark)));
    }
    for arguments in &inspected.dumps {
        tasks::warn_of_dump(arguments, true, plan);
    }
    let empty = |choices| {
        let message = format!("this backup of {claim} has no files{choices}");
        problem("backup.empty", message).help(&choose)
    };
    match &inspected.doubt {
        Some((Doubt::Recreated, choices)) if !has_chosen => return Err(empty(choices)),
        Some((Doubt::Recreated | Doubt::Empty, choices)) => plan.warn(empty(choices)),
        Some((Doubt::OtherVolumes, taken)) if !has_chosen => {
            let message = format!("{claim} has had several volumes, and gets {taken}");
            plan.warn(problem("backup.other-volumes", message).help(&choose));
        }
        _ => {}
    }
    if inspected.has_acls {
        plan.warn(
            problem("backup.acls", format!("files of {claim} can have ACLs, which a folder keeps only if its storage has ACLs"))
                .help("run `arcus verify` before you start the pods; its check `acls` warns if any were lost"),
        );
    }
    let Some(space) = (inspected.space.as_ref()).filter(|it| it.needed_mib > it.free_mib) else {
        return Ok(());
    };
    let (needed, free, directory) = (space.needed_mib, space.free_mib, &space.directory);
    let message = format!(
        "the restore of {claim} needs {needed} MiB beside the present files, and {directory} has {free} MiB free"
    );
    Err(problem("backup.no-space", message).help(format!(
        "enlarge the storage, or delete what you no longer need, for example in {directory}/deleted-claims"
    )))
}

/// Evaluates `unused` and `still-unused`.
pub fn is_unused(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    claims::is_unused(IN_USE, case)
}

/// All volumes of Kubernetes.
pub fn volumes(cluster: &Cluster<Config>) -> Result<Vec<Volume>, Problem> {
    look(cluster, "default")?.1.volumes.or_problem()
}

/// The first control plane whose API works, and its answers.
fn look<'a>(cluster: &'a Cluster<Config>, namespace: &str) -> Result<(&'a Node, Facts), Problem> {
    let found = (cluster.offers.kubernetes.iter())
        .flat_map(|it| cluster.named(&it.nodes))
        .map(|node| (node, cluster.ask_node(node, Facts::ask(namespace))))
        .find(|(_, it)| it.pods.known().is_some() && it.volumes.known().is_some());
    found.ok_or_else(|| {
        problem("backup.no-api", "the API of Kubernetes does not answer")
            .help("`arcus verify` shows why")
    })
}
