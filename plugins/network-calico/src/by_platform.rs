//! Verifies Calico that the platform's installer set up: the address pool, and on every node the service, BGP sessions,
//! routes and tunnel.

use crate::prerequisites::{BGP, IPIP};
use crate::{Config, SHARE, UNIT};
use arcus_network::{Underlay, any_answer, not_installed, other_networks, peers, runs};
use arcus_sdk::net::IpNet;
use arcus_sdk::prelude::*;
use arcus_sdk::startup_time_left;

/// Seconds until all BGP sessions are established after Calico's start.
const SETTLE: u64 = 90;

probes! {
    struct Seen(peers: &[&Node]) {
        service: Observed<Option<ServiceFact>> = probe::service(UNIT),
        routes: Observed<Vec<Route>> = probe::routes(),
        interfaces: Observed<Vec<NetworkInterface>> = probe::interfaces(),
        has_ipip: Observed<bool> = IPIP.exists(),
        sessions: Observed<Output> = probe::query("bgp-peers", []),
        reach: Vec<Observed<Reachability>> = Vec::from_iter(peers.iter().map(|peer| probe::reach(&peer.address, BGP))),
    }
}

survey! {
    struct Facts(cluster: &Cluster<Config>, members: &[&Node]) {
        nodes: PerNode<Seen> = survey::pairs(members.iter().enumerate().map(|(place, node)| (*node, Seen::ask(&peers(members, place))))),
        pools: PerNode<Observed<Output>> = survey::each(cluster.lock_nodes(), probe::query("pools", [])),
        others: Vec<Problem> = other_networks::ask(cluster, members, "calico"),
        underlay: Underlay = Underlay::ask(members, &[IPIP.name]),
    }
}

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
    let range = SHARE.range(&cluster.config.pods)?;
    let members = cluster.pod_nodes();
    let facts = cluster.survey(Facts::ask(cluster, &members));
    other_networks::check(checks, &facts.others);
    if let Some(why) = not_installed(UNIT, facts.nodes.iter().map(|(_, it)| &it.service)) {
        for node in &members {
            checks.on(node, "running").unknown(why.as_str());
        }
        return Ok(());
    }
    facts.underlay.check(&members, checks);
    match any_answer(&facts.pools) {
        None => {}
        // Some nodes have no calicoctl.
        Some(Unknown(problem)) if problem.code == "query.missing" => {}
        Some(pools) => checks
            .of_cluster("pool")
            .evaluate(pools, |pools| in_pool(&range, pools)),
    }

    for (place, node) in members.iter().enumerate() {
        let seen = facts.nodes.of(node);
        let others: Vec<&Node> = members
            .iter()
            .copied()
            .filter(|other| other.name != node.name)
            .collect();
        of_node(checks, node, &others, &peers(&members, place), &range, seen);
    }
    Ok(())
}

fn of_node(
    checks: &mut Checks,
    node: &Node,
    others: &[&Node],
    peers: &[&Node],
    range: &IpNet,
    seen: &Seen,
) {
    let (service, routes) = (&seen.service, &seen.routes);
    checks
        .on(node, "running")
        .evaluate(service, |service| runs(UNIT, service.as_ref()));

    let time_left = startup_time_left(service, SETTLE);
    checks.on(node, "routes").evaluate(routes, |routes| {
        let missing = without_route(others, range, routes);
        let total = others.len();
        match missing.is_empty() {
            true => passed(format!("{total} of {total}, learned by BGP")),
            false => failed(format!("no route to {}", missing.join(", "))).pending_for(time_left),
        }
    });

    bgp(checks, node, peers, others.len(), &seen.reach, time_left);
    match &seen.sessions {
        // Some nodes have no calicoctl. The routes prove the sessions too.
        Unknown(problem) if problem.code == "query.missing" => {}
        sessions => checks.on(node, "sessions").evaluate(sessions, |said| {
            established(&said.text(), others, time_left)
        }),
    }

    tunnel(checks, node, seen);
}

