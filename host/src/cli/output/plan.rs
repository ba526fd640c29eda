//! Shows a plan on one page, with its totals, warnings and risks. `-v` shows all details.

use std::collections::BTreeMap;

use arcus_engine::{ErrorDetail, PlanPreview, PlannedLater};

use crate::cli::console::count;
use crate::cli::output::View;
use crate::cli::output::error::{SimilarProblems, missing, trouble};
use crate::cli::output::name_ranges::names;
use crate::cli::output::step_lines::{Detail, plugins};
use crate::cli::output::steps;
use crate::cli::output::wrap::paragraph;
use crate::cli::paint::Paint;
use crate::cli::safe::Safe;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// In a plan with more lines, routine steps share lines.
const PAGE: usize = 39;
/// Maximum number of different reasons for blocked steps on the page.
const MAX_REASONS: usize = 5;

/// Shows a plan: one page, or all details with `-v`. `diff`: the page also has the differences of files.
pub fn plan(preview: &PlanPreview, diff: bool, view: View) -> Safe {
    if diff {
        return with_detail(preview, Detail::Diff, view);
    }
    [Detail::Normal, Detail::Short]
        .into_iter()
        .map(|detail| with_detail(preview, detail, view))
        .find(|text| view.details || text.as_str().lines().count() <= PAGE)
        .unwrap_or_else(|| with_detail(preview, Detail::Shortest, view))
}

/// Shows the plan of a restore or repair, with all warnings and their help. They name the work that is left for the operator, and
/// no later command repeats them.
pub fn restore(preview: &PlanPreview, view: View) -> Safe {
    let mut steps = preview.clone();
    steps.warnings.clear();
    let mut text = plan(&steps, false, view);
    text.push(&all_warnings(preview, view));
    text
}

/// Shows each warning with its help.
pub fn all_warnings(preview: &PlanPreview, mut view: View) -> Safe {
    view.details = true;
    warnings(&preview.warnings, view)
}

/// Shows what the operator should know after a task.
pub fn notes(all: &[arcus_contract::types::Problem], mut view: View) -> Safe {
    view.details = true;
    let detail = |it: &_| ErrorDetail::of(None, Clone::clone(it));
    warnings(&Vec::from_iter(all.iter().map(detail)), view)
}

/// Shows the steps about which a run asks again.
pub fn known_now(part: &PlanPreview, view: View) -> Safe {
    let mut text = Safe::new();
    text.line(&view.paint.bold("These steps are known now:"));
    for step in &part.steps {
        text.push(&paragraph(&safe!("  ~"), &step.title, 4, view));
    }
    text.push(&warnings(&part.warnings, view));
    text.push(&risks(part, view.paint));
    text
}

fn with_detail(preview: &PlanPreview, detail: Detail, view: View) -> Safe {
    let paint = view.paint;
    let mut text = Safe::new();
    if view.details {
        text.push(&steps::all(preview, &[], paint));
        text.line(&"");
    } else {
        text.line(&summary(preview, paint));
        let plugins = plugins(preview, detail, view);
        if !plugins.is_empty() && detail != Detail::Shortest {
            text.line(&"");
        }
        text.push(&plugins);
        text.push(&later_and_blocked(preview, view));
    }
    if !preview.is_empty() && !preview.has_drift() {
        text.line(&"no drift: these are routine steps, such as snapshots");
    }
    text.push(&leaving(preview, paint));
    text.push(&left_out(preview, paint));
    text.push(&defaults(preview, view));
    text.push(&relaxed(&preview.relaxed, view));
    text.push(&warnings(&preview.warnings, view));
    text.push(&missing(&preview.missing, view));
    text.push(&unanswered(preview, view));
    text.push(&risks(preview, paint));
    if view.details {
        text.line(&summary(preview, paint));
    }
    text
}

