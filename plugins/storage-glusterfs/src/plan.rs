//! Desired state: daemons, one pool, one volume and its mounts. The goals prevent repeating commands that fail the
//! second time.

use crate::config::Config;
use crate::conflicts::{self, covering};
use crate::layout::Layout;
use crate::state::{Client, Existence, Server, State, UNIT};
use crate::{access, bricks, clones, disk, failover, marks, mounting, options, pool, tls, volume};
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

/// Adds the desired state to the plan, or problems if it conflicts with existing pools, volumes or mounts.
pub fn plan(cluster: &Cluster<Config>, layout: &Layout, plan: &mut Plan) {
    let mut state = State::observe(cluster, layout);
    let disks = disk::plan(cluster, &mut state, plan);
    conflicts::report(cluster, layout, &state, plan);

    let mut repositories = Repositories::default();
    let daemons: Vec<Planned> = state
        .servers
        .iter()
        .map(|server| {
            daemon(
                &cluster.config,
                layout,
                server,
                disks.get(&server.node.name),
                &mut repositories,
                plan,
            )
        })
        .collect();
    let mut members = join_pool(cluster, &state, &daemons, plan);
    if state.existence != Existence::Exists {
        let first = daemons.first().expect("a layout has storage nodes");
        let known = state.existence.known();
        members.push(marks::plan(cluster, layout, first, &known, plan));
    }
    let keys = tls::keys(cluster, &state, plan);
    let ready = run_volume(cluster, layout, &state, &members, &keys, plan);
    bricks::plan(cluster, layout, &state, state.driver().node, &ready, plan);
    if cluster.fast_failover {
        failover::plan(cluster, layout, &ready, plan);
    }
    for client in &state.clients {
        mount_client(
            cluster,
            layout,
            &state,
            client,
            &ready,
            &mut repositories,
            plan,
        )
        .after(keys.get(&client.node.name));
    }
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
    layout: &Layout,
    state: &State,
    members: &[Planned],
    keys: &tls::Keys,
    plan: &mut Plan,
) -> Planned {
    let (config, driver) = (&cluster.config, state.driver().node);
    let known = state.existence.known();
    let info = volume::ask(config).on(driver);
    // All marks are Arcus's own, or the plan is refused.
    let is_marked = state.existence == Existence::Missing
        && state.servers.iter().any(|server| !server.marks.is_empty());
    let created = plan
        .command(
            "create",
            driver,
            layout.create(config, config.accept_brick_on_root || is_marked),
        )
        .until(
            volume::ask_all(cluster, layout),
            format!(
                "the volume {} exists with the bricks of the cluster file",
                config.volume
            ),
            15,
        )
        .of(&config.volume)
        .title(format!(
            "create the volume {} ({} {})",
            config.volume,
            layout.kind(),
            layout.number()
        ))
        .once()
        .after(members)
        .known(&known)
        .timeout_s(120);
    let mut argv: Vec<String> = ["gluster", "--mode=script", "volume", "set", &config.volume]
        .map(str::to_owned)
        .to_vec();
    let options = layout.options(config);
    argv.extend(
        options
            .iter()
            .flat_map(|(name, value)| [name.clone(), value.clone()]),
    );
    argv.extend(options::marks(config, layout));
    let set = plan
        .command("options", driver, argv)
        .until(
            [info.clone()],
            "the volume has the options of the cluster file",
            15,
        )
        .of(&config.volume)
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
    let set = options::plan(cluster, layout, state, set, plan);
    let set = access::plan(cluster, state, set, plan);
    let set = tls::plan(cluster, state, keys, set, plan);
    plan.command(
        "start",
        driver,
        [
            "gluster",
            "--mode=script",
            "volume",
            "start",
            config.volume.as_str(),
        ],
    )
    .until(
        [info],
        format!("the volume {} is started", config.volume),
        30,
    )
    .of(&config.volume)
    .title(format!("start the volume {}", config.volume))
    .after([&created, &set])
    .known(&known)
    .timeout_s(120)
    .provides(milestone::STORAGE_READY)
}

/// Installs the client, and mounts the volume where the platform needs the shared directory. Returns the last step.
pub fn mount_client(
    cluster: &Cluster<Config>,
    layout: &Layout,
    state: &State,
    client: &Client,
    ready: &Planned,
    repositories: &mut Repositories,
    plan: &mut Plan,
) -> Planned {
    let (config, node, os) = (&cluster.config, client.node, &client.os);
    let (_, options) = layout.mounted(&config.volume);
    let repository = repositories.on(node, os, config, plan);
    let installed = plan
        .software("client", node, Software::GlusterClient, os)
        .after(&repository)
        .provides(milestone::STORAGE_CLIENT);
    let Some(shared) = shared::attached(cluster) else {
        return installed;
    };
    let source = mounting::source(
        config,
        &state.identity,
        layout,
        &shared.path,
        &client.mounts,
    );
    let mut requests = vec![probe::mounts().on(node)];
    if tls::changes(config, state) {
        requests.insert(0, volume::ask(config).on(state.driver().node));
    }
    plan.mount(
        "mount",
        node,
        mount(source, &shared.path, "glusterfs").options(&options),
    )
    .until(
        requests,
        format!("{} is a mount of the volume {}", shared.path, config.volume),
        20,
    )
    .after([&installed, ready])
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
