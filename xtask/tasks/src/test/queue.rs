//! Runs as many suites at a time as the machine can carry, the slowest first.

use std::cmp::Reverse;
use std::sync::{Condvar, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use anyhow::Result;

use super::parts::CAPACITY;
use super::suite::Suite;

/// The result of a suite.
pub struct End {
    pub name: String,
    pub took: Duration,
    /// The output, if it failed.
    pub failure: Option<String>,
}

impl End {
    /// Runs work that prints its own output.
    pub fn of(name: &str, work: impl FnOnce() -> Result<()>) -> Self {
        let begun = Instant::now();
        let failure = work().err().map(|error| format!("{error:#}"));
        Self {
            name: name.into(),
            took: begun.elapsed(),
            failure,
        }
    }

    /// Runs a suite, and prints its output when it has ended.
    fn of_suite(suite: &Suite) -> Self {
        let begun = Instant::now();
        let (passed, printed) = suite
            .run()
            .unwrap_or_else(|error| (false, format!("{error:#}")));
        let (name, took) = (suite.name.clone(), begun.elapsed());
        let seconds = took.as_secs_f32();
        eprintln!("\n== {name} ({seconds:.1} s)\n{}", printed.trim_end());
        Self {
            name,
            took,
            failure: (!passed).then_some(printed),
        }
    }
}

pub struct Queue {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    waiting: Vec<Suite>,
    /// The sum of the loads of the running suites.
    load: u32,
    is_closed: bool,
}

impl Queue {
    pub fn new(suites: Vec<Suite>) -> Self {
        let queue = Self {
            state: Mutex::default(),
            changed: Condvar::new(),
        };
        queue.add(suites);
        queue
    }

    pub fn add(&self, suites: Vec<Suite>) {
        self.change(|state| {
            state.waiting.extend(suites);
            let order = |suite: &Suite| Reverse((suite.cost.load, suite.cost.seconds));
            state.waiting.sort_by_key(order);
        });
    }

    /// No further suite will be added. `cancel`: also drops those that have not begun.
    pub fn close(&self, cancel: bool) {
        self.change(|state| {
            state.is_closed = true;
            state.waiting.retain(|_| !cancel);
        });
    }

    /// Runs suites until the queue is closed and empty.
    pub fn run(&self) -> Vec<End> {
        std::thread::scope(|scope| {
            let mut threads = Vec::new();
            while let Some(suite) = self.next() {
                threads.push(scope.spawn(move || {
                    let end = End::of_suite(&suite);
                    self.change(|state| state.load -= suite.cost.load);
                    end
                }));
            }
            let ends = threads.into_iter().map(|thread| thread.join());
            ends.map(|end| end.expect("no suite panics")).collect()
        })
    }

    /// Waits for the first suite that fits beside the running ones.
    fn next(&self) -> Option<Suite> {
        let mut state = self.state();
        while !(state.is_closed && state.waiting.is_empty()) {
            let fits = |suite: &Suite| state.load + suite.cost.load <= CAPACITY;
            if let Some(place) = state.waiting.iter().position(fits) {
                let suite = state.waiting.remove(place);
                state.load += suite.cost.load;
                return Some(suite);
            }
            state = self.changed.wait(state).expect("no panic while held");
        }
        None
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.state());
        self.changed.notify_all();
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic while held")
    }
}
