//! Saves Kubernetes and the files of volumes with restic, on a timer, and restores them.

mod claim;
mod config;
mod list;
mod losses;
mod marks;
mod nodes;
mod plan;
mod program;
mod requests;
mod restore;
mod status;
mod tasks;
mod verify;
mod volumes;

use arcus_sdk::contract::tasks::{TaskOutcome, TaskRequest, VolumeLine};
use arcus_sdk::prelude::*;
use config::Config;
use nodes::{Leftovers, Savers};
use status::Kind;

/// The plugin.
pub struct Restic;

impl Plugin for Restic {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        Ok(plan::plan(cluster, plan)?)
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("connect", plan::is_connected)
            .on("join", plan::has_joined)
            .on("adopt", plan::is_owner)
            .on("save-files", plan::are_files_saved)
            .on("fetch", restore::exists)
            .on("unused", claim::is_unused)
            .on("still-unused", claim::is_unused)
            .on("save-kubernetes", |cluster, case| {
                plan::is_saved(cluster, case, Kind::Kubernetes)
            })
            .on("save-volumes", |cluster, case| {
                plan::is_saved(cluster, case, Kind::Volumes)
            })
            .on("open", restore::exists)
            .on("download", restore::exists)
            .on("files", restore::exists)
            .on("claim", restore::exists)
            .on("save", restore::exists)
            .on("perform", restore::exists)
            .on("clean-up", requests::is_cleaned)
            .on("close", restore::is_gone)
            .on("forget", restore::is_gone)
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::health(cluster, checks);
        Ok(())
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
        } else if let Some((key, kinds)) = unused_setting(&cluster.config) {
            problem(
                "backup.unused-setting",
                format!(
                    "`{key}` is only for a repository that begins with `{}`",
                    kinds.join("` or `")
                ),
            )
            .at(format!("/{key}"))
            .help("remove it, or correct `repository`")
        } else if cluster.config.start_hour_utc.is_some()
            && let hours = cluster.config.every_hours
            && !(hours.is_multiple_of(24) || 24 % hours == 0)
        {
            let message = format!("backups every {hours} hours have no fixed time of day");
            problem("backup.start-hour", message)
                .at("/start-hour-utc")
                .help("remove it, or set `every-hours` to 6, 12, 24 or 48, for example")
        } else {
            return Vec::new();
        };
        vec![found]
    }

    fn repair(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        verify::name_last_backup(cluster, plan);
        Ok(())
    }

    fn remove_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        let savers = Savers::of(cluster);
        savers.remove(&cluster.ask_each([node], Leftovers::ask(&savers)), plan)?;
        Ok(())
    }

    fn reset(cluster: &Cluster<Config>, _: bool, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let savers = Savers::of(cluster);
        let seen = cluster.ask_each(&cluster.nodes, Leftovers::ask(&savers));
        savers.remove(&seen, plan)?;
        Ok(())
    }

    fn restore(
        cluster: &Cluster<Config>,
        request: &RestoreRequest,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        Ok(restore::plan(cluster, request, plan)?)
    }

    fn backups(
        cluster: &Cluster<Config>,
        request: &RestoreRequest,
    ) -> Result<Option<Vec<SavedBackup>>, Vec<Problem>> {
        Ok(list::backups(cluster, request)?)
    }

    fn task(
        cluster: &Cluster<Config>,
        request: &TaskRequest,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        Ok(requests::plan(cluster, request, plan)?)
    }

    fn outcome(
        cluster: &Cluster<Config>,
        request: &TaskRequest,
    ) -> Result<Option<TaskOutcome>, Vec<Problem>> {
        Ok(requests::outcome(cluster, request))
    }

    fn volumes(cluster: &Cluster<Config>) -> Result<Vec<VolumeLine>, Vec<Problem>> {
        Ok(list::times(cluster)?)
    }
}

/// A setting that is not for this repository, with those that it is for.
fn unused_setting(config: &Config) -> Option<(&'static str, &'static [&'static str])> {
    let all = [
        config
            .authority
            .as_ref()
            .map(|_| ("authority", &["s3:", "rest:https:"][..])),
        config
            .s3_path_style
            .then_some(("s3-path-style", &["s3:"][..])),
        config.sftp_port.map(|_| ("sftp-port", &["sftp:"][..])),
    ];
    all.into_iter()
        .flatten()
        .find(|(_, kinds)| !kinds.iter().any(|it| config.repository.starts_with(it)))
}

arcus_sdk::export!(backup + volumes + requirements + membership + maintenance + health: Restic);
