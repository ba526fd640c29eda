//! Finds characters that an editor does not show, and characters that only look like those of YAML.
//!
//! Chinese keyboards type `：` instead of `:`, and web pages have `“` and no-break spaces. YAML reads them as text, and
//! reports a mistake somewhere else.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::diagnostic::Diagnostic;
use crate::source::Source;
use crate::yaml::MAX_MISTAKES;

/// Most other positions that are shown for one character.
const MAX_RELATED: usize = 20;

/// Positions of each character that is not allowed.
struct Found {
    places: BTreeMap<char, Vec<Range<usize>>>,
    /// Whether each byte belongs to the values of a chart.
    is_free: Vec<bool>,
}

impl Found {
    fn add(&mut self, c: char, at: usize) {
        if self.is_free[at] && !c.is_control() {
            return;
        }
        let end = at + c.len_utf8();
        let places = self.places.entry(c).or_default();
        let count = places.len();
        match places.last_mut() {
            Some(last) if last.end == at => last.end = end,
            _ if count > MAX_RELATED => {}
            _ => places.push(at..end),
        }
    }
}

/// All characters that the file may not have. Each is reported once, at its first position. In the `free` bytes, only
/// control characters count.
pub fn check(source: &Source, free: &[Range<usize>]) -> Vec<Diagnostic> {
    let text = source.text();
    let mut is_free = vec![false; text.len()];
    free.iter().for_each(|it| is_free[it.clone()].fill(true));
    let tabs = tabs(source, &is_free);
    let places = BTreeMap::new();
    let mut found = Found { places, is_free };
    Scanner::default().scan(text, &mut found);
    let mut is_undecoded = false;
    for (at, c) in text.char_indices() {
        if at == 0 || text.as_bytes()[at - 1] == b'\n' {
            let line = text[at..].lines().next().unwrap_or_default();
            is_undecoded = line.contains(char::REPLACEMENT_CHARACTER);
        }
        let allowed = match c {
            '\r' => text[at + 1..].starts_with('\n'),
            '\u{feff}' => at == 0,
            // In a comment in GBK, two bytes can be any character by chance. Values have a check of their own.
            c => !hidden(c) || is_undecoded && !c.is_ascii(),
        };
        if !allowed {
            found.add(c, at);
        }
    }
    let characters = found.places.into_iter().filter_map(|(c, places)| {
        let mut places = places.into_iter();
        let first = places.next()?;
        let finding = if hidden(c) {
            Diagnostic::about(
                source,
                "yaml.hidden-character",
                format!("a hidden character ({})", describe_hidden(c)),
            )
            .help("remove it: Arcus does not support values with this character")
        } else {
            let (message, help) = describe_look_alike(c)?;
            let quotes = "if the character belongs to the value, put the value in quotes";
            Diagnostic::about(source, "yaml.look-alike", message).help(format!("{help}; {quotes}"))
        };
        Some(places.fold(finding.at(first), |finding, place| {
            finding.related(source.span(place), "also here")
        }))
    });
    characters.chain(tabs).collect()
}

/// Tabs that indent a line. They are allowed in empty lines and before comments.
fn tabs(source: &Source, is_free: &[bool]) -> Vec<Diagnostic> {
    let mut start = 0;
    let mut found = Vec::new();
    for line in source.text().split('\n') {
        let content = line.trim_start_matches([' ', '\t']);
        let indentation = &line[..line.len() - content.len()];
        if let Some(tab) = indentation.find('\t')
            && !content.trim_end().is_empty()
            && !content.starts_with('#')
            && !is_free[start + indentation.len()]
            && found.len() < MAX_MISTAKES
        {
            found.push(
                Diagnostic::about(
                    source,
                    "yaml.tab",
                    "a tab indents this line, but YAML allows only spaces",
                )
                .help("indent with spaces; most editors can convert tabs")
                .at(start + tab..start + tab + 1),
            );
        }
        start += line.len() + 1;
    }
    found
}

/// Whether a character is invisible, but affects a terminal or the order of the text.
pub fn hidden(c: char) -> bool {
    c.is_control() && !matches!(c, '\n' | '\t')
        || matches!(c, '\u{ad}' | '\u{61c}' | '\u{115f}' | '\u{1160}' | '\u{180e}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{3164}' | '\u{feff}' | '\u{ffa0}' | '\u{fff9}'..='\u{fffb}' | '\u{e0000}'..='\u{e007f}')
}

pub fn describe_hidden(c: char) -> String {
    let kind = match c {
        '\0' => "NUL",
        '\r' => "a carriage return without a line feed",
        '\u{1b}' => "escape",
        c if c.is_control() => "a control character",
        '\u{feff}' => "a byte order mark",
        '\u{200b}' => "a zero-width space",
        '\u{ad}' => "a soft hyphen",
        '\u{61c}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{200e}' | '\u{200f}' => {
            "it changes the text direction"
        }
        _ => "it is invisible",
    };
    format!("U+{:04X}, {kind}", c as u32)
}

/// The ASCII character that another one looks like.
pub fn look_alike(c: char) -> Option<char> {
    Some(match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(c as u32 - 0xfee0)?,
        '\u{a0}' | '\u{1680}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{205f}' | '\u{3000}' => {
            ' '
        }
        '︰' | '﹕' | '∶' => ':',
        '、' | '﹐' => ',',
        '。' => '.',
        '“' | '”' | '„' | '‟' | '«' | '»' | '「' | '」' | '『' | '』' | '〝' | '〞' => {
            '"'
        }
        '‘' | '’' | '‚' | '‛' => '\'',
        '\u{2010}'..='\u{2015}' | '−' | '﹣' => '-',
        '【' | '〔' => '[',
        '】' | '〕' => ']',
        _ => return None,
    })
}

