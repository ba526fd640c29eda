//! Renews the certificates of control planes before they expire. They are valid for one year.

use crate::config::{Config, layout, paths};
use crate::facts::authorities::Authorities;
use crate::facts::expiry::{self, Expiry};
use crate::facts::state::State;
use crate::steps::shared::{Prepared, membership};
use arcus_kubernetes::checks::RENEW_DAYS;
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;
use arcus_sdk::timer::Hourly;

/// Time in seconds until the control plane runs again. The kubelet waits up to five minutes if a program failed often.
pub const RESTART_S: u32 = 360;

pub fn program() -> FileSpec {
    file(paths::RENEW)
        .content(include_str!("renew.sh"))
        .mode(0o700)
}

/// Renews them earlier than an apply does.
pub fn timer(cluster: &Cluster<Config>) -> Hourly<'_> {
    let nodes = layout::control_planes(cluster);
    let addresses = Vec::from_iter(nodes.iter().map(|node| node.address.as_str()));
    // SELinux and `noexec` let systemd start no program in /var/lib.
    let renew = format!("/bin/sh {} when-due {}", paths::RENEW, addresses.join(" "));
    let hourly = |command| Hourly {
        name: "arcus-certificates",
        description: "Renew the certificates of Kubernetes before they expire",
        command,
        nodes,
    };
    match cluster.config.has_serving_certificates() {
        // With `-`, its failure does not stop the next command.
        true => hourly(format!("-/bin/sh {}", paths::APPROVE)).then(&renew),
        false => hourly(renew),
    }
}

/// Adds the steps that let control planes renew their certificates without Arcus.
pub fn plan_timers(cluster: &Cluster<Config>, prepared: &Prepared, plan: &mut Plan) {
    let timer = timer(cluster);
    for node in &timer.nodes {
        let written = plan.file_once("timer-program", node, program(), &prepared[&node.name]);
        timer.plan(node, &[written], plan);
    }
}

/// Removes the timer from a node that leaves.
pub fn remove_timer(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) {
    let timer = timer(cluster);
    if cluster
        .ask_one(node, probe::service(timer.unit()))
        .is_known_and(Option::is_some)
    {
        timer.remove(node, plan);
    }
}

/// Adds steps for control planes whose certificates expire soon, one after the other.
pub fn plan(cluster: &Cluster<Config>, state: &State<'_>, plan: &mut Plan) {
    let mut before = Vec::new();
    for node in layout::control_planes(cluster) {
        if let Some(renewed) = renew(state, node, &before, plan) {
            let healthy = membership::wait(state.leader, node, RESTART_S, plan);
            before = vec![healthy.after([&renewed])];
        }
    }
}

/// `None`: they are valid for long enough.
pub fn renew(
    state: &State<'_>,
    node: &Node,
    before: &[Planned],
    plan: &mut Plan,
) -> Option<Planned> {
    expiry::days_left(state.plane(node).certificates.known()?).filter(|days| *days < RENEW_DAYS)?;
    let program = plan.file_once("renewal", node, program(), before);
    let renewed = plan
        .job("renew", node, [paths::RENEW])
        .until(
            [probe::query("certificates", []).on(node)],
            format!("the certificates are valid for {RENEW_DAYS} days or more"),
            10,
        )
        .title("renew the certificates, and restart the control plane")
        .timeout_s(300)
        // The program is usually in sync, and would not pass on the failure of another node.
        .after(before.iter().chain([&program]));
    Some(renewed)
}

/// Refuses a cluster that has stopped with expired certificates. Most steps of an apply would fail without its API.
pub fn expired(state: &State<'_>) -> Option<Problem> {
    let has_expired = |output: &Output| Expiry::of(output).is_some_and(|it| it.seconds_left <= 0);
    let members = state.members().iter();
    let names: Vec<&str> = members
        .filter(|node| {
            let authorities = Authorities::of(state.report(node));
            state.plane(node).certificates.is_known_and(has_expired)
                || authorities.can_renew() && authorities.days_left() < Some(0)
                || state.report(node).has_expired()
        })
        .map(|node| node.name.as_str())
        .collect();
    if names.is_empty() || state.members().iter().any(|node| state.knows_nodes(node)) {
        return None;
    }
    let message = format!(
        "the API does not answer, and the certificates of {} have expired",
        names.join(", ")
    );
    Some(problem("kubernetes.expired", message).help("run `arcus repair`, which renews them"))
}

/// Evaluates `renew`.
pub fn are_valid(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match expiry::days_left(case.get::<Output>(0)?) {
        Some(days) if days >= RENEW_DAYS => met(),
        Some(days) => unmet(format!("a certificate expires in {days} days")),
        None => unmet("cannot read the certificates in /etc/kubernetes"),
    }
}
