//! Settings of Kubernetes for `failover: fast`: a quick election, and no long waits on dead connections. The agent
//! notices lost nodes, so the grace period and the tolerations of Kubernetes stay as they are.

use crate::config::{Config, arguments, layout, paths};
use crate::facts::answers::{self, Election};
use crate::facts::api_objects::{self, Variable, Workload};
use crate::facts::installed::Installed;
use crate::facts::state::{Standing, State};
use crate::steps::shared::{kubeadm_config, programs};
use arcus_kubernetes::job;
use arcus_sdk::prelude::*;

const PROGRAM: &str = include_str!("failover.sh");

/// Adds the steps for kube-proxy and the name servers, and returns them. They need not wait for new nodes, whose pods
/// would be replaced one at a time. `settled`: unknown while other steps rewrite the same objects.
pub fn addons(
    state: &State<'_>,
    settled: &Observed<()>,
    after: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let leader = state.leader;
    let mut done = Vec::new();
    for name in ["kube-proxy", "coredns"] {
        let kind = api_objects::kind(name);
        let start = ["--namespace", "kube-system", "set", "env", kind, name];
        let argv = state
            .admin()
            .kubectl(&[&start[..], &arguments::CONNECTION].concat());
        let step = plan
            .command("timeouts", leader, argv)
            .until(
                [api_objects::workload(name).on(leader)],
                format!("{name} has short timeouts"),
                30,
            )
            .of(name)
            .title("shorten the timeouts of kube-proxy and the name servers")
            .known(settled)
            .after(after);
        done.push(step);
    }
    done
}

/// The same for the control planes.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    settled: &Observed<()>,
    after: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let leader = state.leader;
    let mut done = Vec::new();
    // A new cluster has the arguments from the start. A control plane that joins takes them from the settings, or gets
    // them in the next round.
    let Known(installed) = &state.installed else {
        return done;
    };

    let planes = layout::control_planes(cluster);

    let is_stored = installed.has_arguments(&arguments::COMPONENTS, &arguments::ELECTION);
    let needs_change = |node: &&Node| match state.standing(node) {
        Standing::Joined => !state.plane(node).election.iter().all(is_finished),
        _ => !is_stored,
    };
    let mut before = after.to_vec();

    if !is_stored {
        before.push(store(leader, installed, settled, after, plan));
    }
    for node in planes.into_iter().filter(needs_change) {
        let written = program(node, after, plan);
        let changed = plan
            .job("election", node, [paths::FAILOVER, "components"])
            .until(
                [
                    probe::query("election", []).on(node),
                    answers::job("election", node).on(node),
                ],
                "both run with a fast election",
                30,
            )
            .title("restart the controller manager and the scheduler with a fast election")
            .timeout_s(420)
            .group("election")
            .after(before.iter().chain([&written]));
        done.push(changed);
    }
    done
}

/// Stores the arguments in the cluster, for upgrades and new control planes.
fn store(
    leader: &Node,
    installed: &Installed,
    settled: &Observed<()>,
    after: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let text = kubeadm_config::stored(
        installed,
        leader,
        &installed.with_arguments(&arguments::COMPONENTS, &arguments::ELECTION),
    );
    let settings = file(paths::FAILOVER_SETTINGS).content(text);
    let settings = plan
        .file("failover-settings", leader, settings)
        .known(settled)
        .after(after);
    let program = program(leader, after, plan);
    plan.command("store-election", leader, [paths::FAILOVER, "settings"])
        .until(
            [Installed::ask().on(leader)],
            "the settings of the cluster have a fast election",
            30,
        )
        .title("store the fast election in the settings of the cluster")
        .after([&settings, &program])
}

fn program(node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
    let text = programs::with_parts(PROGRAM).replace("<arguments>", &arguments().join(" "));
    let program = file(paths::FAILOVER).content(text).mode(0o700);
    plan.file_once("failover-program", node, program, after)
}

fn arguments() -> [String; 3] {
    arguments::ELECTION.map(|(name, value)| format!("--{name}={value}"))
}

/// After an interrupted change, the manifests can have the arguments although a program does not start with them.
fn is_finished(election: &Election) -> bool {
    let has_ended = |job: &Option<JobFact>| job.iter().all(|it| it.status.is_some());
    election.arguments.is_known_and(has_arguments) && election.change.is_known_and(has_ended)
}

/// Reads the query `election`: both manifests have all arguments.
pub fn has_arguments(found: &Output) -> bool {
    let text = found.text();
    (arguments().iter())
        .all(|one| text.lines().filter(|line| line == one).count() == arguments::COMPONENTS.len())
}

/// Evaluates `timeouts`. A cluster without this part needs none.
pub fn has_timeouts(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    Ok(timeouts(case.subject(), case.object(0)?.as_ref())?)
}

pub fn timeouts(name: &str, addon: Option<&Workload>) -> Result<(), String> {
    let has = |wanted: &&str| {
        let is_wanted = |it: &Variable| *wanted == format!("{}={}", it.name, it.value);
        addon.is_none_or(|it| it.environment.iter().any(is_wanted))
    };
    match arguments::CONNECTION.iter().all(has) {
        true => Ok(()),
        false => Err(format!("{name} waits 45 s on a dead connection")),
    }
}

/// Evaluates `store-election`.
pub fn is_stored(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match Installed::of(case)?.has_arguments(&arguments::COMPONENTS, &arguments::ELECTION) {
        true => met(),
        false => unmet("they have the default election"),
    }
}

/// Evaluates `election`. The job ends when both are healthy.
pub fn elects_fast(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.job()? {
        Some(running) if running.running => unmet(job::progress("the restart", running)),
        Some(ended) if ended.status.is_none() => unmet("the restart was interrupted"),
        _ if has_arguments(case.query("election")?) => met(),
        Some(ended) if ended.status != Some(0) => unmet(job::failure("failover components", ended)),
        _ => unmet("they have the default election"),
    }
}
