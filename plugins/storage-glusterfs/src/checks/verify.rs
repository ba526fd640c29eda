//! Verification of the pool, the volumes, their bricks and heals, and the mounts.

use crate::checks::space;
use crate::config::layout::{Layout, storage};
use crate::config::{self, Config, shards};
use crate::facts::identity::{self, Identity};
use crate::facts::pool;
use crate::facts::state::UNIT;
use crate::facts::volume::{self, Listed, Volume, VolumeInfo};
use crate::steps::refusals::conflicts;
use crate::steps::servers::failover;
use crate::steps::volumes::mounting::{self, is_ours};
use crate::steps::volumes::{access, tls, tuning};
use arcus_sdk::{Finding, prelude::*, startup_time_left};

/// Its version is that of GlusterFS, on every system.
const PACKAGE: &str = "glusterfs-server";

/// Time in seconds in which a started glusterd connects to its peers, and starts its bricks.
const START_S: u64 = 20;

/// The daemon, its peers, each volume, its UUID, and the version of the package.
type OnServer = (
    Observed<Option<ServiceFact>>,
    Observed<Output>,
    Vec<Observed<Output>>,
    Observed<Option<FileFact>>,
    Observed<Option<String>>,
);

pub fn verify(cluster: &Cluster<Config>, layouts: &[Layout], checks: &mut Checks) {
    let config = &cluster.config;
    let servers = storage(cluster);
    let shared = shared::attached(cluster);
    let clients = shared
        .map(|shared| cluster.named(&shared.nodes))
        .unwrap_or_default();
    let path = |layout: &Layout| shared.map_or("", |shared| layout.target(shared));

    let mut batch = cluster.batch();
    let seen = batch.each(
        servers.iter().copied(),
        (
            probe::service(UNIT),
            pool::ask(),
            Vec::from_iter(layouts.iter().map(volume::ask)),
            identity::ask(),
            probe::package(PACKAGE),
        ),
    );
    let mounted = Vec::from_iter(layouts.iter().map(|layout| {
        let probes = (probe::mounts(), probe::directory(path(layout)));
        batch.each(clients.iter().copied(), probes)
    }));
    let traces = batch.each(servers.iter().copied(), shards::ask(cluster));
    let disks = batch.each(servers.iter().copied(), probe::mounts());
    let mut got = batch.send();
    let (seen, disks) = (got.take(seen), got.take(disks));

    let mut identity = identify(cluster, &servers, &seen);
    verify_servers(&identity, &servers, &layouts[0], &seen, &disks, checks);
    verify_volumes(cluster, &identity, layouts, &seen, checks);
    if let Err(problem) = shards::require_listed(config, &got.take(traces)) {
        checks.of_cluster("disks-volume").failed(problem.message);
    }
    if cluster.fast_failover {
        failover::verify(cluster, checks);
    }
    for (layout, mounted) in layouts.iter().zip(mounted) {
        let mounted = got.take(mounted);
        let mounts = clients.iter().map(|node| (*node, &mounted.of(node).0));
        identity.resolve(cluster, layout, path(layout), mounts);
        verify_mounts(&identity, layout, &clients, path(layout), &mounted, checks);
    }
}

/// Checks the daemons and the free space. All volumes are on the file systems of this one.
fn verify_servers(
    identity: &Identity,
    servers: &[&Node],
    layout: &Layout,
    seen: &PerNode<OnServer>,
    disks: &PerNode<Observed<Vec<Mounted>>>,
    checks: &mut Checks,
) {
    for node in servers {
        let (service, peers, _, _, version) = seen.of(node);
        checks.package(node, PACKAGE, version);
        checks
            .on(node, "glusterd")
            .evaluate(service, |service| match service {
                None => failed("not installed"),
                Some(service) if !service.active => failed("not running"),
                Some(service) if !service.enabled => {
                    failed("running, but not enabled: its bricks stay offline after a reboot")
                }
                Some(_) => passed("running and enabled"),
            });
        checks.on(node, "peers").evaluate(peers, |output| {
            in_pool(identity, servers, node, output).pending_for(starts(seen))
        });
        checks.on(node, "space").evaluate(disks.of(node), |mounts| {
            space::finding(layout, node, mounts)
        });
    }
}

