//! Checks of a running Rainbond: its own reports, its ports from other nodes, and the contents of its database.

use crate::config::addresses::Addresses;
use crate::config::{Config, member, paths};
use crate::facts::bootstrap::{self, BootstrapNode, Stage};
use crate::facts::grctl::{self, Health, Listed};
use crate::facts::{etcd, etcd_cluster, installed};
use crate::steps::failover::{apiserver, certificate, domain, endpoints, names, region};
use crate::steps::first::{bundle, database, network, tool};
use crate::steps::nodes::unlisted;
use arcus_sdk::prelude::*;

/// Seconds by which Rainbond's reports may be late. Its checks run every 5 to 20 s and tolerate three errors.
const REPORTS_LATE_S: u32 = 90;

/// Adds all checks.
pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
    let bootstrap = bootstrap::find(cluster)?;
    let managers = member::managers(cluster);
    let gateways = member::gateways(cluster);

    let mut batch = cluster.batch();
    let health = batch.one(bootstrap.node, probe::query("cluster", []));
    let api = batch.each(
        managers.iter().copied(),
        (
            probe::query("api-health", []),
            probe::query("etcd-health", []),
        ),
    );
    let traffic = batch.each(gateways.iter().copied(), probe::query("gateway-health", []));
    // Ports are checked from another node: a port that only the node itself can use is no use.
    let ports = port_checks(cluster, bootstrap.node);
    let reached: Vec<_> = ports
        .iter()
        .map(|port| batch.one(port.from, probe::reach(port.address.as_str(), port.port)))
        .collect();
    let agents = batch.each(member::all(cluster), probe::service("node.service"));
    let mut got = batch.send();

    check_nodes(cluster, &bootstrap, &got.take(agents), checks);
    if bootstrap.stage == Stage::Done {
        check_etcd_members(cluster, &bootstrap, checks);
    }
    check_health(cluster, &bootstrap, got.take(health), checks);
    let (api, traffic) = (got.take(api), got.take(traffic));
    for node in &managers {
        let (api, etcd) = api.of(node);
        checks
            .on(node, "api")
            .evaluate(api, |output| answers(output, &[]));
        checks
            .on(node, "etcd")
            .evaluate(etcd, |output| answers(output, &etcd::HEALTHY));
        if etcd.is_known_and(OutputText::is_ok) {
            checks.asset(node, "etcd", AssetKind::Member);
        }
    }
    for node in &gateways {
        checks
            .on(node, "gateway")
            .evaluate(traffic.of(node), |output| answers(output, &[]));
    }
    for (port, answer) in ports.iter().zip(reached) {
        port.evaluate(&got.take(answer), checks);
    }
    tool::verify(cluster, &bootstrap, checks);
    certificate::verify(cluster, &bootstrap, checks);
    region::verify(cluster, &bootstrap, checks);
    domain::verify(cluster, &bootstrap, checks);
    database::verify(cluster, &bootstrap, checks);
    bundle::verify(cluster, &bootstrap, checks);
    let settings = installed::InstalledSettings::read(cluster);
    network::verify(cluster, &bootstrap, &settings, checks);
    names::verify(cluster, &settings, checks);
    endpoints::verify(cluster, &settings, checks);
    apiserver::verify(cluster, checks);
    Ok(())
}

/// Checks that Rainbond is installed, and that it has the nodes of the file and no others.
fn check_nodes(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    agents: &PerNode<Observed<Option<ServiceFact>>>,
    checks: &mut Checks,
) {
    let mark = checks.on(bootstrap.node, "initialised");
    match &bootstrap.stage {
        Stage::Done => mark.passed(format!("{} exists", paths::MARK)),
        Stage::Unknown(problem) => mark.unanswered(problem),
        Stage::Running => mark.pending(cluster.config.timeouts.init, "the installation is running"),
        Stage::Bare => mark.failed(format!("{} does not exist", paths::MARK)),
    }
    for node in member::all(cluster) {
        let check = checks.on(node, "member");
        // The list may be a minute old, so the agent on the node is checked, too.
        match (agents.of(node), &bootstrap.nodes) {
            (Known(Some(agent)), Known(nodes)) if agent.active => {
                check.is(membership(cluster, bootstrap.node, node, nodes))
            }
            (Known(Some(agent)), Unknown(problem)) if agent.active => check.unanswered(problem),
            (Known(_), _) => check.failed("Rainbond's agent, node.service, does not run"),
            (Unknown(problem), _) => check.unanswered(problem),
        }
    }
    checks
        .of_cluster("unlisted")
        .evaluate(&bootstrap.nodes, |nodes| unlisted_nodes(cluster, nodes));
}

