//! Reads YAML 1.2 (core schema) into a JSON value, with the position of every key and value.
//!
//! Refuses what can hide the meaning of a file: tags, duplicate keys, several documents,
//! tabs as indentation, control characters and characters that change the text direction. The values of a chart
//! are the texts of an application, so they can have what YAML allows.

use std::collections::HashMap;
use std::ops::Range;

use granit_parser::{Event, Parser, ScalarStyle, Span as Marks};
use serde_json::{Map, Number, Value};

use crate::aliases::Aliases;
use crate::characters::{self, describe_hidden, hidden};
use crate::diagnostic::Diagnostic;
use crate::pointer;
use crate::source::Source;
use crate::wording::quoted;

/// Deepest nesting of lists and mappings. A cluster file needs five levels.
const MAX_DEPTH: usize = 32;

/// Number of mistakes after which reading stops.
pub const MAX_MISTAKES: usize = 200;

/// Position of a value and its key, in bytes.
#[derive(Clone, Debug)]
pub struct Place {
    /// The key, if the value belongs to one.
    pub key: Option<Range<usize>>,
    pub value: Range<usize>,
    /// Whether it is a list or a mapping.
    pub compound: bool,
    /// Whether it is a scalar without quotes. The reader then decides whether it is text.
    pub plain: bool,
}

/// The result of reading a text.
#[derive(Clone, Debug, Default)]
pub struct Tree {
    pub value: Value,
    /// Positions by JSON Pointer.
    pub places: HashMap<String, Place>,
    /// Mistakes that did not stop the reader.
    pub mistakes: Vec<Diagnostic>,
    /// JSON Pointers of values with such a mistake. Later checks skip them.
    pub broken: Vec<String>,
}

impl Tree {
    /// Gives the positions of `value` and of all that is in it another pointer.
    fn move_places(&mut self, value: &Value, from: &str, to: &str) {
        if let Some(place) = self.places.remove(from) {
            self.places.insert(to.to_owned(), place);
        }
        let items = (0..)
            .map(|index: usize| index.to_string())
            .zip(value.as_array().into_iter().flatten());
        let keys = value
            .as_object()
            .into_iter()
            .flatten()
            .map(|(key, value)| (key.clone(), value));
        for (key, value) in items.chain(keys) {
            self.move_places(value, &pointer::join(from, &key), &pointer::join(to, &key));
        }
    }
}

/// Reads the whole source. Fails if it cannot be read at all.
pub fn read(source: &Source) -> Result<Tree, Vec<Diagnostic>> {
    let mut free = Vec::new();
    let parsed = parse(source, &mut free);
    let forbidden = characters::check(source, &free);
    match forbidden.is_empty() {
        true => parsed,
        false => Err(forbidden),
    }
}

/// Whether this JSON Pointer is that of the values of a chart, or is below them.
fn is_in_values(pointer: &str) -> bool {
    let keys = Vec::from_iter(pointer.splitn(5, '/').skip(1));
    matches!(keys[..], ["addons", _, "values", ..])
}

