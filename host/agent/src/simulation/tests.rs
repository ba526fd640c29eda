//! The tests of the simulation.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Mutex;

use super::known::KNOWN;
use super::rules::Rule;
use super::run::{Outcome, run};
use super::scenario::Kind::*;
use super::scenario::{K1, K2, K3, LOSSES, NAMES, OTHERS, Scenario, Writer};

/// Without `ARCUS_SEEDS`.
const SEEDS: Range<u64> = 0..70;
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

#[test]
fn seeded_faults_break_no_rule() {
    let seeds = wanted_seeds();
    assert!(!seeds.is_empty(), "ARCUS_SEEDS has no seed");
    let (count, queue) = (seeds.end - seeds.start, Mutex::new(seeds));
    let (failures, known) = (Mutex::new(Vec::new()), Mutex::new(BTreeMap::new()));
    let work = || {
        while failures.lock().unwrap().len() < MOST_FAILURES {
            let Some(seed) = queue.lock().unwrap().next() else {
                break;
            };
            let scenario = Scenario::of(seed);
            let outcome = std::panic::catch_unwind(|| run(scenario.clone()));
            let outcome = outcome.unwrap_or_else(|_| panic!("seed {seed} has panicked"));
            if count == 1 {
                println!("{scenario:?}\n{}", outcome.events.join("\n"));
            }
            for name in outcome.known {
                *known.lock().unwrap().entry(name).or_insert(0) += 1;
            }
            if let Some(it) = outcome.violation {
                let text = format!("seed {seed}: {:?}: {} {}", it.rule, NAMES[it.node], it.what);
                failures.lock().unwrap().push(text);
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    println!(
        "{count} seeds; with a known fault: {:#?}",
        known.into_inner().unwrap()
    );
    let failures = failures.into_inner().unwrap();
    assert!(
        failures.is_empty(),
        "{}\nto see all events of one: ARCUS_SEEDS=SEED cargo xtask test seeded_faults",
        failures.join("\n")
    );
}

#[test]
fn default_seeds_have_every_kind_of_fault() {
    let faults = Vec::from_iter(SEEDS.flat_map(|seed| Scenario::of(seed).faults));
    for kind in LOSSES.iter().chain(&OTHERS) {
        assert!(faults.iter().any(|fault| fault.kind == *kind), "{kind:?}");
    }
}

#[test]
fn known_faults_still_break_their_rule() {
    for known in KNOWN {
        let Outcome {
            violation,
            known: found,
            events,
        } = run((known.scenario)());
        let (name, events) = (known.name, events.join("\n"));
        assert!(
            violation.is_none(),
            "{events}\n`{name}` breaks another rule"
        );
        let is_shown =
            |line: &str| line.contains(&format!("{:?}: ", known.rules[0])) && line.ends_with(name);
        assert!(
            found.len() == 1 && events.lines().any(is_shown),
            "{events}\nexpected `{name}`, found {found:?}; if it is fixed, remove it from known.rs"
        );
    }
}

#[test]
fn without_nft_a_fenced_node_keeps_writing() {
    let scenario = Scenario::new(Writer::Deployment, K1).with(ApiCut, K1, 4..26);
    assert_survives(scenario.clone());
    let open = run(Scenario {
        nft_works: false,
        ..scenario
    });
    assert_eq!(
        open.violation.map(|it| (it.rule, it.node)),
        Some((Rule::OneWriter, K1))
    );
}

/// Kubernetes gives up on the node, and the replacement waits on k3, whose agent would mount the volume.
#[test]
fn without_a_confirmed_fence_the_volume_stays_attached() {
    for writer in [Writer::Deployment, Writer::StatefulSet] {
        let scenario = Scenario::new(writer, K1)
            .with(ApiCut, K1, 4..54)
            .with(AgentStop, K2, 4..54)
            .with(Drain, K2, 4..54)
            .with(ForceDelete, K1, 20..21);
        assert_survives(scenario);
    }
}

#[test]
fn a_node_that_is_lost_during_a_migration_returns() {
    assert_survives(
        Scenario::new(Writer::Deployment, K1)
            .with(Migration, K1, 4..8)
            .with(PowerLoss, K1, 6..40),
    );
}

fn assert_survives(scenario: Scenario) {
    let outcome = run(scenario);
    assert!(
        outcome.violation.is_none() && outcome.known.is_empty(),
        "{}",
        outcome.events.join("\n")
    );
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