fn check_etcd_members(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    checks: &mut Checks,
) {
    let etcd_cluster = etcd_cluster::read(cluster, bootstrap);
    checks
        .of_cluster("unlisted-members")
        .evaluate(&etcd_cluster.members, |members| {
            let unlisted = unlisted::members(cluster, &etcd_cluster);
            let missing: Vec<&str> = member::managers(cluster)
                .into_iter()
                .filter(|node| !etcd_cluster.has(&node.address))
                .map(|node| node.name.as_str())
                .collect();
            match (unlisted.is_empty(), missing.is_empty()) {
                (true, true) => passed(format!("{} members", members.len())),
                (false, _) => failed(format!(
                    "etcd has {}: `arcus plan` shows what to do",
                    unlisted.join(", ")
                )),
                (true, false) => failed(format!(
                    "{} is missing in etcd: run `arcus apply`",
                    missing.join(", ")
                )),
            }
        });
}

fn check_health(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    output: Observed<Output>,
    checks: &mut Checks,
) {
    let health = match output {
        Known(output) => match grctl::health(&output) {
            Ok(health) => Known(health),
            Err(why) => Unknown(problem("rainbond.api-silent", why).on(bootstrap.node)),
        },
        Unknown(problem) => Unknown(problem),
    };
    checks
        .of_cluster("cluster-status")
        .evaluate(&health, |health| status(cluster, &bootstrap.nodes, health));
    checks.of_cluster("services").evaluate(&health, services);
}

/// A port that is checked from another node.
struct PortCheck<'a> {
    id: &'static str,
    node: Option<&'a Node>,
    from: &'a Node,
    address: String,
    port: u16,
}

impl PortCheck<'_> {
    fn evaluate(&self, answer: &Observed<Reachability>, checks: &mut Checks) {
        let check = match self.node {
            Some(node) => checks.on(node, self.id),
            None => checks.of_cluster(self.id),
        };
        let place = format!("{}:{} from {}", self.address, self.port, self.from.name);
        check.evaluate(answer, |reach| match reach {
            Reachability::Open => passed(format!("connected to {place}")),
            Reachability::Refused => failed(format!("connection refused: {place}")),
            Reachability::Silent => failed(format!(
                "no answer: {place}; check that the node runs, and that no firewall drops the packets"
            )),
        });
    }
}

fn port_checks<'a>(cluster: &'a Cluster<Config>, bootstrap: &'a Node) -> Vec<PortCheck<'a>> {
    let all = member::all(cluster);
    // Prefer a compute node, which uses all of these ports.
    let from = |node: &Node| {
        let others = || all.iter().copied().filter(|other| other.name != node.name);
        others()
            .find(|other| !member::is_manager(other))
            .or_else(|| others().next())
    };
    let mut ports = Vec::new();
    let mut check = |id, node: &'a Node, port| {
        if let Some(from) = from(node) {
            ports.push(PortCheck {
                id,
                node: Some(node),
                from,
                address: node.address.clone(),
                port,
            });
        }
    };
    for node in member::managers(cluster) {
        check("api-reached", node, 8443);
        check("etcd-reached", node, 2379);
    }
    for node in member::gateways(cluster) {
        check("gateway-reached", node, 80);
    }
    check("console-reached", bootstrap, 7070);
    let gateways = member::gateways(cluster);
    let outside_gateways = all.iter().copied().find(|node| {
        !gateways.iter().any(|gateway| gateway.name == node.name) && !member::is_manager(node)
    });
    let outside_gateways = outside_gateways.or_else(|| {
        all.iter()
            .copied()
            .find(|node| !gateways.iter().any(|gateway| gateway.name == node.name))
    });
    if let Some(addresses) = Addresses::of(cluster)
        && let Some(from) = outside_gateways
    {
        let mut check = |id, address: &str, port| {
            ports.push(PortCheck {
                id,
                node: None,
                from,
                address: address.to_owned(),
                port,
            })
        };
        check("traffic-by-vip", addresses.gateways, 80);
        check("images-by-vip", addresses.gateways, 443);
        check("kubernetes-by-vip", addresses.gateways, 6443);
        check("api-by-vip", addresses.managers, 8443);
    }
    ports
}

