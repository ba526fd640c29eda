//! The state of a run, and the lines that its events cause.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use arcus_engine::{Event, StepEnd};
use arcus_plugin::Level;

use super::repeats::Repeats;
use super::{RunSummary, time};
use crate::cli::console::count;
use crate::cli::output::name_ranges::FEW;
use crate::cli::paint::Paint;
use crate::cli::safe::Safe;
use crate::cli::untrusted::{Untrusted, without_name};
use crate::safe;

/// Maximum number of lines that wait for a slow terminal. Further lines replace the oldest ones.
const BACKLOG: usize = 10_000;

pub struct RunningStep {
    /// Plugin and id of the step.
    pub key: (String, String),
    pub title: String,
    /// Whether it continues on its node if this process ends.
    pub survives: bool,
    pub since: Instant,
    /// Last line of its output.
    pub line: String,
    /// Time of its last printed line, for outputs without rows.
    pub printed: Instant,
}

/// Without rows, a step that takes this long is printed.
const SLOW: Duration = Duration::from_secs(15);
/// Without rows, a run is silent for at most this long while it waits. With all steps, for [`SLOW`].
const PRINT_EVERY: Duration = Duration::from_secs(60);

/// Maximum number of warnings that are shown per plugin. Further ones go to the log.
const MAX_WARNINGS: usize = 20;

pub struct Board {
    pub paint: Paint,
    pub live: bool,
    pub quiet: bool,
    /// Whether the begin and the end of each step is a line.
    pub all_steps: bool,
    /// Time of the last line about a running step.
    printed: Option<Instant>,
    pub nodes: BTreeMap<String, Vec<RunningStep>>,
    /// Lines that are not printed yet.
    pub lines: VecDeque<Safe>,
    repeats: Repeats,
    /// Time of the last line, or of the last search for repeats.
    said: Instant,
    pub dropped: usize,
    pub warned: BTreeMap<String, usize>,
    pub phase: &'static str,
    pub since: Instant,
    /// Number of ended steps in all rounds.
    pub ended: usize,
    /// Number of steps in all rounds up to the current one.
    pub steps: usize,
    /// Number of steps in the whole plan.
    pub expected: usize,
    /// What the phase waits for, and the time of its last printed line.
    pub waiting: Option<(String, Instant)>,
    pub summary: RunSummary,
    pub over: bool,
    /// [`Progress::pause`] was called.
    pub paused: bool,
    /// The display thread has hidden the rows for the pause.
    pub hidden: bool,
}

impl Board {
    pub fn new(paint: Paint, live: bool, quiet: bool) -> Self {
        Self {
            paint,
            live,
            quiet,
            all_steps: false,
            printed: None,
            nodes: BTreeMap::new(),
            lines: VecDeque::new(),
            repeats: Repeats::default(),
            said: Instant::now(),
            dropped: 0,
            warned: BTreeMap::new(),
            phase: "refresh",
            since: Instant::now(),
            ended: 0,
            steps: 0,
            expected: 0,
            waiting: None,
            summary: RunSummary::default(),
            over: false,
            paused: false,
            hidden: false,
        }
    }

    fn say(&mut self, clock: &str, text: Safe) {
        if self.quiet {
            return;
        }
        self.said = Instant::now();
        if self.lines.len() == BACKLOG {
            self.lines.pop_front();
            self.dropped += 1;
        }
        self.lines
            .push_back(safe!("{} {}", self.paint.dim(Untrusted::word(clock)), text));
    }

    /// Prints a line about a node, unless `first` other nodes have had one with this subject.
    fn say_of(&mut self, node: &str, subject: &str, first: usize, line: Safe, clock: &str) {
        let first = if self.all_steps { usize::MAX } else { first };
        if let Some(line) = self.repeats.add(node, subject, first, clock, line) {
            self.say(clock, line);
        }
    }

    /// Prints how many nodes have had the lines that [`Board::say_of`] left out.
    pub fn summarise(&mut self, clock: &str) {
        self.said = Instant::now();
        for (time, line) in self.repeats.summaries(clock, self.paint) {
            self.say(&time, line);
        }
    }

    pub fn drain(&mut self) -> Vec<Safe> {
        let mut lines: Vec<Safe> = Vec::with_capacity(self.lines.len());
        if std::mem::take(&mut self.dropped) > 0 {
            lines.push(safe!(
                "(some lines were skipped: the terminal was too slow)"
            ));
        }
        lines.extend(self.lines.drain(..));
        lines
    }

    fn pause(&self) -> Duration {
        if self.all_steps { SLOW } else { PRINT_EVERY }
    }

