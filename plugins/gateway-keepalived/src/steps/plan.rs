//! Desired state: keepalived on every gateway, each with its own priority. They reload one at a time, the holder last.

use crate::config::Config;
use crate::config::health;
use crate::config::paths;
use crate::config::vrrp::{InterfaceNames, Member, VrrpInstance, interfaces};
use crate::facts::gateways::{GatewayState, GatewayStates};
use crate::steps::conf;
use crate::steps::holder;
use crate::steps::leftovers;
use crate::steps::segment;
use arcus_sdk::prelude::*;

survey! {
    struct Facts(cluster: &Cluster<Config>, instances: &[VrrpInstance]) {
        /// Of each instance.
        gateways: Vec<GatewayStates> = survey::all(instances.iter().map(|it| GatewayStates::ask(&cluster.config, it))),
        without_address: PerNode<GatewayState> = survey::each(
            leftovers::without_address(cluster, &instances[0]),
            GatewayState::ask(&cluster.config, &instances[0]),
        ),
    }
}

/// Adds the desired state to the plan, or problems if something conflicts with it.
pub fn plan(cluster: &Cluster<Config>, instances: &[VrrpInstance], plan: &mut Plan) {
    let facts = cluster.survey(Facts::ask(cluster, instances));
    let removed = |(node, state)| leftovers::removed_address(cluster, &instances[0], node, state);
    if let Some(problem) = facts.without_address.iter().find_map(removed) {
        plan.problem(problem);
    }
    let mut used_vrid = None;
    for (instance, gateways) in instances.iter().zip(&facts.gateways) {
        used_vrid = plan_instance(cluster, instance, gateways, used_vrid, plan).or(used_vrid);
    }
}

/// Plans one VRRP instance and returns its virtual router id. `used` is the id of the previous instance.
fn plan_instance(
    cluster: &Cluster<Config>,
    instance: &VrrpInstance,
    gateways: &GatewayStates,
    used: Option<u8>,
    plan: &mut Plan,
) -> Option<u8> {
    let config = &cluster.config;
    let named: Vec<Observed<InterfaceNames>> = instance
        .nodes()
        .map(|node| name_interfaces(config, instance, node, &gateways.at(node).interfaces, plan))
        .collect();
    warn_of_routes(instance, &named, plan);
    let vrid = segment::check(cluster, instance, gateways, &named, used, plan)?;
    let prepared: Vec<Prepared<'_>> = instance
        .members
        .iter()
        .zip(&named)
        .map(|(member, names)| prepare(cluster, instance, gateways, member, names, vrid, plan))
        .collect();
    let running = run(config, instance, gateways, prepared, plan);
    if let Some(first) = instance.nodes().next() {
        let answering = || {
            instance
                .nodes()
                .filter(|it| gateways.at(it).interfaces.known().is_some())
        };
        let holder = answering()
            .find(|it| gateways.at(it).serves(&instance.address()))
            .unwrap_or(first);
        // With an interface of its own, the others may have no route to the address.
        let other = answering().find(|it| it.name != holder.name && config.interface.is_none());
        let mut probes = holder::probes(instance);
        probes.extend(
            other
                .into_iter()
                .flat_map(|it| holder::delivery(instance, holder, it)),
        );
        // Wait until the address is on the best gateway. Before that, it may still move, and clients may not reach it.
        plan.wait(
            "answering",
            first,
            probes,
            &format!(
                "only the best {} has {}",
                instance.member(),
                instance.address()
            ),
            holder::settle_time(config),
        )
        .of(instance.id("vip"))
        .after(&running)
        .provides(instance.milestone());
    }
    Some(vrid)
}

/// A gateway whose keepalived can start.
struct Prepared<'a> {
    node: &'a Node,
    /// The steps that write its files.
    steps: Vec<Planned>,
    /// The file that keepalived reads first.
    main: String,
    /// The new configuration needs a restart, not a reload.
    restarts: bool,
}

