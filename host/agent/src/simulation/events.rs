//! The simulated time, and the log of one run.

use std::cell::{Cell, RefCell};

use k8s_openapi::jiff::Timestamp;
use tokio::time::Instant;

thread_local! {
    static BEGUN: Cell<Option<Instant>> = const { Cell::new(None) };
    static EVENTS: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
    /// The process that runs at this moment.
    pub static SOURCE: Cell<(&'static str, &'static str)> = const { Cell::new(("", "")) };
}

pub fn begin() {
    BEGUN.set(Some(Instant::now()));
    EVENTS.take();
}

pub fn end() -> Vec<String> {
    BEGUN.set(None);
    EVENTS.take()
}

pub fn now() -> Timestamp {
    Timestamp::UNIX_EPOCH + BEGUN.get().expect("a simulation runs").elapsed()
}

pub fn log(text: String) {
    let Some(begun) = BEGUN.get() else {
        return std::eprintln!("{text}");
    };
    let (seconds, (node, process)) = (begun.elapsed().as_secs_f64(), SOURCE.get());
    EVENTS.with_borrow_mut(|all| all.push(format!("{seconds:7.3} {node:2} {process:10} {text}")));
}