fn membership(
    cluster: &Cluster<Config>,
    first: &Node,
    node: &Node,
    nodes: &[Listed],
) -> arcus_sdk::Finding {
    let Some(listed) = grctl::at(nodes, &node.address) else {
        return failed(format!("Rainbond does not list {}", node.address));
    };
    if !member::has_roles(cluster, first, node, &listed.roles) {
        return failed(format!(
            "it has the roles {} in Rainbond",
            listed.roles_text
        ));
    }
    match listed.status.word.as_str() {
        _ if listed.status.is_good() => passed(format!("running as {}", listed.roles_text)),
        "running" if listed.status.has("unschedulable") => {
            failed(format!("{}: it gets no applications", listed.status))
        }
        "running" | "unknown" | "offline" | "install_success" => {
            pending(REPORTS_LATE_S, listed.status.to_string())
        }
        _ => failed(listed.status.to_string()),
    }
}

fn unlisted_nodes(cluster: &Cluster<Config>, nodes: &[Listed]) -> arcus_sdk::Finding {
    let unlisted_nodes: Vec<String> = unlisted::nodes(cluster, nodes)
        .into_iter()
        .map(unlisted::named)
        .collect();
    match unlisted_nodes.is_empty() {
        true => passed(format!("{} nodes", nodes.len())),
        false => failed(format!(
            "Rainbond has {}: `arcus plan` shows what to do",
            unlisted_nodes.join("; ")
        )),
    }
}

fn status(
    cluster: &Cluster<Config>,
    nodes: &Observed<Vec<Listed>>,
    health: &Health,
) -> arcus_sdk::Finding {
    let status = match health.message.is_empty() {
        true => health.status.clone(),
        false => format!("{}: {}", health.status, health.message),
    };
    match health.status.as_str() {
        "healthy" => passed(status),
        "unavailable"
            if member::all(cluster)
                .iter()
                .all(|node| !member::is_compute(node)) =>
        {
            warned(format!("{status}; this is normal without a compute node"))
        }
        "unavailable"
            if cluster.config.version.miscounts_roles()
                && nodes.is_known_and(|nodes| nodes.iter().all(|node| node.status.is_good())) =>
        {
            warned(format!(
                "{status}; all nodes are running, but this version does not count nodes with two roles"
            ))
        }
        "unhealthy" | "unavailable" => pending(REPORTS_LATE_S, status),
        _ => failed(format!("{status}: unknown status")),
    }
}

fn services(health: &Health) -> arcus_sdk::Finding {
    if health.services == 0 {
        return failed("Rainbond reports no services");
    }
    let unhealthy: Vec<String> = health
        .unhealthy
        .iter()
        .map(|(name, count, why)| format!("{name} {count} {why}").trim_end().to_owned())
        .collect();
    match unhealthy.is_empty() {
        true => passed(format!("{} services", health.services)),
        false => pending(REPORTS_LATE_S, unhealthy.join("; ")),
    }
}

fn answers(output: &Output, words: &[&str]) -> arcus_sdk::Finding {
    let text: String = output.text().split_whitespace().collect();
    if output.status != 0 {
        let why = output.error_text();
        return failed(
            why.lines()
                .map(str::trim)
                .find(|line| !line.is_empty())
                .map_or_else(|| format!("curl returned {}", output.status), str::to_owned),
        );
    }
    match words.is_empty() || words.iter().any(|word| text.contains(word)) {
        true => passed("it answers"),
        false => failed(format!(
            "the answer is {}",
            text.chars().take(200).collect::<String>()
        )),
    }
}
