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
        let url = format!("https://{}:{}/{}", api.host, api.port, api.path);
        through(
            cluster,
            "api",
            &url,
            &api.nodes,
            |status| status == "200",
            checks,
        );
    }
    let mut machines = cluster.requirements.machines.iter();
    if let Some(gateways) = machines.find(|it| it.ports.contains(&HTTP)) {
        let url = format!("http://{}/", cluster.config.address);
        // These come from a load balancer without a backend.
        let is_good = |status: &str| !["502", "503", "504"].contains(&status);
        through(
            cluster,
            "applications",
            &url,
            &cluster.role(&gateways.role),
            is_good,
            checks,
        );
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
    id: &str,
    url: &str,
    backends: &[&Node],
    is_good: fn(&str) -> bool,
    checks: &mut Checks,
) {
    let seen = cluster.ask_each(&cluster.nodes, probe::query("through", [url]));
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
