//! Checks Rainbond, and what its users report: names of nodes, other ingress controllers, volumes of one node.

use crate::checks::capacity;
use crate::config::layout::{self, Kubernetes};
use crate::config::requirements::PORTS;
use crate::config::{Config, compat, paths};
use crate::facts::components;
use crate::steps::{console, names, placement, ports, release, storage};
use arcus_kubernetes::api;
use arcus_kubernetes::pods::{self, Pod};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// Largest part of `/etc/hosts` that is read, in bytes.
const HOSTS_BYTES: u32 = 65_536;
/// A move of the virtual address breaks connections, so a request without an answer is repeated for this time.
const ADDRESS_MOVES_S: u32 = 15;

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
    let kubernetes = Kubernetes::of(cluster)?;
    let (is_existing, has_registry) = (cluster.config.existing, cluster.config.registry.is_none());
    let nodes = layout::all(cluster);
    let all = |is_used: bool| nodes.iter().copied().filter(move |_| is_used);
    let mut batch = cluster.batch();
    let registry = batch.each(
        all(has_registry),
        (names::compare(cluster), probe::query("registry", [])),
    );
    // If Arcus has installed Rainbond, the plugin of Kubernetes checks them.
    let registries = batch.each(
        all(has_registry && is_existing),
        probe::query("registries", []),
    );
    let hosts = batch.each(
        all(has_registry && !names::is_managed(cluster)),
        probe::content(paths::HOSTS, HOSTS_BYTES),
    );
    let derived = batch.each(all(cluster.config.has_hub()), compat::search(cluster));
    let links = batch.each(all(cluster.config.has_volumes()), probe::query("link", []));
    let gateways = batch.each(
        layout::gateways(cluster),
        (
            probe::query("gateway", []),
            probe::query("proxy", []),
            probe::sockets(),
        ),
    );
    let first = if is_existing { "settings" } else { "releases" };
    let queries = [
        first,
        "components",
        "pods",
        "class",
        "classes",
        "allocatable",
        "console",
    ];
    let queries = queries.map(|id| kubernetes.query(id)).to_vec();
    let answers = batch.each(cluster.named(kubernetes.names), queries);
    let created = batch.each(
        cluster.named(kubernetes.names),
        probe::file(paths::ADMIN_CREATED),
    );
    let units = batch.each(
        layout::gateways(cluster)
            .into_iter()
            .filter(|_| !is_existing),
        (ports::ask(), ports::files().map(probe::file_is).to_vec()),
    );
    let mut tried = Vec::new();
    for node in &nodes {
        if let Some((gateway, tries)) = ports::tries(cluster, node) {
            tried.push((gateway, batch.one(node, tries)));
        }
    }
    let mut got = batch.send();
    let (created, units) = (got.take(created), got.take(units));
    let creator = created
        .iter()
        .find(|(_, mark)| mark.is_known_and(Option::is_some));
    let address = console::address(cluster, creator.map(|(node, _)| node));
    let (registry, links) = (got.take(registry), got.take(links));
    let (registries, hosts) = (got.take(registries), got.take(hosts));
    let (gateways, answers) = (got.take(gateways), got.take(answers));
    let derived = got.take(derived);
    for (gateway, answers) in tried {
        let finding = ports::finding(cluster, &got.take(answers));
        // A machine that is off accepts no connection either.
        if let (Some(finding), Known(_)) = (finding, &gateways.of(gateway).2) {
            checks.on(gateway, "private-ports").is(finding);
        }
    }

    let listed = answers.iter().filter_map(|(_, all)| all.get(2)?.known());
    let listed: Vec<&Output> = listed.filter(|output| output.is_ok()).collect();
    let starts = listed.iter().copied().filter_map(components::starts).max();
    let all_pods = listed
        .first()
        .map(|output| pods::all(output))
        .unwrap_or_default();
    let doubled = placement::doubled(&all_pods);
    for node in &nodes {
        if let Some((hosts, answer)) = registry.get(&node.name) {
            if names::is_managed(cluster) {
                let check = checks.on(node, "names");
                check.evaluate(hosts, |hosts| name(cluster, *hosts));
            }
            let check = checks.on(node, "registry");
            check.evaluate(answer, |answer| self::registry(answer, starts));
        }
        if let Some(files) = registries.get(&node.name) {
            checks.on(node, "registries").evaluate(files, containerd);
        }
        if let Some(files) = derived.get(&node.name) {
            checks
                .on(node, "hub-password")
                .evaluate(files, compat::finding);
        }
        if let Some((unit, files)) = units.get(&node.name) {
            let check = checks.on(node, "port-rules");
            check.evaluate(unit, |unit| ports::unit_finding(unit.as_ref(), files));
        }
        if let Some(link) = links.get(&node.name) {
            let check = checks.on(node, "volumes");
            check.evaluate(link, |link| volumes(cluster, link));
        }
        if let Some((answer, proxy, sockets)) = gateways.get(&node.name) {
            let check = checks.on(node, "gateway");
            match proxy {
                Known(proxy) => check.evaluate(answer, |answer| match &doubled {
                    Some(pod) if answer.text().trim() != "200" => elsewhere(cluster, pod),
                    _ => gateway(answer, proxy, sockets).pending_for(starts),
                }),
                Unknown(problem) => check.unanswered(problem),
            }
        }
    }
    check_cluster(cluster, &answers, &hosts, address, checks);
    storage::verify_deleted(cluster, kubernetes, checks);
    Ok(())
}

