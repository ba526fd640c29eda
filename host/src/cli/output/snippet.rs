//! Shows mistakes in the cluster file: the lines with the mistake underlined, and what to do.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use arcus_cluster::{Diagnostic, Severity, Source, Span, password_start};
use miette::{
    GraphicalReportHandler, GraphicalTheme, LabeledSpan, MietteError, MietteSpanContents,
    SourceCode, SourceSpan, SpanContents,
};

use crate::cli::console::Terminal;
use crate::cli::paint::Paint;
use crate::cli::safe::{Safe, Shown};
use crate::cli::untrusted::{Untrusted, escape};

/// Maximum length of a line, in characters. A longer line is cut to a window around the underlined part.
const WINDOW: usize = 160;
/// Characters of the window before the underlined part.
const BEFORE: usize = 60;
/// Lines before and after the one with the mistake.
const CONTEXT: usize = 1;
/// So many findings with one code are drawn.
const SAME_CODE: usize = 10;

pub fn draw(found: &[Diagnostic], paint: Paint, terminal: Terminal) -> Safe {
    let theme = match (terminal.unicode, paint.is_on()) {
        (true, true) => GraphicalTheme::unicode(),
        (true, false) => GraphicalTheme::unicode_nocolor(),
        (false, true) => GraphicalTheme {
            characters: miette::ThemeCharacters::ascii(),
            styles: miette::ThemeStyles::ansi(),
        },
        (false, false) => GraphicalTheme::none(),
    };
    let handler = GraphicalReportHandler::new_themed(theme)
        .with_width(terminal.width)
        // Paths and options stay in one piece, so that they can be copied.
        .with_word_separator(textwrap::WordSeparator::AsciiSpace)
        .with_word_splitter(textwrap::WordSplitter::NoHyphenation)
        .with_break_words(false)
        .with_context_lines(CONTEXT)
        .with_links(false);
    let mut text = String::new();
    let mut counts = BTreeMap::new();
    for one in found {
        let count = counts.entry(&one.code).or_insert(0);
        *count += 1;
        if *count > SAME_CODE {
            continue;
        }
        let drawing = Drawing::of(one);
        if handler.render_report(&mut text, &drawing).is_err() {
            // If rendering fails, show at least the message.
            text.push_str(&Untrusted::line(&one.to_string()).shown());
            text.push('\n');
        }
    }
    for (code, count) in counts.into_iter().filter(|(_, it)| *it > SAME_CODE) {
        let (code, more) = (
            Untrusted::word(code).shown().into_owned(),
            count - SAME_CODE,
        );
        text += &format!("and {more} more with the code {code}; `-o json` lists all\n");
    }
    // Safe: the renderer got only escaped text.
    Safe::vouched(
        text.lines()
            .map(|line| format!("{}\n", line.trim_end()))
            .collect(),
    )
}

/// A finding for the renderer. Its text is escaped, and its spans are positions in the escaped text.
#[derive(Debug)]
struct Drawing {
    code: String,
    message: String,
    help: Option<String>,
    severity: Severity,
    labels: Vec<LabeledSpan>,
    view: View,
}

impl Drawing {
    fn of(found: &Diagnostic) -> Self {
        let spans: Vec<Span> = found
            .span
            .into_iter()
            .chain(found.related.iter().map(|related| related.span))
            .collect();
        let view = View::of(&found.source, &spans);
        let mut labels = Vec::new();
        let mut places = view.places.iter();
        if found.span.is_some()
            && let Some((place, _)) = places.next()
        {
            labels.push(LabeledSpan::new_primary_with_span(None, place.clone()));
        }
        for (related, (place, _)) in found.related.iter().zip(places) {
            labels.push(LabeledSpan::new_with_span(
                Some(Untrusted::line(&related.label).to_string()),
                place.clone(),
            ));
        }
        let message = Untrusted::line(&found.message).to_string();
        let message = if found.span.is_none() {
            format!("{}: {message}", Untrusted::line(found.source.name()))
        } else {
            message
        };
        Self {
            code: Untrusted::word(&found.code).to_string(),
            message,
            help: found
                .help
                .as_ref()
                .map(|help| Untrusted::line(help).to_string()),
            severity: found.severity,
            labels,
            view,
        }
    }
}

