//! Chooses the repair, and gives a reinstalled storage node its place back: its UUID, its peers, its bricks and its mounts.

use crate::config::layout::{Layout, storage};
use crate::config::offers::UNIT;
use crate::config::{Config, protection};
use crate::facts::pool::{self, Peer};
use crate::facts::repairs::{self, KEPT, RECORD};
use crate::facts::reverts::Reports;
use crate::facts::server::{self, FOLDER, Server};
use crate::facts::state::State;
use crate::facts::volume::{self, Volume, VolumeInfo};
use crate::facts::{identity, moves};
use crate::steps::operations::{new_addresses, one_copy, refill, reverted};
use crate::steps::refusals::conflicts;
use crate::steps::servers::agreement::{self, Agreement};
use crate::steps::servers::daemon::{self, Repositories};
use crate::steps::servers::{disk, guard, peers};
use crate::steps::volumes::{mounting, reserve, tls};
use arcus_sdk::{prelude::*, recovery};

const PEERS: &str = "/var/lib/glusterd/peers";

probes! {
    struct Signs() {
        knows_peers: Observed<bool> = server::has_entries(PEERS.into()),
        record: Observed<Option<FileFact>> = repairs::ask_record(),
        info: Observed<Option<FileFact>> = identity::ask(),
    }
}

struct Repair<'a> {
    cluster: &'a Cluster<Config>,
    /// Of the first volume, for the pool.
    state: &'a State<'a>,
    /// A node that has kept its state.
    driver: &'a Server<'a>,
    /// The volumes that the driver has.
    volumes: Vec<(&'a State<'a>, &'a Volume)>,
    /// glusterd.info of the driver.
    info: &'a FileFact,
    repositories: Repositories,
    agreement: Agreement,
}

/// The repairs, each with its condition. One needs those above it, and `arcus repair` plans again after each.
pub fn plan(cluster: &Cluster<Config>, layouts: &[Layout], plan: &mut Plan) -> Result<(), Problem> {
    let moves = moves::find(cluster, &layouts[0]);
    if !moves.is_empty() {
        return new_addresses::plan(cluster, layouts, &moves, plan);
    }
    let reports = cluster.survey(Reports::ask(cluster, &layouts[0]));
    if reports.any(&layouts[0]) {
        return reverted::plan(cluster, layouts, &reports, plan);
    }
    restore_members(cluster, layouts, plan)
}

/// Adds no step unless a brick is lost or full, a peer is rejected, or the pool lists a node that has lost its state, or whose repair was interrupted.
fn restore_members(
    cluster: &Cluster<Config>,
    layouts: &[Layout],
    plan: &mut Plan,
) -> Result<(), Problem> {
    let seen = cluster.ask_each(storage(cluster), Signs::ask());
    let suspects = recovery::new_machines(storage(cluster), |node| {
        let own = seen.of(node);
        Some(*own.knows_peers.known()? && !own.record.is_known_and(Option::is_some))
    });
    let is_suspect = |node: &Node| suspects.contains(&node);
    let mut states = match State::observe(cluster, layouts) {
        // That must not prevent the repairs of other plugins.
        Err(_) if !storage(cluster).into_iter().any(is_suspect) => return Ok(()),
        states => states?,
    };
    let Some(driver) = states[0]
        .driver_among(|it| !it.lacks_state())
        .map(|it| it.node)
    else {
        return Ok(());
    };
    let Known(Some(info)) = &seen.of(driver).info else {
        return Ok(());
    };
    let mut nodes = storage(cluster);
    nodes.retain(|node| match is_suspect(node) {
        true => as_peer(&states[0], driver, node).is_some(),
        false => states
            .iter()
            .any(|it| !refill::lost_on(it, node).is_empty()),
    });
    for (node, protection) in protection::all(cluster, layouts) {
        if nodes.contains(&node) && is_suspect(node) {
            protection.plan(node, plan);
        }
    }
    let disks = disk::plan(cluster, &mut states[0], |it| nodes.contains(&it), plan);
    let volumes = states
        .iter()
        .filter_map(|it| Some((it, it.server(driver).volume()?)));
    let mut repair = Repair {
        cluster,
        state: &states[0],
        driver: states[0].server(driver),
        volumes: volumes.collect(),
        info,
        repositories: Repositories::default(),
        agreement: agreement::plan(&states, &nodes, plan)?,
    };
    let mut before = Vec::from_iter(disks.into_values());
    if nodes.iter().any(|it| is_suspect(it)) {
        before.extend(guard::reconnect(cluster, &layouts[0], plan));
    }
    // The driver changes when a brick is reset, but a step must stay on its node.
    let mut members = states[0].servers.iter().filter(|it| !it.lacks_state());
    let driver = members
        .find(|it| it.volume().is_some())
        .map_or(driver, |it| it.node);
    let endangered = Vec::from_iter(states.iter().filter(|it| one_copy::is_needed(it)));
    // The agent fences the old machines for a moment, and must know that the disks need a check.
    let guard = |state: &&State| {
        one_copy::guard(state, driver, plan).needs_anywhere(milestone::AGENT_RUNNING)
    };
    before.extend(endangered.iter().map(guard));
    before = repair.complete_pool(&nodes, &before, plan);
    before.extend(reserve::release(cluster, layouts, &states, &before, plan));
    let refilled = refill::plan(cluster, &states, &nodes, &before, plan);
    if refilled.is_some() && endangered.is_empty() {
        let message = "healing continues after the repair; stop no other storage node until `arcus verify` passes";
        plan.warn(problem("gluster.heals-later", message));
    }
    before.extend(refilled);
    let released = Vec::from_iter(
        endangered
            .iter()
            .map(|it| one_copy::release(cluster, it, driver, &before, plan)),
    );
    before.extend(released);
    for node in nodes.into_iter().filter(|it| is_suspect(it)) {
        repair.finish(node, &before, plan);
    }
    Ok(())
}

