//! Desired state: the NFS client, the mount, and proof that root access and locks work.

use crate::config::{Config, Preset};
use crate::facts::Link;
use crate::mounting::{self, TYPE, differences, is_ours};
use crate::share::{self, Share};
use crate::{access, names};
use arcus_sdk::prelude::*;

/// The kernel module reads this file when it is loaded: by the client package or the first mount.
const SLOTS_FILE: &str = "/etc/modprobe.d/arcus-nfs.conf";
/// Largest number of concurrent requests to the server. The default of older kernels is 2 or 16.
pub const SLOTS: u32 = 128;

/// Observations on a node that mounts the share.
struct Client<'a> {
    node: &'a Node,
    /// With the names that the server has on this node.
    share: Share,
    os: Observed<Os>,
    mounts: Observed<Vec<Mounted>>,
    folder: Observed<Option<DirectoryFact>>,
    reached: Vec<Observed<Reachability>>,
}

/// Nodes that mount the share, and the node that is the server, if any.
pub fn members<'a>(
    cluster: &'a Cluster<Config>,
    share: &Share,
    shared: &SharedDirectory,
) -> (Vec<&'a Node>, Option<&'a Node>) {
    let (local, clients): (Vec<_>, Vec<_>) = cluster
        .named(&shared.nodes)
        .into_iter()
        .partition(|node| share.local.as_ref() == Some(&node.name));
    (clients, local.into_iter().next())
}

/// Adds the desired state to the plan, or problems if something conflicts with it.
pub fn plan(cluster: &Cluster<Config>, share: &Share, plan: &mut Plan) {
    let Some(shared) = &cluster.requirements.shared else {
        return;
    };
    let (nodes, local) = members(cluster, share, shared);
    let clients = observe(cluster, share, shared, &nodes);
    let is_open =
        |port: &Observed<Reachability>| port.is_known_and(|how| *how == Reachability::Open);
    let server_answers = clients
        .iter()
        .any(|client| client.reached.iter().all(is_open));
    for client in &clients {
        report_conflicts(cluster, &client.share, shared, client, server_answers, plan);
    }
    if let Some(node) = local {
        let message = format!(
            "{} is the NFS server: if it fails, no node has the shared directory",
            node.name
        );
        plan.warn(
            problem("nfs.server-is-node", message)
                .at("/server")
                .help("use a separate server, a NAS or GlusterFS to survive the loss of this node"),
        );
        plan.wait(
            "serves",
            node,
            serving(&shared.path, node),
            "the node serves the directory over NFS",
            10,
        )
        .provides(milestone::STORAGE_READY)
        .provides(milestone::STORAGE_MOUNTED);
    }

    let mut mounts = Vec::new();
    for client in &clients {
        let node = client.node;
        let mut before = Vec::new();
        if cluster.config.preset == Preset::Nas {
            let text = format!(
                "# Largest number of concurrent requests to an NFS server.\noptions sunrpc tcp_slot_table_entries={SLOTS}\n"
            );
            before.push(plan.file("slots", node, file(SLOTS_FILE).content(text)));
        }
        // The package can load the kernel module, so the file comes first.
        before.push(
            plan.software("client", node, Software::NfsClient, &client.os)
                .after(&before)
                .provides(milestone::STORAGE_READY)
                .provides(milestone::STORAGE_CLIENT),
        );
        if shared.attach {
            mounts.push(plan_mount(client, &shared.path, plan).after(&before));
        }
    }
    if shared.attach {
        access::plan(cluster, &nodes, &mounts, plan);
    }
}

/// Mounts the share, or keeps the mount that the node has.
fn plan_mount(client: &Client, path: &str, plan: &mut Plan) -> Planned {
    let (node, share) = (client.node, &client.share);
    let mounts = client.mounts.known().map_or(&[][..], Vec::as_slice);
    let (requests, expect) = (
        [probe::mounts().on(node)],
        format!("{path} is a mount of {}", share.source),
    );
    match mounting::source(share, path, mounts) {
        Some(source) => plan
            .mount(
                "mount",
                node,
                mount(source, path, TYPE).options(&share.options),
            )
            .until(requests, expect, 20),
        None => plan.wait("mount", node, requests, &expect, 20),
    }
}

probes! {
    struct Facts(config: &Config, share: &Share) {
        os: Observed<Os> = probe::os(),
        link: Link = Link::ask(config, share),
    }
}

/// Two batches: the second reads the mounted directories of nodes whose server answers.
fn observe<'a>(
    cluster: &'a Cluster<Config>,
    share: &Share,
    shared: &SharedDirectory,
    nodes: &[&'a Node],
) -> Vec<Client<'a>> {
    let seen = cluster.ask_each(nodes.iter().copied(), Facts::ask(&cluster.config, share));
    let found = nodes.iter().map(|node| (*node, &seen.of(node).link.mounts));
    let shares = names::resolve(cluster, share, &shared.path, found);
    let is_usable = |it: &&Node| seen.of(it).link.is_usable(&shares[&it.name], &shared.path);
    let usable = nodes.iter().copied().filter(is_usable);
    let folders = cluster.ask_each(usable, access::ask(cluster));
    let client = |node: &&'a Node| {
        let Facts { os, link } = seen.of(node);
        let folder = folders.get(&node.name).cloned().unwrap_or(Known(None));
        Client {
            node,
            share: shares[&node.name].clone(),
            os: os.clone(),
            mounts: link.mounts.clone(),
            folder,
            reached: link.reached.clone(),
        }
    };
    nodes.iter().map(client).collect()
}