/// Installs keepalived on a gateway, and writes its files.
fn prepare<'a>(
    cluster: &Cluster<Config>,
    instance: &VrrpInstance<'_>,
    gateways: &GatewayStates,
    member: &Member<'a>,
    names: &Observed<InterfaceNames>,
    vrid: u8,
    plan: &mut Plan,
) -> Prepared<'a> {
    let node = member.node;
    let state = gateways.at(node);
    paths::PROTECTION.plan(node, plan);
    let installed = plan.package("install", node, "keepalived");
    // Debian's package starts keepalived. With a leftover configuration, that would look like one that others use.
    let installs_last = leftovers::has_unused_instances(state);
    let first = Vec::from_iter((!installs_last).then(|| installed.clone()));
    let mut steps = first.clone();
    for (verb, program) in conf::programs(instance) {
        steps.push(plan.file(verb, node, program).after(&first));
    }
    let copies = conf::copies(instance, state);
    if !copies.is_empty() {
        let folder = plan
            .directory("scripts", node, health::UNCONFINED, 0o755)
            .after(&first);
        for (verb, copy) in copies {
            steps.push(plan.file(&verb, node, copy).after([&folder]));
        }
    }
    steps.push(if cluster.config.version == 2 {
        plan.file("password", node, conf::auth()).after(&first)
    } else {
        // Only version 2 reads the password file.
        plan.absent("no-password", node, paths::AUTH)
    });
    let place = state.place(&instance.address());
    if let Some(problem) = place.refusal(node) {
        plan.problem(problem);
    }
    let text = names
        .known()
        .map(|names| conf::text(cluster, instance, member, names, vrid, &place))
        .unwrap_or_default();
    let files = conf::files(text.clone(), &place);
    let theirs = leftovers::of_paused(state, &instance.address());
    if !theirs.is_empty() {
        plan.warn(leftovers::warning(node, &theirs, place.added));
    }
    for (verb, file) in ["configure", "include"].into_iter().zip(files) {
        let mut written = plan
            .file(verb, node, file)
            .after(&steps)
            .known(names)
            .known(&state.configuration)
            .known(&state.selinux);
        if !theirs.is_empty() && !place.added {
            written = written.disrupts(Disruption::Adopt);
        }
        steps.push(written);
    }
    if installs_last {
        steps.push(installed.after(&steps));
    }
    Prepared {
        node,
        steps,
        restarts: !place.added && state.restarts(&text),
        main: place.main,
    }
}

/// Runs keepalived on one gateway after the other. The holder is the last of those that already run it.
fn run(
    config: &Config,
    instance: &VrrpInstance<'_>,
    gateways: &GatewayStates,
    mut prepared: Vec<Prepared<'_>>,
    plan: &mut Plan,
) -> Vec<Planned> {
    let serves = |node: &Node| gateways.at(node).serves(&instance.address());
    // A new gateway would take the address, because the holder sends it no advertisements before its reload. But if the
    // holder restarts, the new one must be ready to take over.
    let holder_reloads = prepared.iter().any(|gateway| {
        serves(gateway.node) && gateways.at(gateway.node).runs() && !gateway.restarts
    });
    let follows_holder = |node: &Node| holder_reloads && !gateways.at(node).runs();
    prepared.sort_by_key(|gateway| (follows_holder(gateway.node), serves(gateway.node)));
    let interfaces = probe::interfaces().on_each(instance.nodes());
    // keepalived 2.3 obeys the holder of an old address, so a new one appears only when that holder has restarted.
    let is_new = gateways.holders(instance).is_empty() && prepared.iter().any(|it| it.restarts);
    let mut running: Vec<Planned> = Vec::new();
    for gateway in prepared {
        let mut step = plan
            .service("run", gateway.node, paths::UNIT)
            .newer_than(paths::read_at_start(config, instance, &gateway.main))
            .after(&gateway.steps)
            .group(instance.id("keepalived"));
        if !is_new {
            let expect = format!("a {} has {}", instance.member(), instance.address());
            step = step.until(interfaces.clone(), expect, 20);
        }
        if serves(gateway.node) || follows_holder(gateway.node) {
            // Within a group, a step that is ready could run before earlier ones that are not.
            step = step.after(&running);
        }
        if !gateway.restarts {
            step = step.reload();
        } else if serves(gateway.node) {
            step = step.disrupts(Disruption::Outage);
        }
        running.push(step);
    }
    running
}

/// Warns if the virtual address is on an interface without an address of its own: then only its holder has a route to
/// that network.
fn warn_of_routes(instance: &VrrpInstance, named: &[Observed<InterfaceNames>], plan: &mut Plan) {
    let first = instance.nodes().zip(named).find_map(|(node, names)| {
        let names = names.known()?;
        (names.vip != names.vrrp).then_some((node, names))
    });
    if let Some((node, names)) = first {
        let message = format!(
            "{} on {} has no address of its own: Arcus cannot check whether {} is free, and answers to users may leave through another interface",
            names.vip,
            node.name,
            instance.address()
        );
        let help = format!(
            "on every {}, check with `ip route get USER from {}` that answers leave through {}",
            instance.member(),
            instance.address(),
            names.vip
        );
        plan.warn(problem("vip.routes", message).on(node).help(help));
    }
}

fn name_interfaces(
    config: &Config,
    instance: &VrrpInstance,
    node: &Node,
    seen: &Observed<Vec<NetworkInterface>>,
    plan: &mut Plan,
) -> Observed<InterfaceNames> {
    match seen {
        Unknown(problem) => Unknown(problem.clone()),
        Known(seen) => match interfaces(config, instance, node, seen) {
            Ok(names) => Known(names),
            Err(problem) => {
                plan.problem(problem.clone());
                Unknown(problem)
            }
        },
    }
}
