//! Verification of the pool, the volumes, their bricks and heals, and the mounts.

use crate::checks::clients::{self, Attached};
use crate::checks::fences::{self, Watchdog};
use crate::checks::{copies, guards, links, space};
use crate::config::layout::{Brick, Layout, Purpose, storage};
use crate::config::offers::UNIT;
use crate::config::{Config, disks, options, protection};
use crate::facts::change::Change;
use crate::facts::description::Description;
use crate::facts::identity::{self, Identity};
use crate::facts::reverts::Reports;
use crate::facts::room::{self, Room};
use crate::facts::versions::{self, PACKAGE};
use crate::facts::volume::{self, Volume, VolumeInfo};
use crate::facts::{pool, server, state};
use crate::steps::refusals::conflicts;
use crate::steps::volumes::{access, placement, tls, tuning};
use arcus_sdk::{Finding, oom, prelude::*, startup_time_left};

/// Time in seconds in which a started glusterd connects to its peers, and starts its bricks.
const START_S: u64 = 20;

probes! {
    struct OnServer(cluster: &Cluster<Config>, layouts: &[Layout], node: &Node) {
        service: Observed<Option<ServiceFact>> = probe::service(UNIT),
        peers: Observed<Output> = pool::ask(),
        volumes: Vec<Observed<Output>> = Vec::from_iter(layouts.iter().map(volume::ask)),
        uuid: Observed<Option<String>> = identity::ask_uuid(),
        version: Observed<Option<String>> = probe::package(PACKAGE),
        description: Observed<Description> = Description::ask(),
        is_too_old_for_reserve: bool = room::ask_too_old(),
        mounts: Observed<Vec<Mounted>> = probe::mounts(),
        inodes: Vec<Observed<Output>> = space::ask_inodes(&layouts[0], node),
        has_unlisted_disks: bool = server::has_unlisted_disks(cluster),
        watchdog: Option<Watchdog> = crate::config::layout::has_fences(cluster).then(Watchdog::ask),
    }
}

survey! {
    struct Facts(cluster: &Cluster<Config>, layouts: &[Layout]) {
        seen: PerNode<OnServer> = survey::each_of(storage(cluster), |it| OnServer::ask(cluster, layouts, it)),
        mounted: Vec<PerNode<Attached>> = clients::ask(cluster, layouts),
        services: guards::Services = guards::ask_services(cluster, &layouts[0]),
        reports: Reports = Reports::ask(cluster, &layouts[0]),
        scores: PerNode<Observed<Output>> =
            survey::pairs(protection::all(cluster, layouts).iter().map(|(node, it)| (*node, it.ask()))),
    }
}

pub fn verify(cluster: &Cluster<Config>, layouts: &[Layout], checks: &mut Checks) {
    let (config, servers) = (&cluster.config, storage(cluster));
    let Facts {
        seen,
        mounted,
        reports,
        services,
        scores,
    } = cluster.survey(Facts::ask(cluster, layouts));
    guards::check(cluster, &layouts[0], &reports, Some(&services), checks);
    let mut identity = identify(cluster, &servers, &seen);
    let full = room::full(cluster, layouts, |node| &seen.of(node).mounts);
    verify_servers(&identity, &servers, &layouts[0], &seen, &full, checks);
    if let Some(down) = verify_volumes(cluster, &identity, layouts, &seen, checks) {
        links::check(
            layouts,
            clients::links(&mounted),
            |it| down.contains(&it),
            checks,
        );
    }
    if seen.iter().any(|(_, it)| it.has_unlisted_disks) {
        let problem = state::unlisted_disks(config);
        checks.of_cluster("disks-volume").failed(problem.message);
    }
    for (layout, mounted) in layouts.iter().zip(&mounted) {
        clients::verify(cluster, &mut identity, layout, mounted, checks);
    }
    for node in servers {
        let managed = disks::on(cluster, &layouts[0], node);
        space::verify_disks(&managed, node, &seen.of(node).mounts, checks);
    }
    for (node, _) in protection::all(cluster, layouts) {
        oom::check(node, scores.of(node), checks);
    }
}

