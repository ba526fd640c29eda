//! Brings volumes back from `deleted-claims`: for `arcus restore --deleted`, and for claims that a restore of etcd has revived.

use crate::config::Config;
use crate::inventory::Claim;
use crate::units::PROGRAM;
use crate::volumes::{self, Volume};
use crate::{plan as apply, space};
use arcus_kubernetes::addon::Addon;
use arcus_sdk::claims;
use arcus_sdk::deleted::{Kept, ask, look};
use arcus_sdk::prelude::*;

const IN_USE: &str = "agent.claim-in-use";

/// The goal of a reservation, before the name of the copy.
const RESERVED: &str = "the next volume gets ";

pub fn root_of(copy: &Kept) -> &str {
    copy.path.rsplitn(4, '/').last().unwrap_or_default()
}

fn file_name(copy: &Kept) -> &str {
    copy.path.rsplit('/').next().unwrap_or_default()
}

fn list(copies: &[&Kept]) -> String {
    Vec::from_iter(copies.iter().map(|it| it.describe())).join(", ")
}

/// The one copy that Arcus may take by itself. `copies` is not empty.
fn only<'k>(claim: &str, copies: &[&'k Kept]) -> Result<&'k Kept, Problem> {
    let deleted = Vec::from_iter(copies.iter().filter(|it| it.is_last_state()));
    if let [one] = deleted[..] {
        return Ok(one);
    }
    let message = format!(
        "Arcus does not choose among the copies of {claim}: {}",
        list(copies)
    );
    let example = deleted.iter().find(|it| !it.is_empty);
    let path = &example.map_or(copies[0], |it| it).path;
    Err(problem("agent.choose-copy", message).help(format!(
        "stop the pods of the claim, and name one, for example: `arcus restore --claim {claim} --deleted {path}`"
    )))
}

/// `subject` tells the job from earlier ones.
fn step(
    leader: &Node,
    (copy, volume): (&Kept, &Volume),
    subject: &str,
    plan: &mut Plan,
) -> Planned {
    let root = root_of(copy);
    // As a path, because the name can be too long for `<ident>`.
    let target = format!("{root}/claims/{}", volume.folder);
    plan.job(
        "undelete",
        leader,
        [PROGRAM, "undelete", &copy.path, &target],
    )
    .until([ask(root).on(leader)], moved(&copy.path), 30)
    .of(subject)
    .title(format!(
        "give {} its files ({}) from {}",
        volume.claim(),
        copy.origin(),
        copy.path
    ))
}

/// The agent of an earlier release lacks the command.
pub fn program(cluster: &Cluster<Config>, leader: &Node, plan: &mut Plan) -> Planned {
    apply::copy_program(leader, &cluster.ask_one(leader, probe::os()), plan)
}

