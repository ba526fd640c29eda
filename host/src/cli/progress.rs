//! Shows progress on stderr. A terminal shows one row per busy node and a total.
//! Other outputs get lines for rounds, slow steps and problems; with `-v`, for each step.

mod board;
mod repeats;
mod rows;

use std::collections::BTreeSet;
use std::sync::{Arc, Condvar, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use arcus_engine::Events;
use indicatif::{MultiProgress, ProgressBar, ProgressDrawTarget, ProgressStyle};

use self::board::Board;
use crate::cli::console::Console;
use crate::cli::safe::Safe;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// The log target that shows each step. `-v` includes it.
const ALL_STEPS: &str = "steps";
const REDRAW_EVERY: Duration = Duration::from_millis(250);

/// Totals of a run.
#[derive(Debug, Clone, Default)]
pub struct RunSummary {
    /// Steps that were applied.
    pub performed: usize,
    pub failed: usize,
    /// Steps whose result is unknown.
    pub unknown: usize,
    /// Nodes that were not reached.
    pub missing: BTreeSet<String>,
    /// Jobs that continue on their nodes: title, node, duration.
    pub detached: Vec<(String, String, Duration)>,
}

/// Shows events on a thread of its own, so that a slow terminal never delays the engine.
pub struct Progress {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

struct Shared {
    board: Mutex<Board>,
    /// Wakes the display thread.
    changed: Condvar,
    /// Wakes [`Progress::pause`] when the rows are hidden.
    hidden: Condvar,
    console: Console,
}

impl Progress {
    pub fn begin(console: &Console, quiet: bool) -> Self {
        let live = console.terminal().live && !quiet;
        let mut board = Board::new(console.terminal().err, live, quiet);
        board.all_steps = !live && tracing::enabled!(target: ALL_STEPS, tracing::Level::WARN);
        let shared = Arc::new(Shared {
            board: Mutex::new(board),
            changed: Condvar::new(),
            hidden: Condvar::new(),
            console: console.clone(),
        });
        let thread = {
            let shared = shared.clone();
            std::thread::Builder::new()
                .name("progress".into())
                .spawn(move || if live { shared.draw() } else { shared.print() })
                .ok()
        };
        Self { shared, thread }
    }

    pub fn events(&self) -> Events {
        let shared = self.shared.clone();
        Arc::new(move |event| {
            let clock = clock();
            shared
                .board
                .lock()
                .expect("no panic while held")
                .handle(event, Instant::now(), &clock);
            shared.changed.notify_one();
        })
    }

    pub fn summary(&self) -> RunSummary {
        self.shared
            .board
            .lock()
            .expect("no panic while held")
            .summary
            .clone()
    }

    /// Sets the number of steps of the plan, including deferred ones.
    pub fn expect(&self, steps: usize) {
        let mut board = self.shared.board.lock().expect("no panic while held");
        board.expected = board.ended + steps;
    }

    /// Hides the progress and returns when the rows are gone. Events are kept until [`Progress::resume`].
    pub fn pause(&self) {
        let mut board = self.shared.board.lock().expect("no panic while held");
        board.summarise(&clock());
        board.paused = true;
        self.shared.changed.notify_all();
        // With a time limit, because the display thread hangs if the terminal is stopped.
        let guard = self
            .shared
            .hidden
            .wait_timeout_while(board, Duration::from_secs(2), |board| {
                !board.hidden && !board.over && self.thread.is_some()
            });
        drop(guard);
    }

    pub fn resume(&self) {
        let mut board = self.shared.board.lock().expect("no panic while held");
        board.paused = false;
        board.hidden = false;
        self.shared.changed.notify_all();
    }

    /// Running steps, as `TITLE on NODE`, and whether they continue if this process ends.
    pub fn running(&self) -> Vec<(Safe, bool)> {
        let board = self.shared.board.lock().expect("no panic while held");
        let place = |title: &str, node: &str| {
            safe!("{} on {}", Untrusted::line(title), Untrusted::word(node))
        };
        let running = board.nodes.iter().flat_map(|(node, steps)| {
            steps
                .iter()
                .map(move |step| (place(&step.title, node), step.survives))
        });
        let detached = board.summary.detached.iter();
        running
            .chain(detached.map(|(title, node, _)| (place(title, node), true)))
            .collect()
    }

    /// Shows the remaining lines and ends the display. Returns the totals.
    pub fn end(mut self) -> RunSummary {
        self.stop();
        self.summary()
    }

    fn stop(&mut self) {
        let mut board = self.shared.board.lock().expect("no panic while held");
        board.summarise(&clock());
        board.over = true;
        drop(board);
        self.shared.changed.notify_one();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Shared {
    /// Waits for events. Returns the lines to print, and whether the display ends.
    fn wait(&self, at_most: Duration) -> (Vec<Safe>, bool) {
        let board = self.board.lock().expect("no panic while held");
        // The start of a pause also ends the waiting, so that the rows are hidden. During the pause, new lines do not.
        let idle = |board: &mut Board| {
            !board.over && (board.hidden || (board.lines.is_empty() && !board.paused))
        };
        let (mut board, _) = self
            .changed
            .wait_timeout_while(board, at_most, idle)
            .expect("no panic while held");
        // Lines from before a pause are printed at its beginning, lines from the pause after it.
        let lines = if board.hidden && !board.over {
            vec![]
        } else {
            board.drain()
        };
        (lines, board.over)
    }

    /// Confirms to [`Progress::pause`] that the rows are hidden.
    fn confirm_pause(&self) {
        let mut board = self.board.lock().expect("no panic while held");
        if board.paused {
            board.hidden = true;
            self.hidden.notify_all();
        }
    }

    /// Prints lines, for outputs that cannot show rows.
    fn print(&self) {
        loop {
            let (lines, over) = self.wait(Duration::from_secs(3600));
            for line in lines {
                self.console.say(line);
            }
            if over {
                return;
            }
            self.confirm_pause();
        }
    }

    /// Prints lines and draws the rows below them.
    fn draw(&self) {
        let rows = MultiProgress::with_draw_target(ProgressDrawTarget::stderr_with_hz(20));
        self.console.set_live(Some(rows.clone()));
        let style = ProgressStyle::with_template("{msg}").expect("the template is valid");
        let mut bars: Vec<ProgressBar> = Vec::new();
        loop {
            let (lines, over) = self.wait(REDRAW_EVERY);
            for line in lines {
                self.console.say(line);
            }
            let (height, width) = console::Term::stderr().size();
            let room = usize::from(height).saturating_sub(2).max(1);
            let mut wanted = self.board.lock().expect("no panic while held").rows(
                Instant::now(),
                usize::from(width).max(20),
                room,
            );
            let pausing = self.board.lock().expect("no panic while held").paused;
            if pausing {
                wanted.clear();
            }
            while bars.len() < wanted.len() {
                bars.push(rows.add(ProgressBar::new_spinner().with_style(style.clone())));
            }
            while bars.len() > wanted.len() || (over && !bars.is_empty()) {
                if let Some(bar) = bars.pop() {
                    bar.finish_and_clear();
                    rows.remove(&bar);
                }
            }
            for (bar, row) in bars.iter().zip(&wanted) {
                bar.set_message(row.as_str().to_owned());
            }
            if over {
                let _ = rows.clear();
                self.console.set_live(None);
                return;
            }
            if pausing {
                self.confirm_pause();
            }
            // Every new line wakes this loop. Limit how often the rows are drawn.
            std::thread::sleep(Duration::from_millis(30));
        }
    }
}

fn clock() -> String {
    jiff::ZonedDateTime::now().strftime("%H:%M:%S").to_string()
}

/// A duration with a unit: `212 ms`, `1.5 s`, `1:15 min`.
pub fn time(time: Duration) -> Safe {
    let seconds = time.as_secs();
    match seconds {
        0 => safe!("{} ms", time.as_millis() as u64),
        1..=9 => safe!("{}.{} s", seconds, u64::from(time.subsec_millis() / 100)),
        10..=59 => safe!("{} s", seconds),
        60..=3599 => safe!("{}:{:0>2} min", seconds / 60, seconds % 60),
        _ => safe!("{}:{:0>2} h", seconds / 3600, seconds / 60 % 60),
    }
}