/// Seconds that the pool still has to start.
fn starts(seen: &PerNode<OnServer>) -> Option<u32> {
    let left = |(_, own): (_, &OnServer)| startup_time_left(&own.0, START_S);
    seen.iter().filter_map(left).max()
}

/// Finds out which storage node each name in the pool belongs to.
fn identify(cluster: &Cluster<Config>, servers: &[&Node], seen: &PerNode<OnServer>) -> Identity {
    let uuids = servers.iter().filter_map(|node| {
        let own = seen.of(node).3.known()?.as_ref()?;
        Some((node.name.as_str(), identity::uuid(own)?))
    });
    let mut identity = Identity::new(cluster, uuids);
    for node in servers {
        let (_, peers, volumes, ..) = seen.of(node);
        if let Some(peers) = peers.known().and_then(pool::peers) {
            identity.learn_peers(&peers);
        }
        if let Some(VolumeInfo::Found(volume)) = volumes[0].known().map(volume::volume_info) {
            identity.learn_bricks(&volume.bricks);
        }
    }
    identity
}

/// Checks the pool and the volumes.
fn verify_volumes(
    cluster: &Cluster<Config>,
    identity: &Identity,
    layouts: &[Layout],
    seen: &PerNode<OnServer>,
    checks: &mut Checks,
) {
    let servers = storage(cluster);
    // One node answers for the whole pool; prefer one that reports the volume.
    let volume_info = |node: &&Node| seen.of(node).2[0].known().map(volume::volume_info);
    let speaker = servers
        .iter()
        .copied()
        .find(|node| matches!(volume_info(node), Some(VolumeInfo::Found(_))))
        .or_else(|| {
            servers
                .iter()
                .copied()
                .find(|node| volume_info(node).is_some())
        });
    let Some(speaker) = speaker else {
        let why = servers
            .iter()
            .find_map(|node| seen.of(node).2[0].problem().cloned())
            .unwrap_or_else(|| problem("gluster.silent", "no storage node answered"));
        return checks.of_cluster("volume").unanswered(&why);
    };
    if let Known(output) = &seen.of(speaker).1
        && let Some(peers) = pool::peers(output)
    {
        let extra_peers = conflicts::unlisted(identity, &peers);
        let check = checks.of_cluster("members");
        if extra_peers.is_empty() {
            check.passed(format!("{} members", peers.len() + 1))
        } else {
            check.failed(format!(
                "not in the cluster file: {}",
                extra_peers.join(", ")
            ))
        }
    }
    let answers = layouts.iter().zip(&seen.of(speaker).2);
    let (existing, volumes): (Vec<_>, Vec<_>) = answers
        .filter_map(|(layout, info)| {
            let volume = verify_volume(cluster, identity, layout, speaker, info, checks)?;
            Some((layout, volume))
        })
        .unzip();
    failover::verify_last_write(&layouts[0], &volumes, checks);
    for (layout, copies) in existing.iter().zip(ask_copies(cluster, &existing, speaker)) {
        verify_copies(
            cluster,
            identity,
            layout,
            speaker,
            copies,
            starts(seen),
            checks,
        );
    }
}

/// Checks the bricks and options that a volume lists. Returns it if it exists.
fn verify_volume(
    cluster: &Cluster<Config>,
    identity: &Identity,
    layout: &Layout,
    speaker: &Node,
    info: &Observed<Output>,
    checks: &mut Checks,
) -> Option<Volume> {
    let (name, info) = (&speaker.name, info.as_ref().map(volume::volume_info));
    checks
        .of_cluster(layout.id("volume"))
        .evaluate(&info, |info| match info {
            VolumeInfo::Found(volume) => volume_finding(identity, layout, volume),
            VolumeInfo::Unreadable(words) => failed(format!("{name}: {words}")),
            VolumeInfo::Missing => failed(format!(
                "{name}: the volume {} does not exist",
                layout.volume
            )),
        });
    let Known(VolumeInfo::Found(volume)) = info else {
        return None;
    };
    for brick in &volume.bricks {
        let keeper = identity.keeper(brick).and_then(|name| cluster.node(name));
        if let Some(node) = keeper {
            let kind = if brick.arbiter { "arbiter" } else { "brick" };
            checks.asset(node, &brick.path, AssetKind::Data(kind.into()));
        }
    }
    checks
        .of_cluster(layout.id("options"))
        .is(options_finding(cluster, layout, &volume));
    Some(volume)
}

