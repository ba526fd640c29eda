//! Verification of keepalived's files and service, the holder of the address, and the machine that answers for it.

use crate::config::Config;
use crate::config::paths;
use crate::config::vrrp::{InterfaceNames, Member, VrrpInstance, interfaces};
use crate::facts::gateways::{GatewayState, GatewayStates};
use crate::facts::vrid;
use crate::steps::conf;
use crate::steps::unlisted;
use arcus_sdk::{Asks, Finding, oom, prelude::*};

/// Largest number of other nodes that are asked who answers for the address.
const OBSERVERS: usize = 3;
const PACKAGE: &str = "keepalived";
/// Seconds until the address stays on one gateway.
const SETTLE: u32 = 20;

survey! {
    struct Facts(config: &Config, instance: &VrrpInstance, outsiders: &[&Node]) {
        gateways: GatewayStates = GatewayStates::ask(config, instance),
        outside: PerNode<Observed<Vec<NetworkInterface>>> = survey::each(outsiders.iter().copied(), probe::interfaces()),
        versions: PerNode<Observed<Option<String>>> = survey::each(instance.nodes(), probe::package(PACKAGE)),
        scores: PerNode<Observed<Output>> = survey::each(instance.nodes(), paths::PROTECTION.ask()),
        healthy: PerNode<Vec<Observed<Output>>> = survey::each(instance.nodes(), instance.health_queries()),
    }

    /// The second round trip. Only the first shows the interfaces, the holder, and which file keepalived reads.
    struct Details(cluster: &Cluster<Config>, instance: &VrrpInstance, gateways: &GatewayStates, vrid: u8, observer: Option<&Node>) {
        listened: PerNode<Observed<Vec<Vrrp>>> = survey::pairs(instance.nodes().filter_map(|node| {
            let names = interfaces(&cluster.config, instance, node, gateways.interfaces(node)?).ok()?;
            Some((node, probe::vrrp_heard(names.vrrp)))
        })),
        daemons: PerNode<Daemon> = survey::pairs(instance.members.iter().map(|member| {
            (member.node, daemon(cluster, instance, member, gateways.at(member.node), vrid))
        })),
        /// The MAC address that answers for the virtual address.
        owner: Option<Observed<Option<String>>> =
            survey::optional(observer.map(|node| survey::one(node, probe::neighbour(instance.address())))),
    }
}

probes! {
    struct Daemon(files: Vec<File>, read_at_start: Vec<&str>) {
        files: Observed<Finding> = compare(files),
        service: Observed<Option<ServiceFact>> = probe::service_with(paths::UNIT, read_at_start),
    }
}

pub fn verify(cluster: &Cluster<Config>, instance: &VrrpInstance, checks: &mut Checks) {
    let address = instance.address();
    let is_outside = |node: &&Node| instance.nodes().all(|gateway| gateway.name != node.name);
    let outsiders = Vec::from_iter(cluster.nodes.iter().filter(is_outside).take(OBSERVERS));
    let facts = cluster.survey(Facts::ask(&cluster.config, instance, &outsiders));
    let (gateways, holders) = (&facts.gateways, facts.gateways.holders(instance));
    let silent = instance
        .nodes()
        .filter(|it| gateways.interfaces(it).is_none());
    let silent = Vec::from_iter(silent.map(|node| node.name.as_str()));
    let vrid = vrid::choose(cluster, instance, gateways.vrid(instance), None, &[]).ok();
    let observer = observer(instance, &holders, &outsiders, &facts.outside);
    let details = Details::ask(cluster, instance, gateways, vrid.unwrap_or(0), observer);
    let details = cluster.survey(details);

    for node in instance.nodes() {
        let Daemon { files, service } = details.daemons.of(node);
        checks.package(node, PACKAGE, facts.versions.of(node));
        checks
            .on(node, "configuration")
            .evaluate(files, Finding::clone);
        checks.on(node, "keepalived").evaluate(service, running);
        oom::check(node, facts.scores.of(node), checks);
    }
    let mut add = |id: &str, finding| checks.of_cluster(instance.id(id)).is(finding);
    add("one-holder", one_holder(&address, &holders, &silent));
    let preferred = right_holder(instance, &holders, &silent, &facts.healthy);
    add("right-holder", preferred);
    if let Some(vrid) = vrid {
        let others = unlisted::finding(cluster, instance, gateways, vrid, &details.listened);
        add("unlisted", others);
    }
    let check = checks.of_cluster(instance.id("answers"));
    let Some((node, owner)) = observer.zip(details.owner) else {
        return check.warned(format!("no other node is in the network of {address}"));
    };
    let held = (holders.first()).and_then(|it| gateways.interfaces(it)?.with_address(&address));
    let mac = held.map(|interface| interface.mac.to_lowercase());
    check.evaluate(&owner, |answer| {
        // The address can move between the two round trips.
        let is_own = |mac: &&str| gateways.macs().contains(&mac.to_lowercase());
        let moves = answer.as_deref().filter(is_own).map(|_| SETTLE);
        right_answer(&address, node, answer.as_deref(), mac).pending_for(moves)
    });
}

/// The probes for the files that a gateway should have, and for its service.
fn daemon(
    cluster: &Cluster<Config>,
    instance: &VrrpInstance,
    member: &Member,
    state: &GatewayState,
    vrid: u8,
) -> Asks<Daemon> {
    let (config, seen) = (&cluster.config, state.interfaces.known());
    let names = seen.and_then(|seen| interfaces(config, instance, member.node, seen).ok());
    let names = names.unwrap_or_else(|| InterfaceNames {
        vip: "unknown".into(),
        vrrp: "unknown".into(),
        prefix_len: instance.prefix_len.unwrap_or_default(),
        is_first_address: true,
    });
    let place = state.place(&instance.address());
    let text = conf::text(cluster, instance, member, &names, vrid, &place);
    let mut files = conf::files(text, &place);
    files.extend(conf::programs(instance).into_iter().map(|it| it.1));
    files.extend((config.version == 2).then(conf::auth));
    let copies = conf::copies(instance, state).into_iter().map(|it| it.1);
    let files = files.into_iter().map(File::from).chain(copies).collect();
    Daemon::ask(files, paths::read_at_start(config, instance, &place.main))
}

fn compare(files: Vec<File>) -> Asks<Observed<Finding>> {
    let paths = Vec::from_iter(files.iter().map(|file| file.path.clone()));
    Vec::from_iter(files.into_iter().map(probe::file_is)).convert(move |found| {
        Observed::<Vec<_>>::from_iter(found).map(|found| right_files(&paths, &found))
    })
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

pub fn one_holder(address: &str, holders: &[&Node], silent: &[&str]) -> Finding {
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
