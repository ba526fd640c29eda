//! Verifies the pod network: kernel settings, the largest packets through every tunnel, and pods on other nodes.

use crate::files::{self, BRIDGE, CNI_FOLDER, FORWARDING, PEERS, UNIT};
use crate::layout::{Endpoint, Layout};
use crate::plan::OVERHEAD;
use crate::reach::{SETTLE, full, near};
use crate::{Config, firewall, kernel, mtu, networkd, plan, pods};
use arcus_network::pods::Host;
use arcus_network::{Underlay, kube_router};
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

probes! {
    struct Seen(cluster: &Cluster<Config>, layout: &Layout<'_>, endpoint: &Endpoint<'_>) {
        service: Observed<Option<ServiceFact>> = probe::service_with(UNIT, [PEERS, FORWARDING]),
        missing: Observed<Vec<&'static str>> = arcus_sdk::files::missing(vec![PEERS, FORWARDING]),
        tables: BTreeMap<&'static str, Observed<Output>> = kernel::asks(),
        forward: Observed<Option<String>> = probe::sysctl("net.ipv4.ip_forward"),
        cni: Observed<FileMatch> = probe::file_is(files::cni(&cluster.config, endpoint)),
        networks: Observed<Output> = probe::query("cni", []),
        interfaces: Observed<Vec<NetworkInterface>> = probe::interfaces(),
        pods: Observed<Output> = probe::query("pods", []),
        ports: Observed<Output> = mtu::ask_ports(),
        rules: Vec<Observed<Output>> = firewall::asks(firewall::rules(cluster), layout),
        manager: networkd::Manager = networkd::Manager::ask(),
    }
}

survey! {
    struct Facts(cluster: &Cluster<Config>, layout: &Layout<'_>) {
        nodes: PerNode<Seen> = survey::pairs(layout.endpoints.iter().map(|it| (it.node, Seen::ask(cluster, layout, it)))),
        policies: kube_router::Facts = kube_router::Facts::ask(cluster),
    }

    /// A second round trip, because only the first finds the pods. It has all probes that wait for a node that is off.
    struct Pings(cluster: &Cluster<Config>, layout: &Layout<'_>, hosts: &[Host<'_>]) {
        tunnels: PerNode<Vec<Observed<Output>>> = survey::pairs(layout.endpoints.iter().enumerate().map(|(place, own)| {
            let ping = |other: &Endpoint<'_>| full(&cluster.config, &own.own().to_string(), &other.own().to_string());
            (own.node, Vec::from_iter(near(layout, place).into_iter().map(ping)))
        })),
        pods: PerNode<Vec<Observed<Output>>> = arcus_network::pods::pings(hosts, |from, to| full(&cluster.config, from, to)),
        underlay: Underlay = Underlay::ask(&cluster.pod_nodes(), &[]),
    }
}

/// Runs all checks.
pub fn verify(cluster: &Cluster<Config>, layout: &Layout<'_>, checks: &mut Checks) {
    let config = &cluster.config;
    let facts = cluster.survey(Facts::ask(cluster, layout));
    let lists = Vec::from_iter(
        layout
            .endpoints
            .iter()
            .map(|it| &facts.nodes.of(it.node).pods),
    );
    let hosts = pods::hosts(layout, &lists);
    let pings = cluster.survey(Pings::ask(cluster, layout, &hosts));

    check_other_networks(layout, &facts.nodes, checks);
    for (place, endpoint) in layout.endpoints.iter().enumerate() {
        let (node, seen) = (endpoint.node, facts.nodes.of(endpoint.node));
        arcus_sdk::files::check(checks, node, &seen.missing);
        check_node(config, layout, endpoint, seen, checks);
        check_rules(firewall::rules(cluster), layout, node, &seen.rules, checks);
        networkd::check(config, node, &seen.manager, checks);
        let answers = near(layout, place).into_iter().zip(pings.tunnels.of(node));
        check_tunnels(config, endpoint, &Vec::from_iter(answers), checks);
    }
    pods::check(config, &hosts, &lists, &pings.pods, checks);
    pings.underlay.check(&cluster.pod_nodes(), checks);
    facts.policies.check(cluster, checks);
}

/// The quick check. It sends no packets.
pub fn health(cluster: &Cluster<Config>, checks: &mut Checks) {
    let services = cluster.ask_each(cluster.pod_nodes(), probe::service(UNIT));
    for node in cluster.pod_nodes() {
        check_service(node, services.of(node), checks);
    }
}

fn check_service(node: &Node, service: &Observed<Option<ServiceFact>>, checks: &mut Checks) {
    checks
        .on(node, "service")
        .evaluate(service, |service| match service {
            None => failed(format!("there is no {UNIT}")),
            Some(service) if !service.active && service.failed => failed(format!("{UNIT} failed")),
            Some(service) if !service.active => failed(format!("{UNIT} was not started")),
            Some(service) if service.stale => failed("its files have changed since it started"),
            Some(service) if !service.enabled => failed(format!("{UNIT} is not started at boot")),
            Some(service) => passed(format!("started {} s ago", service.since_s)),
        });
}