    fn running_step(&mut self, plugin: &str, step: &str, node: &str) -> Option<&mut RunningStep> {
        self.nodes
            .get_mut(node)?
            .iter_mut()
            .find(|running| running.key.0 == plugin && running.key.1 == step)
    }

    pub fn handle(&mut self, event: Event, now: Instant, clock: &str) {
        let paint = self.paint;
        if matches!(event, Event::Phase { .. }) || now - self.said >= PRINT_EVERY {
            self.summarise(clock);
        }
        match event {
            Event::Phase { name } => {
                // Each round of an apply refreshes and plans again; the phase remains `apply`.
                if self.steps == 0 || !matches!(name, "refresh" | "plan") {
                    self.phase = name;
                    self.since = now;
                }
                self.waiting = None;
            }
            Event::Waiting(what) => self.phase_waits(what, now, clock),
            Event::Reached { node, .. } => {
                self.summary.missing.remove(&node);
            }
            Event::NotReached { node, problem } => {
                if self.summary.missing.insert(node.clone()) {
                    let why = without_name(&problem.message, &node);
                    let (name, mark) = (
                        paint.cyan(Untrusted::word(&node)),
                        paint.red("not reached:"),
                    );
                    let line = safe!("{}  {} {}", name, mark, Untrusted::line(why));
                    self.say_of(&node, &format!("not reached: {why}"), FEW, line, clock);
                }
            }
            Event::Log {
                plugin,
                level,
                message,
            } => self.log(plugin, level, &message, clock),
            Event::Round { number, steps } => {
                if self.steps == 0 {
                    self.since = now;
                }
                self.phase = "apply";
                self.steps = self.ended + steps;
                if steps > 0 && !self.live {
                    self.say(
                        clock,
                        paint.bold(safe!("round {}: {}", number, count(steps, "step", "steps"))),
                    );
                }
            }
            Event::StepBegan {
                plugin,
                step,
                node,
                title,
                survives,
            } => {
                if self.all_steps {
                    self.say(
                        clock,
                        safe!(
                            "{}  begin   {}",
                            paint.cyan(Untrusted::word(&node)),
                            Untrusted::line(&title)
                        ),
                    );
                }
                let running = self.nodes.entry(node).or_default();
                running.retain(|one| one.key != (plugin.clone(), step.clone()));
                running.push(RunningStep {
                    key: (plugin, step),
                    title,
                    survives,
                    since: now,
                    line: String::new(),
                    printed: now,
                });
            }
            Event::StepLine {
                plugin,
                step,
                node,
                line,
            } => {
                self.step_output(&plugin, &step, &node, line, now, clock);
            }
            Event::StepWaits {
                plugin,
                step,
                node,
                what,
            } => {
                self.step_output(
                    &plugin,
                    &step,
                    &node,
                    format!("waiting: {what}"),
                    now,
                    clock,
                );
            }
            Event::StepEnded {
                plugin,
                step,
                node,
                title,
                end,
                took_ms,
            } => self.step_ended(
                &(plugin, step),
                &node,
                &title,
                end,
                Duration::from_millis(took_ms),
                clock,
            ),
            Event::Note(text) => self.say(clock, safe!("{}", Untrusted::line(&text))),
            Event::NodeNote(text) => {
                let (node, subject) = text.split_once(": ").unwrap_or(("", &text));
                self.say_of(node, subject, 1, Safe::of(&Untrusted::line(&text)), clock);
            }
            Event::Drill { drill, what } => self.say(
                clock,
                safe!(
                    "{}  {}",
                    paint.bold(Untrusted::word(&drill)),
                    Untrusted::line(&what)
                ),
            ),
        }
    }

    /// Shows a plugin's warnings. Everything else goes to the log.
    fn log(&mut self, plugin: String, level: Level, message: &str, clock: &str) {
        let line = safe!("{}: {}", Untrusted::word(&plugin), Untrusted::line(message));
        if !matches!(level, Level::Warn) {
            tracing::debug!(target: "arcus::plugin", "{}", line.as_str());
            return;
        }
        let times = self.warned.entry(plugin.clone()).or_default();
        *times += 1;
        let times = *times;
        if times <= MAX_WARNINGS {
            return self.say(clock, self.paint.yellow(line));
        }
        tracing::warn!(target: "arcus::plugin", "{}", line.as_str());
        if times == MAX_WARNINGS + 1 {
            let plugin = Untrusted::word(&plugin);
            let text = safe!(
                "{}: more than {} warnings; -v shows all",
                plugin,
                MAX_WARNINGS
            );
            self.say(clock, self.paint.yellow(text));
        }
    }