fn options_finding(cluster: &Cluster<Config>, layout: &Layout, volume: &Volume) -> Finding {
    let mut other = volume.other_options(&cluster.config, layout);
    other.extend(access::difference(cluster, volume));
    other.extend(tls::difference(&cluster.config, volume).map(String::from));
    let removed = tuning::removed(cluster, layout, volume).into_iter();
    other.extend(removed.map(|name| format!("{name} is no longer in the cluster file")));
    if other.is_empty() {
        passed("all set")
    } else {
        failed(other.join("; "))
    }
}

fn in_pool(identity: &Identity, servers: &[&Node], node: &Node, output: &Output) -> Finding {
    let Some(peers) = pool::peers(output) else {
        return failed(pool::error_line(output));
    };
    let others = servers.iter().filter(|other| other.name != node.name);
    // A peer can know a node by an unknown name. The number of connected peers is then enough.
    let connected = peers.iter().filter(|peer| peer.is_connected()).count();
    let missing: Vec<String> = others
        .clone()
        .filter(|other| {
            !peers
                .iter()
                .any(|peer| identity.is(peer, other) && peer.is_connected())
        })
        .map(
            |other| match peers.iter().find(|peer| identity.is(peer, other)) {
                Some(peer) => format!("{}: {}", other.name, peer.state),
                None => format!("{} is not a peer", other.name),
            },
        )
        .collect();
    if missing.is_empty() || (connected == peers.len() && connected >= servers.len() - 1) {
        passed(format!("{connected} of {}", servers.len() - 1))
    } else {
        failed(missing.join("; "))
    }
}

fn volume_finding(identity: &Identity, layout: &Layout, volume: &Volume) -> Finding {
    let name = &layout.volume;
    let differences = volume.differences(identity, layout);
    if !differences.is_empty() {
        failed(format!("{name}: {}", differences.join("; ")))
    } else if volume.is_started() {
        passed(format!("{name}: {}, started", volume.shape()))
    } else {
        failed(format!("{name} is {}", volume.status.to_lowercase()))
    }
}

/// The processes of the bricks, the files to heal, and those in split-brain.
type Copies = [Observed<Output>; 3];

/// These probes lock a volume, or take several seconds. They run on one node only.
fn ask_copies(cluster: &Cluster<Config>, layouts: &[&Layout], speaker: &Node) -> Vec<Copies> {
    let each = |id: &str| {
        Vec::from_iter(
            layouts
                .iter()
                .map(|it| probe::query(id, [it.volume.as_str()])),
        )
    };
    let first = cluster.ask_each([speaker], (each("bricks"), each("heal")));
    // Not at the same time as `heal`: before GlusterFS 7.1, both lock the directories, and this list lacks locked ones.
    let second = cluster.ask_each([speaker], each("split-brain"));
    let ((bricks, heal), split) = (first.of(speaker), second.of(speaker));
    (0..layouts.len())
        .map(|place| [bricks, heal, split].map(|it| it[place].clone()))
        .collect()
}

