//! Short histories for the decisions that depend on earlier runs.

use std::cell::RefCell;

use super::node::Process;
use super::scenario::forced;
use super::world::{State, World};
use crate::model::DAY;
use crate::model::snapshot::{Mark, Member};
use crate::run::moment::RETRY;
use crate::run::node::{Repository as _, Way};
use crate::run::save::{Order, save};

const WEB: &str = "claims/shop_web_0";

/// A run a day later. Returns what the last list has of the first application, and whether it was paused.
fn next_day(world: &RefCell<World>, order: &Order) -> (Member, bool) {
    world.borrow_mut().time += DAY;
    let errors = save(&Process::new(world, 0), order);
    assert!(errors.is_empty(), "{errors:?}");
    let holds = std::mem::take(&mut world.borrow_mut().holds);
    let catalog = world.borrow().catalog(0);
    let member = catalog.last().unwrap().list.member(WEB).unwrap().clone();
    assert!(!catalog.last().unwrap().list.is_behind(&member));
    (member, holds.iter().any(|it| it.0 != Way::Clone))
}

#[test]
fn an_unchanged_volume_keeps_its_snapshot_until_a_change_or_a_repair() {
    let (world, timer) = (World::new(4), Order::default());
    let id = || next_day(&world, &timer).0.id.unwrap();
    let first = id();
    assert!(
        (0..20).all(|_| id() == first),
        "also after its first list has expired"
    );

    // Its next snapshot begins less than a minute after this change.
    let now = world.borrow().time;
    (world.borrow_mut().applications[0]).changed = now + DAY;
    world.borrow_mut().applications[0].version = 7;
    let (recent, settled) = (id(), id());
    assert!(first != recent && recent != settled && id() == settled);

    world.borrow_mut().packs.retain(|it| it.of != WEB);
    Process::new(&world, 0).rebuild_index().unwrap();
    let repaired = id();
    assert!(world.borrow().read(&repaired).is_some() && repaired != settled && id() == repaired);
}

#[test]
fn a_volume_that_is_too_busy_is_paused_again_only_after_a_week_or_on_request() {
    let (world, timer) = (World::new(6), Order::default());
    world.borrow_mut().applications[0].state = State::Busy;
    let (member, is_paused) = next_day(&world, &timer);
    assert!(
        is_paused && member.facts.mark == Some(Mark::Changed) && member.facts.obstacle.is_some()
    );
    let paused = Vec::from_iter((1..=RETRY / DAY).map(|_| next_day(&world, &timer).1));
    assert_eq!(paused, [false, false, false, false, false, false, true]);

    world.borrow_mut().applications[0].version = 1;
    let (member, is_paused) = next_day(&world, &forced());
    assert!(is_paused && member.facts.mark.is_none() && member.facts.obstacle.is_none());
}
