//! Turns the same line from many nodes into one line with a count.

use std::collections::BTreeMap;

use crate::cli::output::name_ranges::{counted, for_any_node};
use crate::cli::paint::Paint;
use crate::cli::safe::Safe;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// The lines so far, by their text without the node.
#[derive(Default)]
pub struct Repeats(BTreeMap<String, Kind>);

#[derive(Default)]
struct Kind {
    /// The nodes whose lines are shown.
    shown: Vec<String>,
    /// The other nodes, each with the time and the text of its line.
    held: BTreeMap<String, (String, Safe)>,
}

impl Repeats {
    /// Returns the line if it is from one of the `first` nodes with this `subject`. Otherwise it waits for
    /// [`Repeats::summaries`].
    pub fn add(
        &mut self,
        node: &str,
        subject: &str,
        first: usize,
        clock: &str,
        line: Safe,
    ) -> Option<Safe> {
        let kind = self.0.entry(for_any_node(subject, node)).or_default();
        if kind.shown.iter().any(|it| it == node) {
            return Some(line);
        }
        if kind.shown.len() < first {
            kind.shown.push(node.to_owned());
            return Some(line);
        }
        kind.held.insert(node.to_owned(), (clock.to_owned(), line));
        None
    }

    /// One line for each subject with waiting lines, with its time. A single line keeps its own time.
    pub fn summaries(&mut self, clock: &str, paint: Paint) -> Vec<(String, Safe)> {
        let mut lines = Vec::new();
        for (subject, kind) in &mut self.0 {
            let held = std::mem::take(&mut kind.held);
            if held.len() < 2 {
                lines.extend(held.into_values());
                continue;
            }
            let nodes = counted(&Vec::from_iter(held.keys().map(String::as_str)));
            let subject = Untrusted::line(subject);
            let line = safe!("also {}: {}", paint.cyan(nodes), subject);
            lines.push((clock.to_owned(), line));
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_has_waited_keeps_its_time() {
        let mut repeats = Repeats::default();
        repeats.add("k1", "done", 1, "10:00:00", safe!("k1 done"));
        repeats.add("k2", "done", 1, "10:00:40", safe!("k2 done"));
        let (time, line) = &repeats.summaries("10:01:00", Paint::new(false))[0];
        assert_eq!((time.as_str(), line.as_str()), ("10:00:40", "k2 done"));
    }
}