/// Checks the daemons and the free space. All volumes are on the file systems of this one.
fn verify_servers(
    identity: &Identity,
    servers: &[&Node],
    layout: &Layout,
    seen: &PerNode<OnServer>,
    full: &[Room],
    checks: &mut Checks,
) {
    for node in servers {
        let own = seen.of(node);
        checks.package(node, PACKAGE, &own.version);
        checks
            .on(node, "glusterd")
            .evaluate(&own.service, |service| match service {
                None => failed("not installed"),
                Some(service) if !service.active => failed("not running"),
                Some(service) if !service.enabled => {
                    failed("running, but not enabled: its bricks stay offline after a reboot")
                }
                Some(_) => passed("running and enabled"),
            });
        checks.on(node, "peers").evaluate(&own.peers, |output| {
            in_pool(identity, servers, node, output).pending_for(starts(seen))
        });
        checks.on(node, "space").evaluate(&own.mounts, |mounts| {
            space::finding(layout, node, mounts, full)
        });
        space::check_inodes(layout, node, &own.inodes, checks);
        if let Some(watchdog) = &own.watchdog {
            fences::verify(node, watchdog, checks);
        }
    }
    verify_agreement(servers, seen, checks);
}

fn verify_agreement(servers: &[&Node], seen: &PerNode<OnServer>, checks: &mut Checks) {
    let peers = |node: &Node| seen.of(node).peers.known().and_then(pool::peers);
    let counts = (servers.iter()).map(|it| (*it, pool::rejections(&peers(it).unwrap_or_default())));
    if let Some(node) = pool::rejected(counts) {
        (checks.on(node, "rejected")).failed(format!("the pool rejects it, {}", pool::REJECTED));
    }
    let all = servers
        .iter()
        .map(|it| (it.name.as_str(), &seen.of(it).version));
    let Some(listed) = versions::mixed(all) else {
        return;
    };
    (checks.of_cluster("versions")).warned(format!("GlusterFS has different versions: {listed}"));
    // Version 11 cannot get a change that it has missed from version 10.
    let changes = |node: &Node| seen.of(node).description.known().map(|it| it.changes);
    let newest = servers.iter().filter_map(|it| changes(it)).max();
    for node in servers
        .iter()
        .filter(|it| changes(it).is_some() && changes(it) < newest)
    {
        checks
            .on(node, "outdated")
            .failed("it has missed a change of a volume");
    }
}

/// Seconds that the pool still has to start.
fn starts(seen: &PerNode<OnServer>) -> Option<u32> {
    let left = |(_, own): (_, &OnServer)| startup_time_left(&own.service, START_S);
    seen.iter().filter_map(left).max()
}

/// Finds out which storage node each name in the pool belongs to.
fn identify(cluster: &Cluster<Config>, servers: &[&Node], seen: &PerNode<OnServer>) -> Identity {
    let uuids = servers.iter().filter_map(|node| {
        let own = seen.of(node).uuid.known()?.clone()?;
        Some((node.name.as_str(), own))
    });
    let mut identity = Identity::new(cluster, uuids);
    for node in servers {
        let OnServer { peers, volumes, .. } = seen.of(node);
        if let Some(peers) = peers.known().and_then(pool::peers) {
            identity.learn_peers(&peers);
        }
        if let Some(VolumeInfo::Found(volume)) = volumes[0].known().map(volume::volume_info) {
            identity.learn_volume(&volume);
        }
    }
    identity
}

