//! The model test: the real code of `run` and `model`, on two simulated nodes. The crate's README describes it.

mod node;
mod repository;
mod rules;
mod scenario;
mod script;
mod world;

fn seeds(count: u64) -> std::ops::Range<u64> {
    let Ok(text) = std::env::var("ARCUS_SEEDS") else {
        return 0..count;
    };
    let (first, end) = text.split_once("..").expect("ARCUS_SEEDS=FIRST..END");
    first.parse().unwrap()..end.parse().unwrap()
}

#[test]
fn no_history_breaks_a_rule() {
    for seed in seeds(60) {
        let world = world::World::new(seed);
        if let Err(error) = scenario::play(&world) {
            panic!("{}\nseed {seed}: {error:#}", world.borrow().log.join("\n"));
        }
    }
}
