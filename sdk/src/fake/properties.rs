//! The rules for all plugins; see [`crate::properties`].

use super::subject::Subject;
use super::{Fixture, Lab, Report, Trouble, World};
use crate::Plugin;
use arcus_contract::actions::{Action, Mount, Step};
use arcus_contract::checks::{Check, Drill, Outcome};
use arcus_contract::facts::FileUser;
use arcus_plan::manifest::Secret;
use arcus_plan::status::StepStatus;
use std::collections::BTreeSet;

/// Runs the plugin until it converges; panics if it does not.
fn done<P: Subject>(lab: &mut Lab<P>, when: &str) -> Report {
    let report = lab
        .converge()
        .unwrap_or_else(|trouble| panic!("{} {when}: {trouble}", lab.name()));
    assert_done(lab, &report, when);
    report
}

fn assert_done<P: Subject>(lab: &Lab<P>, report: &Report, when: &str) {
    assert!(
        report.is_done(),
        "{} {when}: stops before it converges; remaining steps: {:#?}",
        lab.name(),
        report.left()
    );
}

/// After apply, the plan is empty, whichever node is the fastest, and also without the operator's secrets.
pub fn apply_then_plan_is_empty<P: Subject>(fixture: impl Fn() -> Fixture) {
    let nodes = fixture().world.nodes;
    for fastest in nodes.iter().rev().map(Some).chain([None]) {
        let mut lab = Lab::<P>::new(fixture());
        let mut when = "from the start".to_owned();
        if let Some(node) = fastest {
            lab.hurry(&node.name);
            when = format!("with {} ahead of the others", node.name);
        }
        let report = done(&mut lab, &when);
        let steps = &report.rounds.last().expect("a report has rounds").steps;
        assert!(
            !steps.is_empty(),
            "{}: the plan has no steps, so this test proves nothing",
            lab.name()
        );
        assert_current(&lab, steps, &when);
        assert_given_once(&mut lab);
    }
}

/// Checks that the operator need not give a secret to each later command.
fn assert_given_once<P: Subject>(lab: &mut Lab<P>) {
    let open = |lab: &Lab<P>| match lab.changes() {
        Ok(it) => Vec::from_iter(it.steps.into_iter().map(|step| step.id)),
        Err(trouble) => vec![trouble.to_string()],
    };
    let before = open(lab);
    for (name, secret) in lab.fixture().manifest.permissions.secrets.clone() {
        if matches!(secret, Secret::Operator { .. }) {
            lab.fixture().secrets.remove(&name);
            let after = open(lab);
            assert!(
                after == before,
                "{} needs the secret `{name}` again after apply, for {after:?}; `copies::Given` keeps it on the nodes",
                lab.name()
            );
        }
    }
}

/// Checks that all running units use the current content of the files that the plan writes.
fn assert_current<P: Subject>(lab: &Lab<P>, steps: &[Step], when: &str) {
    let world = lab.world();
    let written: BTreeSet<(&str, &str)> = steps
        .iter()
        .filter_map(|step| {
            if let Action::File(file) = &step.action {
                Some((step.node.as_str(), file.path.as_str()))
            } else {
                None
            }
        })
        .collect();
    for (node, machine) in &world.machines {
        for (name, unit) in machine.units.iter().filter(|(_, unit)| unit.active) {
            for path in unit
                .reads
                .iter()
                .filter(|path| written.contains(&(node.as_str(), path.as_str())))
            {
                let now = world.read(node, path).map(|file| &file.content);
                assert!(
                    unit.loaded.get(path) == now,
                    "{} {when}: {name} on {node} still runs with the old content of {path}: add it to `newer_than`",
                    lab.name()
                );
            }
        }
    }
}

/// A run that was stopped after any number of steps is completed by the next run, with the same result.
pub fn every_prefix_can_be_resumed<P: Subject>(fixture: impl Fn() -> Fixture) {
    let mut whole = Lab::<P>::new(fixture());
    let steps = done(&mut whole, "from the start").performed().len();
    let wanted = whole.world().comparable_state();
    for prefix in 0..=steps {
        let when = format!("resumed after {prefix} steps");
        let mut lab = Lab::<P>::new(fixture());
        // The approval from before the crash must cover the whole work.
        let announced = lab
            .announce()
            .unwrap_or_else(|trouble| panic!("{}: {trouble}", lab.name()));
        lab.crash_after(Some(prefix));
        match lab.converge_within(&announced) {
            Err(Trouble::Crashed) | Ok(_) => {}
            Err(trouble) => panic!("{} stopped after {prefix} steps: {trouble}", lab.name()),
        }
        lab.crash_after(None);
        // Jobs on the nodes continue while the local machine is off.
        lab.world().pass(2);
        let report = lab
            .converge_within(&announced)
            .unwrap_or_else(|trouble| panic!("{} {when}: {trouble}", lab.name()));
        assert_done(&lab, &report, &when);
        assert_current(
            &lab,
            &report.rounds.last().expect("a report has rounds").steps,
            &when,
        );
        let found = lab.world().comparable_state();
        assert!(
            found == wanted,
            "{} {when}: the result differs from an uninterrupted run:\n{}",
            lab.name(),
            difference(&wanted, &found)
        );
    }
}