impl fmt::Display for Drawing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Drawing {}

impl miette::Diagnostic for Drawing {
    fn code<'a>(&'a self) -> Option<Box<dyn fmt::Display + 'a>> {
        Some(Box::new(&self.code))
    }

    fn severity(&self) -> Option<miette::Severity> {
        Some(match self.severity {
            Severity::Error => miette::Severity::Error,
            Severity::Warning => miette::Severity::Warning,
            Severity::Note => miette::Severity::Advice,
        })
    }

    fn help<'a>(&'a self) -> Option<Box<dyn fmt::Display + 'a>> {
        self.help
            .as_ref()
            .map(|help| Box::new(help) as Box<dyn fmt::Display>)
    }

    fn source_code(&self) -> Option<&dyn SourceCode> {
        (!self.labels.is_empty()).then_some(&self.view as &dyn SourceCode)
    }

    fn labels(&self) -> Option<Box<dyn Iterator<Item = LabeledSpan> + '_>> {
        (!self.labels.is_empty())
            .then(|| Box::new(self.labels.iter().cloned()) as Box<dyn Iterator<Item = LabeledSpan>>)
    }
}

/// The file for the renderer. Lines near the spans are escaped and cut.
/// Other lines are empty, to keep the line numbers.
#[derive(Debug)]
struct View {
    name: String,
    text: String,
    /// The range of each span in `text`, with the span in the file.
    places: Vec<(Range<usize>, Span)>,
}

impl View {
    fn of(source: &Source, spans: &[Span]) -> Self {
        let mut text = String::new();
        let mut ranges: Vec<Option<Range<usize>>> = vec![None; spans.len()];
        let mut start = 0;
        for (index, line) in source.text().split('\n').enumerate() {
            let number = index + 1;
            let in_line: Vec<(usize, Span)> = spans
                .iter()
                .copied()
                .enumerate()
                .filter(|(_, span)| span.line == number)
                .collect();
            let near = spans
                .iter()
                .any(|span| span.line.abs_diff(number) <= CONTEXT);
            if near {
                let window = window(
                    &source.text()[..start],
                    line,
                    in_line.first().map(|(_, span)| span.offset),
                );
                let found = escape_window(line, start, &window, &in_line, &mut text);
                for (range, (index, _)) in found.into_iter().zip(&in_line) {
                    ranges[*index] = Some(range);
                }
            }
            text.push('\n');
            start += line.len() + 1;
        }
        let places = ranges
            .into_iter()
            .zip(spans)
            .map(|(range, span)| (range.unwrap_or(0..0), *span))
            .collect();
        Self {
            name: Untrusted::line(source.name()).to_string(),
            text,
            places,
        }
    }
}

/// The range of bytes of a line that is shown. It ends before a password. `above`: the text before the line.
fn window(above: &str, line: &str, around: Option<usize>) -> Range<usize> {
    let line = password_start(above, line).map_or(line, |end| &line[..end]);
    let characters: Vec<usize> = line
        .char_indices()
        .map(|(at, _)| at)
        .chain([line.len()])
        .collect();
    let count = characters.len() - 1;
    if count <= WINDOW {
        return 0..line.len();
    }
    let around = around.map_or(0, |offset| {
        characters.partition_point(|at| *at < offset.saturating_sub(above.len()))
    });
    let from = around.saturating_sub(BEFORE).min(count - WINDOW);
    characters[from]..characters[from + WINDOW]
}

