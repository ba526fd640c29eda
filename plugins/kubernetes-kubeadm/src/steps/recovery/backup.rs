//! Lets a backup plugin save the cluster, and builds it again from what was saved.

use crate::config::layout::{self, Endpoint};
use crate::config::version::Version;
use crate::config::{Config, paths};
use crate::facts::state::State;
use crate::steps::keys::encryption;
use crate::steps::recovery::restore::{self, Source};
use crate::steps::shared::Prepared;
use arcus_kubernetes::api::Listed;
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
        RestoreStage::Keys | RestoreStage::Data => {
            let state = State::look(cluster, endpoint);
            let restored = restore::plan(cluster, &state, Source::Backup, plan)?;
            prune(cluster, &state, first, &restored, plan);
        }
        RestoreStage::Open | RestoreStage::Close => {}
    }
    Ok(())
}

/// Refuses to build another version than the backup has. The backups of release 5 and earlier have no list of nodes, and
/// only the version of the node that saved them.
pub fn other_version(version: Version, state: &State<'_>) -> Option<Problem> {
    let report = state.report(state.endpoint.first);
    let saved = Version::parse(report.saved.evidence()?)?;
    let nodes = Vec::from_iter(report.saved_nodes.all()).join(", ");
    let message =
        format!("the backup has Kubernetes {saved} on {nodes}, and the cluster file has {version}");
    let help = format!(
        "write `version: {saved}`, and run `arcus restore` again; you can upgrade afterwards"
    );
    (saved != version && !nodes.is_empty()).then(|| {
        problem("restore.other-version", message)
            .at("/version")
            .help(help)
    })
}

/// Deletes the nodes that only the backup has, such as one that was being removed. Their pods would wait for them.
fn prune(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    first: &Node,
    restored: &Planned,
    plan: &mut Plan,
) {
    let names = Vec::from_iter(layout::all(cluster).iter().map(|it| it.name.as_str()));
    let report = state.report(first);
    let missing =
        Vec::from_iter(report.saved_nodes.all().filter(|it| !names.contains(it))).join(", ");
    if !missing.is_empty() {
        let message = format!(
            "the backup also has {missing}; the restored cluster gets only the nodes of the cluster file"
        );
        let help = "keep those machines off; if pods need such a node, reinstall it, add its line after the restore, and run `arcus apply`";
        plan.warn(problem("restore.other-nodes", message).help(help));
    }
    let requests = [
        probe::file(paths::RESTORED).on(first),
        probe::list::<Listed>().on(first),
    ];
    plan.command(
        "prune",
        first,
        [paths::RESTORE, "prune"].into_iter().chain(names),
    )
    .until(requests, "the API lists no other nodes", 30)
    .title("delete the nodes of the backup that the cluster file lacks")
    .timeout_s(300)
    .after([restored]);
}

/// Evaluates `prune`.
pub fn is_pruned(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    if case.file(paths::RESTORED)?.is_none() {
        return unmet("the snapshot is not restored");
    }
    let is_other = |it: &&Listed| !cluster.node(&it.name).is_some_and(layout::runs_pods);
    match case.objects()?.iter().find(is_other) {
        Some(other) => unmet(format!("the API lists {}", other.name)),
        None => met(),
    }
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
