//! The desired state of every node, and problems that are found before anything is changed.

use crate::files::{self, BRIDGE, CNI, CNI_FOLDER, FOLDER, FORWARDING, PEERS, UNIT, UNIT_FILE};
use crate::layout::{Endpoint, Layout};
use crate::{Config, SHARE, changes, firewall, kernel, mtu, networkd};
use arcus_network::kube_router::{self, Settings as _};
use arcus_sdk::iptables;
use arcus_sdk::net::{IpNet, Ipv4Net};
use arcus_sdk::prelude::*;

/// Bytes that a tunnel adds to each packet: Ethernet, VXLAN, UDP, IPv4.
pub const OVERHEAD: u32 = 50;
/// Only one node at a time recreates its tunnels.
const GROUP: &str = "vxlan-mesh";

probes! {
    struct Seen(unit: arcus_sdk::FileSpec) {
        interfaces: Observed<Vec<NetworkInterface>> = probe::interfaces(),
        routes: Observed<Vec<Route>> = probe::routes(),
        tunnels: Observed<Output> = probe::query("tunnels", []),
        cni: Observed<Output> = probe::query("cni", []),
        ports: Observed<Output> = mtu::ask_ports(),
        iptables: iptables::Package = iptables::Package::ask(),
        service: Observed<Option<ServiceFact>> = probe::service(UNIT),
        unit: Observed<Option<FileFact>> = probe::content(UNIT_FILE, 8_192),
        desired: Observed<FileMatch> = probe::file_is(unit),
        manager: networkd::Manager = networkd::Manager::ask(),
        open_program: Observed<Option<FileFact>> = kube_router::ask_remover::<Config>(),
    }
}

/// Plans all nodes.
pub fn plan(
    cluster: &Cluster<Config>,
    layout: &Layout<'_>,
    plan: &mut Plan,
) -> Result<(), Problem> {
    let config = &cluster.config;
    let nodes = observe(cluster, layout);
    for endpoint in &layout.endpoints {
        let (node, seen) = (endpoint.node, nodes.of(endpoint.node));
        check_node(cluster, layout, endpoint, seen, plan);
        let conflict =
            other_range(layout, node, seen).or_else(|| other_bridge(layout, endpoint, seen));
        if let Some(problem) = conflict {
            plan.problem(problem);
        }
        let programs = programs(cluster, node, seen, plan);
        plan_tunnels(cluster, layout, endpoint, &programs, seen, plan);
        let written = plan_pods(config, endpoint, plan);
        if let (Known(interfaces), Known(ports)) = (&seen.interfaces, &seen.ports)
            && mtu::differs(config, interfaces, ports).is_some()
        {
            mtu::plan(config, node, &written, plan);
        }
        networkd::plan(config, node, &seen.manager, plan);
    }
    if let Some(image) = config.image() {
        return kube_router::plan(cluster, image, plan);
    }
    let mut closed = cluster.pod_nodes();
    closed.retain(|node| nodes.of(node).open_program.is_known_and(Option::is_some));
    kube_router::remove(cluster, &closed, plan)
}

fn observe(cluster: &Cluster<Config>, layout: &Layout<'_>) -> PerNode<Seen> {
    let probes =
        (layout.endpoints.iter()).map(|it| (it.node, Seen::ask(files::unit(cluster, layout, it))));
    cluster.survey(survey::pairs(probes))
}

/// Whether the tunnels end at an address that the machine no longer has.
fn has_moved(seen: &Seen) -> bool {
    let unit = seen
        .unit
        .known()
        .and_then(|it| Some(it.as_ref()?.text()))
        .unwrap_or_default();
    let old = unit
        .split(" local ")
        .nth(1)
        .and_then(|it| it.split(' ').next());
    old.is_some_and(|old| {
        seen.interfaces
            .is_known_and(|it| it.with_address(old).is_none())
    })
}

/// Follows machines to their new addresses. The block of a node depends on its address, so its pods must start again.
pub fn repair(cluster: &Cluster<Config>, layout: &Layout<'_>, plan: &mut Plan) {
    let nodes = observe(cluster, layout);
    if !nodes.iter().any(|(_, seen)| has_moved(seen)) {
        return;
    }
    for endpoint in &layout.endpoints {
        let (node, seen) = (endpoint.node, nodes.of(endpoint.node));
        if !seen.unit.is_known_and(Option::is_some) {
            continue;
        }
        check_node(cluster, layout, endpoint, seen, plan);
        let unit = plan_tunnels(cluster, layout, endpoint, &[], seen, plan);
        if has_moved(seen) {
            let written = plan_pods(&cluster.config, endpoint, plan);
            let deleted = plan
                .command("old-bridge", node, ["ip", "link", "delete", BRIDGE])
                .until(
                    [probe::interfaces().on(node)],
                    "no pod has an old address",
                    10,
                )
                .title("disconnect the pods with old addresses")
                .disrupts(Disruption::Outage)
                .after([&written])
                .provides(milestone::NETWORK_READY);
            // The old unit shows that an interrupted repair must continue.
            unit.after([&written, &deleted]);
        }
    }
}

