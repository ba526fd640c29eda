//! Installs GlusterFS, and runs glusterd.

use crate::config::Config;
use crate::config::layout::Layout;
use crate::config::offers::UNIT;
use crate::facts::mounts::covering;
use crate::facts::pool::{self, error_line};
use crate::facts::server::Server;
use crate::facts::state::State;
use crate::steps::servers::unit;
use arcus_sdk::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// Installs and runs glusterd. Returns the last step of each storage node.
pub fn plan(
    config: &Config,
    state: &State,
    disks: &BTreeMap<String, Planned>,
    repositories: &mut Repositories,
    plan: &mut Plan,
) -> Vec<Planned> {
    Vec::from_iter(state.servers.iter().map(|server| {
        let mut before = install(config, state.layout, server, repositories, plan);
        before.extend(disks.get(&server.node.name).cloned());
        run(server, plan).after(&before)
    }))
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
    let installed = plan
        .software("install", node, Software::GlusterServer, &server.os)
        .after(&repository);
    let mut steps = vec![unit::plan(node, &installed, plan), installed];
    steps.extend(directories(config, layout, server, plan));
    steps
}

/// gluster creates a brick with the right mode, but not its parent directories.
pub fn directories(
    config: &Config,
    layout: &Layout,
    server: &Server,
    plan: &mut Plan,
) -> Vec<Planned> {
    let node = server.node;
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
    let mut depths = BTreeSet::new();
    Vec::from_iter(between.into_iter().enumerate().map(|(place, path)| {
        let depth = path.matches('/').count();
        let verb = match depths.insert(depth) {
            true => format!("directory-{depth}"),
            false => format!("directory-{depth}-{place}"),
        };
        plan.directory(&verb, node, path, 0o755)
            .known(&server.mounts)
    }))
}

pub fn run(server: &Server, plan: &mut Plan) -> Planned {
    let node = server.node;
    // Clients need a glusterd to find the bricks. So restart one running daemon at a time.
    let restarts = server.service.is_known_and(|service| {
        service
            .as_ref()
            .is_some_and(|service| service.active && service.stale)
    });
    let expect = if restarts {
        MAJORITY
    } else {
        "glusterd answers"
    };
    let daemon =
        plan.service("glusterd", node, UNIT)
            .until([pool::ask().on(node)], expect, pool::CONNECT_S);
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
pub struct Repositories(BTreeMap<String, Option<Planned>>);

impl Repositories {
    pub fn on(
        &mut self,
        node: &Node,
        os: &Observed<Os>,
        config: &Config,
        plan: &mut Plan,
    ) -> Option<Planned> {
        if config.own_repository {
            return None;
        }
        let add = || plan.repository("repository", node, Software::GlusterServer, os);
        self.0.entry(node.name.clone()).or_insert_with(add).clone()
    }
}

/// Goal after a restart: the next daemon restarts only after it is met.
pub const MAJORITY: &str = "glusterd answers and is connected to most of its pool";

/// Evaluates `glusterd`: the daemon answers. After a restart, it must also be connected to more than half of its pool.
pub fn answers(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let output = case.get::<Output>(0)?;
    let Some(peers) = pool::peers(output) else {
        return unmet(error_line(output));
    };
    let (seen, all) = pool::connected(&peers);
    if case.expect != MAJORITY || pool::has_majority(&peers) {
        met()
    } else {
        unmet(format!(
            "glusterd is connected to {seen} of {all} nodes of its pool"
        ))
    }
}
