//! Verifies the daemons, their connections, the copies of files, and the mounts.

use crate::layout::Layout;
use crate::{Config, master, mounting, servers};
use arcus_sdk::{Finding, prelude::*};

/// Time in seconds in which missing copies are normally restored. The master first waits for the node to come back.
const HEAL_LIMIT_S: u32 = 300;

probes! {
    struct Master(address: &str) {
        unit: Observed<Option<ServiceFact>> = probe::service_with(master::UNIT, [master::SETTINGS, master::EXPORTS]),
        connected: Observed<Output> = probe::query("servers", [address]),
        chunks: Observed<Output> = probe::query("chunks", [address]),
    }

    struct Server() {
        chunks: Observed<Option<ServiceFact>> = probe::service_with(servers::CHUNKS, [servers::SETTINGS, servers::DISKS]),
        logger: Observed<Option<ServiceFact>> = probe::service_with(servers::LOGGER, [servers::LOGGER_SETTINGS]),
    }

    struct Client(path: &str) {
        mounts: Observed<Vec<Mounted>> = probe::mounts(),
        directory: Observed<Option<DirectoryFact>> = probe::directory(path),
    }
}

survey! {
    struct Facts(layout: &Layout, clients: &[&Node], path: &str) {
        master: Master = survey::one(layout.master, Master::ask(&layout.master.address)),
        servers: PerNode<Server> = survey::each(layout.servers.iter().copied(), Server::ask()),
        clients: PerNode<Client> = survey::each(clients.iter().copied(), Client::ask(path)),
        copies: Option<Observed<Output>> =
            survey::optional(clients.first().map(|node| survey::one(node, probe::query("copies", [])))),
    }
}

fn check_unit(unit: &str, service: Option<&ServiceFact>) -> Finding {
    match service {
        None => failed(format!("{unit} does not exist")),
        Some(service) if !service.active => failed(format!(
            "{unit} {}",
            if service.failed {
                "failed"
            } else {
                "is stopped"
            }
        )),
        Some(service) if service.stale => {
            failed(format!("{unit} is running with an outdated configuration"))
        }
        Some(service) if !service.enabled => {
            failed(format!("{unit} is running, but is not started at boot"))
        }
        Some(service) => passed(format!("running for {} s", service.since_s)),
    }
}

/// Runs all checks.
pub fn verify(cluster: &Cluster<Config>, layout: &Layout<'_>, checks: &mut Checks) {
    let shared = cluster
        .requirements
        .shared
        .as_ref()
        .filter(|shared| shared.attach);
    let clients = shared
        .map(|shared| cluster.named(&shared.nodes))
        .unwrap_or_default();
    let path = shared.map(|shared| shared.path.clone()).unwrap_or_default();
    let facts = cluster.survey(Facts::ask(layout, &clients, &path));
    let Master {
        unit,
        connected,
        chunks,
    } = facts.master;

    checks
        .on(layout.master, "master")
        .evaluate(&unit, |service| check_unit(master::UNIT, service.as_ref()));
    let known = connected.known().and_then(servers::connected);
    for node in &layout.servers {
        let Server { chunks, logger } = facts.servers.of(node);
        checks.on(node, "chunks").evaluate(chunks, |service| {
            check_unit(servers::CHUNKS, service.as_ref())
        });
        if node.name != layout.master.name {
            checks.on(node, "logger").evaluate(logger, |service| {
                check_unit(servers::LOGGER, service.as_ref())
            });
        }
        // If the node itself does not answer, the master's answer about it does not count.
        let check = checks.on(node, "connected");
        match (&connected, chunks) {
            (Unknown(problem), _) | (_, Unknown(problem)) => check.unanswered(problem),
            (Known(output), Known(_)) => match &known {
                None => check.failed(servers::error_message(output)),
                Some(found) if found.contains(&node.address) => {
                    check.passed(format!("{} of {}", found.len(), layout.servers.len()))
                }
                Some(_) => check.pending(30, "not connected"),
            },
        }
    }
    files(cluster, layout, checks);
    checks.of_cluster("whole").evaluate(&chunks, |output| {
        match servers::incomplete_chunks(output) {
            None => failed(servers::error_message(output)),
            Some((0, 0)) => passed("no chunk has too few copies"),
            Some((few, 0)) => pending(HEAL_LIMIT_S, format!("{few} chunks have too few copies")),
            Some((_, none)) => failed(format!("{none} chunks have no readable copy")),
        }
    });
    if let Some(copies) = facts.copies {
        checks
            .of_cluster("copies")
            .evaluate(&copies, |output| match mounting::copies(output) {
                Some(found) if found == cluster.config.copies => passed(format!("{found} copies")),
                Some(found) => failed(format!(
                    "new files have {found} copies, expected {}",
                    cluster.config.copies
                )),
                None => failed(servers::error_message(output)),
            });
    }
    for node in &clients {
        let Client { mounts, directory } = facts.clients.of(node);
        mounted(layout, node, &path, mounts, directory, checks);
    }
    if !clients.is_empty() {
        checks.witness("shared", clients.iter().copied(), path);
    }
}

/// The daemons read these files only when they start.
fn files(cluster: &Cluster<Config>, layout: &Layout<'_>, checks: &mut Checks) {
    arcus_sdk::files::verify(cluster, checks, &cluster.nodes, |node| {
        let is_master = node.name == layout.master.name;
        let mut paths = Vec::new();
        if is_master {
            paths.extend([master::SETTINGS, master::EXPORTS]);
        }
        if layout.servers.iter().any(|server| server.name == node.name) {
            paths.extend([servers::SETTINGS, servers::DISKS]);
            paths.extend((!is_master).then_some(servers::LOGGER_SETTINGS));
        }
        paths
    });
}

fn mounted(
    layout: &Layout<'_>,
    node: &Node,
    path: &str,
    mounts: &Observed<Vec<Mounted>>,
    directory: &Observed<Option<DirectoryFact>>,
    checks: &mut Checks,
) {
    let source = layout.source();
    checks
        .on(node, "mounted")
        .evaluate(mounts, |mounts| match (mounts.at(path), directory) {
            (Some(found), _) if found.live && !mounting::is_ours(layout, found) => failed(format!(
                "{} ({}) is mounted at {path}",
                found.source, found.fstype
            )),
            (Some(found), Known(Some(_))) if found.live => {
                passed(format!("{} from {} at {path}", found.fstype, found.source))
            }
            // The mount exists, but reading the directory fails.
            (Some(found), Unknown(problem)) if found.live => {
                failed(format!("mounted, but cannot be read: {}", problem.message))
            }
            (Some(found), Known(None)) if found.live => failed("mounted, but cannot be read"),
            _ => failed(format!("nothing is mounted at {path}")),
        });
    checks.on(node, "fstab").evaluate(mounts, |mounts| {
        match mounts
            .iter()
            .find(|mounted| mounted.target == path && mounted.fstab.is_some())
        {
            None => failed(format!("fstab has no line for {path}")),
            Some(mounted) if mounted.source != source => {
                failed(format!("fstab has {}, expected {source}", mounted.source))
            }
            Some(mounted) if mounted.fstab.as_ref() != Some(&layout.options()) => failed(format!(
                "fstab has {}, expected {}",
                mounted.fstab.clone().unwrap_or_default().join(","),
                layout.options().join(",")
            )),
            Some(_) => passed(format!("from {source}")),
        }
    });
}
