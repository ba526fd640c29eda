//! Checks that requests pass the load balancer, and that control planes do not depend on it.

use crate::Config;
use crate::route::{Api, PROGRAM, UNIT};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// Time in seconds in which a load balancer notices a new backend.
const NOTICES_S: u32 = 30;
const HTTP: u16 = 80;
/// The exit status of curl after a timeout.
const TIMED_OUT: i32 = 28;

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) {
    if let Some(api) = Api::of(cluster) {
        routes(cluster, &api, checks);
    }
    requests(cluster, checks);
}

/// What the load balancer forwards.
struct Frontend<'a> {
    id: &'static str,
    url: String,
    backends: Vec<&'a Node>,
    is_good: fn(&str) -> bool,
}

/// The quick checks: requests pass the load balancer.
pub fn requests(cluster: &Cluster<Config>, checks: &mut Checks) {
    let api = Api::of(cluster).map(|api| Frontend {
        id: "api",
        url: format!("https://{}:{}/{}", api.host, api.port, api.path),
        backends: api.nodes,
        is_good: |status| status == "200",
    });
    let gateways = (cluster.requirements.machines.iter()).find(|it| it.ports.contains(&HTTP));
    let applications = gateways.map(|gateways| Frontend {
        id: "applications",
        url: format!("http://{}/", cluster.config.address),
        backends: cluster.role(&gateways.role),
        // These come from a load balancer without a backend.
        is_good: |status| !["502", "503", "504"].contains(&status),
    });
    let frontends = Vec::from_iter(api.into_iter().chain(applications));
    let ask = |it: &Frontend| survey::each(&cluster.nodes, probe::query("through", [&*it.url]));
    let seen = cluster.survey(survey::all(frontends.iter().map(ask)));
    for (frontend, seen) in frontends.into_iter().zip(&seen) {
        through(cluster, frontend, seen, checks);
    }
}

probes! {
    struct Routing(api: &Api, node: &Node) {
        files: [Observed<FileMatch>; 2] = api.files(node).map(probe::file_is),
        unit: Observed<Option<ServiceFact>> = probe::service_with(UNIT, [PROGRAM]),
        rules: Observed<Output> = probe::query("route", []),
    }
}

fn routes(cluster: &Cluster<Config>, api: &Api<'_>, checks: &mut Checks) {
    let nodes = api.nodes.iter().copied();
    let seen = cluster.survey(survey::each_of(nodes, |node| Routing::ask(api, node)));
    for node in &api.nodes {
        let Routing { files, unit, rules } = seen.of(node);
        let rules = rules.known().map(OutputText::text).unwrap_or_default();
        let target = rules
            .lines()
            .find_map(|line| Some(line.split_once("--to-destination ")?.1));
        checks
            .on(node, "route")
            .evaluate(unit, |unit| match (unit, target) {
                _ if files.iter().any(|it| *it != Known(FileMatch::Same)) => {
                    failed("its files are missing or differ")
                }
                (Some(unit), _) if !unit.active || !unit.enabled || unit.stale => {
                    failed(format!("{UNIT} does not run with its current files"))
                }
                (None, _) => failed(format!("{UNIT} does not exist")),
                (Some(_), Some(target)) => passed(format!("to {target}")),
                (Some(_), None) => pending(
                    NOTICES_S,
                    format!("there is none; can the node resolve {}?", api.host),
                ),
            });
    }
}

/// Every node that is no backend must get an answer. A backend may be unable to, so one answer is enough for them all.
fn through(
    cluster: &Cluster<Config>,
    frontend: Frontend,
    seen: &PerNode<Observed<Output>>,
    checks: &mut Checks,
) {
    let Frontend {
        id,
        url,
        backends,
        is_good,
    } = frontend;
    let finding = |output: &Output| -> Result<Finding, Finding> {
        let (text, error) = (output.text(), output.error_text());
        match text.trim() {
            status if output.is_ok() && is_good(status) => Ok(passed(format!("{url} answers"))),
            status if output.is_ok() => Err(pending(
                NOTICES_S,
                format!("{url} answers with status {status}"),
            )),
            _ => Err(pending(
                NOTICES_S,
                format!("{url}: {}", error.lines().last().unwrap_or_default()),
            )),
        }
    };
    let others = cluster
        .nodes
        .iter()
        .filter(|node| backends.iter().all(|it| it.name != node.name));
    // Machines that only store files may have no curl, and need no API.
    let others: Vec<&Node> = others
        .filter(|node| cluster.pod_nodes().iter().any(|it| it.name == node.name))
        .collect();
    for node in &others {
        checks
            .on(node, id)
            .evaluate(seen.of(node), |it| finding(it).unwrap_or_else(|bad| bad));
    }
    if !others.is_empty() {
        return;
    }
    let answers: Vec<&Output> = seen.known().map(|(_, output)| output).collect();
    let best = answers
        .iter()
        .map(|it| finding(it))
        .min_by_key(Result::is_err);
    checks.of_cluster(id).is(match best {
        Some(Err(_)) if backends.len() == 1 && answers.iter().all(|it| it.status == TIMED_OUT) => {
            warned(format!(
                "the only backend gets no answer from {url}; try it from another machine"
            ))
        }
        Some(Ok(finding) | Err(finding)) => finding,
        None => unknown("no node could send a request"),
    });
}