/// `free` gets the bytes of each key and value below the `values` of a chart, as far as it can read.
fn parse(source: &Source, free: &mut Vec<Range<usize>>) -> Result<Tree, Vec<Diagnostic>> {
    let skipped = if source.text().starts_with('\u{feff}') {
        '\u{feff}'.len_utf8()
    } else {
        0
    };
    let offsets = Offsets::of(source.text(), skipped);
    let mut reader = Reader {
        source,
        offsets,
        tree: Tree::default(),
        open: Vec::new(),
        at: String::new(),
        muted: 0,
        root: None,
        free,
    };
    let mut parser = Parser::new_from_str(&source.text()[skipped..]);
    let mut documents = 0;
    let mut aliases = Aliases::default();
    while let Some(event) = parser.next_event() {
        let (event, marks) = match event {
            Ok(event) => event,
            Err(error) => {
                let at = reader.offsets.byte(error.marker().index());
                reader
                    .tree
                    .mistakes
                    .push(not_yaml(source, at, &error.info()));
                return Err(reader.tree.mistakes);
            }
        };
        if let Event::DocumentStart(..) = event {
            documents += 1;
            if documents == 2 {
                let at = reader.offsets.byte(marks.start.index());
                reader.tree.mistakes.push(
                    Diagnostic::about(
                        source,
                        "yaml.documents",
                        "a second document starts here, but a cluster file has only one",
                    )
                    .help("remove this `---` and everything after it")
                    .at(line_at(source, at)),
                );
                return Err(reader.tree.mistakes);
            }
        }
        let events = match aliases.expand(event, marks) {
            Ok(events) => events,
            Err(message) => {
                let at = line_at(source, reader.offsets.byte(marks.start.index()));
                reader.refuse(
                    "yaml.alias",
                    message,
                    "write the value instead of the alias",
                    at,
                );
                return Err(reader.tree.mistakes);
            }
        };
        for (event, marks) in events {
            if reader.take(event.clone(), *marks).is_err()
                || reader.tree.mistakes.len() > MAX_MISTAKES
            {
                return Err(reader.tree.mistakes);
            }
        }
    }
    match reader.root {
        Some(value) if documents > 0 && !(value.is_null() && reader.tree.mistakes.is_empty()) => {
            reader.tree.value = value;
            Ok(reader.tree)
        }
        _ => {
            reader.tree.mistakes.push(
                Diagnostic::about(source, "yaml.empty", "the file has no content")
                    .help("create a cluster file with `arcus init`"),
            );
            Err(reader.tree.mistakes)
        }
    }
}

fn line_at(source: &Source, at: usize) -> Range<usize> {
    let end = source.text()[at..]
        .find(['\n', '\r'])
        .map_or(source.text().len(), |len| at + len);
    at..end
}

fn not_yaml(source: &Source, at: usize, info: &str) -> Diagnostic {
    let (code, message, help) = match info {
        _ if info.contains("unknown anchor") => (
            "yaml.anchor",
            "an alias (`*`) without an anchor".to_owned(),
            "set the anchor (`&NAME`) above its first alias; put text that starts with `*` in quotes",
        ),
        _ if info.contains("recursion limit") => (
            "yaml.too-deep",
            "lists or mappings nested too deep".to_owned(),
            TOO_DEEP,
        ),
        _ if info.contains("mapping values are not allowed") => (
            "yaml.syntax",
            "`key: value` is not allowed here".to_owned(),
            "check the indentation of this line and the line above; put a value with `: ` in quotes",
        ),
        _ if info.contains("tab") => (
            "yaml.tab",
            format!("invalid YAML: {info}"),
            "use spaces instead of tabs",
        ),
        _ if info.contains("anchor") => (
            "yaml.syntax",
            format!("invalid YAML: {info}"),
            "put a value that starts with `&` or `*` in quotes",
        ),
        _ if info.contains("quote") => (
            "yaml.syntax",
            format!("invalid YAML: {info}"),
            "a quote is not closed",
        ),
        _ if ["flow", "bracket", "only valid inside a block"]
            .iter()
            .any(|it| info.contains(it)) =>
        {
            (
                "yaml.syntax",
                format!("invalid YAML: {info}"),
                "a `[` or `{` is not closed, or a comma is missing",
            )
        }
        _ => (
            "yaml.syntax",
            format!("invalid YAML: {info}"),
            "keys of one mapping start in the same column; a value with `: `, ` #` or a special first character needs quotes",
        ),
    };
    // The parser often notices a mistake only at the end of the line or file. Show the text before that.
    let text = source.text();
    let mut at = at.min(text.len());
    if text[at..].trim().is_empty() {
        at = text.trim_end().len();
        at -= text[..at].chars().next_back().map_or(0, char::len_utf8);
    }
    let end = text[at..].chars().next().map_or(at, |c| at + c.len_utf8());
    Diagnostic::about(source, code, message)
        .help(help)
        .at(at..end)
}

const MERGE: &str = "<<";
const TOO_DEEP: &str =
    "a cluster file needs five levels: remove unnecessary brackets or indentation";