/// Appends a window of a line to `text`, escaped. Returns the ranges of the spans in `text`.
fn escape_window(
    line: &str,
    start: usize,
    window: &Range<usize>,
    spans: &[(usize, Span)],
    text: &mut String,
) -> Vec<Range<usize>> {
    let mut edges: Vec<(usize, usize)> = Vec::new();
    if window.start > 0 {
        text.push('…');
    }
    for (at, character) in line.char_indices() {
        if !window.contains(&at) {
            continue;
        }
        edges.push((at, text.len()));
        match character {
            '\t' => text.push_str("  "),
            '\r' if at + 1 == line.len() => {}
            _ => escape(character, text),
        }
    }
    let end = text.len();
    if window.end < line.len() {
        text.push('…');
    }
    let find = |offset: usize| {
        let at = offset.saturating_sub(start);
        let index = edges.partition_point(|(original, _)| *original < at);
        edges.get(index).map_or(end, |(_, escaped)| *escaped)
    };
    spans
        .iter()
        .map(|(_, span)| find(span.offset)..find(span.offset + span.len))
        .collect()
}

impl SourceCode for View {
    fn read_span<'a>(
        &'a self,
        span: &SourceSpan,
        before: usize,
        after: usize,
    ) -> Result<Box<dyn SpanContents<'a> + 'a>, MietteError> {
        let contents = self.text.read_span(span, before, after)?;
        // Report the column in the file, not the one in the escaped text.
        let column = match self.places.first() {
            Some((range, in_file)) if before == 0 && range.start == span.offset() => {
                in_file.column - 1
            }
            _ => contents.column(),
        };
        let named = MietteSpanContents::new_named(
            self.name.clone(),
            contents.data(),
            *contents.span(),
            contents.line(),
            column,
            contents.line_count(),
        );
        Ok(Box::new(named))
    }
}

#[cfg(test)]
mod tests {
    use arcus_cluster::File;

    use super::*;

    fn drawn(text: &str) -> String {
        let found = File::parse("cluster.yaml", text)
            .map_or_else(|found| found, |file| file.cluster().unwrap_err());
        draw(&found, Paint::new(false), Terminal::none())
            .as_str()
            .to_owned()
    }

    const BAD: &str = "\
cluster:
  name: demo
  id: 4f1c2f0e-7d57-4c9e-9c5e-3b1d6c1e9a01
nodes:
  - { name: manage01, address: 10.0.0.1, roles: [manage] }
  - { name: manage01, address: 10.0.0.1, roles: [manage, chief] }
storrage: { use: glusterfs }
";

    #[test]
    fn all_mistakes_are_underlined() {
        insta::assert_snapshot!(drawn(BAD));
    }

    #[test]
    fn hidden_characters_are_shown_with_the_column_of_an_editor() {
        let text = BAD.replace("name: demo", "name: \"\u{202e}ä\u{1b}[31m\"");
        let shown = drawn(&text);
        assert!(
            !shown.contains('\u{1b}') && !shown.contains('\u{202e}'),
            "{shown}"
        );
        // The escape of the first hidden character is eight characters wide. The column counts it as one.
        assert!(
            shown.contains("cluster.yaml:2:10") && shown.contains("cluster.yaml:2:12"),
            "{shown}"
        );
        insta::assert_snapshot!(shown);
    }

    #[test]
    fn long_lines_are_cut_around_the_mistake() {
        let text = BAD.replace("chief", &format!("{}, chief", "manage, ".repeat(500)));
        let shown = drawn(&text);
        assert!(
            shown.lines().all(|line| line.chars().count() < 200),
            "{shown}"
        );
        assert!(shown.contains("chief"));
    }

    #[test]
    fn a_long_path_is_not_wrapped() {
        let path = "my-site/".repeat(20);
        let mut found = File::parse("cluster.yaml", BAD)
            .map_or_else(|found| found, |file| file.cluster().unwrap_err());
        found[0].help = Some(format!("create {path}"));
        let shown = draw(&found, Paint::new(false), Terminal::none());
        assert!(shown.as_str().contains(&path), "{}", shown.as_str());
    }

    #[test]
    fn an_error_about_the_whole_file_names_it() {
        let dir = tempfile::tempdir().unwrap();
        let dir =
            cap_std::fs::Dir::open_ambient_dir(dir.path(), cap_std::ambient_authority()).unwrap();
        let found = File::read(&dir, "none.yaml").unwrap_err();
        insta::assert_snapshot!(draw(&found, Paint::new(false), Terminal::none()).as_str());
    }
}
