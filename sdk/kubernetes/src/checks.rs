//! Checks of nodes and services.

use crate::api::{self, Listed};
use crate::layout;
use arcus_sdk::prelude::*;
use arcus_sdk::{Finding, startup_time_left};

/// Time in seconds that a node has to become Ready after its kubelet started.
const STARTUP_S: u64 = 180;

/// Time in seconds that the API and etcd have to answer after the service that runs them started.
pub const API_START_S: u64 = 60;

/// With less than this many days left, a certificate should be renewed.
pub const RENEW_DAYS: u32 = 30;

/// Whether certificates expire soon. `days`: until the first one does. `remedy`: what renews them.
pub fn certificates(days: Option<u32>, remedy: &str) -> Finding {
    match days {
        None => failed("none found"),
        Some(0) => failed(format!("expired, or expires today; {remedy}")),
        Some(days) if days < RENEW_DAYS => warned(format!("{days} days left; {remedy}")),
        Some(days) => passed(format!("{days} days left")),
    }
}

/// Adds the check `ready` for this node. `kubelet`: the unit that runs it.
pub fn check_ready(
    listed: &Observed<Vec<Listed>>,
    node: &Node,
    kubelet: &Observed<Option<ServiceFact>>,
    checks: &mut Checks,
) {
    let check = checks.on(node, "ready");
    match kubelet {
        // The API reports a dead node as Ready for 40 seconds.
        Unknown(problem) => check.unanswered(problem),
        Known(_) => {
            let starts = startup_time_left(kubelet, STARTUP_S);
            check.evaluate(listed, |nodes| ready(nodes, node, starts));
        }
    }
}

/// For `arcus status`: adds `ready` for each node, and their count. Without a list it adds nothing, so check the API too.
pub fn check_all_ready<C>(
    cluster: &Cluster<C>,
    listed: &Observed<Vec<Listed>>,
    checks: &mut Checks,
) {
    let Known(listed) = listed else { return };
    let (nodes, mut count) = (layout::all(cluster), 0);
    for node in &nodes {
        checks.on(node, "ready").is(ready(listed, node, None));
        count +=
            usize::from(api::find(listed, &node.name).is_some_and(|it| it.not_ready.is_none()));
    }
    let summary = format!("{count} of {} ready", nodes.len());
    let workers = nodes.iter().filter(|it| it.has_role(layout::WORKER));
    let workers = Vec::from_iter(workers.filter_map(|it| api::find(listed, &it.name)));
    checks.of_cluster("ready").is(match workers.first() {
        Some(first) if workers.iter().all(|it| it.cordoned) => {
            failed(format!("{summary}, but no worker accepts new pods")).help(uncordon(&first.name))
        }
        _ => passed(summary),
    });
}

fn uncordon(node: &str) -> String {
    format!("when its maintenance has ended, run `kubectl uncordon {node}`")
}

/// Whether the node is Ready. `starts`: seconds that its kubelet still has to start.
fn ready(nodes: &[Listed], node: &Node, starts: Option<u32>) -> Finding {
    let Some(listed) = api::find(nodes, &node.name) else {
        return failed("the API does not list it");
    };
    match (&listed.not_ready, listed.pressure()) {
        (Some(why), _) => failed(why.clone()).pending_for(starts),
        (None, Some(why)) => {
            failed(format!("{why}, so Kubernetes stops pods there")).help(format!(
                "free what runs out on {}; five minutes later, pods start again",
                node.name
            ))
        }
        (None, None) if listed.cordoned => {
            warned("Ready, but it accepts no new pods").help(uncordon(&node.name))
        }
        (None, None) => passed(format!("Ready, {}", listed.version)),
    }
}

/// Whether `kubectl` succeeded. `proved`: what that proves.
pub fn succeeded(answer: &Output, proved: impl Into<String>) -> Finding {
    match answer.is_ok() {
        true => passed(proved),
        false => failed(api::reason(answer)),
    }
}

/// Lists objects that cannot work. It only warns, because they belong to the users of the cluster.
pub fn of_applications(mut troubles: Vec<String>, otherwise: impl Into<String>) -> Finding {
    const MAX_NAMED: usize = 20;
    if troubles.len() > MAX_NAMED {
        let more = troubles.split_off(MAX_NAMED).len();
        troubles.push(format!("and {more} more"));
    }
    match troubles.is_empty() {
        true => passed(otherwise),
        false => warned(troubles.join("; ")),
    }
}

/// Whether the unit runs with its current files, and starts at boot.
pub fn runs(unit: &str, service: Option<&ServiceFact>) -> Finding {
    match service {
        None => failed(format!("there is no {unit}")),
        Some(service) if !service.active => failed(format!("{unit} does not run")),
        Some(service) if service.stale => failed(format!("{unit} runs with old files")),
        Some(service) if !service.enabled => failed(format!("{unit} does not start at boot")),
        Some(service) => passed(format!("for {} s", service.since_s)),
    }
}

/// Whether a node reaches the API at this address.
pub fn reached(address: &str, port: u16, reached: Reachability) -> Finding {
    match reached {
        Reachability::Open => passed(format!("{address} port {port}")),
        Reachability::Refused => failed(format!("{address} refuses connections")),
        Reachability::Silent => failed(format!("{address} does not answer")),
    }
}

/// Nodes that the API lists and the cluster file does not have.
pub fn unlisted<C>(cluster: &Cluster<C>, nodes: &[Listed]) -> Finding {
    let names = outside(cluster, nodes);
    match names.is_empty() {
        true => passed(format!("all {} are in the cluster file", nodes.len())),
        false => warned(format!(
            "not in the cluster file: {}",
            names.join(", ")
        ))
        .help(format!(
            "add them to the cluster file; if their machines are gone, run `kubectl delete node {}`",
            names.join(" ")
        )),
    }
}

fn outside<'n, C>(cluster: &Cluster<C>, nodes: &'n [Listed]) -> Vec<&'n str> {
    let names = nodes.iter().map(|listed| listed.name.as_str());
    names.filter(|name| cluster.node(name).is_none()).collect()
}

/// Warns of nodes that the cluster file does not have. `arcus apply` removes those that the last applied file had.
/// It finds them by the node of the warning.
pub fn still_there<C>(cluster: &Cluster<C>, nodes: &Observed<Vec<Listed>>, plan: &mut Plan) {
    let nodes = nodes.known().map(Vec::as_slice).unwrap_or_default();
    for name in outside(cluster, nodes) {
        let message = format!("{name} is in Kubernetes, but not in the cluster file");
        let help = format!(
            "to keep it, add its line; to remove it, add its line and run `arcus node remove {name}`; if the machine is gone, run `kubectl delete node {name}`"
        );
        plan.warn(
            problem("kubernetes.still-there", message)
                .on(name)
                .help(help),
        );
    }
}
