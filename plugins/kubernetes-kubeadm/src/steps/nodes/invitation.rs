//! The token and the certificates with which new nodes join. Both are deleted afterwards.

use crate::config::version::Version;
use crate::config::{Config, paths};
use crate::facts::api_objects;
use crate::facts::state::State;
use crate::steps::shared::{kubeadm_config, snapshot};
use arcus_kubernetes::api::Name;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// Names of Secrets in the cluster while nodes join.
const TOKEN: &str = "bootstrap-token-arcus0";
const CERTIFICATES: &str = "kubeadm-certs";
const SECRETS: [&str; 2] = [TOKEN, CERTIFICATES];

/// Lets new nodes join: creates a token, and uploads the certificates for control planes.
pub fn invite(
    cluster: &Cluster<Config>,
    version: Version,
    state: &State<'_>,
    has_planes: bool,
    after: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let leader = state.leader;
    let settings = kubeadm_config::invitation(cluster, version, state.endpoint, leader);
    let settings = file(paths::INVITATION).content(settings).mode(0o600);
    let written = plan
        .file("invitation", leader, settings)
        .title("write the token for new nodes")
        .after(after);
    let stored = |name| [api_objects::secret(name).on(leader)];
    let token = [
        "kubeadm",
        "init",
        "phase",
        "bootstrap-token",
        "--config",
        paths::INVITATION,
        "--skip-token-print",
    ];
    let mut gate = vec![
        plan.command("token", leader, token)
            .until(stored(TOKEN), "the API accepts the token", 10)
            .title("let new nodes join for two hours")
            .after([&written]),
    ];
    if has_planes {
        let certificates = [
            "kubeadm",
            "init",
            "phase",
            "upload-certs",
            "--upload-certs",
            "--config",
            paths::INVITATION,
            "--skip-certificate-key-print",
        ];
        gate.push(
            plan.command("certificates", leader, certificates)
                .until(stored(CERTIFICATES), "the API has the certificates", 10)
                .title("upload the encrypted certificates for new control planes")
                .after(&gate),
        );
        gate.push(snapshot::save(state, snapshot::FRESH, &gate, plan));
    }
    gate
}

/// Evaluates `token`.
pub fn has_token(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    has_secret(case, TOKEN)
}

/// Evaluates `certificates`.
pub fn has_certificates(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    has_secret(case, CERTIFICATES)
}

fn has_secret(case: &Case<'_>, name: &str) -> GoalResult {
    match case.object::<Name>(0)? {
        Some(_) => met(),
        None => unmet(format!("there is no Secret {name}")),
    }
}

/// Deletes the token and the certificates after all nodes have joined.
pub fn revoke(
    state: &State<'_>,
    joined: &BTreeMap<&str, Planned>,
    created: Option<&Planned>,
    settled: &Observed<()>,
    plan: &mut Plan,
) {
    let leader = state.leader;
    let argv = state.admin().kubectl(&[
        "--namespace",
        "kube-system",
        "delete",
        "secret",
        TOKEN,
        CERTIFICATES,
        "--ignore-not-found",
    ]);
    let mut requests = Vec::from(SECRETS.map(|it| api_objects::secret(it).on(leader)));
    // Before the nodes have joined, the Secrets may not exist yet.
    requests.extend(joined.keys().map(|name| Request {
        node: (*name).to_owned(),
        ..probe::file(paths::KUBELET).on(leader)
    }));
    let revoked = plan
        .command("revoke", leader, argv)
        .until(requests, "the token is deleted", 10)
        .title("delete the token for new nodes")
        .after(joined.values())
        .after(created)
        .known(settled);
    plan.absent("forget-invitation", leader, paths::INVITATION)
        .after([&revoked]);
}

/// Evaluates `revoke`.
pub fn is_revoked(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    for place in case.places(|it| matches!(it.probe, Probe::File(_))) {
        if case.get::<Option<FileFact>>(place)?.is_none() {
            return unmet("not all nodes have joined");
        }
    }
    for place in case.places(|it| matches!(it.probe, Probe::Objects(_))) {
        if case.object::<Name>(place)?.is_some() {
            return unmet("new nodes can still join");
        }
    }
    met()
}