fn verify_copies(
    cluster: &Cluster<Config>,
    identity: &Identity,
    layout: &Layout,
    speaker: &Node,
    [bricks, heal, split]: Copies,
    starts: Option<u32>,
    checks: &mut Checks,
) {
    let name = &layout.volume;
    checks
        .of_cluster(layout.id("bricks"))
        .evaluate(&bricks, |output| {
            match volume::online(output) {
                // Another command can hold the pool's lock for a moment.
                None => pending(15, format!("{}: {}", speaker.name, first_line(output))),
                Some(online) => match volume::offline(identity, layout, &online).as_slice() {
                    [] => match wrong_port(cluster, output) {
                        Some(why) => failed(why).pending_for(starts),
                        None => passed(format!("{} of {}", online.len(), layout.bricks.len())),
                    },
                    offline => failed(format!(
                        "not online: {}; if the nodes run, use `arcus apply`",
                        offline.join(", ")
                    ))
                    .pending_for(starts),
                },
            }
        });
    checks
        .of_cluster(layout.id("heal"))
        .evaluate(&heal, |output| match volume::entries(output) {
            None => unknown(format!("{}: {}", speaker.name, first_line(output))),
            Some((_, silent)) if !silent.is_empty() => {
                failed(format!("no answer from {}", silent.join(", "))).pending_for(starts)
            }
            Some((0, _)) => passed("0 files"),
            Some((count, _)) => pending(
                config::after_restore(&cluster.config),
                format!("{count} files"),
            ),
        });
    checks
        .of_cluster(layout.id("split-brain"))
        .evaluate(&split, |output| match volume::entries(output) {
            None => unknown(format!("{}: {}", speaker.name, first_line(output))),
            Some((0, silent)) if silent.is_empty() => passed("0 files"),
            Some((0, silent)) => unknown(format!("no answer from {}", silent.join(", "))),
            Some((count, _)) => failed(format!(
                "{count} files: see `gluster volume heal {name} info split-brain`"
            )),
        });
}

/// A brick that runs, but that clients cannot find, or that no fence would close.
fn wrong_port(cluster: &Cluster<Config>, status: &Output) -> Option<String> {
    let (first, last) = failover::PORTS;
    volume::ports(status).into_iter().find_map(|(Listed { host, path, .. }, port)| match port {
        None => Some(format!(
            "{host}:{path} runs without a port; run `arcus apply`, which restarts it"
        )),
        Some(port) if cluster.fast_failover && !(first..=last).contains(&port) => Some(format!(
            "{host}:{path} has port {port}, and a fence closes only {first} to {last}; correct `base-port` and `max-port` in /etc/glusterfs/glusterd.vol"
        )),
        Some(_) => None,
    })
}

fn first_line(output: &Output) -> String {
    let text = output.text();
    let reason = text
        .split_once("<opErrstr>")
        .and_then(|(_, rest)| rest.split_once("</opErrstr>"));
    reason.map_or_else(|| pool::error_line(output), |(reason, _)| reason.to_owned())
}

type Attached = (Observed<Vec<Mounted>>, Observed<Option<DirectoryFact>>);

fn verify_mounts(
    identity: &Identity,
    layout: &Layout,
    clients: &[&Node],
    path: &str,
    seen: &PerNode<Attached>,
    checks: &mut Checks,
) {
    let (_, options) = layout.mounted();
    for node in clients {
        let (mounts, directory) = seen.of(node);
        let source = mounting::source(identity, layout, path, mounts);
        checks
            .on(node, layout.id("mounted"))
            .evaluate(mounts, |mounts| match (mounts.at(path), directory) {
                (Some(found), _) if found.live && !is_ours(layout, identity, found) => {
                    failed(format!(
                        "{} ({}) is mounted instead of {source}",
                        found.source, found.fstype
                    ))
                }
                (Some(found), Known(Some(_))) if found.live => {
                    passed(format!("fuse.glusterfs from {} at {path}", found.source))
                }
                // After a lost connection, the mount is still listed, but every access fails.
                (Some(found), Unknown(problem)) if found.live => {
                    failed(format!("mounted, but cannot be read: {}", problem.message))
                }
                (Some(found), Known(None)) if found.live => failed("mounted, but cannot be read"),
                _ => failed(format!("nothing is mounted at {path}")),
            });
        checks
            .on(node, layout.id("fstab"))
            .evaluate(mounts, |mounts| {
                shared::at_boot(path, mounts, &source, &options)
            });
    }
    if !clients.is_empty() {
        checks.witness(layout.id("shared"), clients.iter().copied(), path);
    }
}
