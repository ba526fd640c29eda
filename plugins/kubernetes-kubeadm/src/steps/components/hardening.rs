//! The files of `hardening: cis`: the audit policy, and the owners and modes of the files of the kubelet and etcd.

use crate::config::{Config, arguments, layout};
use crate::facts::cis;
use crate::facts::state::State;
use crate::steps::shared::{Prepared, reconfigure};
use arcus_sdk::prelude::*;

/// Writes the audit policy, without which the API server does not start.
pub fn prepare(cluster: &Cluster<Config>, prepared: &mut Prepared, plan: &mut Plan) {
    let planes = layout::control_planes(cluster);
    for node in planes.iter().filter(|_| cluster.config.is_hardened()) {
        let own = prepared.entry(node.name.clone()).or_default();
        let policy = file(arguments::AUDIT_POLICY).content(include_str!("audit-policy.yaml"));
        let written = plan.file("audit-policy", node, policy.mode(0o600));
        own.push(written.after(&*own));
    }
}

/// Sets the owners and modes of files. `settled`: unknown while other steps write these files.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    prepared: &Prepared,
    settled: &Observed<()>,
    after: &[Planned],
    plan: &mut Plan,
) {
    if !cluster.config.is_hardened() {
        return;
    }
    let after = &[plan.join("before-protect", state.leader, after)];
    for node in layout::all(cluster) {
        let role = match layout::is_control_plane(node) {
            true => layout::CONTROL_PLANE,
            false => layout::WORKER,
        };
        let input = [(role, "yes".to_owned())];
        let each = |step: Planned| step.after(prepared[&node.name].iter().chain(after));
        let (job, written) = reconfigure::job("protect", node, &input, prepared, each, plan);
        let seen = [probe::query("hardening", []).on(node)];
        job.until(seen, "only their owners can read them", 10)
            .title("protect the files of the kubelet and of etcd")
            .known(settled)
            .known(&state.after_leaving(node))
            .after(written.iter().chain(after));
    }
}

/// Evaluates `protect`.
pub fn is_protected(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (node, seen) = (case.node()?, case.query("hardening")?);
    let mut files =
        (cis::CHECKS.iter()).filter(|it| it.argument().is_none() && it.applies_to(node));
    let failure = files.find_map(|it| Some(format!("{}: {}", it.line, it.result(seen).err()?)));
    failure.map_or(met(), unmet)
}