/// What a look-alike is, and what to write instead.
pub fn describe_look_alike(c: char) -> Option<(String, String)> {
    let ascii = look_alike(c)?;
    let shape = match c {
        '\u{ff01}'..='\u{ff5e}' => "a full-width",
        '\u{a0}' | '\u{202f}' => "a no-break",
        '\u{3000}'..='\u{303f}' => "an ideographic",
        _ => "a typographic",
    };
    let kind = match ascii {
        ' ' => "space",
        ':' => "colon",
        ',' => "comma",
        '.' => "full stop",
        '"' | '\'' => "quote",
        '-' => "hyphen",
        '[' | ']' | '{' | '}' => "bracket",
        '0'..='9' => "digit",
        'A'..='Z' | 'a'..='z' => "letter",
        _ => "character",
    };
    let code = c as u32;
    Some(if ascii == ' ' {
        (
            format!("{shape} space (U+{code:04X}) instead of a normal one"),
            "replace it with a normal space".to_owned(),
        )
    } else {
        let both = if kind == "quote" {
            " on both sides"
        } else {
            ""
        };
        (
            format!("{shape} {kind} (`{c}`, U+{code:04X}) instead of `{ascii}`"),
            format!("write `{ascii}`{both}"),
        )
    })
}

/// Follows the structure of a YAML text as far as needed to find look-alikes of its syntax. In comments, quotes and free
/// text, they are allowed.
#[derive(Default)]
struct Scanner {
    /// Open `[` and `{`.
    brackets: Vec<char>,
    /// The open ASCII quote.
    quote: Option<char>,
    /// Whether a key can be here.
    in_key: bool,
    /// Whether a key or value can start here.
    at_start: bool,
    /// Column of the last key or `-`.
    column: usize,
    /// In the lines of a value that starts with `|` or `>`: the column of its key.
    block: Option<usize>,
}

impl Scanner {
    fn scan(mut self, text: &str, found: &mut Found) {
        let mut start = 0;
        for line in text.split('\n') {
            let indentation = line.len() - line.trim_start_matches(' ').len();
            let in_block = |column| indentation > column || line.trim().is_empty();
            if !self.block.is_some_and(in_block) {
                self.block = None;
                self.line(line, start, found);
            }
            start += line.len() + 1;
        }
    }

    fn line(&mut self, line: &str, start: usize, found: &mut Found) {
        if self.brackets.is_empty() {
            (self.in_key, self.at_start) = (true, true);
        }
        let mut previous = ' ';
        let mut chars = line.char_indices().peekable();
        while let Some((at, written)) = chars.next() {
            let next = chars.peek().map(|(_, next)| *next);
            if let Some(quote) = self.quote {
                let escapes = quote == '"' && written == '\\'
                    || quote == '\'' && written == quote && next == Some(quote);
                if escapes {
                    chars.next();
                } else if written == quote {
                    self.quote = None;
                }
                previous = written;
                continue;
            }
            let ends_word = next.is_none_or(|next| is_space(next) || ",]}".contains(next));
            let mistaken = look_alike(written)
                .filter(|ascii| self.is_syntax(*ascii, is_space(previous), ends_word));
            if mistaken.is_some() {
                found.add(written, start + at);
            }
            let c = mistaken.unwrap_or(written);
            let before = std::mem::replace(&mut previous, c);
            if is_space(c) || c == '\u{feff}' {
                continue;
            }
            if self.at_start && self.in_key && self.brackets.is_empty() {
                self.column = at;
            }
            match c {
                '#' if is_space(before) => {
                    // They join the parts of an emoji, and separate words.
                    let joiners =
                        line[at..].match_indices(|c| matches!(c, '\u{200b}'..='\u{200d}'));
                    return joiners.for_each(|it| found.is_free[start + at + it.0] = true);
                }
                '"' | '\'' if self.at_start => {
                    self.at_start = false;
                    let is_closed = chars.clone().any(|(_, end)| end == c);
                    let is_end =
                        |(_, end): &(usize, char)| *end == c || look_alike(*end) == Some(c);
                    match chars.clone().find(is_end) {
                        Some((end, written)) if mistaken.is_some() || !is_closed => {
                            if mistaken.is_none() {
                                found.add(written, start + end);
                            }
                            let _ = chars.by_ref().find(is_end);
                            previous = c;
                        }
                        _ if mistaken.is_none() => self.quote = Some(c),
                        _ => {}
                    }
                }
                '[' | '{' if self.at_start => {
                    self.brackets.push(c);
                    self.in_key = c == '{';
                }
                ']' | '}' if !self.brackets.is_empty() => {
                    self.brackets.pop();
                    (self.in_key, self.at_start) = (false, false);
                }
                ',' if !self.brackets.is_empty() => {
                    self.in_key = self.brackets.last() == Some(&'{');
                    self.at_start = true;
                }
                // In `{"a":1}`, the quotes end the key.
                ':' if ends_word || mistaken.is_some() || matches!(before, '"' | '\'') => {
                    (self.in_key, self.at_start) = (false, true);
                }
                '-' if self.at_start && ends_word && self.brackets.is_empty() => {}
                '|' | '>' if self.at_start && self.brackets.is_empty() => {
                    self.block = Some(self.column);
                    return;
                }
                _ => self.at_start = false,
            }
        }
    }

    /// Whether this ASCII character would have a meaning here, or is in a key.
    fn is_syntax(&self, ascii: char, after_space: bool, ends_word: bool) -> bool {
        match ascii {
            ' ' => true,
            '"' | '\'' | '[' | '{' => self.at_start,
            '#' => after_space,
            '-' if self.at_start => ends_word,
            ',' | ']' | '}' if !self.brackets.is_empty() => true,
            _ => self.in_key,
        }
    }
}

fn is_space(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\r')
}