/// Reports everything on a node that conflicts with the desired state.
fn report_conflicts(
    cluster: &Cluster<Config>,
    share: &Share,
    shared: &SharedDirectory,
    client: &Client,
    server_answers: bool,
    plan: &mut Plan,
) {
    let (node, path) = (client.node, &shared.path);
    let Known(mounts) = &client.mounts else {
        return;
    };
    let live = mounts.at(path).filter(|mounted| mounted.live);
    let in_fstab = mounts
        .iter()
        .find(|mounted| mounted.target == *path && !mounted.live && mounted.fstab.is_some());
    match live {
        Some(mounted) if !is_ours(mounted, share) => {
            let message = format!(
                "{path} on {} is {} ({}), not {} ({TYPE})",
                node.name, mounted.source, mounted.fstype, share.source
            );
            let help = "move the data with `arcus migrate`; if nobody needs it, unmount it and remove its line from /etc/fstab";
            plan.problem(problem("nfs.other-mounted", message).on(node).help(help));
            return;
        }
        Some(mounted) => {
            let differences = differences(mounted, share, cluster.config.locks());
            if !differences.is_empty() {
                let message = format!(
                    "{path} on {} is mounted with wrong options: {}",
                    node.name,
                    differences.join("; ")
                );
                let mut help = format!(
                    "Arcus does not remount a directory in use: stop its users, run `umount {path}`, then `arcus apply`"
                );
                if (differences.iter())
                    .any(|it| it.starts_with("locks") || it.starts_with("version"))
                {
                    help += "; the preset `nas` means version 3 and locks on the node, `nfs` version 4.1 and locks on the server";
                }
                plan.problem(
                    problem("nfs.mounted-otherwise", message)
                        .on(node)
                        .help(help),
                );
            }
            if let Some(problem) = access::squashed(share, node, &client.folder) {
                plan.problem(problem);
            }
        }
        None => report_unreachable(cluster, share, client, server_answers, plan),
    }
    if let Some(line) = in_fstab.filter(|line| !mounting::is_share(line, share)) {
        let file = line.boot_file.as_deref().unwrap_or("/etc/fstab");
        let message = format!(
            "{file} on {} mounts {} ({}) at {path} after a reboot, not {} ({TYPE})",
            node.name, line.source, line.fstype, share.source
        );
        let help = format!(
            "move the data with `arcus migrate`; if nobody needs it, remove that mount from {file}"
        );
        plan.problem(problem("nfs.other-in-fstab", message).on(node).help(help));
    }
}

/// Before the first mount, the server must answer. Later, `verify` reports a server that does not, and plans continue.
/// If it answers other nodes, this is a conflict on the node, not a mistake in the cluster file.
fn report_unreachable(
    cluster: &Cluster<Config>,
    share: &Share,
    client: &Client,
    server_answers: bool,
    plan: &mut Plan,
) {
    let server = &cluster.config.server;
    for (port, reached) in share.ports.iter().zip(&client.reached) {
        let how = match reached {
            Known(Reachability::Refused) => "connection refused",
            Known(Reachability::Silent) => "no answer",
            Known(Reachability::Open) | Unknown(_) => continue,
        };
        let what = if *port == 111 {
            "which NFS 3 needs to find the other ports"
        } else {
            "the port of NFS"
        };
        let message = format!(
            "{} cannot reach port {port} of {server}, {what}: {how}",
            client.node.name
        );
        let help = "start the server, open its ports for all nodes (for a NAS: security group and permission group), or correct `server`";
        let found = problem("nfs.unreachable", message)
            .on(client.node)
            .help(help)
            .retryable();
        plan.problem(if server_answers {
            found
        } else {
            found.at("/server")
        });
        return;
    }
}

/// Evaluates `mount`: the share is mounted with the right version, locks and access.
pub fn is_mounted(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let shared = shared::directory(cluster)?;
    let share = share::read(cluster)?;
    match case.get::<Vec<Mounted>>(0)?.at(&shared.path) {
        // The plan has refused the same path of another server.
        Some(found) if found.live && mounting::server(found, &share).is_some() => {
            match differences(found, &share, cluster.config.locks()).as_slice() {
                [] => met(),
                differences => unmet(differences.join("; ")),
            }
        }
        Some(found) if found.live => unmet(format!(
            "{} ({}) is mounted instead",
            found.source, found.fstype
        )),
        _ => unmet("nothing is mounted"),
    }
}

/// Probes that show whether a node serves the directory itself.
fn serving(path: &str, node: &Node) -> [Request; 3] {
    [
        probe::directory(path).on(node),
        probe::mounts().on(node),
        probe::sockets().on(node),
    ]
}

pub fn is_served(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let shared = shared::directory(cluster)?;
    match serving_problem(
        &shared.path,
        case.fact(probe::directory(&shared.path))?,
        case.fact(probe::mounts())?,
        case.fact(probe::sockets())?,
    ) {
        None => met(),
        Some(words) => unmet(words),
    }
}

/// Why a node does not serve the directory; `None` if it does.
pub fn serving_problem(
    path: &str,
    directory: &Option<DirectoryFact>,
    mounts: &[Mounted],
    sockets: &[Socket],
) -> Option<String> {
    if directory.is_none() {
        return Some(format!("the directory {path} does not exist"));
    }
    if let Some(found) = mounts
        .at(path)
        .filter(|found| found.live && mounting::is_remote(found))
    {
        return Some(format!(
            "{path} is on another machine: {} ({})",
            found.source, found.fstype
        ));
    }
    sockets
        .tcp(2049)
        .is_none()
        .then(|| "no NFS server: nothing listens on port 2049".into())
}
