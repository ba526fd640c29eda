//! Installs restic, opens the repository, saves the first backups and starts the timers.

use crate::config::{Config, EARLIER, PROGRAM, TRANSFER_S};
use crate::nodes::{Leftovers, Savers};
use crate::status::{self, Kind, Status};
use crate::{losses, program};
use arcus_sdk::copies::Written;
use arcus_sdk::prelude::*;

survey! {
    struct Facts(cluster: &Cluster<Config>, savers: &Savers<'_>) {
        status: PerNode<Observed<Status>> = survey::each(savers.all(), status::ask()),
        programs: PerNode<program::Facts> = survey::each(savers.all(), program::Facts::ask()),
        written: PerNode<Vec<Written>> = savers.written(savers.all()),
        others: PerNode<Leftovers> =
            survey::each(cluster.nodes.iter().filter(|it| !savers.all().contains(it)), Leftovers::ask(savers)),
    }
}

pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Problem> {
    let savers = Savers::of(cluster);
    let seen = cluster.survey(Facts::ask(cluster, &savers));
    if seen.status.known().any(|(_, it)| it.restoring.is_some()) {
        let message = "a restore is not finished, so no backups are saved";
        plan.warn(problem("backup.restoring", message).help("run `arcus restore` again"));
        return Ok(());
    }
    let path = cluster
        .config
        .repository
        .strip_prefix("sftp:")
        .and_then(|it| it.split_once(':')?.1.split_once('/'));
    if let Some((port, _)) = path.filter(|it| it.0.parse::<u16>().is_ok()) {
        let found = problem(
            "backup.sftp-port",
            format!("`{port}` is the name of a folder here, and not a port"),
        );
        plan.warn(found.at("/repository").help(format!(
            "for a port, remove it, and write `sftp-port: {port}`"
        )));
    }
    let is_owner = |node: &&Node| seen.status.of(node).is_known_and(Status::is_owner);
    let owner = savers.all().into_iter().find(is_owner);
    if owner.is_none() && seen.status.known().any(|(_, it)| it.is_earlier) {
        plan.warn(problem("backup.earlier", EARLIER));
    }
    let has_loss = losses::warn(cluster, &seen.status, plan)?;
    let (mut connected, mut prepared, mut saved) = (Vec::new(), Vec::new(), Vec::new());
    for node in savers.all() {
        let status = seen.status.of(node);
        let installed = savers.install(node, &seen.programs, &seen.written, plan)?;
        let first = connected.first().map(|(_, step)| step);
        let mut opened = connect(&savers, node, first, plan).after(&installed);
        if has_loss {
            let name = format!("backups@{}", node.name);
            opened = opened.of(name).disrupts(Disruption::Data);
        }
        let joined = join(node, status, owner, &opened, plan);
        let files = (savers.saves(node, Kind::Kubernetes))
            .then(|| save_files(&savers, node, &joined, plan));
        // A node that opens the repository after the first backup would take it for that of an earlier cluster.
        if status.known().is_some() {
            prepared.extend([joined.clone()].into_iter().chain(files));
        }
        connected.push((node, joined));
    }
    for kind in Kind::ALL {
        if let Some((node, joined)) = connected.iter().find(|(node, _)| savers.saves(node, kind)) {
            let step = save(&savers, node, kind, plan);
            saved.push(step.after([joined]).after(&prepared).after(&saved));
        }
    }
    for (node, joined) in &connected {
        savers.timer().plan(node, &saved, plan).after([joined]);
    }
    savers.remove(&seen.others, plan)?;
    // Only today's program says where a node saves, and whether that needs consent.
    let is_outdated = |node: &&Node| status::lacks_program(seen.status.of(node));
    if savers.all().iter().any(is_outdated) {
        plan.later_except("program", "the nodes have today's program");
    }
    Ok(())
}

/// Only the first node creates the repository. `first`: its last step, if this is another node.
fn connect(savers: &Savers<'_>, node: &Node, first: Option<&Planned>, plan: &mut Plan) -> Planned {
    let task = first.map_or("create", |_| "connect");
    let mut requests = vec![probe::query("status", []).on(node)];
    requests.extend(
        (savers.wanted(node).into_iter().chain(savers.authority()))
            .map(|it| probe::file_is(it).on(node)),
    );
    plan.job("connect", node, [PROGRAM, task])
        .until(requests, "the repository opens", 10)
        .title("open the repository; create it if it is new")
        .timeout_s(600)
        .after(first)
}

