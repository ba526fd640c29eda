//! Verification of keepalived's files and service, the holder of the address, and the machine that answers for it.

use crate::config::Config;
use crate::config::paths;
use crate::config::vrrp::{InterfaceNames, VrrpInstance, interfaces};
use crate::facts::gateways::GatewayStates;
use crate::facts::vrid;
use crate::steps::conf;
use crate::steps::unlisted;
use arcus_sdk::{Finding, prelude::*};

/// Largest number of other nodes that are asked who answers for the address.
const OBSERVERS: usize = 3;
const PACKAGE: &str = "keepalived";
/// Seconds until the address stays on one gateway.
const SETTLE: u32 = 20;

pub fn verify(cluster: &Cluster<Config>, instance: &VrrpInstance, checks: &mut Checks) {
    let config = &cluster.config;
    let address = instance.address();
    let outsiders: Vec<&Node> = cluster
        .nodes
        .iter()
        .filter(|node| instance.nodes().all(|gateway| gateway.name != node.name))
        .take(OBSERVERS)
        .collect();
    let mut batch = cluster.batch();
    let gateways = GatewayStates::ask(&mut batch, &cluster.config, instance);
    let outside = batch.each(outsiders.iter().copied(), probe::interfaces());
    let versions = batch.each(instance.nodes(), probe::package(PACKAGE));
    let healthy = batch.each(instance.nodes(), instance.health_queries());
    let mut got = batch.send();
    let (gateways, outside) = (GatewayStates::of(&got.take(gateways)), got.take(outside));
    let healthy = got.take(healthy);
    let versions = got.take(versions);
    for node in instance.nodes() {
        checks.package(node, PACKAGE, versions.of(node));
    }

    let holders = gateways.holders(instance);
    let silent: Vec<&str> = instance
        .nodes()
        .filter(|node| gateways.interfaces(node).is_none())
        .map(|node| node.name.as_str())
        .collect();

    // Second batch: compare the files, and look at the address from another node.
    let vrid = vrid::choose(cluster, instance, gateways.vrid(instance), None, &[]);
    let mut batch = cluster.batch();
    let named = |node: &Node| {
        gateways
            .interfaces(node)
            .and_then(|seen| interfaces(config, instance, node, seen).ok())
    };
    let listened = batch.each_of(
        instance
            .nodes()
            .filter_map(|node| Some((node, probe::vrrp_heard(named(node)?.vrrp)))),
    );
    let files: Vec<_> = instance
        .members
        .iter()
        .map(|member| {
            let names = named(member.node).unwrap_or_else(|| InterfaceNames {
                vip: "unknown".into(),
                vrrp: "unknown".into(),
                prefix_len: instance.prefix_len.unwrap_or_default(),
            });
            let state = gateways.at(member.node);
            let place = state.place(&address);
            let vrid = vrid.as_ref().copied().unwrap_or_default();
            let text = conf::text(cluster, instance, member, &names, vrid, &place);
            let mut files = conf::files(text, &place, state);
            files.extend(conf::programs(instance, state).into_iter().map(|it| it.1));
            files.extend((config.version == 2).then(conf::auth));
            let copies = conf::copies(instance, state).into_iter().map(|it| it.1);
            let files = files.into_iter().map(File::from).chain(copies);
            let (paths, asks): (Vec<_>, Vec<_>) = files
                .map(|file| (file.path.clone(), probe::file_is(file)))
                .unzip();
            // Only now it is known which file keepalived reads.
            let service = probe::service_with(
                paths::UNIT,
                paths::read_at_start(config, instance, &place.main),
            );
            let service = batch.one(member.node, service);
            (member.node, paths, batch.one(member.node, asks), service)
        })
        .collect();
    let observer = observer(instance, &holders, &outsiders, &outside);
    let answered = observer.map(|node| (node, batch.one(node, probe::neighbour(&address))));
    let mut got = batch.send();

    let listened = got.take(listened);
    for (node, paths, ticket, service) in files {
        let file_matches: Observed<Vec<FileMatch>> = got.take(ticket).into_iter().collect();
        checks
            .on(node, "configuration")
            .evaluate(&file_matches, |found| right_files(&paths, found));
        checks
            .on(node, "keepalived")
            .evaluate(&got.take(service), running);
    }
    checks
        .of_cluster(instance.id("one-holder"))
        .is(one_holder(&address, &holders, &silent));
    checks
        .of_cluster(instance.id("right-holder"))
        .is(right_holder(instance, &holders, &silent, &healthy));
    if let Ok(vrid) = vrid {
        let check = checks.of_cluster(instance.id("unlisted"));
        check.is(unlisted::finding(
            cluster, instance, &gateways, vrid, &listened,
        ));
    }
    let check = checks.of_cluster(instance.id("answers"));
    match answered {
        None => check.warned(format!("no other node is in the network of {address}")),
        Some((node, ticket)) => {
            let mac = holders.first().and_then(|holder| {
                Some(
                    gateways
                        .interfaces(holder)?
                        .with_address(&address)?
                        .mac
                        .to_lowercase(),
                )
            });
            check.evaluate(&got.take(ticket), |answer| {
                // The address can move between the two batches.
                let is_own = |mac: &&str| {
                    let all = instance
                        .nodes()
                        .filter_map(|node| gateways.interfaces(node));
                    all.flatten().any(|own| own.mac.eq_ignore_ascii_case(mac))
                };
                let moves = answer.as_deref().filter(is_own).map(|_| SETTLE);
                right_answer(&address, node, answer.as_deref(), mac).pending_for(moves)
            });
        }
    }
}

