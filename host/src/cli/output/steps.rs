//! All details of the steps of a plan: action, reason, goal, risks, and differences of files.

use std::collections::BTreeMap;

use arcus_contract::actions::{Disruption, GroupKind};
use arcus_engine::{Diff, PlanPreview, PlannedLater, PlannedStep};

use crate::cli::output::View;
use crate::cli::output::plan::why_blocked;
use crate::cli::paint::Paint;
use crate::cli::safe::Safe;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Maximum number of lines of a difference.
const MAX_LINES: usize = 2000;

/// Shows all steps, or only those that run on `nodes` or concern them.
pub fn all(preview: &PlanPreview, nodes: &[String], paint: Paint) -> Safe {
    let wanted = |node: &String, about: Option<&String>| {
        nodes.is_empty() || nodes.contains(node) || about.is_some_and(|about| nodes.contains(about))
    };
    let mut steps = Steps {
        paint,
        shown: BTreeMap::new(),
        text: Safe::new(),
    };
    steps.all(
        preview
            .steps
            .iter()
            .filter(|step| wanted(&step.node, step.about.as_ref()))
            .collect(),
    );
    let mut text = steps.text;
    for (title, all) in [
        ("later, once other steps are done:", &preview.later),
        ("blocked:", &preview.blocked),
    ] {
        let all: Vec<&PlannedLater> = all.iter().filter(|one| wanted(&one.node, None)).collect();
        later(&mut text, title, &all, preview, paint);
    }
    text
}

pub fn of_nodes(preview: &PlanPreview, nodes: &[String], view: View) -> Safe {
    let text = all(preview, nodes, view.paint);
    if text.is_empty() {
        safe!("no changes")
    } else {
        text
    }
}

struct Steps<'a> {
    paint: Paint,
    /// The first node of each difference, by path and text. Other nodes with the same difference refer to it.
    shown: BTreeMap<(&'a str, &'a str), &'a str>,
    text: Safe,
}

impl<'a> Steps<'a> {
    fn all(&mut self, steps: Vec<&'a PlannedStep>) {
        // Group by plugin, then by node, in the order of their first step.
        let mut plugins: Vec<&str> = Vec::new();
        for step in &steps {
            if !plugins.contains(&step.plugin.as_str()) {
                plugins.push(&step.plugin);
            }
        }
        for plugin in plugins {
            if !self.text.is_empty() {
                self.text.line(&"");
            }
            let title = self.paint.bold(Untrusted::word(plugin));
            self.text.line(&title);
            let of_plugin: Vec<&PlannedStep> = steps
                .iter()
                .copied()
                .filter(|step| step.plugin == plugin)
                .collect();
            let mut nodes: Vec<&str> = Vec::new();
            for step in &of_plugin {
                if !nodes.contains(&step.node.as_str()) {
                    nodes.push(&step.node);
                }
            }
            for node in nodes {
                let title = self.paint.cyan(Untrusted::word(node));
                self.text.line(&safe!("  {}", title));
                for step in of_plugin.iter().filter(|step| step.node == node) {
                    self.step(step);
                }
            }
        }
    }

    fn step(&mut self, step: &'a PlannedStep) {
        let paint = self.paint;
        self.text.line(&safe!(
            "    {} {}  {}",
            marker(step, paint),
            paint.bold(Untrusted::line(&step.title)),
            paint.dim(Untrusted::word(&step.id))
        ));
        let mut more = vec![Safe::of(&Untrusted::line(&step.what))];
        if let Some(about) = step.about.as_ref().filter(|about| **about != step.node) {
            more.push(safe!("for {}", Untrusted::word(about)));
        }
        if step.once {
            more.push(safe!("once per cluster"));
        }
        if let Some(group) = &step.group {
            let what = match group.kind {
                GroupKind::Step => "one",
                GroupKind::Node => "one node",
            };
            more.push(safe!(
                "{} at a time in {}",
                what,
                Untrusted::word(&group.name)
            ));
        }
        self.text
            .line(&safe!("        {}", Safe::join(&more, "; ")));
        for (label, value) in [("why:", Some(&step.why)), ("goal:", step.until.as_ref())] {
            if let Some(value) = value {
                self.text.line(&safe!(
                    "        {} {}",
                    paint.dim(label),
                    Untrusted::line(value)
                ));
            }
        }
        for disrupts in &step.disrupts {
            self.text.line(&safe!(
                "        {}",
                paint.red(disruption(*disrupts, step.loses.as_deref()))
            ));
        }
        for name in &step.replaces {
            self.text.line(&safe!(
                "        {}",
                paint.red(safe!("risk: {} stops working", Untrusted::word(name)))
            ));
        }
        if step.outside_limit {
            self.text.line(&safe!(
                "        {}",
                paint.yellow("outside --limit: skipped")
            ));
        }
        let Some(of_file) = &step.diff else { return };
        let content = of_file.text.as_deref().unwrap_or_default();
        match self.shown.get(&(of_file.path.as_str(), content)) {
            Some(before) if !content.is_empty() => self.text.line(&safe!(
                "        {}: same difference as on {}",
                Untrusted::line(&of_file.path),
                Untrusted::word(before)
            )),
            _ => {
                self.shown.insert((&of_file.path, content), &step.node);
                self.text.push(&diff(of_file, &Safe::new(), paint));
            }
        }
    }
}