/// Lets the node save to the repository. `owner`: a node that already may. Without one, earlier backups need consent.
fn join(
    node: &Node,
    status: &Observed<Status>,
    owner: Option<&Node>,
    opened: &Planned,
    plan: &mut Plan,
) -> Planned {
    let asked = [node].into_iter().chain(owner.filter(|it| *it != node));
    let requests = probe::query("status", []).on_each(asked);
    let mut step = |verb: &str| {
        plan.job(verb, node, [PROGRAM, "adopt"])
            .until(requests.clone(), "the node may save backups", 10)
            .after([opened])
    };
    let joined = step("join").title("save to the repository of the other nodes");
    if owner.is_some() || !status.is_known_and(|it| it.is_earlier) {
        return joined;
    }
    step("adopt")
        .of(format!("backups@{}", node.name))
        .title("let new backups replace those of the earlier cluster, when these expire")
        .disrupts(Disruption::Adopt)
}

fn save(savers: &Savers<'_>, node: &Node, kind: Kind, plan: &mut Plan) -> Planned {
    let mut requests = vec![probe::file_is(savers.settings(node)).on(node)];
    requests.extend(probe::query("status", []).on_each(savers.of_kind(kind)));
    let mut step = plan
        .job(&format!("save-{}", kind.word()), node, [PROGRAM, "due"])
        .until(requests, "there is a recent backup", 10)
        .title(format!("save a backup of {}", kind.title()))
        .timeout_s(TRANSFER_S);
    // One run saves all kinds of its node.
    if savers.saves(node, Kind::Kubernetes) {
        step = step.needs(milestone::KUBERNETES_JOINED, [node]);
    }
    if savers.saves(node, Kind::Volumes) {
        step = step.needs(milestone::STORAGE_MOUNTED, [node]);
    }
    step
}

/// Saves the files that other plugins have listed on a control plane.
fn save_files(savers: &Savers<'_>, node: &Node, opened: &Planned, plan: &mut Plan) -> Planned {
    let requests = [
        probe::query("status", []).on(node),
        probe::file_is(savers.settings(node)).on(node),
    ];
    plan.job("save-files", node, [PROGRAM, "save-files"])
        .until(requests, "the files of the plugins are saved", 10)
        .title("save the files that plugins need for a restore")
        .timeout_s(TRANSFER_S)
        .after([opened])
        .needs(milestone::KUBERNETES_JOINED, [node])
}

/// Evaluates `save-files`. With new settings, the repository can be another one.
pub fn are_files_saved(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match status::of_goal(case)?.are_files_saved {
        None => met(),
        Some(true) if case.files_match()? => met(),
        Some(_) => unmet("they have changed"),
    }
}

/// Evaluates `join`: the status of the node, then that of another one that may save, if there is one.
pub fn has_joined(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.len() {
        1 => met(),
        _ => is_owner(cluster, case),
    }
}

/// Evaluates `adopt`.
pub fn is_owner(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match status::of_goal(case)?.is_owner() {
        true => met(),
        false => unmet("the node does not know whose backups these are"),
    }
}

/// Evaluates `connect`. Without its secret, a password counts as unchanged.
pub fn is_connected(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let changes = |place| {
        case.get::<FileMatch>(place)
            .is_ok_and(|it| *it != FileMatch::Same)
    };
    match status::of_goal(case)?.is_connected() && !(1..case.len()).any(changes) {
        true => met(),
        false => unmet("the node has not opened the repository with these settings"),
    }
}

/// Evaluates `save-KIND`: the settings of the node, then the status of all that save this kind.
pub fn is_saved(cluster: &Cluster<Config>, case: &Case<'_>, kind: Kind) -> GoalResult {
    let all = (1..case.len()).filter_map(|place| case.get::<Output>(place).ok());
    let all = Vec::from_iter(all.flat_map(status::read));
    let last = status::last(all.iter().filter(|it| it.is_owner()), kind);
    match case.files_match()? && last.is_some_and(|it| !it.is_late(&cluster.config)) {
        true => met(),
        false => unmet("there is no recent backup"),
    }
}