/// Whether a gateway has the right files.
fn right_files(paths: &[String], found: &[FileMatch]) -> Finding {
    let wrong: Vec<String> = paths
        .iter()
        .zip(found)
        .filter_map(|(path, file_match)| match file_match {
            FileMatch::Same => None,
            FileMatch::Differs => Some(format!("{path} differs")),
            FileMatch::Absent => Some(format!("{path} does not exist")),
        })
        .collect();
    match wrong.is_empty() {
        true => passed(paths.join(", ")),
        false => failed(wrong.join("; ")),
    }
}

fn running(service: &Option<ServiceFact>) -> Finding {
    match service {
        None => failed("not installed"),
        Some(service) if !service.active => failed("not running"),
        Some(service) if !service.enabled => {
            failed("running, but not enabled: it does not start after a reboot")
        }
        Some(service) if service.stale => failed("running with an old configuration"),
        Some(_) => passed("running and enabled, with the current configuration"),
    }
}

/// Whether the holder answers for the address. `node` has asked; `mac` is that of the holder.
fn right_answer(address: &str, node: &Node, answer: Option<&str>, mac: Option<String>) -> Finding {
    let name = &node.name;
    match (answer, mac) {
        (None, _) => pending(
            SETTLE,
            format!("no answer for {address}, asked from {name}"),
        ),
        (Some(answer), Some(mac)) if answer.to_lowercase() == mac => {
            passed(format!("{address} is at {mac}, seen from {name}"))
        }
        (Some(answer), Some(mac)) => failed(format!(
            "{answer} answers for {address} in the network of {name}, but the holder is {mac}"
        )),
        (Some(answer), None) => failed(format!(
            "{answer} answers for {address} in the network of {name}, but no gateway has it"
        )),
    }
}

fn names(nodes: &[&Node]) -> String {
    nodes
        .iter()
        .map(|node| node.name.as_str())
        .collect::<Vec<_>>()
        .join(" and ")
}

fn one_holder(address: &str, holders: &[&Node], silent: &[&str]) -> Finding {
    match holders {
        // More than one holder is wrong, even if some gateways did not answer.
        [_, _, ..] => pending(
            SETTLE,
            format!(
                "{address} is on {}; see `journalctl -u keepalived` on them",
                names(holders)
            ),
        ),
        _ if !silent.is_empty() => unknown(format!("{} did not answer", silent.join(" and "))),
        [] => pending(SETTLE, format!("no node has {address}")),
        [holder] => passed(format!("{address} is on {}", holder.name)),
    }
}

fn right_holder(
    instance: &VrrpInstance,
    holders: &[&Node],
    silent: &[&str],
    healthy: &PerNode<Vec<Observed<Output>>>,
) -> Finding {
    if !silent.is_empty() {
        return unknown(format!("{} did not answer", silent.join(" and ")));
    }
    let mut failures = Vec::new();
    for node in instance.nodes() {
        let answers = healthy.of(node).iter().map(Observed::as_ref);
        match answers.collect::<Observed<Vec<&Output>>>() {
            Known(answers) => {
                let own: Vec<bool> = answers.iter().map(|it| it.status != 0).collect();
                failures.push((own, node));
            }
            Unknown(problem) => {
                return unknown(format!(
                    "cannot check the health of {}: {}",
                    node.name, problem.message
                ));
            }
        }
    }
    let address = instance.address();
    let healthy_nodes = failures.iter().filter(|(own, _)| !own.contains(&true));
    // Among equal gateways, the usual order applies.
    let best = failures.iter().min_by_key(|(own, _)| own).map(|it| it.1);
    match (best, holders) {
        (Some(best), [holder]) if best.name == holder.name => passed(format!(
            "{} of {} are healthy",
            healthy_nodes.count(),
            instance.members.len()
        )),
        (Some(best), [holder]) => pending(
            SETTLE,
            format!(
                "{} has {address}, but {} should have it",
                holder.name, best.name
            ),
        ),
        (Some(best), _) => pending(SETTLE, format!("{} should have {address}", best.name)),
        (None, _) => unknown("the cluster has no gateway"),
    }
}

/// A node in the address's network that does not hold it. Prefers nodes that are not gateways.
fn observer<'a>(
    instance: &VrrpInstance<'a>,
    holders: &[&Node],
    outsiders: &[&'a Node],
    seen: &PerNode<Observed<Vec<NetworkInterface>>>,
) -> Option<&'a Node> {
    let vip = instance.vip;
    let near = |interfaces: &Vec<NetworkInterface>| {
        let nets = interfaces.iter().flat_map(|interface| &interface.addresses);
        nets.filter_map(|cidr| cidr.parse::<arcus_sdk::net::Ipv4Net>().ok())
            .any(|net| net.contains(&vip))
    };
    let outsider = outsiders
        .iter()
        .copied()
        .find(|node| seen.of(node).is_known_and(near));
    outsider.or_else(|| {
        instance
            .nodes()
            .find(|node| holders.iter().all(|holder| holder.name != node.name))
    })
}
