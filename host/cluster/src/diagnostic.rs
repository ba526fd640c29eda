//! Errors, warnings and notes about a cluster file, as data.

use std::collections::HashSet;
use std::fmt;

use crate::passwords::{password_start, without_logins};
use crate::source::{Source, Span};
use crate::{pointer, wording};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// The file cannot be used before it is corrected.
    Error,
    /// Allowed, but probably a mistake.
    Warning,
    /// Information about a default.
    Note,
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Error => "error",
            Self::Warning => "warning",
            Self::Note => "note",
        })
    }
}

/// Another position that explains the finding.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Related {
    pub span: Span,
    /// A few words that are shown at the position.
    pub label: String,
}

/// A finding about a cluster file. It quotes the file, which is untrusted text: escape it for the terminal.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Diagnostic {
    /// Stable, e.g. `cluster.duplicate-name`.
    pub code: String,
    pub severity: Severity,
    /// What is wrong, in one sentence without a full stop.
    pub message: String,
    /// What the operator can do.
    pub help: Option<String>,
    /// JSON Pointer to the value in the file. If the value is missing, its nearest parent.
    pub pointer: String,
    /// The position to underline. `None` if the finding is about the whole file.
    pub span: Option<Span>,
    /// Other positions that explain it.
    pub related: Vec<Related>,
    /// Name under `preflight.relax` that allows it. `None` if it cannot be allowed.
    pub relax: Option<String>,
    /// The text that `span` refers to.
    #[serde(skip)]
    pub source: Source,
}

impl Diagnostic {
    /// An error about the file as a whole.
    pub fn about(source: &Source, code: &str, message: impl Into<String>) -> Self {
        Self {
            code: code.to_owned(),
            severity: Severity::Error,
            message: without_logins(&message.into()),
            help: None,
            pointer: String::new(),
            span: None,
            related: Vec::new(),
            relax: None,
            source: source.clone(),
        }
    }

    /// Adds what the operator can do.
    #[must_use]
    pub fn help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(without_logins(&help.into()));
        self
    }

    /// Turns it into a warning.
    #[must_use]
    pub fn warning(mut self) -> Self {
        self.severity = Severity::Warning;
        self
    }

    /// Turns it into a note.
    #[must_use]
    pub fn note(mut self) -> Self {
        self.severity = Severity::Note;
        self
    }

    /// Allows it if `name` is listed under `preflight.relax`.
    #[must_use]
    pub fn relaxed_by(mut self, name: String) -> Self {
        self.relax = Some(name);
        self
    }

    /// Adds another position.
    #[must_use]
    pub fn related(mut self, span: Span, label: impl Into<String>) -> Self {
        let label = label.into();
        self.related.push(Related { span, label });
        self
    }

    /// Sets its position in the source.
    #[must_use]
    pub(crate) fn at(mut self, bytes: std::ops::Range<usize>) -> Self {
        self.span = Some(self.source.span(bytes));
        self
    }

    /// A message about a secret can quote it, such as a number that is too large. This reads the line, so it is only
    /// for findings that are shown.
    fn hide_secret(&mut self) {
        let (text, Some(span)) = (self.source.text(), self.span) else {
            return;
        };
        let start = text[..span.offset].rfind('\n').map_or(0, |it| it + 1);
        let (value, end) = (&text[span.offset..][..span.len], span.offset + span.len);
        let quoted = wording::quoted(value.trim_matches(['"', '\'']));
        if self.message.contains(&quoted)
            && password_start(&text[..start], &text[start..end])
                .is_some_and(|it| start + it <= span.offset)
        {
            self.message = self.message.replace(&quoted, "`…`");
        }
    }
}

/// `code line:column message / help`, for logs and tests. The command line shows the lines of the file instead.
impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.code)?;
        if self.severity != Severity::Error {
            write!(f, " ({})", self.severity)?;
        }
        if let Some(span) = self.span {
            write!(f, " {}:{}", span.line, span.column)?;
        }
        write!(f, " {}", self.message)?;
        if let Some(help) = &self.help {
            write!(f, " / {help}")?;
        }
        for Related { span, label } in &self.related {
            write!(f, " [{}:{} {label}]", span.line, span.column)?;
        }
        Ok(())
    }
}

impl std::error::Error for Diagnostic {}

/// Most findings that are reported for one file. A malicious file could have hundreds of thousands.
const MAX_FINDINGS: usize = 100;

/// Removes findings about the values of unknown keys: only the key is wrong.
fn without_consequences(found: Vec<Diagnostic>) -> Vec<Diagnostic> {
    let unknown: HashSet<String> = found
        .iter()
        .filter(|one| one.code.ends_with(".unknown-key"))
        .map(|one| one.pointer.clone())
        .collect();
    let is_consequence = |one: &Diagnostic| {
        !one.code.ends_with(".unknown-key")
            && std::iter::successors(Some(one.pointer.as_str()), |at| pointer::parent(at))
                .any(|at| unknown.contains(at))
    };
    found
        .into_iter()
        .filter(|one| !is_consequence(one))
        .collect()
}

/// Sorts findings by their position, and limits their number.
pub(crate) fn in_order(found: Vec<Diagnostic>) -> Vec<Diagnostic> {
    let mut found = without_consequences(found);
    found.sort_by(|a, b| (a.span, a.severity, &a.code).cmp(&(b.span, b.severity, &b.code)));
    found.dedup();
    if found.len() > MAX_FINDINGS {
        // Keep errors rather than warnings.
        found.sort_by_key(|one| one.severity != Severity::Error);
        found.truncate(MAX_FINDINGS);
        let message = format!("only the first {MAX_FINDINGS} findings are shown, errors first");
        let more = Diagnostic::about(&found[0].source, "file.more", message);
        found.push(more.help("fix these and check again").note());
    }
    found.iter_mut().for_each(Diagnostic::hide_secret);
    found
}