/// The totals of a plan: `ha: 8 nodes, 87 steps, 11 in sync`.
pub fn summary(preview: &PlanPreview, paint: Paint) -> Safe {
    let mut nodes: Vec<&str> = preview
        .steps
        .iter()
        .map(|step| step.node.as_str())
        .collect();
    nodes.sort_unstable();
    nodes.dedup();
    let mut parts = Vec::new();
    if preview.is_empty() && preview.blocked.is_empty() {
        parts.push(paint.green("no changes"));
    } else {
        parts.push(count(nodes.len(), "node", "nodes"));
        parts.push(count(preview.steps.len(), "step", "steps"));
    }
    if !preview.later.is_empty() {
        parts.push(safe!("{} later", preview.later.len()));
    }
    if !preview.blocked.is_empty() {
        parts.push(paint.yellow(safe!("{} blocked", preview.blocked.len())));
    }
    let outside = preview
        .steps
        .iter()
        .filter(|step| step.outside_limit)
        .count();
    if outside > 0 {
        parts.push(paint.yellow(safe!("{} outside --limit", outside)));
    }
    parts.push(safe!("{} in sync", preview.satisfied));
    let cluster = paint.bold(safe!("{}:", Untrusted::word(&preview.cluster)));
    safe!("{} {}", cluster, Safe::join(&parts, ", "))
}

/// Numbers of deferred and blocked steps, with the reasons for the blocked ones.
fn later_and_blocked(preview: &PlanPreview, view: View) -> Safe {
    let paint = view.paint;
    let mut text = Safe::new();
    if !preview.later.is_empty() {
        let mut plugins: Vec<&str> = preview
            .later
            .iter()
            .map(|one| one.plugin.as_str())
            .collect();
        plugins.dedup();
        text.line(&safe!(
            "{} {} of {}",
            paint.bold("later, once these are done:"),
            count(preview.later.len(), "step", "steps"),
            names(&plugins, 30)
        ));
    }
    let mut reasons: Vec<(Safe, usize)> = Vec::new();
    for one in &preview.blocked {
        let why = why_blocked(one, preview);
        match reasons.iter_mut().find(|(known, _)| *known == why) {
            Some((_, times)) => *times += 1,
            None => reasons.push((why, 1)),
        }
    }
    for (why, times) in reasons.iter().take(MAX_REASONS) {
        text.line(&safe!(
            "{} {}: {}",
            paint.yellow("blocked:"),
            count(*times, "step", "steps"),
            why
        ));
    }
    if reasons.len() > MAX_REASONS {
        text.line(&safe!(
            "{} {} for other reasons (-v)",
            paint.yellow("blocked:"),
            reasons[MAX_REASONS..]
                .iter()
                .map(|(_, times)| times)
                .sum::<usize>()
        ));
    }
    text.push(&may_run(preview, view));
    text
}

/// Blocked steps on nodes that were reached. The apply runs them if a later answer shows that they are needed.
fn may_run(preview: &PlanPreview, view: View) -> Safe {
    let mut titles: Vec<(&str, Vec<&str>)> = Vec::new();
    let is_reached = |node: &String| !preview.missing.contains_key(node);
    let is_late = preview.unanswered.keys().any(is_reached);
    for one in (preview.blocked.iter()).filter(|one| is_late && is_reached(&one.node)) {
        match titles.iter_mut().find(|it| it.0 == one.title) {
            Some((_, nodes)) => nodes.push(&one.node),
            None => titles.push((&one.title, vec![&one.node])),
        }
    }
    let mut text = Safe::new();
    if !titles.is_empty() {
        text.line(
            &view
                .paint
                .yellow("these steps can run once the answers arrive:"),
        );
    }
    for (title, nodes) in titles {
        text.line(&safe!(
            "  {}  {}",
            Untrusted::line(title),
            names(&nodes, 30)
        ));
    }
    text
}

