//! Checks of CoreDNS, kube-proxy and metrics-server.

use crate::config::Config;
use crate::facts::state::State;
use crate::steps::addons::{metrics, system_pods};
use crate::steps::components::component_repair;
use arcus_kubernetes::{api, pods};
use arcus_sdk::prelude::*;

/// Adds the check. Without a list of nodes, other checks report the API.
pub fn check_system_pods(cluster: &Cluster<Config>, seen: &State<'_>, checks: &mut Checks) {
    let Known(nodes) = &seen.listed else {
        return;
    };
    let deleted = seen
        .addons()
        .known()
        .map(|found| component_repair::deleted_addons(&cluster.config, found));
    if let Some(name) = deleted.iter().flatten().next() {
        return checks
            .of_cluster("system-pods")
            .failed(format!("{name} was deleted"));
    }
    let [_, own @ ..] = system_pods::QUERIES.map(|id| probe::query(id, []));
    let answers = cluster.ask_each([seen.leader], own.to_vec());
    let answers = answers.of(seen.leader).iter().map(Observed::as_ref);
    let answers: Observed<Vec<&Output>> = answers.collect();
    checks
        .of_cluster("system-pods")
        .evaluate(&answers, |answers| {
            match system_pods::state(cluster, nodes, answers[0], answers[1]) {
                Ok(count) => passed(format!("{count} are ready")),
                // Also if they crash: they do after a reboot, until the API answers.
                Err(why) => pending(pods::START_S, why),
            }
        });
}

/// Adds the check `metrics`. Without the setting, only if an autoscaler waits for them.
pub fn check_metrics(cluster: &Cluster<Config>, state: &State<'_>, checks: &mut Checks) {
    if cluster.config.metrics {
        let found = cluster.ask_one(state.leader, metrics::ask());
        return checks
            .of_cluster("metrics")
            .evaluate(&found, |it| match metrics::answers(it) {
                Ok(()) => passed("metrics-server answers"),
                Err(why) => pending(pods::START_S, why),
            });
    }
    let scalers = api::text(&cluster.ask_one(state.leader, probe::query("autoscalers", [])));
    if let Some(first) = scalers.unwrap_or_default().lines().next()
        && cluster
            .ask_one(state.leader, metrics::ask())
            .is_known_and(|it| matches!(metrics::service(it), Ok(None)))
    {
        checks.of_cluster("metrics").warned(format!(
            "the autoscaler {first} gets no metrics; write `metrics: true` below `kubeadm`"
        ));
    }
}
