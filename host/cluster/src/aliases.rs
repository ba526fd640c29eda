//! Replaces each YAML alias by the events of its anchor, up to a limit.

use std::collections::HashMap;
use std::ops::Range;

use granit_parser::{Event, Span};

/// Most bytes that all aliases together can add. A few lines of aliases can stand for gigabytes.
const MAX_BYTES: usize = 1 << 20;
/// What an event counts, besides its text.
const EVENT_BYTES: usize = 16;

#[derive(Default)]
pub struct Aliases<'a> {
    /// All events so far.
    events: Vec<(Event<'a>, Span)>,
    /// The events of each anchor.
    anchors: HashMap<usize, Range<usize>>,
    /// Anchor and first event of each open list and mapping.
    open: Vec<(usize, usize)>,
    added: usize,
}

impl<'a> Aliases<'a> {
    /// The events that this one stands for, or why it is refused.
    pub fn expand(
        &mut self,
        event: Event<'a>,
        span: Span,
    ) -> Result<&[(Event<'a>, Span)], &'static str> {
        let next = self.events.len();
        let ended = match event {
            Event::Alias(anchor) => {
                let range = self
                    .anchors
                    .get(&anchor)
                    .cloned()
                    .ok_or("an alias (`*`) inside its own anchor")?;
                let size = |(event, _): &(Event<'_>, Span)| match event {
                    Event::Scalar(text, ..) => EVENT_BYTES + text.len(),
                    _ => EVENT_BYTES,
                };
                self.added += self.events[range.clone()].iter().map(size).sum::<usize>();
                if self.added > MAX_BYTES {
                    return Err("the aliases (`*`) stand for more than 1 MiB");
                }
                self.events.extend_from_within(range);
                return Ok(&self.events[next..]);
            }
            Event::MappingStart(_, anchor, _) | Event::SequenceStart(_, anchor, _) => {
                self.open.push((anchor, next));
                None
            }
            Event::MappingEnd | Event::SequenceEnd => self.open.pop(),
            Event::Scalar(_, _, anchor, _) => Some((anchor, next)),
            _ => None,
        };
        // The parser gives the number 0 to values without an anchor.
        if let Some((anchor @ 1.., first)) = ended {
            self.anchors.insert(anchor, first..next + 1);
        }
        self.events.push((event, span));
        Ok(&self.events[next..])
    }
}
