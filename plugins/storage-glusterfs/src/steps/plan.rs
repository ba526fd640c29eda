//! Desired state: daemons, one pool, its volumes and their mounts. The goals prevent repeating commands that fail the
//! second time.

use crate::config::Config;
use crate::config::layout::Layout;
use crate::facts::state::{Client, Existence, Server, State, UNIT};
use crate::facts::{marks, pool, volume};
use crate::steps::refusals::conflicts::{self, covering};
use crate::steps::servers::{clones, disk, failover};
use crate::steps::volumes::{access, bricks, mounting, tls, tuning};
use arcus_sdk::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// Adds the desired state to the plan, or problems if it conflicts with existing pools, volumes or mounts.
pub fn plan(cluster: &Cluster<Config>, layouts: &[Layout], plan: &mut Plan) -> Result<(), Problem> {
    let mut states = State::observe(cluster, layouts)?;
    let disks = disk::plan(cluster, &mut states[0], plan);
    conflicts::report(cluster, &states, plan);

    let first = &states[0];
    let mut repositories = Repositories::default();
    let daemons: Vec<Planned> = first
        .servers
        .iter()
        .map(|server| {
            daemon(
                &cluster.config,
                first.layout,
                server,
                disks.get(&server.node.name),
                &mut repositories,
                plan,
            )
        })
        .collect();
    let mut before = join_pool(cluster, first, &daemons, plan);
    let mut attempts = BTreeMap::new();
    for state in states.iter().filter(|it| it.existence != Existence::Exists) {
        let known = state.existence.known();
        attempts.insert(
            &state.layout.volume,
            marks::plan(cluster, state.layout, &daemons[0], &known, plan),
        );
    }
    let keys = tls::keys(cluster, first, plan);
    let mut ready = Vec::new();
    // One volume after the other, because they share the daemon that heals.
    for state in &states {
        before.extend(attempts.remove(&state.layout.volume));
        let started = run_volume(cluster, state, &before, &keys, plan);
        before.push(bricks::plan(state, state.driver().node, &started, plan));
        ready.push(started);
    }
    if cluster.fast_failover {
        failover::plan(cluster, &states, &ready, plan);
    }
    for client in &first.clients {
        let installed = install_client(&cluster.config, client, &mut repositories, plan);
        for (state, started) in states.iter().zip(&ready) {
            mount_volume(cluster, state, client, &installed, started, plan)
                .after(keys.get(&client.node.name));
        }
    }
    Ok(())
}

/// Adds all storage nodes to one pool. Returns the steps after which it can have a volume.
fn join_pool(
    cluster: &Cluster<Config>,
    state: &State,
    daemons: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let (driver, identity) = (state.driver(), &state.identity);
    let servers = || state.servers.iter().zip(daemons);
    let silent = state.servers.iter().find_map(|server| server.os.problem());
    let identified: Vec<clones::Member> = servers()
        .map(|(server, daemon)| clones::Member {
            node: server.node,
            uuid: server
                .uuid
                .known()
                .and_then(Option::as_ref)
                .map(String::as_str),
            is_used: server.knows_peers != Known(false) || server.has_volumes != Known(false),
            daemon,
        })
        .collect();
    let unique = clones::plan(cluster, &identified, plan);
    let (_, own_daemon) = servers()
        .find(|(server, _)| server.node.name == driver.node.name)
        .expect("the driver is a storage node");
    let mut members = vec![own_daemon.clone()];
    for (server, daemon) in servers().filter(|(server, _)| server.node.name != driver.node.name) {
        let node = server.node;
        let argv = [
            "gluster",
            "--mode=script",
            "peer",
            "probe",
            node.address.as_str(),
        ];
        let joined = plan
            .command("peer", driver.node, argv)
            .until(
                pool::ask_all(cluster, driver.node),
                format!("{} is connected to all members of the pool", node.name),
                pool::CONNECT_S,
            )
            .timeout_s(pool::CONNECT_S)
            .about(node)
            .title(format!("add {} to the GlusterFS pool", node.name))
            .after([own_daemon, daemon].into_iter().chain(&unique))
            .known(&server.os);
        let is_member = driver
            .known_peers()
            .iter()
            .any(|peer| identity.is(peer, node));
        members.push(match silent {
            // A node that does not answer may be in a pool with a volume. Never create a second pool.
            Some(problem) if !is_member => joined.known(&Observed::<()>::Unknown(problem.clone())),
            _ => joined,
        });
    }
    members
}