/// Nodes without a BGP route to their pods in the pod range.
fn without_route<'a>(others: &[&'a Node], range: &IpNet, routes: &[Route]) -> Vec<&'a str> {
    let leads_to = |route: &Route, node: &Node| {
        route.proto == "bird"
            && route.via.as_deref() == Some(node.address.as_str())
            && route
                .to
                .parse::<IpNet>()
                .is_ok_and(|to| range.contains(&to))
    };
    let missing = others
        .iter()
        .filter(|node| !routes.iter().any(|route| leads_to(route, node)));
    missing.map(|node| node.name.as_str()).collect()
}

fn bgp(
    checks: &mut Checks,
    node: &Node,
    peers: &[&Node],
    others: usize,
    reach: &[Observed<Reachability>],
    time_left: Option<u32>,
) {
    let check = checks.on(node, "bgp");
    let mut shut = Vec::new();
    for (peer, look) in peers.iter().zip(reach) {
        match look {
            Known(Reachability::Open) => {}
            Known(Reachability::Refused) => shut.push(format!("{} refuses", peer.name)),
            Known(Reachability::Silent) => {
                shut.push(format!("{} does not answer (firewall?)", peer.name))
            }
            Unknown(problem) => return check.unanswered(problem),
        }
    }
    check.is(match shut.is_empty() {
        true if peers.len() < others => {
            passed(format!("{} of {others} tested, all open", peers.len()))
        }
        true => passed(format!("{others} of {others} open")),
        false => failed(shut.join(", ")).pending_for(time_left),
    });
}

/// Parses the output of `calicoctl node status`.
fn established(said: &str, others: &[&Node], time_left: Option<u32>) -> arcus_sdk::Finding {
    let Some(table) = parse::table(said, "PEER ADDRESS") else {
        let first = said
            .lines()
            .find(|line| !line.trim().is_empty())
            .unwrap_or("no output");
        return match others.is_empty() {
            true => passed("there is no other node"),
            false => failed(format!("calicoctl shows no peers: {first}")).pending_for(time_left),
        };
    };
    let stands = |node: &&&Node| {
        let row = table.find("PEER ADDRESS", &node.address);
        row.is_some_and(|row| {
            row.get("STATE") == Some("up") && row.get("INFO") == Some("Established")
        })
    };
    let down: Vec<&str> = others
        .iter()
        .filter(|node| !stands(node))
        .map(|node| node.name.as_str())
        .collect();
    match down.is_empty() {
        true => passed(format!("{} of {} established", others.len(), others.len())),
        false => failed(format!("no session with {}", down.join(", "))).pending_for(time_left),
    }
}

fn tunnel(checks: &mut Checks, node: &Node, seen: &Seen) {
    let check = checks.on(node, "tunnel");
    match (&seen.interfaces, &seen.has_ipip) {
        (Unknown(problem), _) | (_, Unknown(problem)) => check.unanswered(problem),
        (Known(interfaces), Known(has_ipip)) => check.is(match interfaces.named("tunl0") {
            Some(tunl0) if tunl0.up => passed(format!("tunl0 is up, MTU {}", tunl0.mtu)),
            Some(_) => failed("tunl0 is down"),
            None if *has_ipip => failed("the kernel has IPIP, but the interface tunl0 is missing"),
            None => warned("this kernel has no IPIP, so the tunnel was not tested"),
        }),
    }
}

fn in_pool(range: &IpNet, pools: &Output) -> arcus_sdk::Finding {
    let said = pools.text();
    let found: Vec<&str> = parse::assignments(&said, "cidr").collect();
    let other = found
        .iter()
        .find(|cidr| cidr.parse::<IpNet>().ok().as_ref() != Some(range));
    match (pools.is_ok(), found.is_empty(), other) {
        (false, ..) => failed(format!(
            "calicoctl exited with status {}: {}",
            pools.status,
            pools.error_text().trim()
        )),
        (true, true, _) => failed("Calico has no address pool"),
        (true, false, None) => passed(range.to_string()),
        (true, false, Some(other)) => failed(format!("the pool is {other}, should be {range}")),
    }
}
