//! Runs the real engine and the real plugins on the fake cluster, with faults that a seed decides. See the README.

mod api;
mod faults;
mod network;
mod node;
mod operator;
mod programs;
mod rules;
mod scenario;
mod state;
mod workers;

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;

use scenario::Starts;

/// Without `ARCUS_SEEDS`. They have all scenarios.
const SEEDS: Range<u64> = 0..scenario::PERIOD;
/// Seeds that have found a bug. They run first.
const KNOWN: [u64; 5] = [245, 293, 312, 503, faults::LONE_SECRET];
/// The test ends after this many failures.
const MOST_FAILURES: usize = 3;

/// `ARCUS_SEEDS` is one seed, or a range such as `0..10000`.
fn wanted_seeds() -> Option<Range<u64>> {
    let text = std::env::var("ARCUS_SEEDS").ok()?;
    let number = |text: &str| text.parse::<u64>().expect("ARCUS_SEEDS is `7` or `0..100`");
    Some(match text.split_once("..") {
        Some((first, end)) => number(first)..number(end),
        None => number(&text)..number(&text) + 1,
    })
}

#[test]
fn every_apply_is_safe_and_the_next_one_converges() {
    let wanted = wanted_seeds();
    let seeds = wanted.clone().unwrap_or(SEEDS);
    let is_single = seeds.end - seeds.start == 1;
    let known = KNOWN.into_iter().filter(|_| wanted.is_none());
    let queue = Mutex::new(known.chain(seeds));
    let (failures, faults) = (Mutex::new(Vec::new()), Mutex::new(Vec::new()));
    let work = || {
        let mut starts = Starts::default();
        while failures.lock().unwrap().len() < MOST_FAILURES {
            let Some(seed) = queue.lock().unwrap().next() else {
                break;
            };
            // The simulated programs panic if Arcus calls them in a state that they refuse.
            let result = catch_unwind(AssertUnwindSafe(|| scenario::play(seed, &mut starts)));
            let state = state::take();
            let mut broken = state.broken;
            broken.extend(result.err().map(|_| "a panic; see above".to_owned()));
            if is_single {
                println!("{}", state.trace.join("\n"));
            }
            faults.lock().unwrap().push(state.injected);
            if let Some(rule) = broken.first() {
                failures
                    .lock()
                    .unwrap()
                    .push(format!("seed {seed}: {rule}"));
            }
        }
    };
    // A run in CI shares the processors with other suites.
    let all = std::thread::available_parallelism().map_or(1, usize::from);
    let threads = if wanted.is_some() { all } else { 1 };
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(work);
        }
    });
    let (failures, faults) = (failures.into_inner().unwrap(), faults.into_inner().unwrap());
    let count = |kind| faults.iter().flatten().filter(|one| **one == kind).count();
    let counts = faults::KINDS.map(|kind| format!("{} {kind:?}", count(kind)));
    println!("{} seeds; faults: {}", faults.len(), counts.join(", "));
    assert!(
        failures.is_empty(),
        "{}\nto see all events of one: ARCUS_SEEDS=SEED cargo xtask test every_apply",
        failures.join("\n")
    );
    if wanted.is_none() {
        assert!(
            faults::KINDS.iter().all(|kind| count(*kind) > 0),
            "a kind of fault never happened"
        );
    }
}
