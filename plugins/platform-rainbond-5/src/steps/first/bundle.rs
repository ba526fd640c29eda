//! The bundle of an offline installation. It must be unpacked on the first manager before `init`.

use crate::config::{Config, paths};
use crate::facts::bootstrap::BootstrapNode;
use arcus_sdk::prelude::*;

/// Unpacks the bundle if the file names one, and checks its files. Returns the step that `init` must wait for.
pub fn plan(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    folder: &Planned,
    plan: &mut Plan,
) -> Planned {
    let node = bootstrap.node;
    let known = bootstrap.stage.known();
    // 5.0 has the files in the shared directory. A mount after the unpacking would hide them.
    let mounted = |step: Planned| {
        if cluster.offers.storage.is_empty() {
            step
        } else {
            step.needs(milestone::STORAGE_MOUNTED, [node])
        }
    };
    let mut before = vec![folder.clone()];
    match &cluster.config.bundle {
        None => plan.warn(
            problem("rainbond.bundle-unchecked", "the offline bundle was unpacked by hand: Arcus checks that its files exist, not their contents")
                .on(node)
                .help("write `bundle: { path, sha256 }`, and Arcus checks and unpacks it"),
        ),
        Some(bundle) => {
            let digest = [probe::query("bundle-digest", [bundle.path.as_str()]).on(node)];
            let checked = plan.wait("bundle-digest", node, digest, &format!("{} has the digest bundle.sha256", bundle.path), 5).known(&known);
            let unpacked = [probe::job(format!("unpack:{}", node.name)).on(node), probe::file(paths::OFFLINE).on(node)];
            let unpack = plan
                .job("unpack", node, ["tar", "-xf", &bundle.path, "-C", paths::FOLDER])
                .until(unpacked, format!("{} exists", paths::OFFLINE), 5)
                .title(format!("unpack {}", bundle.path))
                .known(&known)
                .after([folder, &checked]);
            // The script needs its own folder as working directory.
            let run = plan
                .job("offline", node, ["sh", "-c", "cd /opt/arcus/offline && exec ./offline.sh"])
                .until(files_and_job(cluster, node), "offline.sh has finished", 10)
                .title("prepare the offline installation (offline.sh)")
                .known(&known)
                .after([&unpack]);
            before.push(mounted(run));
        }
    }
    mounted(
        plan.wait(
            "bundle",
            node,
            files(cluster).map(|path| probe::file(path).on(node)),
            "the files of the offline bundle exist",
            5,
        )
        .after(&before),
    )
}

pub fn files(cluster: &Cluster<Config>) -> impl Iterator<Item = &'static str> {
    cluster.config.version.offline_files().iter().copied()
}

/// The files of the bundle, then the job that creates them.
fn files_and_job(cluster: &Cluster<Config>, node: &Node) -> Vec<Request> {
    files(cluster)
        .map(|path| probe::file(path).on(node))
        .chain([probe::job(format!("offline:{}", node.name)).on(node)])
        .collect()
}

/// Evaluates `bundle-digest`.
pub fn digest(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let Some(bundle) = &cluster.config.bundle else {
        return met();
    };
    let output = case.get::<Output>(0)?;
    let text = output.text();
    match text.split_whitespace().next() {
        Some(found) if output.status == 0 && found == bundle.sha256 => met(),
        Some(found) if output.status == 0 => {
            let message = format!(
                "{} has the digest {found}, which is not bundle.sha256",
                bundle.path
            );
            will_fail(
                problem("rainbond.bundle-digest", message)
                    .at("/bundle/sha256")
                    .help("copy the bundle again, or correct the digest"),
            )
        }
        _ => will_fail(
            problem(
                "rainbond.no-bundle",
                format!("there is no {}", bundle.path),
            )
            .at("/bundle/path")
            .help("copy the offline bundle to that path on this node, then run `arcus apply` again"),
        ),
    }
}

/// Exit status of a finished job.
fn exit_status(job: Option<&JobFact>) -> Option<i32> {
    job.filter(|job| !job.running)?.status
}

/// Evaluates `unpack`. The job must have succeeded, because a partly unpacked bundle has files, too.
pub fn unpacked(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let job = case.job()?.as_ref();
    if case.file(paths::OFFLINE)?.is_none() {
        return unmet(format!("there is no {}", paths::OFFLINE));
    }
    match exit_status(job) {
        Some(0) => met(),
        _ => unmet("the bundle is not completely unpacked"),
    }
}

/// Evaluates `offline`.
pub fn is_set_up(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    for path in files(cluster) {
        if case.file(path)?.is_none() {
            return unmet(format!("there is no {path}"));
        }
    }
    match exit_status(case.job()?.as_ref()) {
        Some(0) => met(),
        Some(status) => unmet(format!("offline.sh returned {status}")),
        None => unmet("offline.sh has not finished"),
    }
}

/// Evaluates `bundle`.
pub fn is_there(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    for path in files(cluster) {
        if case.file(path)?.is_none() {
            let mut help = String::from(
                "unpack the offline bundle on this node and run its offline.sh, then run `arcus apply` again",
            );
            if cluster.config.version.offline_in_shared() {
                help += "; if you unpacked it before the shared directory was mounted, run offline.sh again";
            }
            return will_fail(
                problem(
                    "rainbond.no-bundle",
                    format!("there is no {path}, which an offline installation needs"),
                )
                .at("/install")
                .help(help),
            );
        }
    }
    met()
}
