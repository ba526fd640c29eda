//! Every pair of faults, and seeded combinations.

use std::ops::Range;
use std::sync::Mutex;

use super::run::run;
use super::scenario::Kind::*;
use super::scenario::{K1, K3, LOSSES, NAMES, OTHERS, Scenario, Writer};

/// Without `ARCUS_SEEDS`.
const SEEDS: Range<u64> = 0..171;
/// No seed starts after this many failures.
const MOST_FAILURES: usize = 10;

/// `ARCUS_SEEDS` is one seed, or a range such as `0..3000`.
fn wanted_seeds() -> Range<u64> {
    let Ok(text) = std::env::var("ARCUS_SEEDS") else {
        return SEEDS;
    };
    let number = |text: &str| text.parse::<u64>().expect("ARCUS_SEEDS is `7` or `0..100`");
    match text.split_once("..") {
        Some((first, end)) => number(first)..number(end),
        None => number(&text)..number(&text) + 1,
    }
}

/// Runs the scenarios on all processors. Returns a line for each one that breaks a rule.
fn failures(scenarios: Vec<(String, Scenario)>) -> Vec<String> {
    let is_alone = scenarios.len() == 1;
    let (queue, failures) = (Mutex::new(scenarios.into_iter()), Mutex::new(Vec::new()));
    let work = || {
        while failures.lock().unwrap().len() < MOST_FAILURES {
            let Some((name, scenario)) = queue.lock().unwrap().next() else {
                break;
            };
            let outcome = std::panic::catch_unwind(|| run(scenario.clone()));
            let outcome = outcome.unwrap_or_else(|_| panic!("{name} has panicked"));
            if is_alone {
                println!("{scenario:?}\n{}", outcome.events.join("\n"));
            }
            if let Some(it) = outcome.violation {
                let text = format!("{name}: {:?}: {} {}", it.rule, NAMES[it.node], it.what);
                failures.lock().unwrap().push(text);
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    failures.into_inner().unwrap()
}

/// The first seeds are the pairs of faults: each in one order, then each in the other. The rest is random.
fn scenario(seed: u64) -> Scenario {
    let kinds = Vec::from_iter(LOSSES.into_iter().chain(OTHERS));
    let pairs =
        (0..kinds.len()).flat_map(|first| (first..kinds.len()).map(move |second| (first, second)));
    let mut pairs = pairs
        .clone()
        .chain(pairs.map(|(first, second)| (second, first)));
    let scenario = match pairs.nth(seed as usize) {
        Some((first, second)) => Scenario::of_pair(kinds[first], kinds[second], seed as usize),
        None if seed % 2000 >= 1800 => Scenario::of_links(seed),
        None => Scenario::of(seed),
    };
    match seed % 7 < 2 {
        true => scenario.with_defaults(),
        false => scenario,
    }
}

#[test]
fn seeded_faults_break_no_rule() {
    let seeds = wanted_seeds();
    assert!(!seeds.is_empty(), "ARCUS_SEEDS has no seed");
    let failures = failures(
        seeds
            .map(|seed| (format!("seed {seed}"), scenario(seed)))
            .collect(),
    );
    assert!(
        failures.is_empty(),
        "{}\nto see all events of one: ARCUS_SEEDS=SEED cargo xtask test seeded_faults",
        failures.join("\n")
    );
}

#[test]
fn seeded_faults_break_no_rule_with_a_storage_outside() {
    let seeds = wanted_seeds().filter(|it| it % 2000 < 1800 && (it % 3 == 0 || *it > SEEDS.end));
    let scenarios = seeds.map(|seed| (format!("seed {seed}"), scenario(seed).outside()));
    assert_eq!(failures(scenarios.collect()), [""; 0]);
}

/// In these, a pod returns to its node while the attachment of the last one is being deleted.
#[test]
fn a_pod_that_returns_to_its_node_at_once_gets_its_volume() {
    let scenarios = [818, 1587, 1794].map(|seed| (format!("seed {seed}"), scenario(seed)));
    assert_eq!(failures(scenarios.into()), [""; 0]);
}

#[test]
fn default_seeds_have_every_pair_of_faults() {
    let kinds = |seed| Vec::from_iter(scenario(seed).faults.iter().map(|it| it.kind));
    let scenarios = Vec::from_iter(SEEDS.map(kinds));
    for first in LOSSES.iter().chain(&OTHERS) {
        for second in LOSSES.iter().chain(&OTHERS) {
            let has_both = scenarios
                .iter()
                .any(|it| it.contains(first) && it.contains(second));
            assert!(has_both, "{first:?} {second:?}");
        }
    }
}

#[test]
fn same_seed_gives_the_same_run() {
    let scenario = Scenario::new(Writer::StatefulSet, K1)
        .with(Freeze, K1, 4..20)
        .with(SlowApi, K3, 10..16);
    let events = |seed| {
        run(Scenario {
            seed,
            ..scenario.clone()
        })
        .events
    };
    let first = events(1);
    assert_eq!(first, events(1));
    assert_ne!(first, events(2));
}