/// The first lines that differ between two states.
fn difference(wanted: &impl std::fmt::Debug, found: &impl std::fmt::Debug) -> String {
    let (wanted, found) = (format!("{wanted:#?}"), format!("{found:#?}"));
    let lines = wanted
        .lines()
        .zip(found.lines())
        .filter(|(wanted, found)| wanted != found);
    lines
        .take(6)
        .map(|(wanted, found)| format!("  wanted {}\n  found  {}\n", wanted.trim(), found.trim()))
        .collect()
}

/// Later rounds do only what the first plan announced, also if any one node did not answer at first.
pub fn later_rounds_were_announced<P: Subject>(fixture: impl Fn() -> Fixture) {
    // `converge` compares every round with the first plan.
    done(&mut Lab::<P>::new(fixture()), "from the start");
    let names: Vec<String> = fixture()
        .world
        .nodes
        .iter()
        .map(|node| node.name.clone())
        .collect();
    for silent in names {
        let when = format!("with {silent} silent at first");
        let mut lab = Lab::<P>::new(fixture());
        lab.world().machine(&silent).reachable = false;
        let announced = match lab.announce() {
            Ok(announced) => announced,
            // A plugin may refuse to plan without a node if the problem is retryable.
            Err(Trouble::Refused(problems)) if problems.iter().all(|problem| problem.retryable) => {
                continue;
            }
            Err(trouble) => panic!("{} {when}: {trouble}", lab.name()),
        };
        let before = lab.world().machines[&silent].clone();
        lab.converge_within(&announced)
            .unwrap_or_else(|trouble| panic!("{} {when}: {trouble}", lab.name()));
        assert!(
            before == lab.world().machines[&silent],
            "{} {when}: the silent node was changed",
            lab.name()
        );
        lab.world().machine(&silent).reachable = true;
        let report = lab
            .converge_within(&announced)
            .unwrap_or_else(|trouble| panic!("{} {when}, then back: {trouble}", lab.name()));
        assert_done(&lab, &report, &format!("{when}, then back"));
    }
}

/// The same input and answers give the same result, and queries change nothing.
pub fn deterministic<P: Subject>(fixture: impl Fn() -> Fixture) {
    let mut lab = Lab::<P>::new(fixture());
    for when in ["before apply", "after apply"] {
        let untouched = lab.world().comparable_state();
        let began = lab.world().now;
        let plan = || lab.plan().unwrap_or_else(|trouble| panic!("{trouble}"));
        let (one, other) = (plan(), plan());
        assert!(
            one == other,
            "{} {when}: two plans from the same input differ:\n{}",
            lab.name(),
            difference(&one, &other)
        );
        let goals = lab.statuses(&one.steps) == lab.statuses(&one.steps);
        assert!(
            goals,
            "{} {when}: two evaluations of the same goals differ",
            lab.name()
        );
        assert!(
            lab.drills() == lab.drills(),
            "{} {when}: drills from the same input differ",
            lab.name()
        );
        let before = lab.world().now;
        let (one, other) = (lab.verify(), lab.verify());
        if lab.world().now == before {
            assert!(
                one == other,
                "{} {when}: checks from the same input differ:\n{}",
                lab.name(),
                difference(&one, &other)
            );
        }
        // If time passed, simulations may have changed the world.
        if lab.world().now == began {
            let now = lab.world().comparable_state();
            assert!(
                now == untouched,
                "{} {when}: a query changed the cluster:\n{}",
                lab.name(),
                difference(&untouched, &now)
            );
        }
        if when == "before apply" {
            done(&mut lab, "from the start");
        }
    }
}

