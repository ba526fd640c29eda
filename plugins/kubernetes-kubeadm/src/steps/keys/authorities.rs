//! Signs the certificate authorities again in their last year, and gives them to all nodes.

use crate::config::{Config, layout, paths};
use crate::facts::authorities::{Authorities, MAIN, RENEW_DAYS};
use crate::facts::node_report::NodeReport;
use crate::facts::state::State;
use crate::steps::keys::certificates::RESTART_S;
use crate::steps::shared::{self, Prepared, membership};
use arcus_sdk::prelude::*;

/// Adds the steps for the control planes, one after the other, and then for the workers. Returns them.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    prepared: &Prepared,
    before: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let mut done = Vec::new();
    let mut nodes = layout::all(cluster);
    nodes.retain(|it| state.has_joined(it) && !state.is_elsewhere(it));
    let (planes, workers): (Vec<_>, Vec<_>) = nodes
        .into_iter()
        .partition(|it| layout::is_control_plane(it));
    for node in planes {
        let after = [&prepared[&node.name], before, &done].concat();
        if let Some(renewed) = renew(state, node, &after, plan) {
            let requests = membership::member_probes(node, node);
            let expect = format!("{} works with the new authorities", node.name);
            let serves = plan.wait("trusts", node, requests, &expect, RESTART_S);
            done.extend([serves.after([&renewed]), renewed]);
        }
    }
    let signed = shared::known_after(&done, "the control planes have signed their authorities");
    let source = Authorities::of(state.report(state.leader));
    if let Some(old) = source.main().filter(|_| source.renewable().contains(&MAIN)) {
        let message = format!(
            "the cluster's authority expires on {}, and is renewed",
            old.last_day()
        );
        plan.warn(problem("kubernetes.changes", message).help(
            "before that day, run `arcus kubeconfig` again, and restart the pods that use the API; `arcus node reboot` does that",
        ));
    } else if !source.main_lasts() {
        return done;
    }
    let planes = done.clone();
    for node in workers {
        let days = Authorities::of(state.report(node)).days_left();
        if days.is_some_and(|days| days < RENEW_DAYS) {
            let after = [&prepared[&node.name], before, &planes].concat();
            let copy = file(paths::DISCOVERY_CA).from_node(state.leader, paths::CA);
            let copied = plan
                .file("new-authority", node, copy)
                .known(&signed)
                .after(&after);
            let job = job(node, &["copy"], &after, plan).after([&copied]);
            done.push(job.title("take the renewed authority, and restart the kubelet"));
        }
    }
    done
}

/// `None`: this control plane has nothing that it can renew.
pub fn renew(
    state: &State<'_>,
    node: &Node,
    after: &[Planned],
    plan: &mut Plan,
) -> Option<Planned> {
    let own = Authorities::of(state.report(node));
    own.can_renew().then(|| {
        job(node, &own.renewable(), after, plan)
            .title("renew the certificate authorities, and restart the control plane")
    })
}

fn job(node: &Node, names: &[&str], after: &[Planned], plan: &mut Plan) -> Planned {
    let program = file(paths::AUTHORITIES).content(include_str!("authorities.sh"));
    let program = plan.file_once("authorities-program", node, program.mode(0o700), after);
    let expect = "its authorities are valid for a year or more";
    plan.job("authorities", node, [&[paths::AUTHORITIES], names].concat())
        .until([probe::query("node-report", []).on(node)], expect, 10)
        .timeout_s(300)
        .after(after.iter().chain([&program]))
}

/// Evaluates `authorities`.
pub fn are_renewed(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let report = NodeReport::of(case.query("node-report")?);
    let own = Authorities::of(&report);
    let is_plane = layout::is_control_plane(case.node()?);
    match own.days_left() {
        None => unmet("cannot read the authorities in /etc/kubernetes/pki"),
        Some(days) if own.can_renew() || !is_plane && days < RENEW_DAYS => {
            unmet(format!("one expires in {days} days"))
        }
        Some(_) => met(),
    }
}

/// Adds the check `authorities`, about the one that expires first.
pub fn check(cluster: &Cluster<Config>, state: &State<'_>, checks: &mut Checks) {
    let left = |node: &Node| {
        Some((
            Authorities::of(state.report(node)).days_left()?,
            node.name.clone(),
        ))
    };
    let Some((days, node)) = layout::all(cluster).into_iter().filter_map(left).min() else {
        return;
    };
    checks.of_cluster("authorities").is(match days {
        ..0 => failed(format!("one on {node} has expired")),
        0..30 => failed(format!("one on {node} expires in {days} days")),
        30..RENEW_DAYS => warned(format!("one on {node} expires in {days} days")),
        _ => passed(format!("{days} days left")),
    });
}