    /// Shows what the phase waits for: in the last row, or as a line from time to time.
    fn phase_waits(&mut self, what: String, now: Instant, clock: &str) {
        let printed = self.waiting.as_ref().map(|(_, printed)| *printed);
        let is_due = printed.is_none_or(|printed| now - printed >= self.pause());
        if is_due && !self.live {
            self.say(clock, safe!("waiting for {}", Untrusted::line(&what)));
        }
        let printed = printed.filter(|_| !is_due).unwrap_or(now);
        self.waiting = Some((what, printed));
    }

    /// Shows the last line of a step's output: in its row, or as a line from time to time.
    fn step_output(
        &mut self,
        plugin: &str,
        step: &str,
        node: &str,
        line: String,
        now: Instant,
        clock: &str,
    ) {
        let (live, pause) = (self.live, self.pause());
        // One of the running steps is enough to show that the run goes on.
        let other = self.printed.filter(|_| !self.all_steps);
        let Some(running) = self.running_step(plugin, step, node) else {
            return;
        };
        running.line = line;
        let last = other.into_iter().fold(running.printed, Instant::max);
        if live || now.duration_since(last) < pause {
            return;
        }
        running.printed = now;
        let text = safe!(
            "{} {}: {}",
            Untrusted::line(&running.title),
            safe!("({})", time(now - running.since)),
            Untrusted::line(&running.line)
        );
        let line = safe!(
            "{}  running {}",
            self.paint.cyan(Untrusted::word(node)),
            text
        );
        self.printed = Some(now);
        self.say(clock, line);
    }

    /// Counts and shows the end of a step. `key`: plugin and id of the step.
    fn step_ended(
        &mut self,
        key: &(String, String),
        node: &str,
        title: &str,
        end: StepEnd,
        took: Duration,
        clock: &str,
    ) {
        if let Some(running) = self.nodes.get_mut(node) {
            running.retain(|one| one.key != *key);
        }
        self.nodes.retain(|_, running| !running.is_empty());
        self.ended += usize::from(end != StepEnd::Postponed);
        let paint = self.paint;
        // With rows, the total shows the successful steps.
        let is_problem = !matches!(end, StepEnd::Done | StepEnd::BecameSo);
        let is_shown = is_problem || self.all_steps || !self.live && took >= SLOW;
        let subject = match &end {
            StepEnd::Done | StepEnd::BecameSo => format!("done: {title}"),
            StepEnd::Failed(problem) => format!("FAILED: {title} ({})", problem.code),
            StepEnd::Held(why) | StepEnd::GaveUp(why) | StepEnd::Unknown(why) => {
                format!("{title}: {why}")
            }
            StepEnd::Stale | StepEnd::Postponed => format!("planned again: {title}"),
            StepEnd::Detached => format!("still running: {title}"),
        };
        let (mark, detail) = match end {
            StepEnd::Done => {
                self.summary.performed += 1;
                (paint.green("done    "), Safe::new())
            }
            StepEnd::Postponed => return,
            StepEnd::BecameSo => (paint.green("in sync "), Safe::new()),
            StepEnd::Stale => (
                paint.yellow("changed "),
                safe!("the node has changed since the refresh; the step is planned again"),
            ),
            StepEnd::Detached => {
                self.summary.performed += 1;
                self.summary
                    .detached
                    .push((title.to_owned(), node.to_owned(), took));
                (
                    paint.yellow("running "),
                    safe!("continues on the node; `arcus apply` attaches to it again"),
                )
            }
            StepEnd::Held(why) | StepEnd::GaveUp(why) => {
                (paint.yellow("skipped "), Safe::of(&Untrusted::line(&why)))
            }
            StepEnd::Failed(problem) => {
                // A step that ends because another run has taken over is not a cause of its own.
                self.summary.failed += usize::from(problem.code != "run.fenced");
                (
                    paint.red("FAILED  "),
                    safe!(
                        "{} ({})",
                        Untrusted::line(problem.message.lines().next().unwrap_or_default()),
                        Untrusted::word(&problem.code)
                    ),
                )
            }
            StepEnd::Unknown(why) => {
                self.summary.unknown += 1;
                (paint.red("unknown "), Safe::of(&Untrusted::line(&why)))
            }
        };
        let mut line = safe!(
            "{}  {}{} {}",
            paint.cyan(Untrusted::word(node)),
            mark,
            Untrusted::line(title),
            paint.dim(safe!("({})", time(took)))
        );
        if !detail.is_empty() {
            line.push(&safe!(": {}", detail));
        }
        if is_shown {
            let first = if is_problem { FEW } else { 1 };
            self.say_of(node, &subject, first, line, clock);
        }
    }
}