fn check_rules(
    rules: &[firewall::Rule],
    layout: &Layout<'_>,
    node: &Node,
    found: &[Observed<Output>],
    checks: &mut Checks,
) {
    if rules.is_empty() {
        return;
    }
    let found: Observed<Vec<&Output>> = found.iter().map(Observed::as_ref).collect();
    checks.on(node, "rules").evaluate(&found, |outputs| {
        match firewall::missing(rules, layout, outputs) {
            Some(missing) => failed(missing),
            None => passed(format!("{0} of {0}", rules.len())),
        }
    });
}

fn check_other_networks(layout: &Layout<'_>, seen: &PerNode<Seen>, checks: &mut Checks) {
    let mut found = Vec::new();
    let mut silent = None;
    for endpoint in &layout.endpoints {
        match &seen.of(endpoint.node).networks {
            Known(output) => found.extend(
                plan::other_networks(output)
                    .into_iter()
                    .map(|name| format!("{} has {CNI_FOLDER}/{name}", endpoint.node.name)),
            ),
            Unknown(problem) => silent = silent.or(Some(problem)),
        }
    }
    let check = checks.of_cluster("alone");
    match (found.is_empty(), silent) {
        (false, _) => check.failed(found.join("; ")),
        (true, Some(problem)) => check.unanswered(problem),
        (true, None) => check.passed(format!("none on {} nodes", layout.endpoints.len())),
    }
}

fn check_node(
    config: &Config,
    layout: &Layout<'_>,
    endpoint: &Endpoint<'_>,
    seen: &Seen,
    checks: &mut Checks,
) {
    let (node, interfaces) = (endpoint.node, &seen.interfaces);
    check_service(node, &seen.service, checks);
    let tables = (seen.tables.iter()).map(|(id, it)| it.as_ref().map(|it| (*id, it)));
    checks
        .on(node, "mesh")
        .evaluate(&tables.collect(), |tables| {
            match kernel::differences(config, layout, endpoint, tables).as_slice() {
                [] => passed(format!("{0} of {0}", layout.endpoints.len() - 1)),
                all => failed(all.join("; ")),
            }
        });
    checks
        .on(node, "forward")
        .evaluate(&seen.forward, arcus_network::forwards);
    checks
        .on(node, "cni")
        .evaluate(&seen.cni, |file_match| match file_match {
            FileMatch::Same => passed(format!("{} has {}", files::CNI, endpoint.block)),
            FileMatch::Differs => failed(format!("{} has other content", files::CNI)),
            FileMatch::Absent => failed(format!("{} does not exist", files::CNI)),
        });
    checks
        .on(node, "underlay")
        .evaluate(interfaces, |interfaces| {
            match interfaces.with_address(&node.address) {
                None => failed(format!("no interface has {}", node.address)),
                Some(interface) if interface.mtu < config.mtu + OVERHEAD => failed(format!(
                    "{} allows {} bytes, but {} are needed",
                    interface.name,
                    interface.mtu,
                    config.mtu + OVERHEAD
                )),
                Some(interface) => {
                    passed(format!("{} allows {} bytes", interface.name, interface.mtu))
                }
            }
        });
    if let Known(interfaces) = interfaces
        && let Some(bridge) = interfaces.named(BRIDGE)
    {
        let wanted = endpoint.gateway().to_string();
        let has_address = arcus_network::bridge::has_address(bridge, &wanted);
        let check = checks.on(node, "bridge");
        check.evaluate(&seen.ports, |ports| {
            match (has_address, mtu::differs(config, interfaces, ports)) {
                (Err(finding), _) => finding,
                (Ok(()), Some(why)) => failed(why).help("run `arcus apply`"),
                (Ok(()), None) => passed(format!("{BRIDGE} has {wanted}")),
            }
        });
    }
}

fn check_tunnels(
    config: &Config,
    endpoint: &Endpoint<'_>,
    answers: &[(&Endpoint<'_>, &Observed<Output>)],
    checks: &mut Checks,
) {
    if answers.is_empty() {
        return;
    }
    let check = checks.on(endpoint.node, "packets");
    if let Some(problem) = answers.iter().find_map(|(_, observed)| observed.problem()) {
        return check.unanswered(problem);
    }
    let silent: Vec<&str> = answers
        .iter()
        .filter(|(_, observed)| !observed.is_known_and(OutputText::is_ok))
        .map(|(other, _)| other.node.name.as_str())
        .collect();
    match silent.is_empty() {
        true => check.passed(format!(
            "{0} of {0} nodes answer packets of {1} bytes",
            answers.len(),
            config.mtu
        )),
        false => check.pending(
            SETTLE,
            format!(
                "no answer from {}; check that firewalls allow UDP port {} and packets of {} bytes",
                silent.join(", "),
                config.port,
                config.mtu + OVERHEAD
            ),
        ),
    }
}
