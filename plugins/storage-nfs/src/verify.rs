//! Verification of the server, the mounts, root access and locks.

use crate::config::{Config, Preset};
use crate::facts::Link;
use crate::mounting::{self, differences, is_ours};
use crate::plan::{SLOTS, members, serving_problem};
use crate::share::Share;
use crate::{access, names};
use arcus_sdk::{Finding, prelude::*};

probes! {
    struct Client(config: &Config, share: &Share) {
        link: Link = Link::ask(config, share),
        slots: Observed<Option<String>> = probe::sysctl("sunrpc.tcp_slot_table_entries"),
    }

    struct Server(path: &str) {
        directory: Observed<Option<DirectoryFact>> = probe::directory(path),
        mounts: Observed<Vec<Mounted>> = probe::mounts(),
        sockets: Observed<Vec<Socket>> = probe::sockets(),
    }

    /// Read in a second round trip, where the mount is usable.
    struct Inside(cluster: &Cluster<Config>, path: &str) {
        directory: Observed<Option<DirectoryFact>> = probe::directory(path),
        folder: Observed<Option<DirectoryFact>> = access::ask(cluster),
        locked: Option<Observed<Output>> = cluster.config.locks().then(access::ask_lock),
    }
}

survey! {
    struct Facts(config: &Config, share: &Share, path: &str, clients: &[&Node], server: Option<&Node>) {
        clients: PerNode<Client> = survey::each(clients.iter().copied(), Client::ask(config, share)),
        server: PerNode<Server> = survey::each(server, Server::ask(path)),
    }
}

pub fn verify(cluster: &Cluster<Config>, share: &Share, checks: &mut Checks) {
    let Some(shared) = shared::attached(cluster) else {
        return;
    };
    let (clients, local) = members(cluster, share, shared);
    let path = &shared.path;

    let facts = cluster.survey(Facts::ask(&cluster.config, share, path, &clients, local));
    let link = |node: &Node| &facts.clients.of(node).link;
    let found = clients.iter().map(|node| (*node, &link(node).mounts));
    let shares = names::resolve(cluster, share, path, found);
    let is_usable = |node: &&Node| link(node).is_usable(&shares[&node.name], path);
    let usable = clients.iter().copied().filter(is_usable);
    let inside = cluster.ask_each(usable, Inside::ask(cluster, path));

    for node in &clients {
        let share = &shares[&node.name];
        let Link { mounts, reached } = link(node);
        let slots = &facts.clients.of(node).slots;
        let inside = inside.get(&node.name);
        verify_server(cluster, share, node, reached, checks);
        let directory = inside.map(|it| &it.directory);
        checks.on(node, "mounted").evaluate(mounts, |mounts| {
            mounted(cluster, share, node, path, mounts, directory)
        });
        checks
            .on(node, "fstab")
            .evaluate(mounts, |mounts| at_boot(share, node, path, mounts));
        if let Some(Inside { folder, locked, .. }) = inside {
            let check = checks.on(node, "root");
            match (access::squashed(share, node, folder), folder) {
                (Some(problem), _) => check.failed(problem.message),
                (None, Known(Some(_))) => check.passed(format!(
                    "root owns {} and can read it",
                    access::directory(cluster)
                )),
                (None, Known(None)) => check.is(failed(format!(
                    "{} does not exist",
                    access::directory(cluster)
                ))
                .help("run `arcus apply`")),
                (None, Unknown(problem)) => check.unanswered(problem),
            }
            if let Some(locked) = locked {
                checks
                    .on(node, "locks")
                    .evaluate(locked, |output| match output.is_ok() {
                        true => passed("locked a file"),
                        false => failed(access::refusal(output)),
                    });
            }
        }
        if cluster.config.preset == Preset::Nas {
            checks
                .on(node, "slots")
                .evaluate(slots, |slots| slots_of(slots.as_deref()));
        }
    }
    if let Some(node) = local {
        let server = facts.server.of(node);
        let check = checks.on(node, "serves");
        match (&server.directory, &server.mounts, &server.sockets) {
            (Known(directory), Known(mounts), Known(sockets)) => {
                check.is(match serving_problem(path, directory, mounts, sockets) {
                    None => warned(format!(
                        "exports {path}; if this node fails, no node has the directory"
                    ))
                    .help("move the data to a separate server, a NAS or GlusterFS with `arcus migrate`"),
                    Some(words) => failed(words),
                })
            }
            (Unknown(problem), ..) | (_, Unknown(problem), _) | (.., Unknown(problem)) => {
                check.unanswered(problem)
            }
        }
    }

    let usable = Vec::from_iter(clients.iter().copied().filter(is_usable));
    shared::check_inodes(cluster, &usable, checks);
    // The server sees the same files.
    let all: Vec<&Node> = clients.iter().copied().chain(local).collect();
    checks.witness("shared", all.iter().copied(), path);
    // A server can allow writes as root for one node only.
    for node in all.iter().skip(1) {
        checks.witness("writable", [*node, all[0]], path);
    }
}

