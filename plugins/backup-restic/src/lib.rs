//! Saves Kubernetes and the files of volumes with restic, on a timer, and restores them.

mod claim;
mod marks;
mod nodes;
#[cfg(test)]
mod released;
mod restore;
mod status;
mod verify;

use arcus_sdk::prelude::*;
use nodes::{PROGRAM, Savers};
use status::{Kind, Status};

/// Time limit in seconds for a backup or a restore.
const TRANSFER_S: u32 = 24 * 3600;

const EARLIER: &str = "the repository has the backups of an earlier cluster; to get its data, run `arcus reset` and `arcus restore`; to let new backups replace them, run `arcus apply --accept adopt:backups`";

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

/// The plugin.
pub struct Restic;

impl Plugin for Restic {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let savers = Savers::of(cluster);
        let seen = Status::ask(cluster, &savers.all());
        if seen
            .iter()
            .any(|(_, it)| it.is_known_and(Status::is_restoring))
        {
            let message = "a restore is not finished, so no backups are saved";
            plan.warn(problem("backup.restoring", message).help("run `arcus restore` again"));
            return Ok(());
        }
        let (mut connected, mut saved) = (Vec::<(&Node, Planned)>::new(), Vec::new());
        let mut files = Vec::new();
        let owner = seen
            .iter()
            .find(|(_, it)| it.is_known_and(Status::is_owner))
            .map(|it| it.0);
        if owner.is_none()
            && seen
                .iter()
                .any(|(_, it)| it.is_known_and(Status::is_earlier))
        {
            plan.warn(problem("backup.earlier", EARLIER));
        }
        // Only the first node creates the repository.
        for (node, status) in &seen {
            let node = *node;
            let installed = savers.install(node, plan)?;
            let task = if connected.is_empty() {
                "create"
            } else {
                "connect"
            };
            let mut requests = vec![probe::query("status", []).on(node)];
            requests.extend(
                savers
                    .wanted(node)
                    .into_iter()
                    .map(|it| probe::file_is(it).on(node)),
            );
            let opened = plan.job("connect", node, [PROGRAM, task]).until(
                requests,
                "the repository opens",
                10,
            );
            let opened = opened
                .title("open the repository; create it if it is new")
                .timeout_s(600)
                .after(&installed);
            let opened = opened.after(connected.first().map(|(_, step)| step));
            let mut last = plan
                .job("join", node, [PROGRAM, "adopt"])
                .until(
                    probe::query("status", [])
                        .on_each([node].into_iter().chain(owner.filter(|it| *it != node))),
                    "the node may save backups",
                    10,
                )
                .title("save to the repository of the other nodes")
                .after([&opened]);
            if owner.is_none() && status.is_known_and(Status::is_earlier) {
                last = plan
                    .job("adopt", node, [PROGRAM, "adopt"])
                    .until(
                        [probe::query("status", []).on(node)],
                        "the node may save backups",
                        10,
                    )
                    .of(format!("backups@{}", node.name))
                    .title(
                        "let new backups replace those of the earlier cluster, when these expire",
                    )
                    .disrupts(Disruption::Adopt)
                    .after([&opened]);
            }
            if savers.saves(node, Kind::Kubernetes) {
                let step = save_files(&savers, node, &last, plan);
                files.extend(status.known().map(|_| step));
            }
            connected.push((node, last));
        }
        for kind in Kind::ALL {
            let Some((node, opened)) = connected.iter().find(|(node, _)| savers.saves(node, kind))
            else {
                continue;
            };
            let requests = probe::query("status", []).on_each(savers.of_kind(kind));
            let own = probe::file_is(savers.settings(node)).on(node);
            let step = plan.job(&format!("save-{}", kind.word()), node, [PROGRAM, "due"]);
            let step = step.until(
                [own].into_iter().chain(requests),
                "there is a recent backup",
                10,
            );
            let mut step = step
                .title(format!("save a backup of {}", kind.title()))
                .timeout_s(TRANSFER_S);
            // One run saves all kinds of its node.
            for (kind, milestone) in Kind::ALL
                .into_iter()
                .zip([milestone::KUBERNETES_JOINED, milestone::STORAGE_MOUNTED])
            {
                if savers.saves(node, kind) {
                    step = step.needs(milestone, [*node]);
                }
            }
            // A node that opens the repository after the first backup would take it for that of an earlier cluster.
            let answering = connected
                .iter()
                .zip(&seen)
                .filter(|(_, it)| it.1.known().is_some());
            saved.push(
                step.after([opened])
                    .after(answering.map(|(it, _)| &it.1))
                    .after(&files)
                    .after(&saved),
            );
        }
        for (node, opened) in &connected {
            savers.timer().plan(node, &saved, plan).after([opened]);
        }
        let others = cluster
            .nodes
            .iter()
            .filter(|node| !savers.all().contains(node));
        savers.remove(&Vec::from_iter(others), plan);
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("connect", is_connected)
            .on("join", has_joined)
            .on("adopt", is_owner)
            .on("save-files", are_files_saved)
            .on("fetch", restore::exists)
            .on("unused", claim::is_unused)
            .on("still-unused", claim::is_unused)
            .on("save-kubernetes", |cluster, case| {
                is_saved(cluster, case, Kind::Kubernetes)
            })
            .on("save-volumes", |cluster, case| {
                is_saved(cluster, case, Kind::Volumes)
            })
            .on("open", restore::exists)
            .on("download", restore::exists)
            .on("files", restore::exists)
            .on("claim", restore::exists)
            .on("close", restore::is_gone)
            .on("forget", restore::is_gone)
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::verify(cluster, checks);
        Ok(())
    }

    fn check_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
        let Config {
            repository, user, ..
        } = &cluster.config;
        let shared = cluster.requirements.shared.as_ref();
        let is_inside =
            shared.is_some_and(|it| format!("{repository}/").starts_with(&format!("{}/", it.path)));
        let found = if is_inside {
            problem(
                "backup.inside",
                format!("{repository} is in the storage that it should protect"),
            )
            .at("/repository")
            .help("choose a place outside the cluster")
        } else if user.is_some() && !["rest:", "s3:"].iter().any(|it| repository.starts_with(it)) {
            problem("backup.user", "only `rest:` and `s3:` take a `user`")
                .at("/user")
                .help("remove it; for SFTP, write `sftp:USER@HOST:/PATH`")
        } else {
            return Vec::new();
        };
        vec![found]
    }

    fn remove_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        Savers::of(cluster).remove(&[node], plan);
        Ok(())
    }

    fn reset(cluster: &Cluster<Config>, _: bool, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        Savers::of(cluster).remove(&Vec::from_iter(&cluster.nodes), plan);
        Ok(())
    }

    fn restore(
        cluster: &Cluster<Config>,
        request: &RestoreRequest,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        Ok(restore::plan(cluster, request, plan)?)
    }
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
fn are_files_saved(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match Status::of(case.get(0)?).are_files_saved() {
        None => met(),
        Some(true) if *case.get::<FileMatch>(1)? == FileMatch::Same => met(),
        Some(_) => unmet("they have changed"),
    }
}

