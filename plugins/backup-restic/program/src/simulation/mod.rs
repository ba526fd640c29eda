//! The model test: the real code of `run` and `model`, on two simulated nodes. The crate's README describes it.

mod cases;
mod node;
mod repository;
mod rules;
mod scenario;
mod world;

fn seeds(count: u64) -> std::ops::Range<u64> {
    let Ok(text) = std::env::var("ARCUS_SEEDS") else {
        return 0..count;
    };
    let (first, end) = text.split_once("..").expect("ARCUS_SEEDS=FIRST..END");
    first.parse().unwrap()..end.parse().unwrap()
}

fn must_pass(world: &std::cell::RefCell<world::World>, seed: u64, result: anyhow::Result<()>) {
    if let Err(error) = result {
        panic!("{}\nseed {seed}: {error:#}", world.borrow().log.join("\n"));
    }
}

#[test]
fn no_history_breaks_a_rule() {
    // In these, a wrong clock makes a node expire a last copy, or the snapshots of a running backup.
    for seed in seeds(60).chain([257, 275, 447]) {
        let world = world::World::new(seed);
        must_pass(&world, seed, scenario::play(&world));
    }
}