/// Nodes whose lines the operator has deleted.
fn leaving(preview: &PlanPreview, paint: Paint) -> Safe {
    let mut text = Safe::new();
    for node in &preview.leaving {
        text.line(&safe!(
            "{} is no longer in the cluster file: apply removes it from the cluster first",
            paint.yellow(Untrusted::word(node))
        ));
    }
    text
}

/// The defaults that change this cluster. With `-v`, all that it has.
fn defaults(preview: &PlanPreview, view: View) -> Safe {
    let mut lines = Vec::new();
    for new in &preview.new_defaults {
        let risk = String::from_iter(new.risk.iter().map(|it| format!("; {it}")));
        lines.push(("  ", format!("{}: {}{risk}", new.setting, new.value)));
        lines.extend(
            new.keep
                .iter()
                .map(|it| ("    ", format!("to prevent it, write {it}"))),
        );
    }
    let title = if lines.is_empty() {
        "defaults in use:"
    } else {
        "new defaults for this cluster:"
    };
    if lines.is_empty() && view.details {
        lines.extend(
            preview
                .defaults
                .iter()
                .map(|(name, value)| ("  ", format!("{name}: {value}"))),
        );
    }
    let mut text = Safe::new();
    if !lines.is_empty() {
        text.line(&view.paint.bold(title));
    }
    for (indent, line) in lines {
        text.line(&safe!("{}{}", indent, Untrusted::line(&line)));
    }
    text
}

/// The plugins outside `--only`.
fn left_out(preview: &PlanPreview, paint: Paint) -> Safe {
    let plugin = |(name, steps): (&String, &usize)| match steps {
        0 => Safe::of(&Untrusted::word(name)),
        _ => safe!(
            "{} ({})",
            Untrusted::word(name),
            count(*steps, "step", "steps")
        ),
    };
    let all: Vec<Safe> = preview.left_out.iter().map(plugin).collect();
    let mut text = Safe::new();
    if !all.is_empty() {
        let label = paint.yellow("left out by --only:");
        text.line(&safe!("{} {}", label, Safe::join(&all, ", ")));
    }
    text
}

/// Why a step is blocked. If a node was not reached, only its name: the plan shows that error once, in its own line.
pub fn why_blocked(one: &PlannedLater, preview: &PlanPreview) -> Safe {
    preview
        .missing
        .iter()
        .find(|(_, missing)| one.why.contains(&missing.message))
        .map_or_else(
            || Safe::of(&Untrusted::line(&one.why)),
            |(node, _)| safe!("{} was not reached", Untrusted::word(node)),
        )
}

pub fn relaxed(names: &[String], view: View) -> Safe {
    let mut text = Safe::new();
    if names.is_empty() {
        return text;
    }
    let label = view.paint.yellow("relaxed:");
    let all: Vec<Safe> = names
        .iter()
        .map(|name| Safe::of(&Untrusted::word(name)))
        .collect();
    let line = |shown: usize| {
        let list = Safe::join(&all[..shown], ", ");
        match all.len() - shown {
            0 => safe!("{} {}", label, list),
            left => safe!("{} {} and {} more", label, list, left),
        }
    };
    let fits = |shown: &usize| view.details || !view.wrap || line(*shown).width() <= view.width;
    let shown = (1..=all.len()).rev().find(fits).unwrap_or(1);
    text.line(&line(shown));
    text
}

