//! Gives a reinstalled storage node its place back: its UUID, its peers, its bricks and its mounts.

use crate::config::Config;
use crate::config::layout::{Layout, gluster, storage};
use crate::config::offers::UNIT;
use crate::facts::identity::{self, Identity};
use crate::facts::pool::{self, Peer};
use crate::facts::server::{self, FOLDER, Server};
use crate::facts::state::State;
use crate::facts::status;
use crate::facts::volume::{self, Listed, Volume, VolumeInfo};
use crate::steps::operations::new_disk;
use crate::steps::refusals::{conflicts, places};
use crate::steps::servers::daemon::{self, Repositories};
use crate::steps::servers::peers;
use crate::steps::volumes::{mounting, tls};
use arcus_sdk::prelude::*;

/// Exists on a node from the first change of its repair to the last, so that an interrupted repair continues.
const RECORD: &str = "/var/lib/glusterd/arcus-repair";
const PEERS: &str = "/var/lib/glusterd/peers";

probes! {
    struct Signs() {
        knows_peers: Observed<bool> = server::has_entries(PEERS.into()),
        record: Observed<Option<FileFact>> = probe::file(RECORD),
        info: Observed<Option<FileFact>> = identity::ask(),
    }
}

struct Repair<'a> {
    cluster: &'a Cluster<Config>,
    /// Of the first volume, for the pool.
    state: &'a State<'a>,
    /// The volumes that the driver has.
    volumes: Vec<(&'a State<'a>, &'a Volume)>,
    /// glusterd.info of the driver.
    info: &'a FileFact,
    repositories: Repositories,
}

/// Adds no step unless a brick is lost, or the pool lists a node that has lost its state, or whose repair was interrupted.
pub fn plan(cluster: &Cluster<Config>, layouts: &[Layout], plan: &mut Plan) -> Result<(), Problem> {
    let seen = cluster.ask_each(storage(cluster), Signs::ask());
    let is_suspect = |node: &Node| {
        let own = seen.of(node);
        own.knows_peers == Known(false) || own.record.is_known_and(Option::is_some)
    };
    let mut states = match State::observe(cluster, layouts) {
        // That must not prevent the repairs of other plugins.
        Err(_) if !storage(cluster).into_iter().any(is_suspect) => return Ok(()),
        states => states?,
    };
    let refilled = new_disk::plan(cluster, &mut states, |it| !is_suspect(it), plan);
    let state = &states[0];
    // The driver must be a node that has kept its state.
    let driver = state.driver_among(|server| !is_suspect(server.node));
    let Some((driver, Known(Some(info)))) =
        driver.map(|driver| (driver, &seen.of(driver.node).info))
    else {
        return Ok(());
    };
    let listed = |node: &Node| {
        driver
            .known_peers()
            .iter()
            .find(|peer| state.identity.is(peer, node))
    };
    let suspects = state
        .servers
        .iter()
        .filter(|server| is_suspect(server.node));
    let lost: Vec<_> = suspects
        .filter_map(|server| Some((server, listed(server.node)?)))
        .collect();

    if lost.is_empty() {
        return Ok(());
    }
    let mut repair = Repair {
        cluster,
        state,
        volumes: states
            .iter()
            .filter_map(|it| Some((it, it.server(driver.node).volume()?)))
            .collect(),
        info,
        repositories: Repositories::default(),
    };
    let keys = tls::keys(cluster, state, plan);
    let mut before = Vec::from_iter(refilled);
    for (server, peer) in &lost {
        repair.report_obstacles(server, plan);
        before.push(
            repair
                .rejoin(driver, server, peer, plan)
                .after(keys.get(&server.node.name)),
        );
    }
    // One node after another, because the commands lock the volume.
    for (server, _) in &lost {
        before = vec![repair.restore(driver, server, &before, plan)];
    }
    Ok(())
}