#[cfg(test)]
mod tests {
    use arcus_contract::types::Problem;

    use super::*;

    fn began(node: &str, step: &str) -> Event {
        Event::StepBegan {
            plugin: "p".into(),
            step: step.into(),
            node: node.into(),
            title: format!("Do {step}"),
            survives: true,
        }
    }

    fn ended(node: &str, step: &str, end: StepEnd) -> Event {
        Event::StepEnded {
            plugin: "p".into(),
            step: step.into(),
            node: node.into(),
            title: format!("Do {step}"),
            end,
            took_ms: 61_000,
        }
    }

    fn board(live: bool, events: Vec<Event>) -> (Board, Instant) {
        let mut board = Board::new(Paint::new(false), live, false);
        board.all_steps = !live;
        let now = Instant::now();
        for event in events {
            board.handle(event, now, "12:00:00");
        }
        (board, now)
    }

    fn text(lines: &[Safe]) -> String {
        lines
            .iter()
            .map(|line| format!("{}\n", line.as_str()))
            .collect()
    }

    #[test]
    fn with_all_steps_each_begin_and_end_is_a_line() {
        let (mut board, _) = self::board(
            false,
            vec![
                Event::NotReached {
                    node: "c".into(),
                    problem: Problem::new("node.unreachable", "c: timed out"),
                },
                Event::NotReached {
                    node: "c".into(),
                    problem: Problem::new("node.unreachable", "c: timed out"),
                },
                Event::Round {
                    number: 1,
                    steps: 6,
                },
                began("a", "x"),
                Event::StepLine {
                    plugin: "p".into(),
                    step: "x".into(),
                    node: "a".into(),
                    line: "10 %".into(),
                },
                ended("a", "x", StepEnd::Done),
                began("b", "y"),
                ended(
                    "b",
                    "y",
                    StepEnd::Failed(Problem::new("job.failed", "status 1\nlast\u{1b}[2J words")),
                ),
                ended("b", "z", StepEnd::Held("a step before it failed".into())),
                ended("b", "s", StepEnd::Stale),
                ended("a", "init", StepEnd::Detached),
                ended("a", "u", StepEnd::Unknown("the link broke".into())),
                Event::Note("\u{202e}careful".into()),
            ],
        );
        insta::assert_snapshot!(text(&board.drain()));
        let summary = &board.summary;
        assert_eq!(
            (
                summary.performed,
                summary.failed,
                summary.unknown,
                summary.missing.len(),
                summary.detached.len()
            ),
            (2, 1, 1, 1, 1)
        );
    }

    #[test]
    fn a_step_of_an_overtaken_run_is_no_failure_of_its_own() {
        let fenced = StepEnd::Failed(Problem::new("run.fenced", "another run has taken over"));
        let (board, _) = self::board(false, vec![ended("a", "x", fenced)]);
        assert_eq!(board.summary.failed, 0);
    }

    #[test]
    fn warnings_of_a_plugin_are_limited() {
        let warning = |plugin: &str| Event::Log {
            plugin: plugin.into(),
            level: arcus_plugin::Level::Warn,
            message: "all is well".into(),
        };
        let (mut board, _) = self::board(
            false,
            (0..1000)
                .map(|_| warning("one"))
                .chain([warning("other")])
                .collect(),
        );
        let lines = board.drain();
        assert_eq!(lines.len(), MAX_WARNINGS + 2, "{}", text(&lines));
        let shown = text(&lines);
        assert!(
            shown.contains("one: more than 20 warnings") && shown.contains("other: all is well"),
            "{shown}"
        );
    }

    #[test]
    fn the_same_step_or_hint_on_many_nodes_is_counted() {
        let mut board = Board::new(Paint::new(false), false, false);
        for number in 1..=100 {
            let node = format!("w{number:03}");
            let hint = Event::NodeNote(format!("{node}: root@10.0.0.{number} is slow"));
            board.handle(hint, Instant::now(), "t");
            board.handle(ended(&node, "x", StepEnd::Done), Instant::now(), "t");
        }
        board.summarise("t");
        assert_eq!(
            Vec::from_iter(text(&board.drain()).lines()),
            [
                "t w001: root@10.0.0.1 is slow",
                "t w001  done    Do x (1:01 min)",
                "t also 99 nodes (w[002-100]): done: Do x",
                "t also 99 nodes (w[002-100]): root@ADDRESS is slow"
            ]
        );
    }