/// After apply, all checks pass. They fail for a service that is stopped or runs with an old configuration, for a lost
/// mount, and for lost files that a service reads. They are unknown for a node that does not answer.
pub fn verify_is_honest<P: Subject>(fixture: impl Fn() -> Fixture) {
    let mut lab = Lab::<P>::new(fixture());
    let report = done(&mut lab, "from the start");
    let verified = lab
        .verify()
        .unwrap_or_else(|trouble| panic!("{} verify: {trouble}", lab.name()));
    assert!(
        !verified.checks.is_empty(),
        "{}: `verify` has no checks",
        lab.name()
    );
    for drill in lab
        .drills()
        .unwrap_or_else(|trouble| panic!("{} drills: {trouble}", lab.name()))
    {
        assert_drill(&lab, &drill);
    }
    let bad: Vec<&Check> = verified
        .checks
        .iter()
        .filter(|check| !is_good(check))
        .collect();
    assert!(
        bad.is_empty(),
        "{}: after apply these checks do not pass: {bad:#?}",
        lab.name()
    );

    let converged = lab.world().clone();
    for step in &report.rounds.last().expect("a report has rounds").steps {
        let Action::Service(service) = &step.action else {
            continue;
        };
        if !service.running {
            continue;
        }
        let unit = &service.name;
        if let Some(path) = service.newer_than.first() {
            let mut world = converged.clone();
            world.pass(1_000);
            let changed = world.advance_clock();
            if let Some(mut document) = world.read(&step.node, path).cloned() {
                document.changed = changed;
                world.put(&step.node, path, document);
                world
                    .machine(&step.node)
                    .unit(unit)
                    .loaded
                    .insert(path.clone(), b"old content\n".to_vec());
                *lab.world() = world;
                assert_noticed(
                    &mut lab,
                    &format!(
                        "{unit} on {} runs with the old content of {path}",
                        step.node
                    ),
                );
            }
        }
        let mut world = converged.clone();
        world.pass(1_000);
        world.machine(&step.node).unit(unit).active = false;
        *lab.world() = world;
        assert_noticed(&mut lab, &format!("{unit} on {} is stopped", step.node));
    }

    let steps = &report.rounds.last().expect("a report has rounds").steps;
    assert_lost_mounts_are_noticed(&mut lab, &converged, steps);
    assert_lost_files_are_noticed(&mut lab, &converged, steps);
    for node in converged.nodes.iter().filter(|node| {
        verified
            .checks
            .iter()
            .any(|check| check.node.as_ref() == Some(&node.name))
    }) {
        *lab.world() = converged.clone();
        lab.world().machine(&node.name).reachable = false;
        let Some(checks) = checks(&lab) else { continue };
        let passed = checks.iter().find(|check| {
            check.node.as_ref() == Some(&node.name) && matches!(check.outcome, Outcome::Passed)
        });
        if let Some(check) = passed {
            panic!(
                "{}: {} does not answer, but its check `{}` passes: {}",
                lab.name(),
                node.name,
                check.id,
                check.detail
            );
        }
    }
}

/// Each mount of the plan ends, one at a time. Its line in fstab stays.
fn assert_lost_mounts_are_noticed<P: Subject>(lab: &mut Lab<P>, converged: &World, steps: &[Step]) {
    for step in steps {
        let Action::Mount(wanted) = &step.action else {
            continue;
        };
        if !wanted.live {
            continue;
        }
        *lab.world() = converged.clone();
        lab.world().machine(&step.node).mount(&Mount {
            live: false,
            ..wanted.clone()
        });
        lab.world().pass(1_000);
        assert_noticed(
            lab,
            &format!("{} is not mounted on {}", wanted.target, step.node),
        );
    }
}

/// Each running service loses those files in its `newer_than` that the plan writes. If the plan has no service and runs
/// no program, its files are its result: then each node loses all of them.
fn assert_lost_files_are_noticed<P: Subject>(lab: &mut Lab<P>, converged: &World, steps: &[Step]) {
    let mut lose = |node: &str, matters: &dyn Fn(&String) -> bool| {
        let mut world = converged.clone();
        let mut lost = Vec::new();
        for step in steps.iter().filter(|step| step.node == node) {
            if let Action::File(file) = &step.action
                && matters(&file.path)
                && world.machine(node).files.remove(&file.path).is_some()
            {
                lost.push(file.path.as_str());
            }
        }
        if !lost.is_empty() {
            world.pass(1_000);
            *lab.world() = world;
            assert_noticed(lab, &format!("{node} has lost {}", lost.join(", ")));
        }
    };
    for step in steps {
        if let Action::Service(service) = &step.action
            && service.running
        {
            lose(&step.node, &|path| service.newer_than.contains(path));
        }
    }
    let is_passive = |step: &Step| {
        matches!(
            step.action,
            Action::File(_) | Action::Directory(_) | Action::Package(_)
        )
    };
    if steps.iter().all(is_passive) {
        converged
            .nodes
            .iter()
            .for_each(|node| lose(&node.name, &|_| true));
    }
}

