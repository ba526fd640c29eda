//! Verifies flannel that the platform's installer set up: its settings, each node's subnet and routes, and connections
//! between pods.

use crate::subnets::{self, Subnet, Subnets};
use crate::{Backend, Config, SHARE, UNIT, prerequisites, store};
use arcus_network::pods::{self, Host, Reached};
use arcus_network::{
    Underlay, any_answer, cni_file, forwards, not_installed, other_networks, runs,
};
use arcus_sdk::net::IpNet;
use arcus_sdk::prelude::*;
use arcus_sdk::startup_time_left;

/// The bridge that flannel's CNI plugin creates.
const BRIDGE: &str = "cni0";
/// Seconds until all routes exist after flannel's start.
const SETTLE: u64 = 60;
const START_A_POD: &str = "start an application, then run `arcus verify` again";

probes! {
    struct Seen(cni: &str) {
        service: Observed<Option<ServiceFact>> = probe::service(UNIT),
        subnet: Observed<Option<FileFact>> = probe::content(subnets::FILE, 4096),
        cni: Observed<Option<FileFact>> = probe::file(cni),
        routes: Observed<Vec<Route>> = probe::routes(),
        interfaces: Observed<Vec<NetworkInterface>> = probe::interfaces(),
        forward: Observed<Option<String>> = probe::sysctl("net.ipv4.ip_forward"),
        pods: Observed<Output> = probe::query("pods", []),
    }
}

survey! {
    struct Facts(cluster: &Cluster<Config>, members: &[&Node], cni: &str) {
        nodes: PerNode<Seen> = survey::each(members.iter().copied(), Seen::ask(cni)),
        config: PerNode<Observed<Output>> = survey::each(cluster.lock_nodes(), probe::query("config", [])),
        leases: PerNode<Observed<Output>> = survey::each(cluster.lock_nodes(), probe::query("leases", [])),
        others: Vec<Problem> = other_networks::ask(cluster, members, "flannel"),
        underlay: Underlay = Underlay::ask(members, prerequisites::modules(Backend::HostGw)),
    }
}

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
    let range = SHARE.range(&cluster.config.pods)?;
    let members = cluster.pod_nodes();
    let cni = cni_file(cluster, "10-flannel.conflist");
    let facts = cluster.survey(Facts::ask(cluster, &members, &cni));
    let nodes = &facts.nodes;
    other_networks::check(checks, &facts.others);
    if let Some(why) = not_installed(UNIT, members.iter().map(|node| &nodes.of(node).service)) {
        for node in &members {
            checks.on(node, "running").unknown(why.as_str());
        }
        return Ok(());
    }
    if let Some(config) = any_answer(&facts.config) {
        checks
            .of_cluster("config")
            .evaluate(config, |said| store::has_settings(&range, said));
    }
    if let Some(leases) = any_answer(&facts.leases) {
        checks
            .of_cluster("leases")
            .evaluate(leases, |said| store::leases(&members, said));
    }

    let all: Subnets<'_> = members
        .iter()
        .filter_map(|node| {
            let file = nodes.of(node).subnet.known()?;
            Some((*node, subnets::read(file.as_ref()).ok()?))
        })
        .collect();
    let check = checks.of_cluster("subnets");
    match (subnets::clash(&all), all.len() == members.len()) {
        (Some(clash), _) => check.failed(clash),
        (None, true) => check.passed(format!(
            "none; {} of {} subnets are known",
            all.len(),
            members.len()
        )),
        (None, false) => check.unknown(format!(
            "only {} of {} subnets are known",
            all.len(),
            members.len()
        )),
    }
    for node in &members {
        let seen = nodes.of(node);
        of_node(checks, node, &members, &all, &range, seen);
        checks
            .on(node, "cni")
            .evaluate(&seen.cni, |file| match file {
                Some(_) => passed(cni.as_str()),
                None => failed(format!("there is no {cni}")),
            });
    }
    let pods = members
        .iter()
        .map(|node| (*node, &nodes.of(node).pods))
        .collect::<Vec<_>>();
    pod_connections(cluster, checks, &all, &pods);
    facts.underlay.check(&members, checks);
    Ok(())
}