    #[test]
    fn a_log_has_only_slow_steps_and_problems() {
        let mut board = Board::new(Paint::new(false), false, false);
        let start = Instant::now();
        let mut at = |second, event| board.handle(event, start + Duration::from_secs(second), "t");
        at(0, began("a", "slow"));
        at(0, began("b", "slow"));
        for (step, end) in [("x", StepEnd::Done), ("y", StepEnd::Unknown("lost".into()))] {
            at(0, began("a", step));
            let mut quick = ended("a", step, end);
            if let Event::StepEnded { took_ms, .. } = &mut quick {
                *took_ms = 5;
            }
            at(0, quick);
        }
        for second in 0..=61 {
            for node in ["a", "b"] {
                let line = Event::StepLine {
                    plugin: "p".into(),
                    step: "slow".into(),
                    node: node.into(),
                    line: "busy".into(),
                };
                at(second, line);
            }
        }
        at(61, ended("b", "slow", StepEnd::Done));
        assert_eq!(
            Vec::from_iter(text(&board.drain()).lines()),
            [
                "t a  unknown Do y (5 ms): lost",
                "t a  running Do slow (1:00 min): busy",
                "t b  done    Do slow (1:01 min)"
            ]
        );
    }

    #[test]
    fn with_all_steps_a_long_one_is_printed_every_15_seconds() {
        let (mut board, _) = self::board(false, Vec::new());
        let start = Instant::now();
        board.handle(began("a", "x"), start, "12:00:00");
        for second in 0..40 {
            let waits = Event::StepWaits {
                plugin: "p".into(),
                step: "x".into(),
                node: "a".into(),
                what: format!("{second} of 40"),
            };
            board.handle(waits, start + Duration::from_secs(second), "12:00:01");
        }
        assert_eq!(
            text(&board.drain()),
            "12:00:00 a  begin   Do x\n12:00:01 a  running Do x (15 s): waiting: 15 of 40\n12:00:01 a  running Do x (30 s): waiting: 30 of 40\n"
        );
    }

    #[test]
    fn a_terminal_shows_a_row_per_busy_node() {
        let (mut board, now) = self::board(
            true,
            vec![
                Event::Round {
                    number: 2,
                    steps: 9,
                },
                began("manage01", "x"),
                began("manage01", "y"),
                began("storage01", "volume"),
                Event::StepLine {
                    plugin: "p".into(),
                    step: "volume".into(),
                    node: "storage01".into(),
                    line: "\u{1b}[1A10 %".into(),
                },
                began("compute01", "done"),
                ended("compute01", "done", StepEnd::Done),
            ],
        );
        insta::assert_snapshot!(text(&board.rows(now + Duration::from_secs(75), 60, 20)));
        assert!(board.drain().is_empty(), "successful steps print no line");
        let narrow = board.rows(now + Duration::from_secs(75), 20, 20);
        assert!(narrow.iter().all(|row| row.width() < 20));
    }

    #[test]
    fn remaining_time_is_shown_after_a_quarter_of_the_steps() {
        let (mut board, now) = self::board(
            true,
            vec![Event::Round {
                number: 1,
                steps: 8,
            }],
        );
        let after = |board: &Board, seconds| board.minutes_left(now + Duration::from_secs(seconds));
        assert_eq!(after(&board, 60), None);
        for step in ["a", "b"] {
            board.handle(ended("n", step, StepEnd::Done), now, "12:00:00");
        }
        assert_eq!(after(&board, 14), None);
        assert_eq!(after(&board, 20), Some(1));
        assert_eq!(after(&board, 60), Some(3));
    }

    #[test]
    fn rows_for_a_hundred_nodes_fit_on_a_small_terminal() {
        let (board, now) = self::board(
            true,
            (0..100)
                .map(|number| began(&format!("n{number:03}"), "x"))
                .chain([Event::Phase { name: "verify" }])
                .collect(),
        );
        let rows = board.rows(now, 80, 10);
        assert_eq!(rows.len(), 10);
        assert!(
            rows[9].as_str().contains("91 more nodes busy"),
            "{}",
            rows[9].as_str()
        );
    }

    #[test]
    fn a_node_that_answers_again_is_not_missing() {
        let (board, _) = self::board(
            false,
            vec![
                Event::NotReached {
                    node: "c".into(),
                    problem: Problem::new("x", "x"),
                },
                Event::Reached {
                    node: "c".into(),
                    took_ms: 1,
                },
            ],
        );
        assert!(board.summary.missing.is_empty());
    }

    #[test]
    fn the_backlog_of_a_slow_terminal_is_limited() {
        let (mut board, _) = self::board(
            false,
            (0..BACKLOG + 5).map(|_| Event::Note("x".into())).collect(),
        );
        assert_eq!(board.drain().len(), BACKLOG + 1);
    }
}