fn verify_server(
    cluster: &Cluster<Config>,
    share: &Share,
    node: &Node,
    reached: &[Observed<Reachability>],
    checks: &mut Checks,
) {
    let server = &cluster.config.server;
    let reached: Observed<Vec<Reachability>> = reached.iter().cloned().collect();
    checks.on(node, "server").evaluate(&reached, |reached| {
        let bad: Vec<String> = share
            .ports
            .iter()
            .zip(reached)
            .filter_map(|(port, answer)| match answer {
                Reachability::Open => None,
                Reachability::Refused => Some(format!("port {port} refuses connections")),
                Reachability::Silent => Some(format!("no answer from port {port}")),
            })
            .collect();
        if bad.is_empty() {
            let ports: Vec<String> = share.ports.iter().map(ToString::to_string).collect();
            passed(format!("{server}, port {}", ports.join(" and ")))
        } else {
            failed(format!("{server}: {}", bad.join("; ")))
        }
    });
}

fn mounted(
    cluster: &Cluster<Config>,
    share: &Share,
    node: &Node,
    path: &str,
    mounts: &[Mounted],
    directory: Option<&Observed<Option<DirectoryFact>>>,
) -> Finding {
    let Some(found) = mounts.at(path).filter(|found| found.live) else {
        return failed(format!("nothing is mounted at {path}")).help("run `arcus apply`");
    };
    let name = &node.name;
    if !is_ours(found, share) {
        return failed(format!(
            "{} ({}) is mounted instead of {}",
            found.source, found.fstype, share.source
        ))
        .help(format!(
            "run `umount {path}` on {name}, remove its entry from /etc/fstab, then run `arcus apply`; if you need the data of {}, move it with `arcus migrate` instead",
            found.source
        ));
    }
    let differences = differences(found, share, cluster.config.locks());
    if !differences.is_empty() {
        return failed(format!(
            "mounted with wrong options: {}",
            differences.join("; ")
        ))
        .help(format!(
            "stop the users of {path} on {name}, run `umount {path}` there, then run `arcus apply`"
        ));
    }
    match directory {
        Some(Known(Some(_))) => passed(format!(
            "{} version {} from {} at {path}",
            found.fstype, share.version, found.source
        )),
        // With a stale file handle, the mount is still listed, but every access fails.
        Some(Unknown(problem)) => {
            failed(format!("mounted, but cannot be read: {}", problem.message))
                .help(stale(node, path))
        }
        Some(Known(None)) => failed("mounted, but cannot be read").help(stale(node, path)),
        None => failed("mounted, but the server does not answer, so every access waits").help(
            format!("start the NFS server, and open its ports for {name}"),
        ),
    }
}

fn at_boot(share: &Share, node: &Node, path: &str, mounts: &[Mounted]) -> Finding {
    let line = mounts
        .iter()
        .find(|line| line.target == path && line.fstab.is_some());
    let other = line.filter(|it| it.source != share.source && !mounting::is_share(it, share));
    let line = line.filter(|line| mounting::is_share(line, share));
    let is_kept = mounting::source(share, path, mounts).is_none();
    let kept = line
        .and_then(|line| line.fstab.as_ref())
        .filter(|_| is_kept);
    let source = line.map_or(&share.source, |line| &line.source);
    let finding = shared::at_boot(path, mounts, source, kept.unwrap_or(&share.options));
    match other {
        Some(other) => finding.help(format!(
            "remove the entry for {path} from {} on {}, then run `arcus apply`; if you need the data of {}, move it with `arcus migrate` instead",
            other.boot_file.as_deref().unwrap_or("/etc/fstab"),
            node.name,
            other.source
        )),
        None => finding,
    }
}

/// What to do about a stale file handle.
fn stale(node: &Node, path: &str) -> String {
    format!(
        "restore the directory on the server; if it is gone for good, stop its users on {}, run `umount -l {path}` there, then run `arcus apply`",
        node.name
    )
}

/// Kernels since 3.1 add slots when they need them, so a low number only costs speed.
fn slots_of(slots: Option<&str>) -> Finding {
    match slots.map(|slots| slots.trim().parse::<u32>()) {
        Some(Ok(slots)) if slots >= SLOTS => passed(format!("{slots}")),
        Some(Ok(slots)) => warned(format!(
            "{slots}, should be {SLOTS}: reboot the node, because the kernel module was loaded before its settings were written"
        )),
        _ => warned("this kernel does not show the number"),
    }
}