/// Shows the difference of a file, below the names of the nodes that have it.
pub fn diff(diff: &Diff, nodes: &Safe, paint: Paint) -> Safe {
    let mut text = Safe::new();
    if !nodes.is_empty() {
        text.line(&safe!("        {}", paint.dim(nodes)));
    }
    if let Some(note) = &diff.note {
        text.line(&safe!(
            "        {}: {}",
            Untrusted::line(&diff.path),
            Untrusted::line(note)
        ));
    }
    let content = diff.text.as_deref().unwrap_or_default();
    let total = content.lines().count();
    for line in content.lines().take(MAX_LINES) {
        let shown = Untrusted::line(line);
        let painted = match line.as_bytes() {
            [b'+', ..] => paint.green(shown),
            [b'-', ..] => paint.red(shown),
            [b'@', ..] => paint.cyan(shown),
            _ => Safe::of(&shown),
        };
        text.line(&safe!("        {}", painted));
    }
    if total > MAX_LINES {
        text.line(&safe!(
            "        {}",
            paint.yellow(safe!("({} more lines)", total - MAX_LINES))
        ));
    }
    text
}

/// `+` creates, `~` changes, `-` removes, `>` runs, `.` waits, `!` is a risk.
pub fn marker(step: &PlannedStep, paint: Paint) -> Safe {
    if !step.disrupts.is_empty() || !step.replaces.is_empty() {
        return paint.red("!");
    }
    match step.action.as_str() {
        "package" | "directory" | "mount" => paint.green("+"),
        "file" if step.is_new => paint.green("+"),
        "absent" | "unmount" => paint.red("-"),
        "file" => paint.yellow("~"),
        "wait" => paint.dim("."),
        _ => paint.cyan(">"),
    }
}

fn disruption(disruption: Disruption, loses: Option<&str>) -> Safe {
    match disruption {
        Disruption::Data => safe!(
            "risk: data of `{}` may be lost",
            Untrusted::word(loses.unwrap_or_default())
        ),
        Disruption::Quorum => safe!("risk: a group of nodes may lose its quorum"),
        Disruption::Outage => safe!("risk: users may be disconnected for a moment"),
        Disruption::Adopt => safe!(
            "risk: Arcus manages `{}` from now on, which others have set up",
            Untrusted::word(loses.unwrap_or_default())
        ),
    }
}

fn later(
    text: &mut Safe,
    title: &'static str,
    all: &[&PlannedLater],
    preview: &PlanPreview,
    paint: Paint,
) {
    if all.is_empty() {
        return;
    }
    if !text.is_empty() {
        text.line(&"");
    }
    text.line(&paint.bold(title));
    for one in all {
        let kinds: Vec<Safe> = one
            .kinds
            .iter()
            .map(|kind| Safe::of(&Untrusted::word(kind)))
            .collect();
        let place = paint.dim(safe!(
            "{}/{}",
            Untrusted::word(&one.plugin),
            Untrusted::word(&one.id)
        ));
        text.line(&safe!(
            "  {}: {} ({})  {}",
            paint.cyan(Untrusted::word(&one.node)),
            Untrusted::line(&one.title),
            Safe::join(&kinds, ", "),
            place
        ));
        text.line(&safe!(
            "      {} {}",
            paint.dim("why:"),
            why_blocked(one, preview)
        ));
        for disrupts in &one.disrupts {
            text.line(&safe!(
                "      {}",
                paint.red(disruption(*disrupts, one.loses.as_deref()))
            ));
        }
    }
}
