//! The rows that a terminal shows below the lines.

use std::time::{Duration, Instant};

use super::board::{Board, RunningStep};
use crate::cli::console::count;
use crate::cli::safe::Safe;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Before that, the first steps say little about the others.
const ESTIMATE_AFTER: Duration = Duration::from_secs(15);

impl Board {
    /// How long the remaining steps take, if they are as fast as the others on average. None: too early to tell.
    pub fn minutes_left(&self, now: Instant) -> Option<u64> {
        let steps = self.expected.max(self.steps);
        let elapsed = now - self.since;
        if elapsed < ESTIMATE_AFTER || self.ended * 4 < steps || self.ended >= steps {
            return None;
        }
        let (ended, left) = (self.ended as u64, (steps - self.ended) as u64);
        let seconds = (elapsed.as_secs() * left).checked_div(ended)?;
        Some(seconds.div_ceil(60))
    }

    /// One row per busy node, and a last row with the total. If there are more nodes than rows, those with the
    /// longest-running steps are shown.
    pub fn rows(&self, now: Instant, width: usize, room: usize) -> Vec<Safe> {
        if self.quiet {
            return vec![];
        }
        let paint = self.paint;
        let names = self
            .nodes
            .keys()
            .map(|node| node.chars().count())
            .max()
            .unwrap_or(0)
            .min(20);
        let mut nodes: Vec<(&String, &Vec<RunningStep>)> = self.nodes.iter().collect();
        let shown = nodes.len().min(room.saturating_sub(1));
        let left_out = nodes.len() - shown;
        if left_out > 0 {
            nodes.sort_by_key(|(_, running)| running.iter().map(|step| step.since).min());
            nodes.truncate(shown);
            nodes.sort_by_key(|(node, _)| node.as_str());
        }
        let mut rows = Vec::new();
        for (node, running) in nodes {
            let Some(last) = running.last() else { continue };
            let mut row = safe!(
                "{} {} {}",
                paint.cyan(Untrusted::capped(node, 20)).pad(names + 1),
                seconds(now - last.since).pad(5),
                Untrusted::line(&last.title)
            );
            if running.len() > 1 {
                row.push(&paint.dim(safe!(" and {} more", running.len() - 1)));
            }
            if !last.line.is_empty() {
                row.push(&paint.dim(safe!("  {}", Untrusted::line(&last.line))));
            }
            rows.push(row.fit(width - 1));
        }
        let mut total = safe!("{} {}", self.phase, seconds(now - self.since));
        if self.phase == "apply" {
            total.push(&safe!(
                ": {} of {}",
                self.ended,
                count(self.expected.max(self.steps), "step", "steps")
            ));
            if let Some(minutes) = self.minutes_left(now) {
                total.push(&safe!(", about {} min left", minutes));
            }
        }
        if left_out > 0 {
            total.push(&safe!(
                ", {} busy",
                count(left_out, "more node", "more nodes")
            ));
        }
        if !self.summary.missing.is_empty() {
            total.push(&safe!(", {} not reached", self.summary.missing.len()));
        }
        if let Some((what, _)) = &self.waiting {
            total.push(&safe!(", waiting for {}", Untrusted::line(what)));
        }
        rows.push(paint.bold(total).fit(width - 1));
        rows
    }
}

/// A duration in whole seconds: `5 s`, `1:15`.
fn seconds(time: Duration) -> Safe {
    match time.as_secs() {
        seconds @ 0..=59 => safe!("{} s", seconds),
        seconds => safe!("{}:{:0>2}", seconds / 60, seconds % 60),
    }
}