impl Repair<'_> {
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
            self.report_bricks(state, volume, node, plan);
        }
    }

    /// Reports why a brick of the node cannot be filled again.
    fn report_bricks(&self, state: &State, volume: &Volume, node: &Node, plan: &mut Plan) {
        let (config, layout) = (&self.cluster.config, state.layout);

        let differences = volume.differences(&state.identity, layout);
        if !differences.is_empty() {
            return plan.problem(conflicts::differs(
                layout,
                &state.identity,
                volume,
                &differences,
            ));
        }
        for brick in layout.on(node).filter(|it| !state.is_intact(it)) {
            places::report_lost(config, state, brick, plan);
        }
    }

    /// Starts glusterd with its old UUID and peers. They then send it the volume.
    fn rejoin(&mut self, driver: &Server, server: &Server, own: &Peer, plan: &mut Plan) -> Planned {
        let node = server.node;
        let mut before = daemon::install(
            &self.cluster.config,
            self.state.layout,
            server,
            &mut self.repositories,
            plan,
        );
        let folder = plan.directory("folder", node, FOLDER, 0o755).after(&before);
        let record = plan.line("record", node, RECORD, "uuid", format!("uuid={}", own.uuid));
        let record = record
            .title(format!("record the repair in {RECORD}"))
            .after([&folder]);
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
            self.state_files(driver, own)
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
            .after(before.iter().chain([&record]))
    }

    /// Paths and contents of the files from which glusterd reads its UUID and its peers.
    fn state_files(&self, driver: &Server, own: &Peer) -> Vec<(String, String)> {
        let text = self.info.text();
        let mut info = format!("UUID={}\n", own.uuid);
        // Without it, glusterd assumes the oldest version, and its peers refuse it.
        if let Some(version) = parse::assignments(&text, "operating-version").last() {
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

    /// Waits until the node is in the pool, then restores its bricks and its mounts. Returns the last step.
    fn restore(
        &mut self,
        driver: &Server,
        server: &Server,
        before: &[Planned],
        plan: &mut Plan,
    ) -> Planned {
        let (cluster, node) = (self.cluster, server.node);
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
            // `reset-brick` knows a brick only after glusterd has read the volume from its own disk.
            let received = plan.line("received", node, RECORD, "volume", format!("volume={name}"));
            let received = received
                .title(format!(
                    "record that glusterd has received the volume {name}"
                ))
                .after([&last]);
            last = plan
                .service("restart", node, UNIT)
                .newer_than([RECORD])
                .until(requests, expect, pool::CONNECT_S)
                .title(format!("restart glusterd with the volume {name}"))
                .disrupts(Disruption::Data)
                .after([&received]);
            last = self.restore_volumes(node, last, plan);
        }
        plan.absent("repaired", node, RECORD).after([&last])
    }

    /// Restores all bricks of the node, and then its mounts. Returns the last step.
    fn restore_volumes(&mut self, node: &Node, mut last: Planned, plan: &mut Plan) -> Planned {
        for (state, volume) in &self.volumes {
            let bricks = volume
                .bricks
                .iter()
                .filter(|brick| state.identity.keeper(brick) == Some(&node.name));
            for (place, brick) in bricks.enumerate() {
                last = Self::restore_brick(state.layout, state.server(node), brick, place, plan)
                    .after([&last]);
            }
        }
        // `apply` would take a storage node without its mount for one whose roles have changed.
        if let Some(client) = self
            .state
            .clients
            .iter()
            .find(|client| client.node.name == node.name)
        {
            let installed = mounting::install_client(
                &self.cluster.config,
                client,
                &mut self.repositories,
                plan,
            );
            for (state, _) in &self.volumes {
                last = mounting::mount_volume(self.cluster, state, client, &installed, &last, plan);
            }
        }
        last
    }

    /// glusterd starts a brick whose disk has survived. An empty one is reset: the others then count it as out of date,
    /// so no client reads from it, and GlusterFS copies all files to it.
    fn restore_brick(
        layout: &Layout,
        server: &Server,
        brick: &Listed,
        place: usize,
        plan: &mut Plan,
    ) -> Planned {
        let (node, path, name) = (server.node, &brick.path, layout.volume.as_str());
        let requests = [
            probe::query("bricks", [name]).on(node),
            identity::ask().on(node),
        ];
        let step = if server.marks.iter().any(|mark| mark.path == *path) {
            plan.wait(&layout.id("restore"), node, requests, &online(path), 60)
        } else {
            let word = format!("{}:{path}", brick.host);
            let argv = gluster(&[
                "volume",
                "reset-brick",
                name,
                &word,
                &word,
                "commit",
                "force",
            ]);
            plan.command(&layout.id("restore"), node, argv)
                .until(requests, online(path), 60)
                .title(format!(
                    "reset the brick {path}, and heal it from the other copies"
                ))
                .disrupts(Disruption::Data)
                .timeout_s(180)
        };
        match place {
            0 => step,
            _ => step.of(format!("brick-{}@{}", place + 1, node.name)),
        }
    }
}

pub fn online(path: &str) -> String {
    format!("the brick {path} is online")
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

/// Evaluates `restore`: the brick that the goal names runs on the node that was asked.
pub fn is_online(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match runs(cluster, case, online)? {
        true => met(),
        false => unmet("the brick is not online"),
    }
}

/// Whether the brick of a goal runs. `describe` gives the text of the goal from the path of the brick.
pub fn runs(
    cluster: &Cluster<Config>,
    case: &Case<'_>,
    describe: fn(&str) -> String,
) -> GoalResult<bool> {
    let bricks = status::online(case.query("bricks")?).unwrap_or_default();
    let node = case.raw(0).map(|(request, _)| request.node.as_str());
    let identity = Identity::of_case(cluster, case);
    Ok(bricks
        .iter()
        .any(|it| identity.keeper(it) == node && describe(&it.path) == case.expect))
}
