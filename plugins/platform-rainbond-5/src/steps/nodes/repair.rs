//! Repairs etcd after a manager failed to join: a member that is registered and does not run is removed again. If it was the second member,
//! etcd has lost its majority, so the first one continues alone with its data.

use crate::config::{Config, paths};
use crate::facts::bootstrap::{self, BootstrapNode, Stage};
use crate::facts::etcd;
use crate::facts::etcd_cluster::{self, EtcdCluster, Other};
use crate::steps::nodes::reinstalled;
use arcus_sdk::prelude::*;

pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    let bootstrap = bootstrap::find(cluster)?;
    if bootstrap.stage == Stage::Done {
        steps(&bootstrap, &etcd_cluster::read(cluster, &bootstrap), plan)?;
    }
    Ok(())
}

/// Plans the repair, if one is needed. Returns the steps that all other changes must wait for.
pub fn steps(
    bootstrap: &BootstrapNode<'_>,
    etcd_cluster: &EtcdCluster<'_>,
    plan: &mut Plan,
) -> Result<Vec<Planned>, Problem> {
    let half = etcd_cluster.half_joined();
    if half.is_empty() && !etcd_cluster.starts_alone() {
        return Ok(Vec::new());
    }
    // A restart alone drops the other members. One that has run before may have newer data.
    let settled: Vec<&str> = etcd_cluster
        .members
        .known()
        .into_iter()
        .flatten()
        .filter(|member| !member.is(&bootstrap.node.address) && !member.name.is_empty())
        .filter(|member| !half.iter().any(|(_, lost)| lost.id == member.id))
        .map(etcd::Member::place)
        .collect();
    if etcd_cluster.healthy == Known(false) && !settled.is_empty() && !half.is_empty() {
        let message = format!(
            "etcd has no majority, and {} may have newer data than the first manager",
            settled.join(" and ")
        );
        return Err(problem("rainbond.no-majority", message)
            .on(bootstrap.node)
            .help("start the members that are down, then run `arcus repair`")
            .retryable());
    }
    let mut before: Vec<Planned> = half
        .iter()
        .filter_map(|(other, _)| stop_etcd(other, plan))
        .collect();
    let is_reinstalled =
        |other: &Other<'_>| reinstalled::is_reinstalled(bootstrap, etcd_cluster, other.node);
    if etcd_cluster.starts_alone() || etcd_cluster.healthy == Known(false) {
        let mut last = restart_alone(bootstrap, etcd_cluster, &before, !half.is_empty(), plan)?;
        // The lost disks may have had newer data.
        if half.iter().any(|(other, _)| is_reinstalled(other)) {
            last = last.disrupts(Disruption::Data);
        }
        before = vec![last];
    } else {
        for (other, member) in &half {
            let mut expelled = plan
                .command(
                    "remove-member",
                    bootstrap.node,
                    ["etcdctl", "member", "remove", &member.hex()],
                )
                .until(
                    [etcd::ask_members(bootstrap.node).on(bootstrap.node)],
                    format!("{} is not a member of etcd", other.node.name),
                    20,
                )
                .about(other.node)
                .title(format!(
                    "remove {} from etcd: it is registered, but does not run",
                    other.node.name
                ))
                .after(&before);
            if is_reinstalled(other) {
                expelled = expelled.disrupts(Disruption::Data);
            }
            before.push(expelled);
        }
    }
    let moved: Vec<Planned> = half
        .iter()
        .filter_map(|(other, _)| move_data_away(other, &before, plan))
        .collect();
    before.extend(moved);
    Ok(before)
}

/// Stops etcd on a manager that failed to join.
fn stop_etcd(other: &Other<'_>, plan: &mut Plan) -> Option<Planned> {
    let there = other.facts.unit.is_known_and(Option::is_some);
    there.then(|| {
        plan.service("halt", other.node, etcd::UNIT)
            .stopped()
            .disabled()
            .title("stop etcd, which failed to join")
    })
}

