//! A text with the position of each value in it.

use std::collections::HashMap;
use std::ops::Range;

use crate::diagnostic::Diagnostic;
use crate::source::{Source, Span};
use crate::yaml::Place;
use crate::{pointer, tidy};

/// A text with the position of each value in it.
#[derive(Debug)]
pub struct PositionedText {
    source: Source,
    places: HashMap<String, Place>,
    /// The pointers of `places`, by the pointer of their parent and their [`tidy::folded`] key.
    spellings: HashMap<(String, String), String>,
}

impl PositionedText {
    /// `places` has the position of each value by its JSON Pointer.
    pub fn new(source: Source, places: HashMap<String, Place>) -> Self {
        // Of two spellings, the first one counts.
        let mut pointers = Vec::from_iter(places.keys());
        pointers.sort_unstable_by(|one, other| other.cmp(one));
        let spellings = pointers.into_iter().filter_map(|at| {
            let (parent, key) = at.rsplit_once('/')?;
            Some(((parent.to_owned(), tidy::folded(key)), at.clone()))
        });
        Self {
            source,
            spellings: spellings.collect(),
            places,
        }
    }

    /// The pointer of the value as it is typed. A clean pointer can have other spellings, and the index of a list of one.
    pub fn typed(&self, clean: &str) -> String {
        let mut at = String::new();
        for key in clean.split('/').skip(1) {
            let exact = format!("{at}/{key}");
            let spelled = || self.spellings.get(&(at.clone(), tidy::folded(key)));
            if self.places.contains_key(&exact) {
                at = exact;
            } else if let Some(spelled) = spelled() {
                at = spelled.clone();
            } else if key != "0" {
                at = exact;
            }
        }
        at
    }

    pub fn source(&self) -> &Source {
        &self.source
    }

    /// The position to show for a value: a scalar itself, or the key or first line of a list or mapping. If the value
    /// does not exist, the position of its nearest parent.
    pub fn span(&self, pointer: &str) -> Span {
        self.source.span(self.bytes(pointer, false))
    }

    /// An error at a value. The message is one sentence without a full stop.
    pub fn diagnose(&self, code: &str, pointer: &str, message: impl Into<String>) -> Diagnostic {
        self.diagnostic(code, pointer, self.bytes(pointer, false), message.into())
    }

    /// An error at the key of a value.
    pub fn diagnose_key(
        &self,
        code: &str,
        pointer: &str,
        message: impl Into<String>,
    ) -> Diagnostic {
        self.diagnostic(code, pointer, self.bytes(pointer, true), message.into())
    }

    fn diagnostic(
        &self,
        code: &str,
        pointer: &str,
        bytes: Range<usize>,
        message: String,
    ) -> Diagnostic {
        let mut diagnostic = Diagnostic::about(&self.source, code, message).at(bytes);
        diagnostic.pointer = pointer.to_owned();
        diagnostic
    }

    fn bytes(&self, pointer: &str, on_key: bool) -> Range<usize> {
        let pointer = self.typed(pointer);
        let mut at = pointer.as_str();
        loop {
            if let Some(place) = self.places.get(at) {
                let exact = at.len() == pointer.len();
                return match &place.key {
                    Some(key) if place.compound || (on_key && exact) => key.clone(),
                    _ if place.compound => {
                        let text = &self.source.text()[place.value.clone()];
                        let line = text.find(['\n', '\r']).map_or(text, |end| &text[..end]);
                        place.value.start..place.value.start + line.trim_end().len()
                    }
                    _ => place.value.clone(),
                };
            }
            match pointer::parent(at) {
                Some(parent) => at = parent,
                None => return 0..0,
            }
        }
    }

    /// The position of a scalar, with its quotes. `None` for a list or mapping.
    pub fn scalar(&self, pointer: &str) -> Option<Range<usize>> {
        let place = self.places.get(&self.typed(pointer))?;
        (!place.compound).then(|| place.value.clone())
    }

    /// The first position of this character in a key or a scalar.
    pub fn in_a_value(&self, c: char) -> Option<usize> {
        let places = self.places.values();
        let ranges = places.flat_map(|place| {
            place
                .key
                .iter()
                .chain((!place.compound).then_some(&place.value))
        });
        ranges
            .filter_map(|range| Some(range.start + self.source.text()[range.clone()].find(c)?))
            .min()
    }

    /// The key of a value as written in the file, with its quotes.
    pub fn written_key(&self, pointer: &str) -> Option<&str> {
        let key = self.places.get(&self.typed(pointer))?.key.clone()?;
        Some(&self.source.text()[key])
    }

    /// A scalar without quotes, as written in the file.
    pub fn written(&self, pointer: &str) -> Option<&str> {
        self.places
            .get(&self.typed(pointer))
            .filter(|place| place.plain && !place.compound)
            .map(|place| &self.source.text()[place.value.clone()])
    }
}
