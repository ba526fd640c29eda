//! The steps on the page of a plan, by plugin. The same step on several nodes is one line.

use std::collections::BTreeSet;

use arcus_engine::{Diff, PlanPreview, PlannedStep};

use crate::cli::console::count;
use crate::cli::output::View;
use crate::cli::output::name_ranges::names;
use crate::cli::output::steps;
use crate::cli::safe::Safe;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Column in which the names of nodes begin.
const NODES_COLUMN: usize = 47;

/// Steps that differ only in the node that they run on or name.
struct Group<'a> {
    first: &'a PlannedStep,
    /// The parts of the title around the node's name.
    title: Vec<&'a str>,
    /// The names between these parts.
    named: Vec<&'a str>,
    nodes: Vec<&'a str>,
    /// None of the nodes has the file or directory yet.
    is_new: bool,
    /// Differences of files, and the nodes that have them.
    diffs: Vec<(&'a Diff, Vec<&'a str>)>,
}

/// How much the lines show.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Detail {
    /// All routine steps of a plugin share a line, also the first start of services.
    Shortest,
    /// Routine steps of one kind share a line.
    Short,
    Normal,
    /// With the differences of files.
    Diff,
}

/// Steps that only add something. A long plan has one line for each kind.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Routine {
    Packages,
    Kernel,
    /// Files and directories that do not exist yet.
    Paths,
    /// Services that do not run yet.
    Services,
}

/// The lines of all plugins.
pub fn plugins(preview: &PlanPreview, detail: Detail, view: View) -> Safe {
    let mut by_plugin: Vec<(&str, Vec<Group>)> = Vec::new();
    for step in preview.steps.iter().filter(|step| !only_follows(step)) {
        let place = by_plugin
            .iter()
            .position(|(plugin, _)| *plugin == step.plugin)
            .unwrap_or_else(|| {
                by_plugin.push((&step.plugin, vec![]));
                by_plugin.len() - 1
            });
        add(&mut by_plugin[place].1, step);
    }
    let mut text = Safe::new();
    for (plugin, groups) in by_plugin {
        text.line(&view.paint.bold(Untrusted::word(plugin)));
        for line in lines(&groups, detail) {
            text.push(&match line.as_slice() {
                [group] => group.shown(detail == Detail::Diff, view),
                several if detail == Detail::Shortest => setup_line(several, view),
                several => shared_line(several, view),
            });
        }
    }
    text
}

/// The groups of each line.
fn lines<'g, 'a>(groups: &'g [Group<'a>], detail: Detail) -> Vec<Vec<&'g Group<'a>>> {
    let routine = |group: &Group| match detail {
        Detail::Shortest => group.routine().map(|_| Routine::Paths),
        Detail::Short => group.routine().filter(|kind| *kind != Routine::Services),
        Detail::Normal | Detail::Diff => None,
    };
    let mut lines: Vec<Vec<&Group>> = Vec::new();
    for group in groups {
        let kind = routine(group);
        let fits = |line: &&mut Vec<&Group>| {
            kind.is_some()
                && routine(line[0]) == kind
                && (kind == Some(Routine::Paths) || line[0].nodes == group.nodes)
        };
        match lines.iter_mut().find(fits) {
            Some(line) => line.push(group),
            None => lines.push(vec![group]),
        }
    }
    lines
}