/// Evaluates `old-bridge`.
pub fn has_no_old_bridge(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let layout =
        crate::layout::read(cluster).or_else(|_| unmet("the cluster file has mistakes"))?;
    let gateway = layout.of(case.subject())?.gateway().to_string();
    let interfaces = case.fact(probe::interfaces())?;
    match interfaces.named(BRIDGE).is_some() && interfaces.with_address(&gateway).is_none() {
        true => unmet(format!("{BRIDGE} has an old address")),
        false => met(),
    }
}

/// Folders of the CNI programs in the distributions' package. Upstream's packages of Kubernetes bring their own.
const PACKAGED: [&str; 2] = ["/usr/lib/cni", "/usr/libexec/cni"];

/// Installs the programs that the files here need.
fn programs(cluster: &Cluster<Config>, node: &Node, seen: &Seen, plan: &mut Plan) -> Vec<Planned> {
    let mut installed = Vec::new();
    let pods = cluster.requirements.pods.as_ref();
    if pods.is_some_and(|pods| PACKAGED.contains(&pods.cni_programs.as_str())) {
        let programs = plan.package("programs", node, "containernetworking-plugins");
        installed.push(programs.provides(milestone::NETWORK_READY));
    }
    if !firewall::rules(cluster).is_empty() {
        installed.push(seen.iptables.plan(node, plan));
    }
    installed
}

/// Whether the unit runs with another file than the desired one. A run may have stopped after it wrote the file.
fn needs_restart(seen: &Seen) -> bool {
    let differs = seen.desired.is_known_and(|it| *it != FileMatch::Same);
    seen.service.is_known_and(|service| {
        service
            .as_ref()
            .is_some_and(|service| service.active && (differs || service.stale))
    })
}

/// Returns the step that writes the unit.
fn plan_tunnels(
    cluster: &Cluster<Config>,
    layout: &Layout<'_>,
    endpoint: &Endpoint<'_>,
    programs: &[Planned],
    seen: &Seen,
    plan: &mut Plan,
) -> Planned {
    let (config, node) = (&cluster.config, endpoint.node);
    let folder = plan.directory("folder", node, FOLDER, 0o755);
    let peers = plan
        .file("peers", node, files::peers(config, layout, endpoint))
        .after([&folder])
        .title("write the routes to other nodes' pods");
    let forwarding = plan
        .file("forwarding", node, files::forwarding(layout, endpoint))
        .after([&folder])
        .title("write the tunnel ends of the routes");
    let unit = plan
        .file("unit", node, files::unit(cluster, layout, endpoint))
        .title(format!(
            "write the unit that creates the tunnels at boot, with {} for {}",
            endpoint.block, node.name
        ));
    let old = seen.unit.known().and_then(Option::as_ref);
    let unit = match old.is_some_and(|it| changes::interrupts(config, &it.text())) {
        true => unit.disrupts(Disruption::Outage),
        false => unit,
    };
    // A reload updates routes without interrupting traffic. It does not apply a changed unit file.
    let run = plan
        .service("run", node, UNIT)
        .newer_than([PEERS, FORWARDING])
        .after([&unit, &peers, &forwarding])
        .after(programs);
    let run = match needs_restart(seen) {
        true => run.title(format!("restart {UNIT}")).group(GROUP),
        false => run.reload(),
    };
    let mesh = plan
        .command("mesh", node, ["systemctl", "restart", UNIT])
        .until(
            kernel::asks().values().map(|ask| ask.on(node)),
            "the kernel has a tunnel and a route to every other node",
            10,
        )
        .title("recreate the tunnels if the kernel differs from the files")
        .group(GROUP)
        .after([&run])
        .provides(milestone::NETWORK_READY);

    let rules = firewall::asks(firewall::rules(cluster), layout);
    if !rules.is_empty() {
        plan.command("rules", node, ["systemctl", "reload", UNIT])
            .until(
                rules.iter().map(|ask| ask.on(node)),
                "iptables has the rules for pods",
                10,
            )
            .title("add missing firewall rules for pods")
            .after([&mesh])
            .provides(milestone::NETWORK_READY);
    }
    unit
}

fn plan_pods(config: &Config, endpoint: &Endpoint<'_>, plan: &mut Plan) -> Planned {
    let node = endpoint.node;
    plan.sysctl("forward", node, "net.ipv4.ip_forward", "1")
        .title("forward IPv4 packets")
        .provides(milestone::NETWORK_READY);

    let above = plan.directory("cni-parent", node, "/etc/cni", 0o755);
    let parent = plan
        .directory("cni-folder", node, CNI_FOLDER, 0o755)
        .after([&above]);
    plan.file("cni", node, files::cni(config, endpoint))
        .after([&parent])
        .title(format!("give pods addresses of {}", endpoint.block))
        .provides(milestone::NETWORK_READY)
}

