//! Saves a snapshot of etcd, and copies it to the local machine.

use crate::config::{Config, paths};
use crate::facts::state::State;
use arcus_sdk::prelude::*;

/// Query that proves a snapshot of the last half hour: before members of etcd, its data or the version change.
pub const FRESH: &str = "snapshot-fresh";
/// Query that proves a snapshot of the last week.
pub const RECENT: &str = "snapshot-recent";

/// Saves a snapshot of etcd, and copies it to the local machine, unless the query `age` finds one.
pub fn save(state: &State<'_>, age: &str, after: &[Planned], plan: &mut Plan) -> Planned {
    let leader = state.leader;
    let pod = format!("etcd-{}", leader.name);
    let argv = state.admin().kubectl(&[
        "--namespace",
        "kube-system",
        "exec",
        &pod,
        "--",
        "etcdctl",
        "--endpoints=https://127.0.0.1:2379",
        "--cacert=/etc/kubernetes/pki/etcd/ca.crt",
        "--cert=/etc/kubernetes/pki/etcd/healthcheck-client.crt",
        "--key=/etc/kubernetes/pki/etcd/healthcheck-client.key",
        "snapshot",
        "save",
        paths::SNAPSHOT,
    ]);
    let found = || [probe::query(age, []).on(leader)];
    let expect = match age == FRESH {
        true => "the snapshot is younger than 30 minutes",
        false => "the snapshot is younger than 7 days",
    };
    let saved = plan
        .command("snapshot", leader, argv)
        .until(found(), expect, 10)
        .title("save a snapshot of etcd")
        .timeout_s(600)
        .after(after);
    let key = state.encrypts().then(|| {
        plan.fetch("keep-key", leader, paths::KEY, "encryption-key.yaml")
            .until(found(), expect, 10)
            .after([&saved])
    });
    plan.fetch("keep-snapshot", leader, paths::SNAPSHOT, "etcd.db")
        .until(found(), expect, 10)
        .after([&saved])
        .after(&key)
}

/// Evaluates `snapshot` and `keep-snapshot`.
pub fn is_saved(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Output>(0)?.text().trim() {
        "" => unmet("there is no recent snapshot"),
        _ => met(),
    }
}