/// The node as the driver lists it.
fn as_peer<'s>(state: &'s State, driver: &Node, node: &Node) -> Option<&'s Peer> {
    let mut peers = state.server(driver).known_peers().iter();
    peers.find(|peer| state.identity.is(peer, node))
}

impl Repair<'_> {
    /// Runs glusterd on these nodes, with all bricks that have their files. `disks`: the steps that mount their disks.
    fn complete_pool(
        &mut self,
        nodes: &[&Node],
        disks: &[Planned],
        plan: &mut Plan,
    ) -> Vec<Planned> {
        let (cluster, state) = (self.cluster, self.state);
        let servers = nodes.iter().map(|it| state.server(it));
        let (reinstalled, members): (Vec<_>, Vec<_>) = servers.partition(|it| it.lacks_state());
        let mut done = disks.to_vec();
        for node in nodes {
            done.extend(self.describe_bricks(node, plan));
        }
        let prepared = done.clone();
        for server in members {
            done.extend(daemon::directories(
                &cluster.config,
                state.layout,
                server,
                plan,
            ));
            if server.peers == Known(None) {
                done.push(daemon::run(server, plan).after(&done));
            }
        }
        let keys = match reinstalled.is_empty() {
            true => tls::Keys::new(),
            false => tls::keys(cluster, state, plan),
        };
        for server in &reinstalled {
            self.report_obstacles(server, plan);
            let peer = as_peer(state, self.driver.node, server.node);
            let joined = peer.map(|it| self.rejoin(server, it, &prepared, plan));
            done.extend(joined.map(|it| it.after(keys.get(&server.node.name))));
        }
        let taken = self
            .agreement
            .taken
            .iter()
            .map(|it| it.clone().after(&done));
        done.extend(Vec::from_iter(taken));
        for server in reinstalled {
            done.push(self.receive_volumes(server.node, &done, plan));
        }
        done
    }

    /// A failed reset deletes glusterd's file about the brick. Without it, glusterd does not start again.
    fn describe_bricks(&self, node: &Node, plan: &mut Plan) -> Vec<Planned> {
        let mut steps = Vec::new();
        for (state, _) in &self.volumes {
            let layout = state.layout;
            for (brick, word) in refill::lost_on(state, node) {
                let path = format!(
                    "{FOLDER}/vols/{}/bricks/{}",
                    layout.volume,
                    word.replace('/', "-")
                );
                if state.server(node).knows_volume == Known(true)
                    && self.cluster.ask_one(node, probe::file(&path)) == Known(None)
                {
                    let copy = file(&path).from_node(self.driver.node, &path).mode(0o600);
                    steps.push(
                        plan.file(&layout.id("describe"), node, copy)
                            .of(repairs::subject(layout, brick)),
                    );
                }
            }
        }
        steps
    }

    /// Reports why the node cannot get its place back.
    fn report_obstacles(&self, server: &Server, plan: &mut Plan) {
        let (node, name) = (server.node, &server.node.name);
        let mut own = self
            .volumes
            .iter()
            .map(|(it, _)| it.server(node))
            .chain([server]);
        if server.has_volumes == Known(true) && own.all(|it| it.knows_volume == Known(false)) {
            let message =
                format!("{name} has other GlusterFS volumes, which would spread to the pool");
            let help = format!("if nobody needs them, stop glusterd on {name} and rename {FOLDER}");
            plan.problem(problem("gluster.two-pools", message).on(node).help(help));
        }
        for (state, volume) in &self.volumes {
            let (identity, layout) = (&state.identity, state.layout);
            let differences = volume.differences(identity, layout);
            if !differences.is_empty() {
                plan.problem(conflicts::differs(layout, identity, volume, &differences));
            }
        }
    }

    /// Begins the record of the repair with the bricks that have survived. Later, a reset that has failed would look the same.
    fn record_kept(&self, server: &Server, plan: &mut Plan) -> Option<Planned> {
        let (node, mut kept) = (server.node, Vec::new());
        for (state, _) in &self.volumes {
            let intact = state.layout.on(node).filter(|it| state.is_intact(it));
            kept.extend(intact.map(|it| it.path.as_str()));
        }
        let mounted = refill::are_mounted(self.state, self.state.layout.on(node));
        server.repair.is_known_and(Option::is_none).then(|| {
            plan.line(
                KEPT,
                node,
                RECORD,
                KEPT,
                format!("{KEPT}={}", kept.join(",")),
            )
            .title("record which bricks still have their files")
            .known(&mounted)
        })
    }

    /// Starts glusterd with its old UUID and peers. They then send it the volume.
    fn rejoin(
        &mut self,
        server: &Server,
        own: &Peer,
        disks: &[Planned],
        plan: &mut Plan,
    ) -> Planned {
        let node = server.node;
        let mut before = daemon::install(
            &self.cluster.config,
            self.state.layout,
            server,
            &mut self.repositories,
            plan,
        );
        let packed = self.agreement.packed.iter().cloned();
        before.extend(Vec::from_iter(
            packed.map(|it| it.after(&before).after(disks)),
        ));
        let folder = plan.directory("folder", node, FOLDER, 0o755).after(&before);
        let record = match self.record_kept(server, plan) {
            Some(recorded) => recorded.after(disks).after([&folder]),
            None => folder,
        };
        // glusterd can refuse to start if the directory of a brick is missing.
        for (state, _) in &self.volumes {
            let bricks = state.layout.on(node).zip(&state.server(node).bricks);
            for (place, (brick, found)) in bricks.enumerate() {
                if matches!(found.directory, Known(None)) {
                    let verb = state.layout.id(&format!("brick-{}", place + 1));
                    before.push(
                        plan.directory(&verb, node, &brick.path, 0o755)
                            .after([&record]),
                    );
                }
            }
        }
        // Once glusterd has joined, it writes these files itself.
        let has_joined = server.knows_peers == Known(true) && server.knows_volume == Known(true);
        let files = if has_joined {
            Vec::new()
        } else {
            self.state_files(own)
        };
        if !has_joined {
            before.push(plan.directory("peers", node, PEERS, 0o755).after([&record]));
        }
        for (place, (path, content)) in files.iter().enumerate() {
            let spec = file(path).content(content.clone()).mode(0o600);
            before.push(
                plan.file(&format!("identity-{}", place + 1), node, spec)
                    .after(&before),
            );
        }
        let paths = files.iter().map(|(path, _)| path.as_str());
        plan.service("glusterd", node, UNIT)
            .newer_than(paths.chain((!has_joined).then_some(RECORD)))
            .until([pool::ask().on(node)], "glusterd answers", pool::CONNECT_S)
            .title(format!("run glusterd with the old UUID of {}", node.name))
            .disrupts(Disruption::Data)
            .after(before.iter().chain(disks).chain([&record]))
    }

    /// Paths and contents of the files from which glusterd reads its UUID and its peers.
    fn state_files(&self, own: &Peer) -> Vec<(String, String)> {
        let driver = self.driver;
        let mut info = format!("UUID={}\n", own.uuid);
        // Without it, glusterd assumes the oldest version, and its peers refuse it.
        if let Some(version) = identity::level(self.info) {
            info += &format!("operating-version={version}\n");
        }
        // The driver does not list itself.
        let uuid = identity::uuid(self.info).unwrap_or_default();
        let mut views = self.state.servers.iter().flat_map(Server::known_peers);
        let names = views.find(|peer| peer.uuid == uuid).map_or_else(
            || vec![driver.node.address.clone()],
            |peer| peer.names.clone(),
        );
        let others = driver
            .known_peers()
            .iter()
            .filter(|peer| peer.uuid != own.uuid);
        let mut peers: Vec<_> = others
            .map(|peer| (&peer.uuid, &peer.names))
            .chain([(&uuid, &names)])
            .collect();
        peers.sort();
        let mut files = vec![(identity::INFO.to_owned(), info)];
        for (uuid, names) in peers {
            // State 3 is "Peer in Cluster".
            let mut content = format!("uuid={uuid}\nstate=3\n");
            for (place, name) in names.iter().enumerate() {
                content += &format!("hostname{}={name}\n", place + 1);
            }
            files.push((format!("{PEERS}/{uuid}"), content));
        }
        files
    }

    /// Waits until the node is in the pool, and runs the bricks that it has kept. Returns the last step.
    fn receive_volumes(&self, node: &Node, before: &[Planned], plan: &mut Plan) -> Planned {
        let (cluster, driver) = (self.cluster, self.driver);
        let name = &cluster.config.volume;
        let mut requests = pool::ask_all(cluster, driver.node);
        requests.extend(
            self.volumes
                .iter()
                .map(|(it, _)| volume::ask(it.layout).on(node)),
        );
        let expect = format!("{} is a member of the pool again", node.name);
        let mut last = plan
            .wait("rejoined", node, requests.clone(), &expect, pool::CONNECT_S)
            .after(before);
        if !self.volumes.is_empty() {
            // Two steps of one round cannot change the same file.
            let is_recorded = self.state.server(node).repair.is_known_and(Option::is_some);
            // `reset-brick` knows a brick only after glusterd has read the volume from its own disk.
            let received = plan.line("received", node, RECORD, "volume", format!("volume={name}"));
            let received = received
                .title(format!(
                    "record that glusterd has received the volume {name}"
                ))
                .later_unless(is_recorded, "the repair has begun")
                .after([&last]);
            last = plan
                .service("restart", node, UNIT)
                .newer_than([RECORD])
                .until(requests, expect, pool::CONNECT_S)
                .title(format!("restart glusterd with the volume {name}"))
                .disrupts(Disruption::Data)
                .after([&received]);
        }
        for (state, _) in &self.volumes {
            for brick in state.layout.on(node) {
                let mounted = refill::are_mounted(self.state, [brick]);
                let is_kept = state.is_intact(brick) && state.place(brick).1.reset == Known(None);
                if is_kept || mounted.known().is_none() {
                    let online = refill::wait_until_online(state.layout, node, brick, plan);
                    last = online.known(&mounted).after([&last]);
                }
            }
        }
        last
    }

    /// Mounts the volumes, and ends the repair. `apply` would take a storage node without its mount for one whose roles
    /// have changed.
    fn finish(&mut self, node: &Node, before: &[Planned], plan: &mut Plan) {
        let mut last = plan.join("bricks-restored", node, before);
        let client = self.state.clients.iter().find(|it| it.node == node);
        if let Some(client) = client.filter(|_| !self.volumes.is_empty()) {
            let config = &self.cluster.config;
            let installed = mounting::install_client(config, client, &mut self.repositories, plan);
            for (state, _) in &self.volumes {
                last = mounting::mount_volume(self.cluster, state, client, &installed, &last, plan);
            }
        }
        plan.absent("repaired", node, RECORD).after([&last]);
    }
}

/// Evaluates `rejoined` and `restart`: the node is connected to its peers, and has the volumes that the goal asks for.
pub fn has_rejoined(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    peers::has_joined(cluster, case)?;
    for answer in volume::answers(case) {
        match volume::volume_info(answer?) {
            VolumeInfo::Found(_) => {}
            VolumeInfo::Missing => return unmet("glusterd has not received the volume"),
            VolumeInfo::Unreadable(words) => return unmet(words),
        }
    }
    met()
}