/// Reports everything on a node that prevents the pod network.
fn check_node(
    cluster: &Cluster<Config>,
    layout: &Layout<'_>,
    endpoint: &Endpoint<'_>,
    seen: &Seen,
    plan: &mut Plan,
) {
    let (config, node) = (&cluster.config, endpoint.node);
    if let Known(interfaces) = &seen.interfaces {
        let none = Vec::new();
        SHARE
            .used_on(
                cluster,
                node,
                &IpNet::V4(layout.range),
                interfaces,
                seen.routes.known().unwrap_or(&none),
            )
            .into_iter()
            .for_each(|problem| plan.problem(problem));
        match interfaces.with_address(&node.address) {
            None => plan.problem(
                problem(
                    "routes.address",
                    format!(
                        "no interface of {} has its address {}",
                        node.name, node.address
                    ),
                )
                .on(node)
                .help("the tunnels need this address; write one that the node has"),
            ),
            Some(interface) if interface.mtu < config.mtu + OVERHEAD => {
                let message = format!(
                    "{} of {} allows packets of {} bytes, but packets of {} bytes need {} with their tunnel",
                    interface.name,
                    node.name,
                    interface.mtu,
                    config.mtu,
                    config.mtu + OVERHEAD
                );
                let help = format!(
                    "write `mtu: {}`, or allow larger packets in the nodes' network",
                    interface.mtu.saturating_sub(OVERHEAD)
                );
                plan.problem(
                    problem("routes.mtu", message)
                        .on(node)
                        .at("/mtu")
                        .help(help),
                );
            }
            Some(_) => {}
        }
    }
    if let Known(said) = &seen.tunnels
        && let Some(other) = kernel::conflicting(config, &kernel::tunnels(said))
    {
        let message = format!(
            "{} already has a tunnel {} with the VNI {} on port {}",
            node.name, other.name, other.vni, other.port
        );
        plan.problem(
            problem("routes.taken", message)
                .on(node)
                .at("/vni")
                .help("choose another `vni` or `port`, or remove that tunnel if it is not needed"),
        );
    }
    if let Known(said) = &seen.cni {
        let other_networks = other_networks(said);
        if !other_networks.is_empty() {
            let message = format!(
                "{} has another pod network: {CNI_FOLDER}/{}",
                node.name,
                other_networks.join(", ")
            );
            plan.problem(problem("routes.other-network", message).on(node).help("the container runtime uses only the first file; remove the other network, or select it in the cluster file"));
        }
    }
}

/// Refuses to change the range of a running network: pods keep their addresses, and the old rules would stay.
fn other_range(
    layout: &Layout<'_>,
    node: &Node,
    Seen { service, unit, .. }: &Seen,
) -> Option<Problem> {
    service.known()?.as_ref().filter(|service| service.active)?;
    let text = unit.known()?.as_ref()?.text();
    let old = firewall::range_in(&text).filter(|old| *old != layout.range.to_string())?;
    let message = format!(
        "the pod network of {} has the range {old}, which cannot change to {}",
        node.name, layout.range
    );
    let help = format!(
        "write `pods: {old}`; or, if Kubernetes is not installed yet, run `systemctl stop {UNIT}` on each node"
    );
    Some(
        problem("routes.pods-changed", message)
            .on(node)
            .at("/pods")
            .help(help),
    )
}

/// Refuses a bridge with another address than the pods' gateway. No pod can start with it.
fn other_bridge(layout: &Layout<'_>, endpoint: &Endpoint<'_>, seen: &Seen) -> Option<Problem> {
    // The bridge of another pod network is in use. That network is reported instead.
    if !other_networks(seen.cni.known()?).is_empty() {
        return None;
    }
    let (node, wanted) = (
        endpoint.node,
        format!("{}/{}", endpoint.gateway(), SHARE.length),
    );
    let addresses = &seen.interfaces.known()?.named(BRIDGE)?.addresses;
    if addresses.contains(&wanted) {
        return None;
    }
    let found = addresses
        .iter()
        .find_map(|address| address.parse::<Ipv4Net>().ok())?;
    let message = format!(
        "the bridge {BRIDGE} of {} has {found}, but the node's pods need {wanted}",
        node.name
    );
    let mut help = format!(
        "if no pod uses it, run `ip link delete {BRIDGE}` on {}",
        node.name
    );
    if layout.range.contains(&found) && found.prefix_len() == SHARE.length {
        let number =
            (u32::from(found.network()) - u32::from(layout.range.network())) >> (32 - SHARE.length);
        help += &format!(
            "; to keep its addresses, write `blocks: {{ {}: {number} }}`",
            node.name
        );
    }
    if has_moved(seen) {
        help = "the machine has a new address; run `arcus repair`, then `arcus apply`".into();
    }
    Some(problem("routes.other-bridge", message).on(node).help(help))
}

/// Configuration files of other pod networks.
pub fn other_networks(output: &Output) -> Vec<String> {
    let ours = CNI.rsplit('/').next().unwrap_or_default();
    let text = if output.is_ok() {
        output.text()
    } else {
        String::new()
    };
    let is_one = |name: &&str| {
        [".conf", ".conflist", ".json"]
            .iter()
            .any(|end| name.ends_with(end))
            && *name != ours
    };
    text.lines()
        .map(str::trim)
        .filter(is_one)
        .map(str::to_owned)
        .collect()
}