/// Converts the parser's positions, which count characters, to bytes.
enum Offsets {
    /// Each character is one byte.
    Ascii { skipped: usize, len: usize },
    /// Offset of each character, and of the end.
    Table(Vec<usize>),
}

impl Offsets {
    fn of(text: &str, skipped: usize) -> Self {
        let rest = &text[skipped..];
        if rest.is_ascii() {
            return Self::Ascii {
                skipped,
                len: text.len(),
            };
        }
        Self::Table(
            rest.char_indices()
                .map(|(at, _)| at + skipped)
                .chain([text.len()])
                .collect(),
        )
    }

    fn byte(&self, character: usize) -> usize {
        match self {
            Self::Ascii { skipped, len } => character.saturating_add(*skipped).min(*len),
            Self::Table(bytes) => bytes[character.min(bytes.len() - 1)],
        }
    }
}

/// Reading stopped. The reason is among the mistakes.
struct Stopped;

/// What the next value is in a mapping.
enum Slot {
    Key,
    /// The value of this key.
    Value(String, Range<usize>),
    /// The value of a refused key. It is ignored.
    Refused,
}

enum Kind {
    List(Vec<Value>),
    Mapping {
        map: Map<String, Value>,
        keys: HashMap<String, Range<usize>>,
        slot: Slot,
    },
}

/// A list or mapping that has not ended yet.
struct Open {
    kind: Kind,
    start: usize,
    /// End of the last value in it.
    end: usize,
    /// Length of the parent's pointer. `at` is cut to it at the end.
    outer: usize,
    key: Option<Range<usize>>,
    /// Whether it is ignored, because it is a key or belongs to a refused key.
    dropped: bool,
}

struct Reader<'a> {
    source: &'a Source,
    offsets: Offsets,
    tree: Tree,
    open: Vec<Open>,
    /// Pointer of the innermost open list or mapping.
    at: String,
    /// Number of open lists and mappings that are ignored.
    muted: usize,
    root: Option<Value>,
    free: &'a mut Vec<Range<usize>>,
}