/// The checks. `None` if the plugin reports problems instead.
fn checks<P: Subject>(lab: &Lab<P>) -> Option<Vec<Check>> {
    match lab.verify() {
        Ok(verified) => Some(verified.checks),
        Err(Trouble::Refused(_)) => None,
        Err(trouble) => panic!("{}: {trouble}", lab.name()),
    }
}

/// A drill can only pass if its goals are met before the fault, and must leave nothing behind.
fn assert_drill<P: Subject>(lab: &Lab<P>, drill: &Drill) {
    let check = |result: Result<(), Trouble>| {
        result.unwrap_or_else(|trouble| panic!("{}: drill {}: {trouble}", lab.name(), drill.id));
    };
    check(lab.begin_drill(drill));
    let missing = lab.missing(&[drill.during_fault.as_slice(), &drill.after_restore].concat());
    assert!(
        missing.is_empty(),
        "{}: the goals of drill {} are not met before the fault: {}",
        lab.name(),
        drill.id,
        missing.join("; ")
    );
    // Twice, as after a run that was killed in the middle.
    check(lab.end_drill(drill));
    check(lab.end_drill(drill));
    let statuses = lab.statuses(&drill.before_fault);
    for (step, status) in drill.before_fault.iter().zip(statuses) {
        assert!(
            matches!(step.action, Action::Wait) || !matches!(status, StepStatus::InSync),
            "{}: drill {} does not undo {}",
            lab.name(),
            drill.id,
            step.id
        );
    }
}

/// A warning is acceptable after apply: the plugin cannot change what the machines lack.
fn is_good(check: &Check) -> bool {
    matches!(check.outcome, Outcome::Passed | Outcome::Warned)
}

/// Also tries the remedy of the check, if that is an apply.
fn assert_noticed<P: Subject>(lab: &mut Lab<P>, what: &str) {
    let Some(checks) = checks(lab) else { return };
    assert!(
        !checks.iter().all(is_good),
        "{}: {what}, but every check passes",
        lab.name()
    );
    let titles = lab.fixture().manifest.checks.clone();
    let remedy = |check: &Check| titles.get(&check.id)?.advice(check.remedy.as_deref(), None);
    let names_apply =
        |check: &Check| remedy(check).is_some_and(|remedy| remedy.starts_with("run `arcus apply`"));
    let Some(first) = checks
        .iter()
        .find(|check| !is_good(check) && names_apply(check))
    else {
        return;
    };
    // Another check can name something that the operator must do first.
    let comes_later = |remedy: String| {
        remedy.contains("then `arcus apply`") || remedy.contains("then run `arcus apply`")
    };
    let mut bad = checks.iter().filter(|check| !is_good(check));
    if bad.any(|check| remedy(check).is_some_and(comes_later)) {
        return;
    }
    done(lab, &format!("after {what}"));
    let left = self::checks(lab).unwrap_or_default();
    let left: Vec<&Check> = left.iter().filter(|check| !is_good(check)).collect();
    assert!(
        left.is_empty(),
        "{}: {what}, and the remedy of `{}` does not help: {left:#?}",
        lab.name(),
        first.id
    );
}

/// A node that leaves unmounts the shared directory after all processes have closed their files. Until then it names
/// them.
pub fn a_node_that_leaves_lets_go<P: Plugin>(mut lab: Lab<P>, node: &str, path: &str) {
    let is_mounted = |lab: &Lab<P>| {
        lab.world()
            .at(node)
            .mounts
            .iter()
            .any(|mount| mount.target == path)
    };
    assert!(is_mounted(&lab), "{path} is not mounted at first");
    lab.removing(node);
    let holder = FileUser {
        pid: 77,
        command: "backup".into(),
        unit: Some("cron.service".into()),
        writing: true,
    };
    lab.world()
        .machine(node)
        .open_files
        .insert(path.into(), vec![holder]);
    match lab.converge() {
        Err(Trouble::Failed { step, why }) => {
            assert!(
                step == format!("released:{node}")
                    && why.contains("backup of cron.service (pid 77, writing)"),
                "{step}: {why}"
            );
        }
        other => panic!("{path} was unmounted while in use: {other:?}"),
    }
    assert!(is_mounted(&lab), "{path} was unmounted while in use");
    lab.world().machine(node).open_files.clear();
    let report = done(&mut lab, "leaving");
    assert_eq!(report.performed(), [format!("unmount:{node}")]);
    assert!(!is_mounted(&lab), "{path} is still mounted");
}
