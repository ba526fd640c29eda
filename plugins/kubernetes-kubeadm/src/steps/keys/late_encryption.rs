//! Encrypts the Secrets of a cluster that was created without a key. No API server writes with the key before all can
//! read with it.

use crate::config::paths::{ENCRYPT, ENCRYPT_SETTINGS, KEY, READING_KEY};
use crate::config::{Config, ENCRYPTION};
use crate::facts::installed::Installed;
use crate::facts::node_report::NodeReport;
use crate::facts::state::State;
use crate::steps::shared::{self, Prepared, kubeadm_config, membership, programs};
use arcus_sdk::prelude::*;

/// Adds the steps after `before`, which can rewrite the same manifests. Returns the last.
pub fn plan(
    state: &State<'_>,
    prepared: &Prepared,
    before: &[Planned],
    plan: &mut Plan,
) -> Option<Planned> {
    let installed = state
        .installed
        .known()
        .filter(|_| state.lacks_encryption())?;
    let settled = shared::known_after(before, "the control planes have their other changes");
    let mut last: Option<Planned> = None;
    for (task, title) in [
        (
            "read",
            "restart the API server, so that it can read encrypted Secrets",
        ),
        (
            "store",
            "store the key's place in the settings of the cluster",
        ),
        (
            "write",
            "restart the API server, so that it encrypts Secrets",
        ),
        ("finish", "encrypt the Secrets that exist"),
    ] {
        let nodes = state.members().iter().filter(|it| match task {
            "store" => it.name == state.leader.name,
            _ => state.has_joined(it),
        });
        for node in nodes {
            let own = &prepared[&node.name];
            let program = file(ENCRYPT).content(programs::with_parts(include_str!("encrypt.sh")));
            let mut files = vec![plan.file_once("encrypt-program", node, program.mode(0o700), own)];
            if task == "store" {
                let text = installed.with_arguments(&["apiServer"], &[(ENCRYPTION, KEY)]);
                let settings =
                    file(ENCRYPT_SETTINGS).content(kubeadm_config::stored(installed, node, &text));
                files.push(
                    plan.file("encrypt-settings", node, settings)
                        .known(&settled)
                        .after(own.iter().chain(before)),
                );
            } else if task == "finish" {
                files.push(programs::repair("shrink-program", node, own, plan));
            }
            let mut requests = membership::member_probes(node, node);
            requests.extend([
                probe::query("node-report", []).on(node),
                Installed::ask().on(node),
            ]);
            let step = plan
                .job(&format!("encrypt-{task}"), node, [ENCRYPT, task])
                .until(
                    requests,
                    format!("{} has finished `encrypt {task}`", node.name),
                    120,
                )
                .title(title)
                .timeout_s(900)
                .known(&settled)
                .after(own.iter().chain(before).chain(&files).chain(&last));
            last = Some(step);
        }
    }
    let message =
        "the Secrets in etcd are in clear, and get encrypted; each API server restarts twice";
    plan.warn(problem("kubernetes.changes", message).help(format!(
        "from now on, keep {KEY} with each snapshot of etcd"
    )));
    last
}

/// Whether the API server works with one of these files.
fn serves_with(case: &Case<'_>, files: &[&str]) -> GoalResult {
    let report = NodeReport::of(case.query("node-report")?);
    match report.encryption.first()? {
        Some(file) if files.contains(&file) => membership::serves(case),
        _ => unmet("the API server lacks the key"),
    }
}

/// Evaluates `encrypt-read`.
pub fn reads(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    serves_with(case, &[READING_KEY, KEY])
}

/// Evaluates `encrypt-store`.
pub fn is_stored(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match Installed::of(case)?.has_key() {
        true => met(),
        false => unmet("the settings of the cluster lack the key"),
    }
}

/// Evaluates `encrypt-write`.
pub fn writes(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    serves_with(case, &[KEY])
}

/// Evaluates `encrypt-finish`.
pub fn has_finished(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match NodeReport::of(case.query("node-report")?)
        .reading_key
        .first()?
    {
        Some(_) => unmet("some Secrets can still be in clear"),
        None => serves_with(case, &[KEY]),
    }
}