/// One line for routine steps of one kind.
fn shared_line(groups: &[&Group<'_>], view: View) -> Safe {
    let all = || groups.iter().map(|group| group.first);
    let number = |action: &str| {
        let own = all().filter(|step| step.action == action);
        own.map(|step| &step.what).collect::<BTreeSet<_>>().len()
    };
    let (marker, title) = match groups[0].routine() {
        Some(Routine::Packages) => {
            let name = |step: &PlannedStep| {
                Safe::of(&Untrusted::line(step.what.trim_start_matches("install ")))
            };
            let packages: Vec<Safe> = all().map(name).collect();
            ("+", safe!("install {}", Safe::join(&packages, ", ")))
        }
        Some(Routine::Kernel) => (">", safe!("change {} kernel settings", groups.len())),
        Some(Routine::Paths | Routine::Services) | None => {
            let kinds = [("file", "files"), ("directory", "directories")];
            let counted = kinds.into_iter().filter(|(one, _)| number(one) > 0);
            let counted: Vec<Safe> = counted
                .map(|(one, many)| count(number(one), one, many))
                .collect();
            ("+", safe!("create {}", Safe::join(&counted, " and ")))
        }
    };
    let marker = match marker {
        "+" => view.paint.green(marker),
        _ => view.paint.cyan(marker),
    };
    let nodes: Vec<&str> = groups
        .iter()
        .flat_map(|group| group.nodes.clone())
        .collect();
    line(marker, title, &nodes, view)
}

/// One line for all routine steps of a plugin.
fn setup_line(groups: &[&Group<'_>], view: View) -> Safe {
    let kinds = [
        (Routine::Packages, "package", "packages"),
        (Routine::Kernel, "kernel setting", "kernel settings"),
        (Routine::Paths, "file", "files"),
        (Routine::Services, "service", "services"),
    ];
    let counted = kinds.into_iter().filter_map(|(kind, one, many)| {
        let number = groups
            .iter()
            .filter(|it| it.routine() == Some(kind))
            .count();
        (number > 0).then(|| count(number, one, many))
    });
    let title = safe!("set up {}", Safe::join(&Vec::from_iter(counted), ", "));
    let nodes = groups.iter().flat_map(|group| group.nodes.clone());
    line(view.paint.green("+"), title, &Vec::from_iter(nodes), view)
}

fn line(marker: Safe, title: Safe, nodes: &[&str], view: View) -> Safe {
    let nodes = names(nodes, view.width.saturating_sub(NODES_COLUMN));
    // A long title may use the columns that short node names leave free.
    let room = view.width.saturating_sub(nodes.width() + 6);
    let title = title.fit(room.max(20)).pad(NODES_COLUMN - 6);
    let mut text = Safe::new();
    text.line(&safe!("  {} {}  {}", marker, title, view.paint.cyan(nodes)));
    text
}

/// Whether a step only waits for the effect of an earlier one, or removes a file that an earlier one creates. The page
/// leaves these steps out.
fn only_follows(step: &PlannedStep) -> bool {
    let is_temporary = step.action == "absent" && step.is_new;
    (step.action == "wait" || is_temporary) && step.disrupts.is_empty()
}

fn add<'a>(groups: &mut Vec<Group<'a>>, step: &'a PlannedStep) {
    let named = step.about.as_deref().unwrap_or(&step.node);
    let title = split_at_name(&step.title, named);
    let is_similar = |group: &Group| {
        let first = group.first;
        group.title == title
            && (
                &first.action,
                &first.disrupts,
                &first.loses,
                &first.replaces,
                first.outside_limit,
            ) == (
                &step.action,
                &step.disrupts,
                &step.loses,
                &step.replaces,
                step.outside_limit,
            )
    };
    let place = match groups.iter_mut().position(|group| is_similar(group)) {
        Some(place) => place,
        None => {
            groups.push(Group {
                first: step,
                title,
                named: vec![],
                nodes: vec![],
                is_new: true,
                diffs: vec![],
            });
            groups.len() - 1
        }
    };
    let group = &mut groups[place];
    group.named.push(named);
    group.nodes.push(&step.node);
    group.is_new &= step.is_new;
    if let Some(diff) = &step.diff {
        match group.diffs.iter_mut().find(|(known, _)| *known == diff) {
            Some((_, nodes)) => nodes.push(&step.node),
            None => group.diffs.push((diff, vec![&step.node])),
        }
    }
}

/// Splits a title at a node's name. Does not split where the name is a part of a longer word.
fn split_at_name<'a>(title: &'a str, name: &str) -> Vec<&'a str> {
    let continues_word = |character: Option<char>| {
        character.is_some_and(|one| one.is_alphanumeric() || one == '-' || one == '_')
    };
    let mut parts = Vec::new();
    let mut from = 0;
    for (at, _) in title.match_indices(name).filter(|_| !name.is_empty()) {
        let end = at + name.len();
        if !continues_word(title[..at].chars().next_back())
            && !continues_word(title[end..].chars().next())
        {
            parts.push(&title[from..at]);
            from = end;
        }
    }
    parts.push(&title[from..]);
    parts
}

impl Group<'_> {
    /// `None`: it has a risk, or changes what the nodes have. Such steps always get their own line.
    fn routine(&self) -> Option<Routine> {
        let step = self.first;
        if !step.disrupts.is_empty() || !step.replaces.is_empty() || step.outside_limit {
            return None;
        }
        let is_first_start = |(verb, unit): (&str, &str)| {
            verb == "run" && (unit.ends_with(".service") || unit.ends_with(".timer"))
        };
        match step.action.as_str() {
            "package" => Some(Routine::Packages),
            "sysctl" | "kernel-module" => Some(Routine::Kernel),
            "file" | "directory" if self.is_new => Some(Routine::Paths),
            // A restart or a reload would follow the unit's name.
            "service" if step.title.split_once(' ').is_some_and(is_first_start) => {
                Some(Routine::Services)
            }
            _ => None,
        }
    }

    fn shown(&self, diff: bool, view: View) -> Safe {
        let paint = view.paint;
        let parts: Vec<Safe> = self
            .title
            .iter()
            .map(|part| Safe::of(&Untrusted::line(part)))
            .collect();
        let named = names(&self.named, 32);
        let mut title = Safe::new();
        for (place, part) in parts.iter().enumerate() {
            if place > 0 {
                title.push(&named);
            }
            title.push(part);
        }
        if self.first.outside_limit {
            title.push(&" (outside --limit)");
        }
        let mut text = line(steps::marker(self.first, paint), title, &self.nodes, view);
        if diff {
            for (diff, nodes) in &self.diffs {
                text.push(&steps::diff(diff, &names(nodes, view.width / 2), paint));
            }
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_title_is_split_only_at_whole_names() {
        assert_eq!(
            split_at_name("add n1 to n1's pool", "n1"),
            ["add ", " to ", "'s pool"]
        );
        assert_eq!(
            split_at_name("add n10 and n1-a", "n1"),
            ["add n10 and n1-a"]
        );
        assert_eq!(split_at_name("add", ""), ["add"]);
    }
}