/// Checks what every node with `kubectl` can tell. `answers`: releases, or the settings of a Rainbond that others have
/// installed; components, pods, Arcus's storage class, the names of all classes, the sizes of nodes, and the console.
/// `hosts`: see [`check_names`]. `address`: where users log in.
fn check_cluster(
    cluster: &Cluster<Config>,
    answers: &PerNode<Vec<Observed<Output>>>,
    hosts: &PerNode<Observed<Option<FileFact>>>,
    address: Finding,
    checks: &mut Checks,
) {
    let is_ok = |answer: &Observed<Output>| answer.is_known_and(OutputText::is_ok);
    let mut nodes: Vec<&Vec<Observed<Output>>> =
        answers.iter().map(|(_, answers)| answers).collect();
    // The first one that works best.
    nodes.sort_by_key(|answers| answers.iter().filter(|it| !is_ok(it)).count());
    let Some([first, running, pods, class, classes, sizes, console]) =
        nodes.first().map(|answers| answers.as_slice())
    else {
        return;
    };
    if cluster.config.existing {
        check_names(cluster, first, hosts, checks);
    }
    let gateways = layout::gateways(cluster);
    let mut check = |id: &str, answer: &Observed<Output>, find: &dyn Fn(&Output) -> Finding| {
        let check = checks.of_cluster(id);
        check.evaluate(answer, |output| match output.is_ok() {
            true => find(output),
            false => failed(api::reason(output)),
        });
    };
    if !cluster.config.existing {
        check("release", first, &release::finding);
    }
    check("components", running, &|output| {
        components::finding(cluster, output).pending_for(pods.known().and_then(components::follows))
    });
    check("pods", pods, &components::pods_finding);
    check("ports", pods, &|output| {
        components::ports_finding(output, &gateways)
    });
    check("storage-class", class, &|output| {
        storage_class(cluster, output, classes)
    });
    let workers = layout::workers(cluster);
    if let Some(listed) = pods
        .known()
        .filter(|listed| listed.is_ok() && workers.len() > 1)
    {
        check("copies", pods, &placement::finding);
        check("capacity", sizes, &|sizes| {
            capacity::finding(&workers, listed, sizes)
        });
    }
    if running.is_known_and(components::lacks_console) {
        return;
    }
    checks
        .of_cluster("web-address")
        .evaluate(console, |output| match console::State::of(output) {
            Ok(_) => address,
            // The check of the components decides whether it is a failure.
            Err(why) => warned(format!("it does not answer: {why}")),
        });
    if let Some(state) = console::State::known(console) {
        checks
            .of_cluster("registration")
            .is(console::finding(cluster, state));
    }
}

/// Checks the files `/etc/hosts` that Arcus does not change, because there is no virtual address.
fn check_names(
    cluster: &Cluster<Config>,
    settings: &Observed<Output>,
    hosts: &PerNode<Observed<Option<FileFact>>>,
    checks: &mut Checks,
) {
    for node in layout::all(cluster) {
        let Some(hosts) = hosts.get(&node.name) else {
            continue;
        };
        let check = checks.on(node, "names");
        match settings {
            Known(settings) => {
                check.evaluate(hosts, |hosts| names::finding(hosts.as_ref(), settings));
            }
            Unknown(problem) => check.unanswered(problem),
        }
    }
}

