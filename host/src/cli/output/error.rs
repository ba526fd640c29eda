//! Shows errors: what happened, where, the last output of the node, and what to do.

use std::collections::{BTreeMap, BTreeSet};

use arcus_cluster::{Diagnostic, Severity};
use arcus_engine::{Error, ErrorDetail};
use serde::Serialize;

use crate::cli::console::Terminal;
use crate::cli::exit;
use crate::cli::output::name_ranges::{FEW, counted, for_any_node, names};
use crate::cli::output::wrap::paragraph;
use crate::cli::output::{View, snippet};
use crate::cli::paint::Paint;
use crate::cli::safe::Safe;
use crate::cli::untrusted::{Untrusted, without_name};
use crate::safe;

/// Maximum number of lines of a node's output.
const MAX_LINES: usize = 20;

pub fn error(error: &Error, paint: Paint, terminal: Terminal) -> Safe {
    let mut text = snippet::draw(&error.diagnostics, paint, terminal);
    let mut similar = SimilarProblems::default();
    let mut equal: BTreeMap<_, (&ErrorDetail, Vec<&str>)> = BTreeMap::new();
    let mut shown = BTreeSet::new();
    for one in &error.troubles {
        if let Some(node) = one.node.as_deref() {
            let subject = for_any_node(one.message.lines().next().unwrap_or_default(), node);
            let (_, nodes) = equal.entry((&one.code, subject)).or_insert((one, vec![]));
            if !nodes.contains(&node) {
                nodes.push(node);
            }
            if !nodes.iter().take(FEW).any(|it| *it == node) {
                continue;
            }
        }
        // The short form has no step, so it is the same for all steps of a lost node.
        let next = similar.next(one, "error", paint);
        if shown.insert(next.as_str().to_owned()) {
            text.push(&next);
        }
    }
    for ((_, subject), (one, nodes)) in &equal {
        if nodes.len() > FEW {
            let (label, nodes) = (label(one, "error", paint), counted(&nodes[FEW..]));
            text.line(&safe!(
                "{} also {}: {}",
                label,
                nodes,
                Untrusted::line(subject)
            ));
        }
    }
    text
}

/// Shows a list of problems. Of those with the same code and help, three are shown in full.
/// The others have one line each.
#[derive(Default)]
pub struct SimilarProblems<'a> {
    times: BTreeMap<(&'a str, &'a str), usize>,
}

impl<'a> SimilarProblems<'a> {
    /// Shows the next problem. `kind`: `error` or `warning`.
    pub fn next(&mut self, one: &'a ErrorDetail, kind: &'static str, paint: Paint) -> Safe {
        let times = self
            .times
            .entry((one.code.as_str(), one.help.as_deref().unwrap_or_default()))
            .or_default();
        *times += 1;
        if *times <= 3 {
            return trouble(one, kind, paint);
        }
        let mut text = Safe::new();
        let unnamed = |node: &&String| {
            !one.message
                .lines()
                .next()
                .unwrap_or_default()
                .contains(node.as_str())
        };
        let node = one
            .node
            .as_ref()
            .filter(unnamed)
            .map(|node| safe!(" at node {}", paint.cyan(Untrusted::word(node))))
            .unwrap_or_default();
        text.line(&safe!(
            "{} {}{}",
            label(one, kind, paint),
            headline(one),
            node
        ));
        text
    }
}

/// Lists nodes that were not reached, with the reasons.
pub fn missing(missing: &BTreeMap<String, ErrorDetail>, view: View) -> Safe {
    nodes("not reached:", missing, view)
}

/// Lists nodes with one problem each. Of those with the same code, three are shown in full and the others by name.
pub fn nodes(label: &'static str, all: &BTreeMap<String, ErrorDetail>, view: View) -> Safe {
    let mut kinds: BTreeMap<&str, Vec<(&str, &ErrorDetail)>> = BTreeMap::new();
    for (node, problem) in all {
        kinds
            .entry(&problem.code)
            .or_default()
            .push((node, problem));
    }
    let label = view.paint.red(label);
    let mut text = Safe::new();
    for similar in kinds.values() {
        let shown = if view.details { similar.len() } else { 3 };
        for (node, problem) in similar.iter().take(shown) {
            let message = format!("{node}: {}", without_name(&problem.message, node));
            text.push(&paragraph(&label, &message, 4, view));
        }
        let others: Vec<&str> = similar.iter().skip(shown).map(|(node, _)| *node).collect();
        if !others.is_empty() {
            let names = names(&others, view.width.saturating_sub(40).max(20));
            text.line(&safe!("{} {}: same reason", label, names));
        }
        if let Some(help) = similar.iter().find_map(|(_, one)| one.help.as_deref()) {
            text.push(&paragraph(
                &safe!("  {}", view.paint.cyan("help:")),
                help,
                8,
                view,
            ));
        }
    }
    text
}