/// `arcus restore --claim --deleted`.
pub fn undelete(
    cluster: &Cluster<Config>,
    request: &RestoreRequest,
    chosen: Option<&str>,
    plan: &mut Plan,
) -> Result<(), Problem> {
    let (Some((namespace, name)), Some(_)) = (&request.claim, &cluster.requirements.shared) else {
        return Ok(());
    };
    let (leader, claim) = (
        Addon::find(cluster, None)?.leader,
        format!("{namespace}/{name}"),
    );
    // The next round of this run must not take another copy.
    let job = cluster.ask_one(leader, probe::job(format!("undelete:{}", request.id)));
    if job.or_problem()?.is_some_and(|it| it.status == Some(0)) {
        return Ok(());
    }
    let all = look(cluster, leader)?;
    let copies = Vec::from_iter(all.iter().filter(|it| it.belongs_to(namespace, name)));
    let copy = match chosen.map(|it| it.trim_end_matches('/')) {
        _ if copies.is_empty() => {
            return Err(problem("agent.no-copy", format!("`deleted-claims` has no copy of {claim}"))
                .help("if an interrupted restore has already moved it, start the pods; without --deleted, the files come from the backup"));
        }
        None => only(&claim, &copies)?,
        Some(path) => copies.iter().find(|it| it.path == path).ok_or_else(|| {
            problem("agent.no-copy", format!("{path} is no copy of {claim}"))
                .help(format!("name one of these: {}", list(&copies)))
        })?,
    };
    let volumes = cluster
        .ask_node(leader, probe::list::<Volume>())
        .or_problem()?;
    let volume = volumes
        .iter()
        .find(|it| it.is_in_use() && it.claim() == claim);
    let present = probe::get::<Claim>(name).namespace(namespace);
    // Rainbond's provisioner does not look for a reserved copy.
    if volume.is_none()
        && !copy.name().0.starts_with("pvc-")
        && cluster.ask_node(leader, present).or_problem()?.is_none()
    {
        let installed = program(cluster, leader, plan);
        plan.job("undelete", leader, [PROGRAM, "reserve", &copy.path])
            .until(
                [ask(root_of(copy)).on(leader)],
                format!("{RESERVED}{}", file_name(copy)),
                30,
            )
            .of(&request.id)
            .title(format!(
                "give {claim} its files ({}) as soon as it is created",
                copy.origin()
            ))
            .after([&installed]);
        return Ok(());
    }
    let Some(volume) = volume.filter(|it| it.bytes().is_some() || !copy.is_disk) else {
        let (kind, how) = match copy.is_disk {
            true => ("disk", ", with only the access mode ReadWriteOnce"),
            false => ("volume", ""),
        };
        return Err(problem(
            "agent.no-claim",
            format!("there is no claim {claim} with a {kind} of the agent"),
        )
        .help(format!(
            "create the claim again{how}, and wait until `kubectl get pvc` shows it as Bound"
        )));
    };
    let users = cluster
        .ask_node(leader, claims::ask_users(namespace))
        .or_problem()?;
    claims::require_unused(IN_USE, &users, &claim)?;
    // A pod that starts meanwhile would write to the files that are replaced.
    let before = [
        program(cluster, leader, plan),
        claims::wait(
            "unused",
            (leader, leader),
            &claim,
            claims::Source::Driver,
            plan,
        ),
    ];
    let moved = step(leader, (copy, volume), &request.id, plan).after(&before);
    claims::wait(
        "still-unused",
        (leader, leader),
        &claim,
        claims::Source::Driver,
        plan,
    )
    .after([&moved]);
    Ok(())
}

/// For a restore from the backup, which lacks the last writes before a deletion.
pub fn mention(cluster: &Cluster<Config>, (namespace, name): &(String, String), plan: &mut Plan) {
    let found = Addon::find(cluster, None).and_then(|it| look(cluster, it.leader));
    let mut all = found.iter().flatten();
    if let Some(copy) = all.find(|it| it.is_last_state() && it.belongs_to(namespace, name)) {
        let message = format!(
            "the files of {namespace}/{name} also exist as they were when it was deleted, after its last backup: {}",
            copy.describe()
        );
        let help = format!(
            "to take those instead, run `arcus restore --claim {namespace}/{name} --deleted`"
        );
        plan.warn(problem("agent.deleted-copy", message).help(help));
    }
}

/// Moves the files of existing claims back. `stored`: what the storage has in `claims`.
pub fn repair(cluster: &Cluster<Config>, leader: &Node, stored: &space::Stored, plan: &mut Plan) {
    let missing = stored.missing();
    let Some(Ok(all)) = (!missing.is_empty()).then(|| look(cluster, leader)) else {
        return;
    };
    let mut installed = None;
    for volume in missing {
        let claim = volume.claim();
        let copies = Vec::from_iter(all.iter().filter(|it| it.name().0 == volume.folder));
        if copies.is_empty() {
            let message =
                format!("the files of {claim} are missing, and `deleted-claims` has no copy");
            let help = format!("stop its pods, and run `arcus restore --claim {claim}`");
            plan.warn(problem("agent.no-copy", message).help(help));
            continue;
        }
        match only(&claim, &copies) {
            Ok(copy) => {
                let program = installed
                    .get_or_insert_with(|| program(cluster, leader, plan))
                    .clone();
                step(leader, (copy, volume), &volumes::subject(&claim), plan).after([&program]);
            }
            Err(problem) => plan.warn(problem),
        }
    }
}

pub fn moved(path: &str) -> String {
    format!("{path} has moved")
}

/// Evaluates `undelete` and `discard`.
pub fn has_moved(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let output = case.query("deleted")?;
    let text = output.text();
    let mut all = text.lines().filter_map(Kept::read);
    let is_done = match case.expect.strip_prefix(RESERVED) {
        Some(name) => all.any(|it| it.is_reserved() && file_name(&it) == name),
        None => !all.any(|it| moved(&it.path) == case.expect),
    };
    match output.is_ok() && is_done {
        true => met(),
        false => unmet("it is in `deleted-claims`"),
    }
}

/// Evaluates `unused` and `still-unused`.
pub fn is_unused(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    claims::is_unused(IN_USE, case)
}
