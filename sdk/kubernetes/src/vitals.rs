//! What every new pod needs from Kubernetes: a scheduler, a controller manager, and name servers.
//! The manifest must include `queries/applications.toml`.

use crate::pods::START_S;
use arcus_sdk::Finding;
use arcus_sdk::objects::List;
use arcus_sdk::prelude::*;

/// The names of their Leases.
const PROGRAMS: [&str; 2] = ["kube-scheduler", "kube-controller-manager"];
/// A leader renews its Lease every two seconds, and another one takes over after fifteen.
const ELECTION_S: u64 = 30;

object! {
    struct Lease in "coordination.k8s.io/v1/leases" {
        name: String = "metadata.name",
        renewed: String = "spec.renewTime",
        duration_s: u64 = "spec.leaseDurationSeconds",
    }

    /// Some of the pods behind a Service.
    pub(crate) struct Slice in "discovery.k8s.io/v1/endpointslices" {
        ready: Vec<Option<bool>> = "endpoints[*].conditions.ready",
    }
}

impl Slice {
    /// Kubernetes 1.20 has none, so its answer is unknown.
    pub(crate) fn ask(namespace: &str, labels: &str) -> List<Self> {
        probe::list().namespace(namespace).labels(labels)
    }

    pub(crate) fn count_ready(all: &[Self]) -> usize {
        let states = all.iter().flat_map(|it| &it.ready);
        states.filter(|it| **it != Some(false)).count()
    }
}

fn at<T>(list: List<T>, port: Option<u16>) -> List<T> {
    match port {
        Some(port) => list.local(port),
        None => list,
    }
}

probes! {
    /// What one control plane sees. With `port`, it asks its own API server.
    pub struct Vitals(port: Option<u16>) {
        leases: Observed<Vec<Lease>> = at(probe::list::<Lease>().namespace("kube-system"), port),
        name_servers: Observed<Vec<Slice>> = at(Slice::ask("kube-system", "k8s-app=kube-dns"), port),
        now: Observed<Output> = probe::query("now", []),
    }
}

/// Adds the checks `leaders` and `name-servers`. Without an answer it adds nothing, so check the API too.
pub fn check<'a>(views: impl IntoIterator<Item = &'a Vitals>, checks: &mut Checks) {
    let views = Vec::from_iter(views);
    // The clock of the leader is not behind all others.
    let times = views.iter().filter_map(|it| it.now.known());
    let now = times.filter_map(|it| it.text().trim().parse().ok()).min();
    let leases = views.iter().find_map(|it| it.leases.known());
    if let Some(finding) = leases.zip(now).and_then(|(all, now)| leaders(all, now)) {
        checks.of_cluster("leaders").is(finding);
    }
    let slices = views.iter().find_map(|it| it.name_servers.known());
    if let Some(slices) = slices.filter(|it| !it.is_empty()) {
        (checks.of_cluster("name-servers")).is(match Slice::count_ready(slices) {
            0 => pending(START_S, "no name server is ready, so pods find no Service"),
            count => passed(format!("name servers: {count}")),
        });
    }
}

/// `None`: the cluster has no elections, as K3s with one server.
fn leaders(leases: &[Lease], now: u64) -> Option<Finding> {
    let own = Vec::from_iter(leases.iter().filter(|it| PROGRAMS.contains(&&*it.name)));
    let silent = own.iter().filter_map(|lease| {
        let seconds = lease.renewed.split(['.', 'Z']).next()?;
        let age = now.saturating_sub(parse::utc_time(&format!("{seconds}Z"))?);
        (age > ELECTION_S.max(lease.duration_s.saturating_mul(2)))
            .then(|| format!("no {} has worked for {age} s", lease.name))
    });
    match Vec::from_iter(silent).join(", ") {
        _ if own.is_empty() => None,
        text if text.is_empty() => Some(passed("new pods get a node")),
        text => Some(pending(
            START_S,
            text + ", so no pod can start or fail over",
        )),
    }
}
