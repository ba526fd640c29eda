//! Settings of Kubernetes for `failover: fast`: a quick election, and no long waits on dead connections. The agent
//! notices lost nodes, so the grace period and the tolerations of Kubernetes stay as they are.

use crate::config::{Config, arguments, layout, paths};
use crate::facts::installed::Installed;
use crate::facts::state::{Standing, State};
use crate::steps::shared::{kubeadm_config, reconfigure};
use arcus_kubernetes::{api, job};
use arcus_sdk::prelude::*;

const PROGRAM: &str = include_str!("failover.sh");

/// Kind and name of the pods that applications need from the start.
pub const ADDONS: [(&str, &str); 2] = [("daemonset", "kube-proxy"), ("deployment", "coredns")];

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
    for (kind, name) in ADDONS {
        let start = ["--namespace", "kube-system", "set", "env", kind, name];
        let argv = state
            .admin()
            .kubectl(&[&start[..], &arguments::CONNECTION].concat());
        let step = plan
            .command("timeouts", leader, argv)
            .until(
                [probe::query("environment", [kind, name]).on(leader)],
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
    let program = |node: &Node, plan: &mut Plan| {
        let text =
            reconfigure::with_replace(PROGRAM).replace("<arguments>", &arguments().join(" "));
        let program = file(paths::FAILOVER).content(text).mode(0o700);
        plan.file_once("failover-program", node, program, after)
    };
    let planes = layout::control_planes(cluster);
    let manifests = cluster.ask_each(planes.iter().copied(), probe::query("election", []));
    let is_stored = installed.has_arguments(&arguments::COMPONENTS, &arguments::ELECTION);
    let needs_change = |node: &&Node| match state.standing(node) {
        Standing::Joined => !manifests.of(node).is_known_and(has_arguments),
        _ => !is_stored,
    };
    let mut before = after.to_vec();

    if !is_stored {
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
        let program = program(leader, plan);
        let stored = plan
            .command("store-election", leader, [paths::FAILOVER, "settings"])
            .until(
                [probe::query("configuration", []).on(leader)],
                "the settings of the cluster have a fast election",
                30,
            )
            .title("store the fast election in the settings of the cluster")
            .after([&settings, &program]);
        before.push(stored);
    }
    for node in planes.into_iter().filter(needs_change) {
        let written = program(node, plan);
        let changed = plan
            .job("election", node, [paths::FAILOVER, "components"])
            .until(
                [
                    probe::query("election", []).on(node),
                    probe::job(format!("election:{}", node.name)).on(node),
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

fn arguments() -> [String; 3] {
    arguments::ELECTION.map(|(name, value)| format!("--{name}={value}"))
}

/// Reads the query `election`: both manifests have all arguments.
pub fn has_arguments(found: &Output) -> bool {
    let text = found.text();
    (arguments().iter())
        .all(|one| text.lines().filter(|line| line == one).count() == arguments::COMPONENTS.len())
}

/// Evaluates `timeouts`. A cluster without this part needs none.
pub fn has_timeouts(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    Ok(timeouts(case.subject(), case.get(0)?)?)
}

pub fn timeouts(name: &str, environment: &Output) -> Result<(), String> {
    let text = environment.text();
    let has = |wanted: &&str| text.split(' ').any(|found| found == *wanted);
    match environment.is_ok() {
        true if text.is_empty() || arguments::CONNECTION.iter().all(has) => Ok(()),
        true => Err(format!("{name} waits 45 s on a dead connection")),
        false => Err(api::reason(environment)),
    }
}

/// Evaluates `store-election`.
pub fn is_stored(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match Installed::read(case.get(0)?)?.has_arguments(&arguments::COMPONENTS, &arguments::ELECTION)
    {
        true => met(),
        false => unmet("they have the default election"),
    }
}

/// Evaluates `election`. The job ends when both are healthy.
pub fn elects_fast(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<JobFact>>(1)? {
        Some(running) if running.running => unmet(job::progress("the restart", running)),
        _ if has_arguments(case.get(0)?) => met(),
        Some(ended) if ended.status != Some(0) => unmet(job::failure("failover components", ended)),
        _ => unmet("they have the default election"),
    }
}