/// Checks the pool and the volumes. Returns the bricks that are not online, if the pool answers.
fn verify_volumes<'a>(
    cluster: &Cluster<Config>,
    identity: &Identity,
    layouts: &'a [Layout],
    seen: &PerNode<OnServer>,
    checks: &mut Checks,
) -> Option<Vec<&'a Brick>> {
    let servers = storage(cluster);
    // One node answers for the whole pool; prefer one that reports the volume.
    let volume_info = |node: &&Node| seen.of(node).volumes[0].known().map(volume::volume_info);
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
            .find_map(|node| seen.of(node).volumes[0].problem().cloned())
            .unwrap_or_else(|| problem("gluster.silent", "no storage node answered"));
        checks.of_cluster("volume").unanswered(&why);
        return None;
    };
    if let Known(output) = &seen.of(speaker).peers
        && let Some(peers) = pool::peers(output)
    {
        let extra_peers = conflicts::unlisted(identity, &peers);
        let check = checks.of_cluster("members");
        if extra_peers.is_empty() {
            check.passed(format!("{} members", peers.len() + 1))
        } else {
            let first = extra_peers[0].split(' ').next().unwrap_or_default();
            check.is(failed(format!("not in the cluster file: {}", extra_peers.join(", "))).help(format!(
                "add the machine to the cluster file; if it has no bricks, `gluster peer detach {first}` removes it"
            )))
        }
    }
    let answers = layouts.iter().zip(&seen.of(speaker).volumes);
    let (existing, volumes): (Vec<_>, Vec<_>) = answers
        .filter_map(|(layout, info)| {
            let volume = verify_volume(cluster, identity, layout, speaker, info, checks)?;
            Some((layout, volume))
        })
        .unzip();
    fences::verify_last_write(&layouts[0], &volumes, checks);
    if !seen.of(speaker).is_too_old_for_reserve {
        space::verify_reserve(&cluster.config, &volumes, checks);
    }
    let mut down = Vec::new();
    for (layout, copies) in existing
        .iter()
        .zip(copies::ask(cluster, &existing, speaker))
    {
        down.extend(copies.down(identity, layout));
        copies::verify(
            cluster,
            identity,
            layout,
            speaker,
            copies,
            starts(seen),
            checks,
        );
    }
    Some(down)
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
    if tuning::lacks_healing(&cluster.config, volume) {
        other.push("healing is switched off, so a brick that returns stays out of date".into());
    }
    let removed = tuning::removed(cluster, layout, volume).into_iter();
    other.extend(removed.map(|name| format!("{name} is no longer in the cluster file")));
    if layout.purpose == Purpose::Disks
        && placement::recorded(volume, volume.sets().len()).is_none()
    {
        other.push("the replica sets for new shards are not chosen yet".into());
    }
    match &other[..] {
        [] => passed("all set"),
        // Releases 1 to 4 have set it, and such a cluster is healthy.
        [one] if !layout.fast && volume.option(options::SERVER_QUORUM) == Some("server") => {
            warned(format!("{one}: an update of GlusterFS can stop all bricks"))
        }
        _ => failed(other.join("; ")),
    }
}

fn in_pool(identity: &Identity, servers: &[&Node], node: &Node, output: &Output) -> Finding {
    let Some(peers) = pool::peers(output) else {
        return failed(pool::error_line(output));
    };
    let others = servers.iter().filter(|other| other.name != node.name);
    // A rejection has its own check.
    let answers = |peer: &pool::Peer| peer.is_connected() || peer.is_rejected();
    // A peer can know a node by an unknown name. The number of connected peers is then enough.
    let connected = peers.iter().filter(|peer| answers(peer)).count();
    let missing: Vec<String> = others
        .clone()
        .filter(|other| {
            !peers
                .iter()
                .any(|peer| identity.is(peer, other) && answers(peer))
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
        let finding = failed(format!("{name}: {}", differences.join("; ")));
        // An apply adds replica sets and replaces nodes, and refuses all other differences.
        match conflicts::differs(layout, identity, volume, &differences).help {
            Some(help) if Change::find(volume, identity, layout).is_none() => finding.help(help),
            _ => finding,
        }
    } else if volume.is_started() {
        passed(format!("{name}: {}, started", volume.shape()))
    } else {
        failed(format!("{name} is {}", volume.status.to_lowercase()))
    }
}
