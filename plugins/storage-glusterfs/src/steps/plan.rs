//! Desired state: daemons, one pool, its volumes and their mounts. The goals prevent repeating commands that fail the
//! second time.

use crate::config::layout::{Layout, storage};
use crate::config::{Config, protection};
use crate::facts::moves;
use crate::facts::state::{Existence, State};
use crate::steps::operations::one_copy;
use crate::steps::refusals::conflicts;
use crate::steps::servers::agreement::{self, Agreement};
use crate::steps::servers::daemon::{self, Repositories};
use crate::steps::servers::{disk, failover, guard, old_copy, peers};
use crate::steps::volumes::{bricks, create, growth, mounting, reserve, tls};
use arcus_sdk::prelude::*;

/// Adds the desired state to the plan, or problems if it conflicts with existing pools, volumes or mounts.
pub fn plan(cluster: &Cluster<Config>, layouts: &[Layout], plan: &mut Plan) -> Result<(), Problem> {
    let moves = moves::find(cluster, &layouts[0]);
    if !moves.is_empty() {
        return Err(moves::describe(&moves).help("run `arcus repair`, then `arcus apply`"));
    }
    let mut states = State::observe(cluster, layouts)?;
    one_copy::refusal(&states)?;
    agreement::refusal(&states[0])?;
    let mut repositories = Repositories::default();

    // First, so that new daemons and mounts start with it.
    for (node, protection) in protection::all(cluster, layouts) {
        protection.plan(node, plan);
    }
    let mut disks = disk::plan(cluster, &mut states[0], |_| true, plan);
    for state in &mut states {
        old_copy::plan(state, &mut disks, plan);
    }
    conflicts::report(cluster, &states, plan);
    let daemons = daemon::plan(&cluster.config, &states[0], &disks, &mut repositories, plan);
    let mut pool = peers::plan(cluster, &states[0], &daemons, plan);
    // The next round has the steps for a volume that this one creates.
    let exist = states.iter().all(|it| it.existence == Existence::Exists);
    if exist {
        let Agreement { packed, taken } = agreement::plan(&states, &storage(cluster), plan)?;
        let packed = Vec::from_iter(packed.into_iter().map(|it| it.after(&daemons)));
        // The first is the driver's own daemon.
        for joined in &pool[1..] {
            joined.clone().after(&packed);
        }
        let taken = Vec::from_iter(taken.into_iter().map(|it| it.after(&pool)));
        pool.extend(taken);
    }
    let keys = tls::keys(cluster, &states[0], plan);
    let mut started = Vec::new();
    // One volume after the other, because they share the daemon that heals.
    for state in &states {
        pool.extend(create::record_attempt(state, &daemons[0], plan));
        let volume = create::plan(cluster, state, &pool, &keys, plan);
        pool.push(bricks::plan(state, state.driver().node, &volume, plan));
        started.push(volume);
    }
    pool.extend(failover::install_fence(cluster, &states, &started, plan));
    let mounted = mounting::plan(cluster, &states, &started, &keys, &mut repositories, plan);
    pool.extend(mounted.into_iter().chain(keys.into_values()));
    started.extend(growth::plan(cluster, &states, &pool, plan));
    failover::run_watchdog(cluster, &states, &started, plan);
    guard::plan(cluster, &layouts[0], &started, plan);
    pool.extend(started);
    if !exist {
        agreement::after_creation(&states[0], &pool, plan);
    }
    reserve::keep(cluster, layouts, &states, &pool, plan);
    Ok(())
}
