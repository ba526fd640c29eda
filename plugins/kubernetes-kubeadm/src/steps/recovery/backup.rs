//! Lets a backup plugin save the cluster, and builds it again from what was saved.

use crate::config::layout::{self, Endpoint};
use crate::config::{Config, paths};
use crate::facts::state::State;
use crate::steps::keys::encryption;
use crate::steps::recovery::restore::{self, Source};
use crate::steps::shared::Prepared;
use arcus_sdk::backup::{RESTORING, SAVE};
use arcus_sdk::prelude::*;

/// kubeadm keeps these files if they exist. So old kubeconfig files and tokens stay valid.
const KEYS: [&str; 8] = [
    "ca.crt",
    "ca.key",
    "front-proxy-ca.crt",
    "front-proxy-ca.key",
    "etcd/ca.crt",
    "etcd/ca.key",
    "sa.key",
    "sa.pub",
];

/// Writes the program `save` to all control planes.
pub fn plan(cluster: &Cluster<Config>, prepared: &mut Prepared, plan: &mut Plan) {
    for node in layout::control_planes(cluster) {
        let program = file(SAVE).content(include_str!("save.sh")).mode(0o700);
        let own = prepared.entry(node.name.clone()).or_default();
        let written = plan.file("save-program", node, program).after(&*own);
        own.push(written);
    }
}

probes! {
    /// Only files: after an interruption, requests to the API can run into their time limit.
    struct Progress() {
        kubeconfig: Observed<Option<FileFact>> = probe::file(paths::ADMIN),
        download: Observed<Option<DirectoryFact>> = probe::directory(RESTORING),
        notes: [Observed<Option<FileFact>>; 2] = [paths::READ, paths::RESTORED].map(probe::file),
    }
}

/// Adds the steps of one stage of `arcus restore`.
pub fn restore(
    cluster: &Cluster<Config>,
    request: &RestoreRequest,
    plan: &mut Plan,
) -> Result<(), Problem> {
    if request.claim.is_some() || request.stage == RestoreStage::Close {
        return Ok(());
    }

    let endpoint = Endpoint::of(cluster)?;
    let planes = layout::control_planes(cluster);
    let seen = cluster.ask_each(planes.iter().copied(), Progress::ask());
    let member = planes
        .into_iter()
        .find(|node| seen.of(node).kubeconfig.is_known_and(Option::is_some));
    let first = member.unwrap_or(endpoint.first);
    let progress = seen.of(first);
    if member.is_some() && progress.download.as_ref().or_problem()?.is_none() {
        let message = format!(
            "{} has a cluster, and a restore needs empty machines",
            first.name
        );
        return Err(problem("restore.cluster-exists", message).on(first).help(
            "for one volume, add `--claim NAMESPACE/NAME`; to finish a restore, run `arcus apply`; to go back as a whole, run `arcus reset --delete-data` first",
        ));
    }
    let has_begun = progress
        .notes
        .iter()
        .any(|it| it.is_known_and(Option::is_some));
    match request.stage {
        RestoreStage::Keys if member.is_none() => keys(first, plan),
        RestoreStage::Keys if !has_begun => {}
        // If it has begun, it must end before the next apply, which needs the API.
        RestoreStage::Keys | RestoreStage::Data => restore::plan(
            cluster,
            &State::look(cluster, endpoint),
            Source::Backup,
            plan,
        )?,
        RestoreStage::Open | RestoreStage::Close => {}
    }
    Ok(())
}

fn keys(first: &Node, plan: &mut Plan) {
    let folder = encryption::folders(first, &[], plan);
    let folder = plan
        .directory(
            "etcd-keys-folder",
            first,
            format!("{}/etcd", paths::PKI),
            0o755,
        )
        .after([&folder]);
    for name in KEYS {
        let mode = if name.rsplit('.').next() == Some("key") {
            0o600
        } else {
            0o644
        };
        let key =
            file(format!("{}/{name}", paths::PKI)).from_node(first, format!("{RESTORING}/{name}"));
        plan.file(
            &format!("restore-{}", name.replace(['/', '.'], "-")),
            first,
            key.mode(mode),
        )
        .after([&folder]);
    }
}
