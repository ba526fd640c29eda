//! The faults, and when they happen.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::state::{self, State};
use crate::{node, operator};

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Kind {
    /// Arcus is killed.
    Kill,
    /// The connection to a node breaks. A change may have been made, but its answer is lost.
    LostAnswer,
    Reboot,
    /// A second operator starts an apply.
    SecondOperator,
    /// The operator's machine sleeps until the lock has expired, and a second operator starts.
    Suspend,
}

pub const KINDS: [Kind; 5] = [
    Kind::Kill,
    Kind::LostAnswer,
    Kind::Reboot,
    Kind::SecondOperator,
    Kind::Suspend,
];

#[derive(Debug, Clone, Copy)]
pub struct Fault {
    kind: Kind,
    /// It happens when this number of changes has arrived at the nodes, and `delay` has passed.
    change: u64,
    delay: Duration,
}

/// In this seed, the first node loses its power when only it has a secret. By chance, that takes thousands of seeds.
pub const LONE_SECRET: u64 = 5503;

/// One to three faults. `changes`: how many an apply without faults makes.
pub fn choose(state: &State, changes: u64) -> Vec<Fault> {
    let unanswered = node::CHANGE_TIME + Duration::from_millis(1);
    if state.seed == LONE_SECRET {
        return vec![Fault {
            kind: Kind::Reboot,
            // After three locks and four fences.
            change: 7,
            delay: unanswered,
        }];
    }
    let fault = |number: u64| Fault {
        kind: KINDS[state.dice(format!("kind {number}"), KINDS.len() as u64) as usize],
        change: state.dice(format!("change {number}"), changes),
        // Before the change, between the change and its answer, or while Arcus waits for a job or a goal.
        delay: match state.dice(format!("moment {number}"), 3) {
            0 => Duration::ZERO,
            1 => unanswered,
            _ => state.seconds(format!("delay {number}"), 0, 10),
        },
    };
    (0..=state.dice("faults", 3)).map(fault).collect()
}

/// Counts a change that `process` has sent to `node`, and starts the faults that are due.
pub fn count_change(state: &mut State, process: usize, node: &str) {
    let number = state.changes;
    state.changes += 1;
    for fault in state.faults.extract_if(.., |fault| fault.change == number) {
        tokio::spawn(inject(fault, process, node.to_owned()));
    }
}

async fn inject(fault: Fault, process: usize, mut node: String) {
    sleep(fault.delay).await;
    let purpose = |what: &str| format!("{what} {}", fault.change);
    let is_due = state::with(|state| {
        // Half of the reboots hit a node that Arcus does not change at this moment.
        if fault.kind == Kind::Reboot && state.dice(purpose("other"), 2) == 0 {
            let place = state.dice(purpose("node"), state.world.nodes.len() as u64);
            node.clone_from(&state.world.nodes[place as usize].name);
        }
        let is_due = state.processes[process].runs && state.world.at(&node).reachable;
        if is_due {
            state.injected.push(fault.kind);
            state.note(format!("FAULT {:?}: apply {process}, {node}", fault.kind));
        }
        is_due
    });
    if !is_due {
        return;
    }
    match fault.kind {
        Kind::Kill => state::with(|state| state.processes[process].killed.cancel()),
        Kind::LostAnswer => state::with(|state| state.node(&node).breaks += 1),
        Kind::Reboot => {
            let time = state::with(|state| {
                state.power_off(&node);
                state.seconds(purpose("off"), 15, 90)
            });
            sleep(time).await;
            state::with(|state| state.power_on(&node));
        }
        Kind::SecondOperator => drop(operator::start(operator::SECOND, &[]).await),
        Kind::Suspend => {
            state::with(|state| {
                let time = state.seconds(purpose("asleep"), 62, 150);
                state.processes[process].sleeps_until = Some(Instant::now() + time);
            });
            sleep(Duration::from_secs(61)).await;
            drop(operator::start(operator::SECOND, &[]).await);
        }
    }
}