fn of_node(
    checks: &mut Checks,
    node: &Node,
    members: &[&Node],
    all: &Subnets<'_>,
    range: &IpNet,
    seen: &Seen,
) {
    let (service, routes, interfaces) = (&seen.service, &seen.routes, &seen.interfaces);
    let time_left = startup_time_left(service, SETTLE);
    checks
        .on(node, "running")
        .evaluate(service, |service| match service {
            Some(service) => runs(UNIT, Some(service)),
            None => runs(UNIT, None).help(format!(
                "install flannel on {} with the platform's installer",
                node.name
            )),
        });
    checks
        .on(node, "subnet")
        .evaluate(&seen.subnet, |file| match subnets::read(file.as_ref()) {
            Err(why) => failed(why).pending_for(time_left),
            Ok(subnet) if subnet.range != *range => failed(format!(
                "the subnet belongs to {}, not {range}",
                subnet.range
            )),
            Ok(subnet) => passed(subnet.net.to_string()),
        });
    checks.on(node, "forward").evaluate(&seen.forward, forwards);

    let others: Vec<&Node> = members
        .iter()
        .copied()
        .filter(|other| other.name != node.name)
        .collect();
    checks.on(node, "routes").evaluate(routes, |routes| {
        let untold: Vec<&str> = others
            .iter()
            .filter(|other| subnet_of(all, other).is_none())
            .map(|other| other.name.as_str())
            .collect();
        let missing: Vec<String> = others
            .iter()
            .filter_map(|other| subnet_of(all, other).map(|subnet| (other, subnet)))
            .filter(|(other, subnet)| !leads_to(routes, &subnet.net, other))
            .map(|(other, subnet)| format!("{} ({})", other.name, subnet.net))
            .collect();
        match (missing.is_empty(), untold.is_empty()) {
            (false, _) => {
                failed(format!("no route to {}", missing.join(", "))).pending_for(time_left)
            }
            (true, false) => unknown(format!("the subnet of {} is unknown", untold.join(", "))),
            (true, true) => passed(format!("{} of {}, all direct", others.len(), others.len())),
        }
    });

    // The first pod creates the bridge. Some nodes never have pods.
    let bridge = interfaces
        .known()
        .and_then(|interfaces| interfaces.named(BRIDGE));
    if let (Some(bridge), Some(subnet)) = (bridge, subnet_of(all, node)) {
        let wanted = subnet.gateway.to_string();
        let has_address = arcus_network::bridge::has_address(bridge, &wanted);
        // The bridge goes down with its last pod.
        let mut all = interfaces.known().into_iter().flatten();
        let has_pods = all.any(|it| it.name.starts_with("veth"));
        checks
            .on(node, "bridge")
            .is(match (has_address, bridge.up || !has_pods) {
                (Err(finding), _) => finding,
                (Ok(()), false) => failed(format!("{BRIDGE} is down")),
                (Ok(()), true) => passed(format!("{BRIDGE} has {wanted}")),
            });
    }
}

fn subnet_of<'s>(all: &'s Subnets<'_>, node: &Node) -> Option<&'s Subnet> {
    all.iter()
        .find(|(known, _)| known.name == node.name)
        .map(|(_, subnet)| subnet)
}

/// Whether a direct route, without a tunnel, leads to the subnet of this node.
fn leads_to(routes: &[Route], net: &IpNet, node: &Node) -> bool {
    let mut hops = routes.iter().filter(|route| {
        route.via.as_deref() == Some(node.address.as_str()) && !route.dev.starts_with("flannel")
    });
    hops.any(|route| route.to.parse::<IpNet>().ok().as_ref() == Some(net))
}

/// Sends packets to pods on other nodes. `lists` are the nodes' lists of pod addresses.
fn pod_connections(
    cluster: &Cluster<Config>,
    checks: &mut Checks,
    all: &Subnets<'_>,
    lists: &[(&Node, &Observed<Output>)],
) {
    let hosts: Vec<Host<'_>> = lists
        .iter()
        .map(|(node, list)| {
            let subnet = subnet_of(all, node);
            let pods = subnet.map(|subnet| pods::newest(list, &subnet.net));
            let pods = pods.unwrap_or_default();
            let source = match subnet {
                // Only nodes with pods have a bridge.
                Some(subnet) if !pods.is_empty() => subnet.gateway.to_string(),
                _ => node.address.clone(),
            };
            Host { node, pods, source }
        })
        .collect();
    let count: usize = hosts.iter().map(|host| host.pods.len()).sum();
    if count == 0 {
        let check = checks.of_cluster("pods");
        return match lists.iter().find_map(|(_, list)| list.problem()) {
            Some(problem) => check.unanswered(problem),
            None => {
                check.is(warned("no node has pods yet, so nothing was tested").help(START_A_POD))
            }
        };
    }
    let ping = |from: &str, to: &str| probe::query("ping", [from, to]);
    let answers = cluster.survey(pods::pings(&hosts, ping));
    let Some(reached) = pods::evaluate(&hosts, &answers) else {
        return checks.of_cluster("pods").is(warned(format!(
            "none of {count} pod addresses answers on its own node, so nothing was tested"
        ))
        .help(START_A_POD));
    };
    for Reached {
        host,
        tried,
        silent,
    } in reached
    {
        let source = &host.source;
        checks
            .on(host.node, "pods")
            .evaluate(&silent, |silent| match silent.is_empty() {
                true => passed(format!("{tried} of {tried} pods answer {source}")),
                false => failed(format!(
                    "no answer to {source} from {}, although they answer on their own nodes",
                    silent.join(", ")
                )),
            });
    }
}
