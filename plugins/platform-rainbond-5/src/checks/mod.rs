//! Checks and drills.

pub mod drills;
pub mod failover;
pub mod first;
pub mod members;
pub mod pending;
pub mod ports;
pub mod preflight;

use crate::checks::ports::PortCheck;
use crate::config::{Config, member};
use crate::facts::bootstrap::{self, BootstrapNode, Stage};
use crate::facts::etcd;
use crate::facts::etcd_cluster::{EtcdCluster, EtcdFacts};
use crate::facts::installed::{InstalledSettings, NodeSettings};
use arcus_sdk::prelude::*;

survey! {
    /// The health pages of the services. They are also the quick check of `arcus status`.
    pub struct Pages(cluster: &Cluster<Config>) {
        api: PerNode<Observed<Output>> = survey::each(member::managers(cluster), probe::query("api-health", [])),
        etcd: PerNode<Observed<Output>> = survey::each(member::managers(cluster), probe::query("etcd-health", [])),
        gateway: PerNode<Observed<Output>> = survey::each(member::gateways(cluster), probe::query("gateway-health", [])),
    }

    struct Facts(cluster: &Cluster<Config>, bootstrap: &BootstrapNode<'_>, ports: &[PortCheck<'_>]) {
        settings: InstalledSettings = survey::each(member::all(cluster), NodeSettings::ask()),
        report: Observed<Output> = survey::one(bootstrap.node, probe::query("cluster", [])),
        etcd: Option<EtcdFacts> = survey::optional((bootstrap.stage == Stage::Done).then(|| EtcdFacts::ask(cluster, bootstrap.node))),
        pages: Pages = Pages::ask(cluster),
        reached: Vec<Observed<Reachability>> = survey::all(ports.iter().map(PortCheck::ask)),
        first: first::Facts = first::Facts::ask(cluster, bootstrap),
        failover: failover::Facts = failover::Facts::ask(cluster, bootstrap),
    }
}

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Problem> {
    let bootstrap = &bootstrap::find(cluster)?;
    let ports = ports::port_checks(cluster, bootstrap.node);
    let facts = cluster.survey(Facts::ask(cluster, bootstrap, &ports));
    members::check_nodes(cluster, bootstrap, &facts.settings, checks);
    if let Some(etcd) = facts.etcd {
        let etcd = EtcdCluster::new(cluster, bootstrap.node, etcd);
        members::check_etcd_members(cluster, &etcd, checks);
    }
    members::check_health(cluster, bootstrap, facts.report, checks);
    facts.pages.check(cluster, checks);
    for node in member::managers(cluster) {
        if facts.pages.etcd.of(node).is_known_and(OutputText::is_ok) {
            checks.asset(node, "etcd", AssetKind::Member);
        }
    }
    for (port, answer) in ports.iter().zip(&facts.reached) {
        port.evaluate(answer, checks);
    }
    first::tool(cluster, bootstrap, &facts.first, checks);
    failover::certificate(cluster, bootstrap, &facts.failover, checks);
    failover::region(cluster, bootstrap, checks);
    failover::domain(cluster, bootstrap, &facts.failover, checks);
    first::database(cluster, bootstrap.node, &facts.first, checks);
    first::bundle(cluster, bootstrap.node, &facts.first, checks);
    first::network(cluster, bootstrap, &facts.settings, checks);
    failover::names(cluster, &facts.settings, &facts.failover, checks);
    failover::endpoints(cluster, &facts.settings, &facts.failover, checks);
    failover::apiserver(cluster, &facts.failover, checks);
    Ok(())
}

impl Pages {
    pub fn check(&self, cluster: &Cluster<Config>, checks: &mut Checks) {
        for node in member::managers(cluster) {
            (checks.on(node, "api")).evaluate(self.api.of(node), |it| answers(it, &[]));
            (checks.on(node, "etcd"))
                .evaluate(self.etcd.of(node), |it| answers(it, &etcd::HEALTHY));
        }
        for node in member::gateways(cluster) {
            (checks.on(node, "gateway")).evaluate(self.gateway.of(node), |it| answers(it, &[]));
        }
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