/// Creates the volume, sets its options and starts it. Returns the last step.
fn run_volume(
    cluster: &Cluster<Config>,
    state: &State,
    members: &[Planned],
    keys: &tls::Keys,
    plan: &mut Plan,
) -> Planned {
    let (config, layout, driver) = (&cluster.config, state.layout, state.driver().node);
    let known = state.existence.known();
    let info = volume::ask(layout).on(driver);
    // All marks are Arcus's own, or the plan is refused.
    let is_marked = state.existence == Existence::Missing
        && state.servers.iter().any(|server| !server.marks.is_empty());
    let created = plan
        .command(
            &layout.id("create"),
            driver,
            layout.create(config.accept_brick_on_root || is_marked),
        )
        .until(
            volume::ask_all(cluster, layout),
            format!(
                "the volume {} exists with the bricks of the cluster file",
                layout.volume
            ),
            15,
        )
        .of(&layout.volume)
        .title(format!(
            "create the volume {} ({} {})",
            layout.volume,
            layout.kind(),
            layout.number()
        ))
        .once()
        .after(members)
        .known(&known)
        .timeout_s(120);
    let mut argv: Vec<String> = ["gluster", "--mode=script", "volume", "set", &layout.volume]
        .map(str::to_owned)
        .to_vec();
    let options = layout.options(config);
    argv.extend(
        options
            .iter()
            .flat_map(|(name, value)| [name.clone(), value.clone()]),
    );
    argv.extend(tuning::marks(config, layout));
    let set = plan
        .command(&layout.id("options"), driver, argv)
        .until(
            [info.clone()],
            "the volume has the options of the cluster file",
            15,
        )
        .of(&layout.volume)
        .title(format!(
            "set volume options: {}",
            options
                .iter()
                .map(|(name, value)| format!("{name} {value}"))
                .collect::<Vec<_>>()
                .join(", ")
        ))
        .after([&created])
        .known(&known)
        .timeout_s(120);
    let set = tuning::plan(cluster, state, set, plan);
    let set = access::plan(cluster, state, set, plan);
    let set = tls::plan(cluster, state, keys, set, plan);
    plan.command(
        &layout.id("start"),
        driver,
        [
            "gluster",
            "--mode=script",
            "volume",
            "start",
            layout.volume.as_str(),
        ],
    )
    .until(
        [info],
        format!("the volume {} is started", layout.volume),
        30,
    )
    .of(&layout.volume)
    .title(format!("start the volume {}", layout.volume))
    .after([&created, &set])
    .known(&known)
    .timeout_s(120)
    .provides(milestone::STORAGE_READY)
}

/// Installs the client.
pub fn install_client(
    config: &Config,
    client: &Client,
    repositories: &mut Repositories,
    plan: &mut Plan,
) -> Planned {
    let (node, os) = (client.node, &client.os);
    let repository = repositories.on(node, os, config, plan);
    plan.software("client", node, Software::GlusterClient, os)
        .after(&repository)
        .provides(milestone::STORAGE_CLIENT)
}