fn name(cluster: &Cluster<Config>, hosts: FileMatch) -> Finding {
    let address = layout::address(cluster);
    match hosts {
        FileMatch::Same => passed(format!("{} leads to {address}", names::REGISTRY)),
        FileMatch::Differs | FileMatch::Absent => failed(format!(
            "/etc/hosts does not lead {} to {address} only; run `arcus apply`",
            names::REGISTRY
        )),
    }
}

/// Without a login, the registry answers with 401. `starts`: seconds that Rainbond still has to start.
fn registry(output: &Output, starts: Option<u32>) -> Finding {
    match output.text().trim() {
        "200" | "401" => passed("it answers"),
        "000" | "" => failed(api::reason(output)).pending_for(starts.max(Some(ADDRESS_MOVES_S))),
        code => failed(format!(
            "the gateway answers with {code} instead of the registry"
        ))
        .pending_for(starts),
    }
}

/// Whether files of containerd name the registry.
fn containerd(files: &Output) -> Finding {
    match files.stdout.is_empty() {
        false => passed(names::REGISTRY),
        true => failed(format!(
            "containerd has no settings for {}, so it cannot download images from there; write the file that docs/tasks/rainbond.md shows",
            names::REGISTRY
        )),
    }
}

fn volumes(cluster: &Cluster<Config>, link: &Output) -> Finding {
    match storage::is_link(cluster, link) {
        true => passed("it leads to the shared directory"),
        false => failed("it is missing, so pods with volumes cannot start; run `arcus apply`"),
    }
}

/// The node has no gateway, because this one is the second on another node.
fn elsewhere(cluster: &Cluster<Config>, pod: &Pod) -> Finding {
    let remedy = match cluster.config.existing {
        true => format!("kubectl -n {} delete pod {}", release::NAMESPACE, pod.name),
        false => "arcus apply".into(),
    };
    failed(format!(
        "it has none, and {} has two; run `{remedy}`",
        pod.node
    ))
}

/// The gateway's health. If it does not run, another program may use its ports.
fn gateway(output: &Output, proxy: &Output, sockets: &Observed<Vec<Socket>>) -> Finding {
    if output.text().trim() == "200" {
        // Any status code shows that the proxy works: it depends on the routes of applications.
        return match proxy.is_ok() {
            true => passed("healthy"),
            false => failed(format!(
                "its proxy does not answer on port 80: {}",
                api::reason(proxy)
            )),
        };
    }
    let sockets = sockets.known().into_iter().flatten();
    let taken = sockets
        .filter(|socket| socket.tcp && PORTS.contains(&socket.port))
        .find(|socket| !socket.process.is_empty());
    failed(match taken {
        Some(socket) => format!("not healthy; {} uses port {}", socket.process, socket.port),
        None => "not healthy, and nothing uses its ports".into(),
    })
}

/// Whether new volumes work on several nodes.
fn storage_class(
    cluster: &Cluster<Config>,
    output: &Output,
    classes: &Observed<Output>,
) -> Finding {
    let lacks = |name: &str| {
        let is_it = |line: &str| line.rsplit('/').next() == Some(name);
        classes.is_known_and(|all| all.is_ok() && !all.text().lines().any(is_it))
    };
    if let Some(own) = &cluster.config.storage_class
        && lacks(own)
    {
        return failed(format!(
            "there is no storage class {own}, which Rainbond's own volumes need; create it, or correct `storage-class`"
        ));
    }
    let class = storage::CLASS;
    match storage::provisioner(output) {
        Some(own) if own == storage::PROVISIONER => {
            passed(format!("{class}, in the shared directory"))
        }
        Some(other) => warned(format!(
            "volumes of {class} belong to one node each, because {other} creates them: applications with such volumes stop with their node"
        )),
        None if !cluster.config.has_volumes() => warned(format!(
            "there is no storage class {class}, which applications use by default"
        )),
        None => failed(format!(
            "there is no storage class {class}; run `arcus apply`"
        )),
    }
}