/// Shows one problem with all its details. `kind`: `error` or `warning`.
pub fn trouble(one: &ErrorDetail, kind: &'static str, paint: Paint) -> Safe {
    let mut text = Safe::new();
    text.line(&safe!("{} {}", label(one, kind, paint), headline(one)));
    let mut at = Vec::new();
    for (what, value) in [
        ("node", &one.node),
        ("plugin", &one.plugin),
        ("step", &one.step),
    ] {
        if let Some(value) = value {
            at.push(safe!("{} {}", what, paint.cyan(Untrusted::word(value))));
        }
    }
    if !at.is_empty() {
        text.line(&safe!("  at {}", Safe::join(&at, ", ")));
    }
    // The message may contain output of the node, below its first line.
    let below = one.message.split_once('\n').map(|(_, below)| below);
    for tail in below.into_iter().chain(one.tail.as_deref()) {
        for line in Untrusted::tail(tail, MAX_LINES) {
            text.line(&safe!("  {} {}", paint.dim("|"), line));
        }
    }
    if let Some(help) = &one.help {
        text.line(&safe!(
            "  {} {}",
            paint.cyan("help:"),
            Untrusted::line(help)
        ));
    }
    text
}

fn label(one: &ErrorDetail, kind: &'static str, paint: Paint) -> Safe {
    let label = safe!("{}[{}]", kind, Untrusted::word(&one.code));
    if kind == "error" {
        paint.red(label)
    } else {
        paint.yellow(label)
    }
}

fn headline(one: &ErrorDetail) -> Safe {
    Safe::of(&Untrusted::line(
        one.message.lines().next().unwrap_or_default(),
    ))
}

#[derive(Debug, Serialize)]
pub struct JsonError<'a> {
    kind: &'static str,
    code: &'a str,
    exit_code: u8,
    message: &'a str,
    troubles: &'a [ErrorDetail],
    diagnostics: &'a [Diagnostic],
}

impl<'a> JsonError<'a> {
    pub fn of(error: &'a Error) -> Self {
        // The diagnostics may contain warnings, which are not the cause.
        let place = error
            .diagnostics
            .iter()
            .find(|one| one.severity == Severity::Error)
            .or(error.diagnostics.first());
        let (code, message) = match (error.troubles.first(), place) {
            (Some(trouble), _) => (trouble.code.as_str(), trouble.message.as_str()),
            (None, Some(place)) => (place.code.as_str(), place.message.as_str()),
            (None, None) => ("", ""),
        };
        Self {
            kind: exit::word(error.kind),
            code,
            exit_code: exit::code(error.kind),
            message,
            troubles: &error.troubles,
            diagnostics: &error.diagnostics,
        }
    }
}

#[cfg(test)]
mod tests {
    use arcus_engine::Kind;

    use super::*;

    #[test]
    fn equal_lines_about_many_steps_are_shown_once() {
        let many = (1..=20).map(|number| ErrorDetail {
            code: "node.lost".into(),
            message: "the connection to w1 broke".into(),
            node: Some("w1".into()),
            step: Some(format!("step-{number}")),
            ..ErrorDetail::default()
        });
        let all = Error::many(Kind::Step, many.collect());
        let text = error(&all, Paint::new(false), Terminal::none());
        assert_eq!(text.as_str().matches("broke").count(), 4);
    }

    #[test]
    fn the_same_error_of_many_nodes_is_counted() {
        let many = (1..=100).map(|number| ErrorDetail {
            code: "node.unreachable".into(),
            message: format!("w{number:03} at 10.0.0.{number}:22 is silent"),
            node: Some(format!("w{number:03}")),
            ..ErrorDetail::default()
        });
        let all = Error::many(Kind::Step, many.collect());
        let text = error(&all, Paint::new(false), Terminal::none());
        let last =
            "error[node.unreachable] also 95 nodes (w[006-100]): NODE at ADDRESS:22 is silent";
        assert_eq!(Vec::from_iter(text.as_str().lines().skip(8)), [last]);
    }

    #[test]
    fn an_error_shows_its_place_the_output_and_help() {
        let failed = ErrorDetail {
            code: "job.failed".into(),
            message: "it ended with status 1\nTASK [etcd]\n\u{1b}[31mfatal: disk full\u{1b}[0m"
                .into(),
            help: Some("free space on /var, then `arcus apply`".into()),
            node: Some("manage01".into()),
            plugin: Some("platform-rainbond-5".into()),
            step: Some("init".into()),
            tail: None,
        };
        let many = (1..=5).map(|number| ErrorDetail {
            code: "node.unreachable".into(),
            message: format!("compute0{number}: cannot reach root@10.0.0.{number}:22: timed out"),
            help: Some("Is the machine up?".into()),
            node: Some(format!("compute0{number}")),
            ..ErrorDetail::default()
        });
        let all = Error::many(Kind::Step, [failed].into_iter().chain(many).collect());
        insta::assert_snapshot!(error(&all, Paint::new(false), Terminal::none()).as_str());
        insta::assert_json_snapshot!(serde_json::to_value(JsonError::of(&all)).unwrap());
    }
}
