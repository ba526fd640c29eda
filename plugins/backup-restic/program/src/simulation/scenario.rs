//! A random history: changes, faults, backups and restores.

use std::cell::RefCell;

use anyhow::{Context, Result, ensure};

use super::node::Process;
use super::rules;
use super::world::{State, World};
use crate::model::applications::Scope;
use crate::model::{DAY, choice};
use crate::run::locks::{self, Access, DEAD_READER};
use crate::run::node::Node as _;
use crate::run::node::Repository as _;
use crate::run::save::{Order, save};

const STEPS: usize = 120;
const HOUR: i64 = 3600;

pub fn forced() -> Order {
    Order {
        is_forced: true,
        ..Order::default()
    }
}

pub fn play(world: &RefCell<World>) -> Result<()> {
    history(world)?;
    recovers(world).context("recovers")
}

pub fn history(world: &RefCell<World>) -> Result<()> {
    let has_bad_clocks = world.borrow_mut().below(3) == 0;
    for _ in 0..STEPS {
        let (node, action) = {
            let mut world = world.borrow_mut();
            change(&mut world, has_bad_clocks);
            (world.below(2), world.below(10))
        };
        let process = Process::new(world, node);
        match action {
            0 => restore(&process).context("restore")?,
            _ => run(&process, action)?,
        }
        rules::check(&mut world.borrow_mut(), node)?;
    }
    Ok(())
}

fn change(world: &mut World, has_bad_clocks: bool) {
    use State::{Broken, Busy, Hangs, Pending, Runs, Stopped};
    world.time += world.choose(&[60, HOUR, HOUR, HOUR, DAY, DAY, 9 * DAY]);
    let (place, number) = (world.below(4), world.new_number());
    let mut own = world.applications[place].clone();
    match world.below(14) {
        0..6 => {
            if own.state == Stopped {
                own.since = world.time;
            }
            own.state = world.choose(&[Runs, Runs, Runs, Busy, Broken, Hangs, Pending, Stopped]);
            own.generation += world.choose(&[0, 1]);
        }
        6 => own.generation += 1,
        7 if own.volume.is_some() => {
            let old = own
                .volume
                .replace(format!("claims/shop_{}_{number}", own.name));
            world.retained = old.filter(|_| world.below(2) == 0).into_iter().collect();
            own.since = world.time;
        }
        8 => world.has_api = false,
        9 => world.is_full = true,
        10 if has_bad_clocks => {
            let jump = world.choose(&[0, 0, 300, -HOUR, 30 * DAY, -30 * DAY]);
            (world.offsets, world.has_jumped) =
                (world.choose(&[[jump, 0], [0, jump], [jump; 2]]), true);
        }
        _ => (world.has_api, world.is_full) = (true, false),
    }
    // A known limit: such a run cannot take over a copy that has a wrong date, so that can expire.
    if world.has_jumped && (world.is_full || !world.has_api) {
        world.listed.clear();
    }
    (own.version, own.changed) = (number, world.time);
    world.say(format!(
        "{own:?}, API {}, full {}, clocks {:?}",
        world.has_api, world.is_full, world.offsets
    ));
    world.applications[place] = own;
}

fn run(process: &Process<'_>, action: usize) -> Result<()> {
    let now = process.now();
    let mut world = process.world.borrow_mut();
    match action {
        1 | 2 => process.life.set(world.below(80)),
        3 | 4 => process.overlap.set(Some((
            world.below(8),
            world.choose(&[0, HOUR, DEAD_READER + HOUR]),
        ))),
        _ => {}
    }
    let mut order = Order {
        is_forced: world.below(5) == 0,
        ..Order::default()
    };
    if order.is_forced && world.has_agent {
        let claim = world.choose(&[None, Some("web"), Some("orders"), Some("local")]);
        order.scope = (world.below(2) == 0).then(|| Scope {
            namespace: "shop".into(),
            claim: claim.map(String::from),
        });
        order.keep_until = world.choose(&[None, Some(now + 20 * DAY)]);
    }
    world.say(format!(
        "k{} saves; {order:?}, overlap {:?}",
        process.node,
        process.overlap.get()
    ));
    drop(world);
    let errors = save(process, &order);
    let mut world = process.world.borrow_mut();
    (errors.iter()).for_each(|error| world.say(format!("  error: {error:#}")));
    if order.is_forced && errors.is_empty() && process.life.get() > 0 && !world.has_jumped {
        rules::has_present_files(&world, order.scope.as_ref()).context("present")?;
    }
    Ok(())
}

/// Restores the oldest snapshot of a volume while the other node saves, and deletes what has expired.
fn restore(process: &Process<'_>) -> Result<()> {
    let (catalog, world) = (process.catalog()?, process.world);
    let Some(source) = catalog.backups.iter().flat_map(choice::sources).next() else {
        return Ok(());
    };
    let is_protected = process.can_lock() && !world.borrow().has_jumped;
    process.overlap.set(Some((0, 0)));
    let read = || {
        process.meanwhile();
        world
            .borrow()
            .read(source.id)
            .map(drop)
            .context("its data is gone")
    };
    let result = locks::download(process, locks::access(process), |access| match access {
        Access::Locked => process.locked(false, read),
        Access::Unlocked => read(),
    });
    match is_protected || world.borrow().snapshots.contains_key(source.id) {
        true => result,
        false => Ok(()),
    }
}

/// When all faults have ended, the next run saves everything, and only what the policy keeps stays.
fn recovers(cell: &RefCell<World>) -> Result<()> {
    let mut world = cell.borrow_mut();
    world
        .applications
        .iter_mut()
        .for_each(|it| it.state = State::Runs);
    world.retained.clear();
    (world.has_api, world.is_full, world.offsets) = (true, false, [0; 2]);
    drop(world);
    // No backup is protected for longer, whatever the clocks have shown.
    let protected = if cell.borrow().has_agent {
        2 * 31 * DAY
    } else {
        0
    };
    cell.borrow_mut().time += protected;
    for node in [0, 1, 0] {
        cell.borrow_mut().time += 31 * DAY;
        let errors = save(&Process::new(cell, node), &Order::default());
        ensure!(errors.is_empty(), "{errors:?}");
    }
    let world = cell.borrow();
    let (count, policy) = (world.catalog(0).backups.len(), world.settings.policy);
    ensure!(
        count == policy.at_least.max(policy.weeks).max(policy.months) && world.locks.is_empty(),
        "{count} backups stay"
    );
    Ok(())
}