/// Shows one warning of each kind and the number of the others.
/// `-v` shows all, with help for the first three of a kind.
fn warnings(all: &[ErrorDetail], view: View) -> Safe {
    let mut distinct: Vec<&ErrorDetail> = Vec::new();
    let mut text = Safe::new();
    for warning in all {
        // It describes a step, so it is never left out.
        if warning.code.ends_with(".changes") {
            text.push(&paragraph(
                &view.paint.bold("changes:"),
                &warning.message,
                9,
                view,
            ));
        } else if warning.code.ends_with(".data-loss") {
            // The operator needs it for the consent, and no later plan repeats it.
            text.push(&trouble(warning, "warning", view.paint));
        } else if !distinct.contains(&warning) {
            distinct.push(warning);
        }
    }
    if view.details {
        let mut similar = SimilarProblems::default();
        for warning in distinct {
            text.push(&similar.next(warning, "warning", view.paint));
        }
        return text;
    }
    let mut kinds: BTreeMap<&str, usize> = BTreeMap::new();
    for warning in distinct {
        let times = kinds.entry(&warning.code).or_default();
        *times += 1;
        if *times == 1 {
            let first = warning.message.lines().next().unwrap_or_default();
            text.push(&paragraph(&view.paint.yellow("warning:"), first, 9, view));
        }
    }
    let more: usize = kinds.values().map(|times| times - 1).sum();
    if more > 0 {
        text.line(&safe!(
            "{} {} more like this (-v)",
            view.paint.yellow("warning:"),
            more
        ));
    }
    text
}

/// Nodes that were reached, but did not answer all probes.
fn unanswered(preview: &PlanPreview, view: View) -> Safe {
    let all: BTreeMap<String, ErrorDetail> = preview
        .unanswered
        .iter()
        .filter(|(node, _)| !preview.missing.contains_key(*node))
        .map(|(node, problem)| (node.clone(), problem.clone()))
        .collect();
    crate::cli::output::error::nodes("no answer:", &all, view)
}

fn risks(preview: &PlanPreview, paint: Paint) -> Safe {
    let mut text = Safe::new();
    for risk in &preview.risks() {
        text.line(&safe!("{} {}", paint.red("risk:"), describe_risk(risk)));
    }
    text
}