/// Mounts the volume, unless a migration does that. Returns the last step.
pub fn mount_volume(
    cluster: &Cluster<Config>,
    state: &State,
    client: &Client,
    installed: &Planned,
    ready: &Planned,
    plan: &mut Plan,
) -> Planned {
    let (config, layout, node) = (&cluster.config, state.layout, client.node);
    let Some(shared) = shared::attached(cluster) else {
        return installed.clone();
    };
    let (path, (_, options)) = (layout.target(shared), layout.mounted());
    let source = mounting::source(&state.identity, layout, path, &client.mounts);
    let mut requests = vec![probe::mounts().on(node)];
    if tls::changes(config, state) {
        requests.insert(0, volume::ask(layout).on(state.driver().node));
    }
    plan.mount(
        &layout.id("mount"),
        node,
        mount(source, path, "glusterfs").options(&options),
    )
    .until(
        requests,
        format!("{path} is a mount of the volume {}", layout.volume),
        20,
    )
    .after([installed, ready])
    .provides(milestone::STORAGE_MOUNTED)
}

/// Steps that install glusterd on a storage node, and create the directories above its bricks.
pub fn install(
    config: &Config,
    layout: &Layout,
    server: &Server,
    repositories: &mut Repositories,
    plan: &mut Plan,
) -> Vec<Planned> {
    let node = server.node;
    let repository = repositories.on(node, &server.os, config, plan);
    let mut before = vec![
        plan.software("install", node, Software::GlusterServer, &server.os)
            .after(&repository),
    ];
    // gluster creates the brick with the right mode, but not its parent directories.
    let top = |path: &str| match &server.mounts {
        Known(mounts) => covering(path, mounts)
            .map_or("/", |mounted| mounted.target.as_str())
            .to_owned(),
        // Without an answer, assume the most directories that may be needed. If the system disk is not allowed, the
        // mount is at the first directory or below.
        Unknown(_) if config.accept_brick_on_root => "/".into(),
        Unknown(_) => path.splitn(3, '/').take(2).collect::<Vec<_>>().join("/"),
    };
    let between: BTreeSet<String> = layout
        .on(node)
        .flat_map(|brick| between(&top(&brick.path), &brick.path))
        .collect();
    for path in between {
        let depth = path.matches('/').count();
        before.push(
            plan.directory(&format!("directory-{depth}"), node, path, 0o755)
                .known(&server.mounts),
        );
    }
    before
}

/// Steps that install and start glusterd on a storage node.
fn daemon(
    config: &Config,
    layout: &Layout,
    server: &Server,
    disk: Option<&Planned>,
    repositories: &mut Repositories,
    plan: &mut Plan,
) -> Planned {
    let node = server.node;
    let mut before = install(config, layout, server, repositories, plan);
    before.extend(disk.cloned());
    // After a restart, glusterd stops its bricks until it sees a majority. So restart one running daemon at a time.
    let restarts = server.service.is_known_and(|service| {
        service
            .as_ref()
            .is_some_and(|service| service.active && service.stale)
    });
    let expect = if restarts {
        pool::MAJORITY
    } else {
        "glusterd answers"
    };
    let daemon = plan
        .service("glusterd", node, UNIT)
        .until([pool::ask().on(node)], expect, pool::CONNECT_S)
        .after(&before);
    if restarts {
        daemon.group("glusterd")
    } else {
        daemon
    }
}

/// Directories between `top` and `path`, outermost first.
fn between(top: &str, path: &str) -> Vec<String> {
    let mut all = Vec::new();
    let mut rest = path;
    while let Some((parent, _)) = rest.rsplit_once('/') {
        if parent.len() <= top.trim_end_matches('/').len() {
            break;
        }
        all.push(parent.to_owned());
        rest = parent;
    }
    all.reverse();
    all
}

/// Package repositories, one step for each node: a node can be a server and a client.
#[derive(Default)]
pub struct Repositories(Vec<(String, Option<Planned>)>);

impl Repositories {
    fn on(
        &mut self,
        node: &Node,
        os: &Observed<Os>,
        config: &Config,
        plan: &mut Plan,
    ) -> Option<Planned> {
        if config.own_repository {
            return None;
        }
        if let Some((_, planned)) = self.0.iter().find(|(name, _)| *name == node.name) {
            return planned.clone();
        }
        let planned = plan.repository("repository", node, Software::GlusterServer, os);
        self.0.push((node.name.clone(), planned.clone()));
        planned
    }
}