/// Restarts the first manager's etcd without the others. Its data stays.
fn restart_alone(
    bootstrap: &BootstrapNode<'_>,
    etcd_cluster: &EtcdCluster<'_>,
    before: &[Planned],
    forget: bool,
    plan: &mut Plan,
) -> Result<Planned, Problem> {
    let by_hand = |why: &str| {
        problem("rainbond.etcd-script", format!("{} of {} {why}", paths::START_ETCD, bootstrap.node.name)).on(bootstrap.node).help(
            "add --force-new-cluster to the options in that file, run `systemctl restart etcd`, remove the option and restart again; the data stays",
        )
    };
    let script = match &etcd_cluster.script {
        Known(Some(script)) if !script.is_cut() => script,
        Known(_) => return Err(by_hand("does not exist or is too long")),
        Unknown(problem) => return Err(problem.clone()),
    };
    let text = script.text();
    let written = |text: String| {
        file(paths::START_ETCD)
            .content(text)
            .mode(script.mode)
            .owner(script.owner.as_str(), script.group.as_str())
    };
    let health = || {
        [
            probe::query("etcd-health", []).on(bootstrap.node),
            etcd::ask_members(bootstrap.node).on(bootstrap.node),
        ]
    };
    let mut before = before.to_vec();
    if forget {
        let forced = if etcd::forces_new_cluster(&text) {
            text.clone()
        } else {
            etcd::with_force_new_cluster(&text).ok_or_else(|| by_hand("has an unknown form"))?
        };
        let forced = plan
            .file("force-new-cluster", bootstrap.node, written(forced))
            .title("configure etcd to continue alone with its data (--force-new-cluster)")
            .after(&before);
        let restarted = plan
            .service("restart-alone", bootstrap.node, etcd::UNIT)
            .newer_than([paths::START_ETCD])
            .until(health(), "etcd is healthy and has one member", 90)
            .title("restart etcd without the other members")
            .after([&forced]);
        before = vec![restarted];
    }
    let corrected = plan
        .file(
            "accept-members",
            bootstrap.node,
            written(etcd::without_force_new_cluster(&text)),
        )
        .title("configure etcd to accept other members again")
        .after(&before);
    Ok(plan
        .service("restart-together", bootstrap.node, etcd::UNIT)
        .newer_than([paths::START_ETCD])
        .until(
            [probe::query("etcd-health", []).on(bootstrap.node)],
            "etcd is healthy",
            90,
        )
        .title("restart etcd")
        .after([&corrected]))
}

/// Moves the data of a failed member away, because the next member would not start with it.
fn move_data_away(other: &Other<'_>, before: &[Planned], plan: &mut Plan) -> Option<Planned> {
    other.facts.data.is_known_and(Option::is_some).then(|| {
        plan.command(
            "move-data",
            other.node,
            [
                "mv",
                "--backup=numbered",
                "-T",
                paths::ETCD,
                paths::ETCD_FAILED,
            ],
        )
        .until(
            [probe::directory(paths::ETCD).on(other.node)],
            "the data of the failed member is moved away",
            10,
        )
        .title(format!(
            "move the data of the failed etcd member to {}",
            paths::ETCD_FAILED
        ))
        .after(before)
    })
}

/// Evaluates `remove-member`.
pub fn expelled(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    let members = etcd::members(case.get::<Output>(0)?)?;
    match members.iter().any(|member| member.is(&node.address)) {
        true => unmet(format!("{} is still registered", node.name)),
        false => met(),
    }
}

/// Evaluates `restart-alone`.
pub fn is_alone(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    is_healthy(cluster, case)?;
    match etcd::members(case.query("etcd-members")?)?.len() {
        1 => met(),
        count => unmet(format!("etcd has {count} members")),
    }
}

/// Evaluates `restart-together`.
pub fn is_healthy(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    if etcd::is_healthy(case.query("etcd-health")?) {
        met()
    } else {
        unmet("etcd is not healthy")
    }
}

/// Evaluates `move-data`.
pub fn is_aside(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<DirectoryFact>>(0)? {
        None => met(),
        Some(_) => unmet(format!("{} still exists", paths::ETCD)),
    }
}