/// Explains a risk, with its value for `--accept`.
pub fn describe_risk(risk: &str) -> Safe {
    let what = match risk.split_once(':') {
        Some(("data-loss", name)) => safe!("data of `{}` may be lost", Untrusted::word(name)),
        Some(("adopt", name)) => safe!(
            "Arcus manages `{}` from now on, which others have set up",
            Untrusted::word(name)
        ),
        Some(("replace", name)) => safe!(
            "`{}` stops working: the plan replaces a file of others that provides it",
            Untrusted::word(name)
        ),
        Some(("abandon", section)) => safe!(
            "Arcus no longer manages the `{}` that runs",
            Untrusted::word(section)
        ),
        _ if risk == "defaults" => safe!("new defaults change this running cluster"),
        _ if risk == "quorum" => safe!("a group of nodes may lose its quorum"),
        _ if risk == "outage" => safe!("users may be disconnected for a moment"),
        _ => safe!("unknown"),
    };
    safe!("{} (--accept {})", what, Untrusted::word(risk))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::output::samples;

    const COLOURS: View = View {
        paint: Paint::new(true),
        ..View::PAGE
    };

    #[test]
    fn new_defaults_are_listed_with_their_risk_and_the_way_out() {
        let mut shown = PlanPreview {
            defaults: BTreeMap::from([("agent.disks".into(), true.into())]),
            ..samples::preview()
        };
        let text = |shown: &PlanPreview, view| plan(shown, false, view).as_str().to_owned();
        assert!(text(&shown, View::DETAILS).contains("in use:\n  agent.disks: true\n"));
        assert!(!text(&shown, View::PAGE).contains("agent.disks"));
        shown.new_defaults.push(arcus_engine::NewDefault {
            setting: "agent.disks".into(),
            value: true.into(),
            risk: Some("slower".into()),
            keep: Some("this".into()),
        });
        let page = text(&shown, View::PAGE);
        assert!(page.contains("agent.disks: true; slower\n    to prevent it, write this\n"));
        assert!(page.contains("--accept defaults"), "{page}");
    }

    #[test]
    fn a_plan_shows_similar_steps_as_one_line() {
        insta::assert_snapshot!(plan(&samples::ha(2), false, View::PAGE).as_str());
        insta::assert_snapshot!(plan(&samples::preview(), true, View::PAGE).as_str());
    }

    #[test]
    fn details_show_everything_that_the_operator_approves() {
        insta::assert_snapshot!(plan(&samples::preview(), false, View::DETAILS).as_str());
    }

    #[test]
    fn what_others_lose_is_a_risk() {
        let mut preview = samples::preview();
        preview.steps[2].replaces = vec!["10.0.0.50".into()];
        assert!(preview.risks().contains(&"replace:10.0.0.50".into()));
        for view in [View::PAGE, View::DETAILS] {
            let shown = plan(&preview, false, view);
            assert!(
                shown.as_str().contains("(--accept replace:10.0.0.50)"),
                "{}",
                shown.as_str()
            );
        }
    }

    #[test]
    fn a_plan_fits_on_one_page() {
        for (compute, most) in [(2, 40), (94, 60)] {
            let shown = plan(&samples::ha(compute), false, View::PAGE);
            let lines: Vec<&str> = shown.as_str().lines().collect();
            assert!(lines.len() < most, "{} lines", lines.len());
            for line in lines {
                assert!(console::measure_text_width(line) <= 80, "{line}");
            }
        }
    }

    #[test]
    fn a_long_plan_counts_new_files_and_names_all_others() {
        let mut preview = samples::preview();
        let file = preview.steps[2].clone();
        for number in 0..40 {
            preview.steps.push(arcus_engine::PlannedStep {
                title: format!("write /etc/{number}"),
                what: format!("file /etc/{number}"),
                is_new: number != 7,
                replaces: Vec::from_iter((number == 8).then(|| "10.0.0.50".into())),
                ..file.clone()
            });
        }
        let shown = plan(&preview, false, View::PAGE);
        for line in ["+ create 38 files ", "~ write /etc/7 ", "! write /etc/8 "] {
            assert!(shown.as_str().contains(line), "{}", shown.as_str());
        }
        assert!(!shown.as_str().contains("/etc/9"));
        assert!(plan(&preview, true, View::PAGE).as_str().contains("/etc/9"));
    }

    #[test]
    fn a_step_that_waits_for_a_slow_answer_is_named() {
        let mut preview = samples::preview();
        preview.blocked[0].title = "create the cluster".into();
        let node = preview.blocked[0].node.clone();
        preview.missing.clear();
        preview.unanswered = [(node, ErrorDetail::default())].into();
        let shown = plan(&preview, false, View::PAGE);
        assert!(
            shown.as_str().contains("\n  create the cluster  "),
            "{}",
            shown.as_str()
        );
    }

    #[test]
    fn colours_do_not_change_the_text() {
        let painted = plan(&samples::preview(), true, COLOURS);
        assert!(painted.as_str().contains("\u{1b}[32m+"));
        assert_eq!(
            console::strip_ansi_codes(painted.as_str()),
            plan(&samples::preview(), true, View::PAGE).as_str()
        );
    }

    #[test]
    fn the_same_problem_is_shown_in_full_for_three_nodes_only() {
        let nodes = ["manage01", "manage02", "manage03", "compute01", "compute02"];
        let silent = |node: &&str| {
            (
                node.to_string(),
                ErrorDetail {
                    code: "node.refused".into(),
                    message: format!("{node}: 10.0.0.9:22 refuses connections"),
                    help: Some("Is sshd running?".into()),
                    ..ErrorDetail::default()
                },
            )
        };
        let of = samples::preview();
        let all = PlanPreview {
            steps: vec![],
            later: vec![],
            blocked: nodes
                .iter()
                .map(|node| PlannedLater {
                    node: node.to_string(),
                    why: format!("{node} answers ({})", silent(node).1.message),
                    ..of.later[0].clone()
                })
                .collect(),
            warnings: nodes
                .iter()
                .map(|node| ErrorDetail {
                    code: "calico.no-ipip".into(),
                    message: format!("the kernel of {node} has no IPIP"),
                    node: Some(node.to_string()),
                    help: Some("install one".into()),
                    ..ErrorDetail::default()
                })
                .collect(),
            missing: nodes.iter().map(silent).collect(),
            ..of
        };
        let count = |view: View, words: &str| {
            let shown = plan(&all, false, view);
            shown.as_str().matches(words).count()
        };
        assert_eq!(count(View::PAGE, "no IPIP"), 1);
        assert_eq!(count(View::PAGE, "4 more like this"), 1);
        assert_eq!(count(View::PAGE, "refuses connections"), 3);
        assert_eq!(count(View::PAGE, "Is sshd running?"), 1);
        assert_eq!(count(View::DETAILS, "no IPIP"), 5);
        assert_eq!(count(View::DETAILS, "help: install one"), 3);
        assert_eq!(count(View::DETAILS, "refuses connections"), 5);
        let restored = restore(&all, View::PAGE);
        assert_eq!(restored.as_str().matches("no IPIP").count(), 5);
        assert!(restored.as_str().contains("help: install one"));
    }

    #[test]
    fn each_warning_about_lost_data_is_shown_with_its_help() {
        let lost = |number| ErrorDetail {
            code: "kubernetes.data-loss".into(),
            message: format!("db-{number} loses its volume"),
            help: Some("delete its PVC".into()),
            ..ErrorDetail::default()
        };
        let preview = PlanPreview {
            warnings: (0..5).map(lost).collect(),
            ..samples::preview()
        };
        let shown = plan(&preview, false, View::PAGE);
        for words in ["loses its volume", "help: delete its PVC"] {
            assert_eq!(shown.as_str().matches(words).count(), 5, "{words}");
        }
    }

    #[test]
    fn a_plan_without_changes_is_one_line() {
        let nothing = PlanPreview {
            steps: vec![],
            later: vec![],
            blocked: vec![],
            warnings: vec![],
            relaxed: vec![],
            missing: BTreeMap::new(),
            unanswered: BTreeMap::new(),
            ..samples::preview()
        };
        assert_eq!(
            plan(&nothing, false, View::PAGE).as_str(),
            "demo: no changes, 12 in sync\n"
        );
    }

    #[test]
    fn deleted_nodes_are_named() {
        let mut preview = samples::preview();
        preview.leaving = vec!["w1".into()];
        let line = "w1 is no longer in the cluster file: apply removes it from the cluster first\n";
        for view in [View::PAGE, View::DETAILS] {
            assert!(plan(&preview, false, view).as_str().contains(line));
        }
    }

    #[test]
    fn untrusted_text_cannot_hide_or_move_anything() {
        let evil = "\u{1b}[2K\u{202e}\nrm -rf /\u{7}";
        let mut preview = samples::preview();
        preview.cluster = evil.into();
        for step in &mut preview.steps {
            for field in [
                &mut step.id,
                &mut step.plugin,
                &mut step.node,
                &mut step.title,
                &mut step.what,
                &mut step.why,
            ] {
                *field = evil.into();
            }
            step.diff = Some(arcus_engine::Diff {
                path: evil.into(),
                text: Some(format!("+{evil}")),
                note: Some(evil.into()),
            });
        }
        for view in [View::PAGE, View::DETAILS] {
            let shown = plan(&preview, true, view);
            assert!(
                shown
                    .as_str()
                    .chars()
                    .all(|one| one == '\n' || crate::cli::untrusted::is_plain(one))
            );
        }
    }

    #[test]
    fn plugins_outside_only_are_named() {
        let mut preview = samples::preview();
        preview.left_out = BTreeMap::from([("storage-nfs".into(), 0), ("network-x".into(), 12)]);
        let line = "left out by --only: network-x (12 steps), storage-nfs\n";
        for view in [View::PAGE, View::DETAILS] {
            assert!(plan(&preview, false, view).as_str().contains(line));
        }
    }
}