impl Reader<'_> {
    fn take(&mut self, event: Event<'_>, marks: Marks) -> Result<(), Stopped> {
        let start = self.offsets.byte(marks.start.index());
        let bytes = start..self.offsets.byte(marks.end.index()).max(start);
        if let Some(tag) = marks.tag_start() {
            let place = line_at(self.source, self.offsets.byte(tag.index()));
            let help = "remove it, and put the value in quotes if it is text";
            self.refuse("yaml.tag", "a tag (`!`)", help, place);
        }
        match event {
            Event::MappingStart(..) => {
                self.start(
                    Kind::Mapping {
                        map: Map::new(),
                        keys: HashMap::new(),
                        slot: Slot::Key,
                    },
                    bytes,
                )?;
            }
            Event::SequenceStart(..) => {
                self.start(Kind::List(Vec::new()), bytes)?;
            }
            Event::MappingEnd | Event::SequenceEnd => self.end(bytes),
            Event::Scalar(text, style, ..) => {
                self.scalar(&text, style, bytes);
            }
            // `Aliases` has replaced the aliases.
            _ => {}
        }
        Ok(())
    }

    /// Adds a mistake.
    fn refuse(&mut self, code: &str, message: impl Into<String>, help: &str, bytes: Range<usize>) {
        self.tree.mistakes.push(
            Diagnostic::about(self.source, code, message)
                .help(help)
                .at(bytes),
        );
    }

    fn start(&mut self, kind: Kind, bytes: Range<usize>) -> Result<(), Stopped> {
        if self.open.len() >= MAX_DEPTH {
            let message = format!("lists and mappings nested more than {MAX_DEPTH} deep");
            self.refuse(
                "yaml.too-deep",
                message,
                TOO_DEEP,
                line_at(self.source, bytes.start),
            );
            return Err(Stopped);
        }
        let outer = self.at.len();
        let mut key = None;
        let mut dropped = false;
        let mut complex_key = false;
        match self.open.last_mut().map(|open| &mut open.kind) {
            None => {}
            Some(Kind::List(items)) => pointer::push(&mut self.at, &items.len().to_string()),
            Some(Kind::Mapping { slot, .. }) => match slot {
                Slot::Value(name, place) => {
                    pointer::push(&mut self.at, name);
                    key = Some(place.clone());
                }
                Slot::Refused => dropped = true,
                Slot::Key => {
                    dropped = true;
                    complex_key = true;
                }
            },
        }
        if complex_key {
            self.refuse(
                "yaml.key",
                "a list or mapping as a key",
                "a key must be text; put it in quotes if it contains `[` or `{`",
                line_at(self.source, bytes.start),
            );
        }
        self.muted += usize::from(dropped);
        self.open.push(Open {
            kind,
            start: bytes.start,
            end: bytes.end,
            outer,
            key,
            dropped,
        });
        Ok(())
    }

    fn end(&mut self, bytes: Range<usize>) {
        let Some(mut open) = self.open.pop() else {
            return;
        };
        // The parser reports the end of a block only at the next token, so use the end of the last value.
        if self.source.text()[bytes.clone()].starts_with([']', '}']) {
            open.end = open.end.max(bytes.end);
        }
        let value = match open.kind {
            Kind::List(items) => Value::Array(items),
            Kind::Mapping { mut map, keys, .. } => {
                if let Some(place) = keys.get(MERGE) {
                    self.merge(&mut map, place.clone());
                }
                Value::Object(map)
            }
        };
        if self.muted == 0 {
            let place = Place {
                key: open.key,
                value: open.start..open.end.max(open.start),
                compound: true,
                plain: false,
            };
            self.tree.places.insert(self.at.clone(), place);
        }
        self.muted -= usize::from(open.dropped);
        self.at.truncate(open.outer);
        self.put(value, open.end);
    }

    /// Replaces the merge key by the keys of its mappings. Own keys win, then those of earlier mappings.
    fn merge(&mut self, map: &mut Map<String, Value>, place: Range<usize>) {
        let at = pointer::join(&self.at, MERGE);
        let sources = match map.remove(MERGE) {
            Some(Value::Array(items)) => (0..)
                .map(|index| format!("{at}/{index}"))
                .zip(items)
                .collect(),
            other => vec![(at, other.unwrap_or_default())],
        };
        for (from, source) in sources {
            let Value::Object(keys) = source else {
                let help = "write `<<: *NAME`, with the anchor `&NAME` at a mapping";
                return self.refuse(
                    "yaml.merge-key",
                    "a merge key (`<<`) without a mapping",
                    help,
                    place,
                );
            };
            for (key, value) in keys {
                if !map.contains_key(&key) {
                    self.tree.move_places(
                        &value,
                        &pointer::join(&from, &key),
                        &pointer::join(&self.at, &key),
                    );
                    map.insert(key, value);
                }
            }
        }
    }

    fn scalar(&mut self, text: &str, style: ScalarStyle, bytes: Range<usize>) {
        let plain = style == ScalarStyle::Plain;
        if is_in_values(&self.at) {
            self.free.push(self.own_bytes(text, style, bytes.clone()));
        }
        let bytes = self.own_bytes(text, style, bytes);
        if self.expects_key() {
            return self.key(text, bytes);
        }
        let mut broken = false;
        let value = if plain && (bytes.is_empty() || text.is_empty()) {
            Value::Null
        } else if plain {
            match resolve(text) {
                Some(value) => value,
                None => {
                    self.refuse(
                        "yaml.number",
                        format!("the number {} cannot be stored exactly", quoted(text)),
                        "put it in quotes if it is text",
                        bytes.clone(),
                    );
                    broken = true;
                    Value::Null
                }
            }
        } else {
            Value::String(text.to_owned())
        };
        let is_free = is_in_values(&self.at);
        let is_refused = |c: &char| hidden(*c) && (!is_free || *c == '\0');
        if let Some(c) = text.chars().find(is_refused) {
            self.refuse(
                "yaml.hidden-character",
                format!("a hidden character in this value ({})", describe_hidden(c)),
                match is_free {
                    true => "remove it, or move this value into a file of `values-files`",
                    false => "remove it: Arcus does not support values with this character",
                },
                bytes.clone(),
            );
            broken = true;
        }
        self.leaf(value, plain, broken, bytes);
    }

    /// The bytes of the scalar itself. The parser's range can include white space, a comment or a bracket after it.
    fn own_bytes(&self, text: &str, style: ScalarStyle, bytes: Range<usize>) -> Range<usize> {
        let start = bytes.start;
        let rest = &self.source.text()[start..];
        let len = match style {
            ScalarStyle::Plain if rest.starts_with(text) => text.len(),
            // For a missing value, the parser returns `~` at a position after the key.
            ScalarStyle::Plain if text == "~" => 0,
            ScalarStyle::SingleQuoted => quoted_len(rest, '\'').unwrap_or(bytes.len()),
            ScalarStyle::DoubleQuoted => quoted_len(rest, '"').unwrap_or(bytes.len()),
            _ => self.source.text()[bytes].trim_end().len(),
        };
        start..start + len
    }

    /// Whether the next value is a key.
    fn expects_key(&self) -> bool {
        let kind = self.open.last().map(|open| &open.kind);
        matches!(
            kind,
            Some(Kind::Mapping {
                slot: Slot::Key,
                ..
            })
        )
    }

    fn key(&mut self, text: &str, bytes: Range<usize>) {
        let source = self.source;
        let mistake = if bytes.is_empty() || text.is_empty() {
            let mistake = Diagnostic::about(source, "yaml.key", "a value without a key");
            Some(mistake.help("write the key before the `:`"))
        } else if text.chars().any(|c| hidden(c) || c == '\n') {
            let message = "a hidden character in this key";
            let mistake = Diagnostic::about(source, "yaml.hidden-character", message);
            Some(mistake.help("remove it"))
        } else {
            self.place_of_key(text).map(|first| {
                let message = format!("duplicate key {}", quoted(text));
                Diagnostic::about(source, "yaml.duplicate-key", message)
                    .help("remove one of the two")
                    .related(source.span(first), "first set here")
            })
        };
        let end = bytes.end;
        let next = match mistake {
            Some(mistake) => {
                let place = match bytes.is_empty() {
                    true => line_at(source, bytes.start),
                    false => bytes,
                };
                self.tree.mistakes.push(mistake.at(place));
                Slot::Refused
            }
            None => Slot::Value(text.to_owned(), bytes),
        };
        self.end_key(next, end);
    }

    /// Where the open mapping has this key.
    fn place_of_key(&self, text: &str) -> Option<Range<usize>> {
        match &self.open.last()?.kind {
            Kind::Mapping { keys, .. } => keys.get(text).cloned(),
            Kind::List(_) => None,
        }
    }

    /// Ends a key. `next` is what its value is.
    fn end_key(&mut self, next: Slot, end: usize) {
        let Some(open) = self.open.last_mut() else {
            return;
        };
        open.end = open.end.max(end);
        if let Kind::Mapping { keys, slot, .. } = &mut open.kind {
            if let Slot::Value(name, place) = &next {
                keys.insert(name.clone(), place.clone());
            }
            *slot = next;
        }
    }

    /// Adds a scalar that is not a key.
    fn leaf(&mut self, value: Value, plain: bool, broken: bool, bytes: Range<usize>) {
        let (at, key) = match self.open.last().map(|open| &open.kind) {
            None => (String::new(), None),
            Some(Kind::List(items)) => (pointer::join(&self.at, &items.len().to_string()), None),
            Some(Kind::Mapping {
                slot: Slot::Value(name, place),
                ..
            }) => (pointer::join(&self.at, name), Some(place.clone())),
            // The value of a refused key.
            Some(Kind::Mapping { .. }) => return self.put(value, bytes.end),
        };
        // Instead of a missing value, show its key.
        let shown = match &key {
            Some(key) if bytes.is_empty() => key.clone(),
            _ => bytes,
        };
        let end = shown.end;
        if self.muted == 0 {
            if broken {
                self.tree.broken.push(at.clone());
            }
            let place = Place {
                key,
                value: shown,
                compound: false,
                plain,
            };
            self.tree.places.insert(at, place);
        }
        self.put(value, end);
    }

    /// Adds a finished value to the list or mapping that is open.
    fn put(&mut self, value: Value, end: usize) {
        let Some(open) = self.open.last_mut() else {
            self.root = Some(value);
            return;
        };
        open.end = open.end.max(end);
        match &mut open.kind {
            Kind::List(items) => items.push(value),
            Kind::Mapping { map, slot, .. } => match std::mem::replace(slot, Slot::Key) {
                Slot::Value(name, _) => {
                    map.insert(name, value);
                }
                Slot::Refused => {}
                // A list or mapping was used as a key.
                Slot::Key => *slot = Slot::Refused,
            },
        }
    }
}

