//! Checks of CoreDNS, kube-proxy and metrics-server.

use crate::config::Config;
use crate::facts::api_objects::{self, MetricsApi, Workload};
use crate::facts::state::State;
use crate::steps::addons::{coredns, metrics, system_pods};
use crate::steps::components::{component_repair, failover};
use arcus_kubernetes::api::{self, Name};
use arcus_kubernetes::pods::{self, Pod};
use arcus_sdk::prelude::*;

probes! {
    pub struct Facts(config: &Config) {
        pods: Observed<Vec<Pod>> = api_objects::system_pods(),
        dns: Observed<Vec<Workload>> = api_objects::dns::<Workload>(),
        metrics: Observed<Result<Option<MetricsApi>, String>> = MetricsApi::ask().convert(api::answered),
        autoscalers: Option<Observed<Vec<Name>>> =
            (!config.metrics).then(|| probe::list::<Name>().resource("autoscaling/v1/horizontalpodautoscalers")),
    }
}

pub fn verify(cluster: &Cluster<Config>, state: &State<'_>, facts: Facts, checks: &mut Checks) {
    check_metrics(&cluster.config, &facts, checks);
    check_system_pods(cluster, state, facts, checks);
    if cluster.fast_failover {
        check_timeouts(state, checks);
    }
}

/// Without a list of nodes, other checks report the API.
fn check_system_pods(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    facts: Facts,
    checks: &mut Checks,
) {
    let Known(nodes) = &state.listed else {
        return;
    };
    let pods = facts.pods.known().cloned();
    if let Some(finding) = pods.and_then(|pods| coredns::finding(cluster, pods)) {
        checks.of_cluster("spread").is(finding);
    }
    let check = checks.of_cluster("system-pods");
    if let Some(name) = component_repair::deleted_addons(&cluster.config, state).first() {
        return check.is(failed(format!("{name} was deleted")).help("run `arcus apply`"));
    }
    let ready = api::answered(facts.pods).map(|pods| {
        let dns = facts.dns.or_problem().map_err(|it| it.message)?;
        system_pods::count_ready(cluster, nodes, pods?, &dns)
    });
    check.evaluate(&ready, |it| match it {
        Ok(count) => passed(format!("{count} are ready")),
        // Also if they crash: they do after a reboot, until the API answers.
        Err(why) => pending(pods::START_S, why),
    });
}

/// Without the setting, the check exists only if an autoscaler waits for metrics.
fn check_metrics(config: &Config, facts: &Facts, checks: &mut Checks) {
    if config.metrics {
        checks.of_cluster("metrics").evaluate(&facts.metrics, |it| {
            match it.clone().and_then(|it| metrics::answers(it.as_ref())) {
                Ok(()) => passed("metrics-server answers"),
                Err(why) if matches!(it, Ok(None)) => {
                    pending(pods::START_S, why).help("run `arcus apply`")
                }
                Err(why) => pending(pods::START_S, why),
            }
        });
    } else if let (Known(Ok(None)), Some(Known(all))) = (&facts.metrics, &facts.autoscalers)
        && let Some(first) = all.first()
    {
        let found = warned(format!("the autoscaler {first} gets no metrics"));
        let help = "write `metrics: true` below `kubeadm`, and run `arcus apply`";
        checks.of_cluster("metrics").is(found.help(help));
    }
}

/// An upgrade or an edit by hand can lose these settings.
fn check_timeouts(state: &State<'_>, checks: &mut Checks) {
    let results: Observed<Vec<_>> = Observed::from_iter(api_objects::ADDONS.map(|name| {
        let addon = api::answered(state.addon(name).workload.as_ref());
        addon.map(|it| failover::timeouts(name, it?.as_ref()))
    }));
    checks.of_cluster("timeouts").evaluate(&results, |all| {
        match all.iter().find_map(|it| it.as_ref().err()) {
            None => passed("short"),
            Some(why) => failed(format!("{why}; run `arcus apply`")),
        }
    });
}
