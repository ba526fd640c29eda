//! Shows the health on one screen: a verdict, a line for each subject, then the problems with their next steps.

use arcus_engine::{Health, HealthResult};

use crate::cli::output::View;
use crate::cli::output::checks::{consequences, worst_first};
use crate::cli::output::error::missing;
use crate::cli::output::wrap::paragraph;
use crate::cli::safe::Safe;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Most problems without `-v`.
const PROBLEMS: usize = 6;

pub fn health(cluster: &str, health: &Health, view: View) -> Safe {
    let paint = view.paint;
    let verdict = match health.result {
        HealthResult::Passed => paint.green("healthy"),
        HealthResult::Warned => paint.yellow("healthy, with warnings"),
        HealthResult::Unknown => paint.red("health unknown"),
        HealthResult::Failed => paint.red("not healthy"),
    };
    let mut text = safe!("{}: {}\n", paint.bold(Untrusted::word(cluster)), verdict);
    let width = health.lines.iter().map(|line| line.name.len()).max();
    for line in &health.lines {
        let mark = match line.result {
            HealthResult::Passed => paint.green("ok     "),
            HealthResult::Warned => paint.yellow("warning"),
            HealthResult::Unknown => paint.red("unknown"),
            HealthResult::Failed => paint.red("failed "),
        };
        let name = Safe::of(&Untrusted::word(&line.name)).pad(width.unwrap_or_default());
        let label = safe!("  {}  {} ", name, mark);
        text.push(&paragraph(&label, &line.summary, label.width() + 1, view));
    }
    if !health.not_checked.is_empty() {
        let plugins = health.not_checked.join(", ");
        text.push(&paragraph(&safe!("  not checked:"), &plugins, 4, view));
    }
    let problems = problems(health, view);
    if !problems.is_empty() {
        text.line(&"");
        text.push(&problems);
    }
    text
}

/// Without `-v`, shows only the causes: nodes that were not reached, and checks that follow from nothing else.
pub fn problems(health: &Health, view: View) -> Safe {
    let all = health.lines.iter().flat_map(|line| &line.checks);
    let mut checks =
        (all.clone()).filter(|it| view.details || it.result != "passed" && !it.is_consequence());
    let rows = worst_first(checks.clone(), view);
    let shown = if view.details { rows.len() } else { PROBLEMS };
    let mut text = missing(&health.missing, view);
    for row in rows.iter().take(shown) {
        text.push(row);
    }
    if rows.len() > shown {
        text.line(&safe!("and {} more (-v)", rows.len() - shown));
    }
    text.push(&consequences(all, view));
    if checks.any(|check| check.result == "unknown") {
        let help = "`arcus verify --read-only` waits longer for results";
        text.push(&paragraph(&view.paint.cyan("help:"), help, 6, view));
    }
    text
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use arcus_engine::CheckReport;

    use super::*;

    fn check(title: &str, node: Option<&str>, result: &str, detail: &str) -> CheckReport {
        CheckReport {
            title: title.into(),
            node: node.map(String::from),
            result: result.into(),
            detail: detail.into(),
            remedy: Some("run `arcus apply`".into()),
            ..CheckReport::default()
        }
    }

    /// The screen if the mounts of so many nodes have this result.
    fn screen(nodes: usize, result: &str) -> String {
        let mount = |number| check("mount", Some(&format!("k{number}")), result, "no answer");
        let mut storage = Vec::from_iter((1..=nodes).map(mount));
        storage.push(check("space", None, "passed", "9 GiB free"));
        let cache = ["k1", "k2"].map(|node| check("service", Some(node), "passed", "runs"));
        let lines = BTreeMap::from([("storage".into(), storage), ("cache".into(), cache.into())]);
        let found = Health::new(lines, 100, BTreeMap::new(), vec!["addons".into()]);
        health("demo", &found, View::PAGE).as_str().to_owned()
    }

    #[test]
    fn a_problem_is_shown_in_its_line_and_with_its_next_step() {
        let expected = "demo: not healthy
  nodes    ok       100 of 100 reached
  storage  failed   mount: failed on k1; 9 GiB free
  cache    ok       service on 2 nodes
  not checked: addons

failed  mount: k1
        no answer
        help: run `arcus apply`
";
        assert_eq!(screen(1, "failed"), expected);
    }

    #[test]
    fn the_worst_check_decides_and_a_hundred_nodes_fit_on_a_screen() {
        for (result, verdict) in [
            ("passed", "demo: healthy"),
            ("warned", "demo: healthy, with warnings"),
            ("unknown", "demo: health unknown"),
            ("failed", "demo: not healthy"),
        ] {
            let text = screen(100, result);
            assert_eq!(text.lines().next(), Some(verdict));
            assert!(text.lines().count() < 30, "{text}");
        }
    }
}