/// Evaluates `join`: the status of the node, then that of another one that may save, if there is one.
fn has_joined(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.len() {
        1 => met(),
        _ => is_owner(cluster, case),
    }
}

/// Evaluates `adopt`.
fn is_owner(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match Status::of(case.get(0)?).is_owner() {
        true => met(),
        false => unmet("the node does not know whose backups these are"),
    }
}

/// Evaluates `connect`. Without its secret, a password counts as unchanged.
fn is_connected(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let changes = |place| {
        case.get::<FileMatch>(place)
            .is_ok_and(|it| *it != FileMatch::Same)
    };
    match Status::of(case.get(0)?).is_connected() && !(1..case.len()).any(changes) {
        true => met(),
        false => unmet("the node has not opened the repository with these settings"),
    }
}

/// Evaluates `save-KIND`: the settings of the node, then the status of all that save this kind.
fn is_saved(cluster: &Cluster<Config>, case: &Case<'_>, kind: Kind) -> GoalResult {
    let all = (1..case.len()).filter_map(|place| case.get::<Output>(place).ok());
    let all = Vec::from_iter(all.map(Status::of));
    let last = status::last(all.iter().filter(|it| it.is_owner()), kind);
    match *case.get::<FileMatch>(0)? == FileMatch::Same
        && last.is_some_and(|it| !it.is_late(&cluster.config))
    {
        true => met(),
        false => unmet("there is no recent backup"),
    }
}

arcus_sdk::export!(backup + requirements + membership + maintenance: Restic);