/// Length of the quoted scalar that `rest` starts with, quotes included.
fn quoted_len(rest: &str, quote: char) -> Option<usize> {
    let mut chars = rest.char_indices().skip(1).peekable();
    while let Some((at, c)) = chars.next() {
        match c {
            '\\' if quote == '"' => {
                chars.next();
            }
            c if c == quote
                && quote == '\''
                && chars.peek().is_some_and(|(_, next)| *next == quote) =>
            {
                chars.next();
            }
            c if c == quote => return Some(at + c.len_utf8()),
            _ => {}
        }
    }
    None
}

/// Resolves a scalar without quotes by the core schema of YAML 1.2, where `no` and `1:30` are text. `None` for a number
/// that JSON cannot represent.
fn resolve(text: &str) -> Option<Value> {
    Some(match text {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "true" | "True" | "TRUE" => Value::Bool(true),
        "false" | "False" | "FALSE" => Value::Bool(false),
        _ => match number(text) {
            Some(number) => Value::Number(number?),
            None => Value::String(text.to_owned()),
        },
    })
}

/// The outer `None` means that the text is not a number, the inner one that JSON cannot represent it.
fn number(text: &str) -> Option<Option<Number>> {
    let digits =
        |text: &str, radix: u32| !text.is_empty() && text.chars().all(|c| c.is_digit(radix));
    for (prefix, radix) in [("0o", 8), ("0x", 16)] {
        if let Some(rest) = text.strip_prefix(prefix) {
            return digits(rest, radix)
                .then(|| u64::from_str_radix(rest, radix).ok().map(Number::from));
        }
    }
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    if digits(unsigned, 10) {
        let number = text
            .parse::<i64>()
            .map(Number::from)
            .or_else(|_| text.parse::<u64>().map(Number::from));
        return Some(number.ok());
    }
    if matches!(unsigned, ".inf" | ".Inf" | ".INF") || matches!(text, ".nan" | ".NaN" | ".NAN") {
        return Some(None);
    }
    // [-+]? ( \. [0-9]+ | [0-9]+ ( \. [0-9]* )? ) ( [eE] [-+]? [0-9]+ )?
    let (mantissa, exponent) = match unsigned.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, Some(exponent)),
        None => (unsigned, None),
    };
    let (whole, fraction) = match mantissa.split_once('.') {
        Some((whole, fraction)) => (whole, Some(fraction)),
        None => (mantissa, None),
    };
    let mantissa_fits = match (whole.is_empty(), fraction) {
        (true, fraction) => digits(fraction.unwrap_or(""), 10),
        (false, fraction) => {
            digits(whole, 10)
                && (fraction.is_none_or(|fraction| fraction.is_empty() || digits(fraction, 10)))
        }
    };
    let exponent_fits = exponent
        .is_none_or(|exponent| digits(exponent.strip_prefix(['-', '+']).unwrap_or(exponent), 10));
    (mantissa_fits && exponent_fits).then(|| {
        text.parse::<f64>()
            .ok()
            .filter(|number| number.is_finite())
            .and_then(Number::from_f64)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn tree(text: &str) -> Tree {
        read(&Source::new("f", text))
            .unwrap_or_else(|found| panic!("{text:?}: {}", messages(&found)))
    }

    fn messages(found: &[Diagnostic]) -> String {
        found.iter().map(|one| one.to_string() + "\n").collect()
    }

    fn codes(text: &str) -> Vec<String> {
        let found = match read(&Source::new("f", text)) {
            Ok(tree) => tree.mistakes,
            Err(found) => found,
        };
        found
            .iter()
            .map(|one| {
                format!(
                    "{} {}",
                    one.code,
                    one.span.map_or(String::new(), |span| format!(
                        "{}:{}",
                        span.line, span.column
                    ))
                )
            })
            .collect()
    }

    #[test]
    fn scalars_follow_the_core_schema() {
        let text = "[no, on, ~, Null, True, 1, -7, +3, 007, 0x1f, 0o17, 1.5, .5, 5., 1e3, 1:30, 2024-01-01, 1_000, '1', \"true\", .x, e3, -, +, 0x]";
        // Some parsers refuse a single `-` in brackets, so remove it.
        let text = text.replace("-, +, ", "+, ");
        assert_eq!(
            tree(&text).value,
            json!([
                "no",
                "on",
                null,
                null,
                true,
                1,
                -7,
                3,
                7,
                31,
                15,
                1.5,
                0.5,
                5.0,
                1000.0,
                "1:30",
                "2024-01-01",
                "1_000",
                "1",
                "true",
                ".x",
                "e3",
                "+",
                "0x"
            ])
        );
        for text in [
            "[.inf]",
            "[-.INF]",
            "[.nan]",
            "[1e999]",
            "[99999999999999999999]",
        ] {
            assert_eq!(codes(text), ["yaml.number 1:2"], "{text}");
        }
    }

    #[test]
    fn positions_are_in_bytes() {
        let text = "ä:\n  - öö: \"ü x\"   # c\n    list: [1, zwei ]\n\nlast: x # c\nq: 'it''s'  # c\nd: \"a\\\" b\" # c\n";
        let tree = tree(text);
        let at = |pointer: &str| {
            let place = &tree.places[pointer];
            (
                place.key.clone().map(|key| &text[key]),
                &text[place.value.clone()],
            )
        };
        assert_eq!(at("/ä/0/öö"), (Some("öö"), "\"ü x\""));
        assert_eq!(at("/ä/0/list"), (Some("list"), "[1, zwei ]"));
        assert_eq!(at("/ä/0/list/1"), (None, "zwei"));
        assert_eq!(at("/last"), (Some("last"), "x"));
        assert_eq!(at("/ä/0").1, "öö: \"ü x\"   # c\n    list: [1, zwei ]");
        assert_eq!(at("/ä").0, Some("ä"));
        assert_eq!(at("/q").1, "'it''s'");
        assert_eq!(at("/d").1, "\"a\\\" b\"");
        assert_eq!(at("").1, text.trim_end_matches(" # c\n"));
    }

    #[test]
    fn missing_values_have_the_position_of_their_key() {
        let text = "a:\nb: \nc: { d: , e }\n";
        let tree = tree(text);
        assert_eq!(
            tree.value,
            json!({"a": null, "b": null, "c": {"d": null, "e": null}})
        );
        for (pointer, shown) in [("/a", "a"), ("/b", "b"), ("/c/d", "d"), ("/c/e", "e")] {
            assert_eq!(
                &text[tree.places[pointer].value.clone()],
                shown,
                "{pointer}"
            );
        }
    }

    #[test]
    fn byte_order_marks_and_windows_line_ends_are_allowed() {
        let text = "\u{feff}a: 1\r\nb: [ x,\r\n  y ]\r\n";
        let tree = tree(text);
        assert_eq!(tree.value, json!({"a": 1, "b": ["x", "y"]}));
        assert_eq!(&text[tree.places["/b/1"].value.clone()], "y");
        assert_eq!(
            Source::new("f", text)
                .span(tree.places["/a"].key.clone().unwrap())
                .column,
            1
        );
    }

    #[test]
    fn reading_continues_after_refused_keys() {
        assert_eq!(
            codes("a: 1\nb: 2\na: {x: [1]}\nb: 3\n"),
            ["yaml.duplicate-key 3:1", "yaml.duplicate-key 4:1"]
        );
        assert_eq!(
            codes("a: &x 1\nb: *x\nc: !!str 5\n<<: *x\n"),
            ["yaml.tag 3:4", "yaml.merge-key 4:1"]
        );
        assert_eq!(
            codes("? [a, b]\n: 1\nb: 2\nb: 3\n"),
            ["yaml.key 1:3", "yaml.duplicate-key 4:1"]
        );
        assert_eq!(codes("a: \"x\\u001by\"\n"), ["yaml.hidden-character 1:4"]);
        let tree = tree("a: 1\na: {x: [1]}\nb: 2\n");
        assert_eq!(tree.value, json!({"a": 1, "b": 2}));
        assert!(
            !tree.places.contains_key("/a/x"),
            "the second one is ignored"
        );
    }

    #[test]
    fn the_values_of_a_chart_can_have_what_yaml_allows() {
        for (written, expected) in [
            ("|\n    a {\n    \tb;\n", json!("a {\n\tb;\n")),
            ("[\n    \"a\",\n    \"b\"\n  ]", json!(["a", "b"])),
            ("{ \"a\": \"b\"\n  }", json!({ "a": "b" })),
            ("\tb # 👩‍🎨\u{200b}", json!("b")),
            ("【告警】服务异常", json!("【告警】服务异常")),
            ("\n    - 注意：不要删除", json!(["注意：不要删除"])),
            ("\n    标题（中文）: “a”", json!({ "标题（中文）": "“a”" })),
            ("[👩‍💻, می\u{200c}خواهم]", json!(["👩‍💻", "می\u{200c}خواهم"])),
            (r#""OK\r\n\e[32m""#, json!("OK\r\n\u{1b}[32m")),
        ] {
            let written = format!("  key: {written}").replace("\n", "\n    ");
            let tree = tree(&format!("addons:\n  - values:\n    {written}\n"));
            assert_eq!(tree.value["addons"][0]["values"]["key"], expected);
            assert!(tree.mistakes.is_empty(), "{}", messages(&tree.mistakes));
        }
        let with = |own: &str| codes(&format!("addons:\n  - values: {{ a: 【b】 }}\n    {own}\n"));
        assert_eq!(with("name：a")[0], "yaml.look-alike 3:9");
        assert_eq!(with("name: a\u{200b}"), ["yaml.hidden-character 3:12"]);
        assert_eq!(with("name: a # \u{202e}"), ["yaml.hidden-character 3:15"]);
        assert_eq!(with("name: a: b"), ["yaml.syntax 3:12"]);
    }

    #[test]
    fn reading_stops_at_syntax_errors() {
        assert_eq!(codes("a: 1\n---\nb: 1\n"), ["yaml.documents 2:1"]);
        assert_eq!(codes(""), ["yaml.empty "]);
        assert_eq!(codes("# only words\n"), ["yaml.empty "]);
        assert_eq!(codes("a:\n\tb: 1\n"), ["yaml.tab 2:1"]);
        assert_eq!(
            codes("a: 1 # \tno\n\t\n\t# neither\n"),
            Vec::<String>::new()
        );
        assert_eq!(codes("a: 1\nb: \0 2\n"), ["yaml.hidden-character 2:4"]);
        assert_eq!(codes("a: \u{202e}x\n"), ["yaml.hidden-character 1:4"]);
        assert_eq!(codes("a: [1\n"), ["yaml.syntax 1:4"]);
        assert_eq!(codes("a: b: c\n"), ["yaml.syntax 1:5"]);
        assert_eq!(
            codes(&("[".repeat(40) + &"]".repeat(40))),
            ["yaml.too-deep 1:33"]
        );
        // The parser searches for a key first, and stops earlier.
        assert_eq!(codes(&"[".repeat(100_000)), ["yaml.too-deep 1:256"]);
        assert_eq!(codes(&"- ".repeat(100_000)), ["yaml.too-deep 1:65"]);
    }
}
