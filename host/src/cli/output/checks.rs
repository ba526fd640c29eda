//! Results of `verify` and `preflight`. The same check on several nodes is shown once; the totals come last.

use std::collections::HashMap;

use arcus_engine::{CheckReport, Verified};

use crate::cli::console::count;
use crate::cli::output::View;
use crate::cli::output::error::missing;
use crate::cli::output::name_ranges::names;
use crate::cli::output::wrap::indented;
use crate::cli::safe::Safe;
use crate::cli::untrusted::{Untrusted, without_name};
use crate::safe;

/// Order of the results. The most important ones come last, next to the totals.
const ORDER: [&str; 5] = ["passed", "warned", "pending", "unknown", "failed"];
/// The check that says where users log in. It is shown even if it has passed.
const WEB_ADDRESS: &str = "web-address";
/// Columns before a check's title.
const INDENT: usize = 8;

/// Shows the checks that did not pass, or all with `-v`. `relaxed`: requirements that the cluster file relaxes; their
/// warnings are summarised in one line.
pub fn checks(verified: &Verified, relaxed: &[String], view: View) -> Safe {
    if verified.is_bare && !view.details {
        return safe!("Arcus has installed nothing yet; run `arcus apply` (-v shows the checks)\n");
    }
    let is_relaxed = |check: &CheckReport| check.result == "warned" && relaxed.contains(&check.id);
    let mut rows = rows(
        verified.checks.iter().filter(|check| {
            view.details
                || check.id == WEB_ADDRESS && !check.is_consequence()
                || (check.result != "passed" && !is_relaxed(check) && !check.is_consequence())
        }),
        view,
    );
    rows.sort_by_key(|row| position(&row.first.result));
    let mut text = missing(&verified.missing, view);
    let line = consequences(verified.checks.iter(), view);
    // It stands below the causes. With a node that was not reached, that is usually the only one.
    let (above, below) = match verified.missing.is_empty() {
        true => (Safe::new(), line),
        false => (line, Safe::new()),
    };
    text.push(&above);
    for row in rows {
        text.push(&row.shown(view));
    }
    text.push(&below);
    text.push(&super::plan::relaxed(relaxed, view));
    text.line(&summary(verified, view));
    text
}

/// One line that counts the checks that a cause explains. Empty if there are none, or if they are shown.
pub fn consequences<'a>(checks: impl Iterator<Item = &'a CheckReport>, view: View) -> Safe {
    match checks.filter(|it| it.is_consequence()).count() {
        number if number == 0 || view.details => Safe::new(),
        number => safe!(
            "  because of that, {} did not pass (-v)\n",
            count(number, "check", "checks")
        ),
    }
}

/// The text of each row of these checks, the worst first.
pub fn worst_first<'a>(checks: impl Iterator<Item = &'a CheckReport>, view: View) -> Vec<Safe> {
    let mut rows = rows(checks, view);
    rows.sort_by_key(|row| std::cmp::Reverse(position(&row.first.result)));
    rows.iter().map(|row| row.shown(view)).collect()
}

fn position(result: &str) -> usize {
    ORDER
        .iter()
        .position(|known| *known == result)
        .unwrap_or(ORDER.len())
}

/// Checks that are shown as one.
struct Row<'a> {
    first: &'a CheckReport,
    nodes: Vec<&'a str>,
    /// Distinct findings.
    details: Vec<&'a str>,
    /// Number of unknown checks of one node with the same reason.
    unanswered: usize,
}

/// Groups the same check on several nodes, and the unknown checks of a node with the same reason.
fn rows<'a>(checks: impl Iterator<Item = &'a CheckReport>, view: View) -> Vec<Row<'a>> {
    let mut rows: Vec<Row<'a>> = Vec::new();
    let mut known: HashMap<[&str; 4], usize> = HashMap::new();
    for check in checks {
        let node = check.node.as_deref().unwrap_or_default();
        let detail = without_name(&check.detail, node);
        let unanswered = !view.details && check.result == "unknown" && !node.is_empty();
        let key = if unanswered {
            ["", "", node, detail]
        } else {
            [
                check.result.as_str(),
                &check.plugin,
                &check.id,
                &check.title,
            ]
        };
        let place = *known.entry(key).or_insert_with(|| {
            rows.push(Row {
                first: check,
                nodes: vec![],
                details: vec![],
                unanswered: 0,
            });
            rows.len() - 1
        });
        let row = &mut rows[place];
        row.nodes.extend(check.node.as_deref());
        row.unanswered += usize::from(unanswered);
        if !row.details.contains(&detail) {
            row.details.push(detail);
        }
    }
    rows
}

impl Row<'_> {
    fn shown(&self, view: View) -> Safe {
        let (check, paint) = (self.first, view.paint);
        let mark = match check.result.as_str() {
            "passed" => paint.green("passed "),
            "warned" => paint.yellow("warning"),
            "failed" => paint.red("failed "),
            "pending" => paint.yellow("pending"),
            _ => paint.red("unknown"),
        };
        let nodes = names(&self.nodes, view.width / 2);
        let title = match self.unanswered {
            0 | 1 => Safe::of(&Untrusted::line(&check.title)),
            many => count(many, "check", "checks"),
        };
        let mut text = Safe::new();
        let mut line = safe!("{} {}", mark, title);
        if !nodes.is_empty() {
            line.push(&safe!(": {}", paint.cyan(nodes)));
        }
        if view.details {
            let id = safe!(
                "{}/{}",
                Untrusted::word(&check.plugin),
                Untrusted::word(&check.id)
            );
            line.push(&paint.dim(safe!("  {}", id)));
        }
        text.line(&line);
        let shown = if view.details { self.details.len() } else { 1 };
        for detail in self.details.iter().take(shown) {
            let lines = if view.details { 20 } else { 3 };
            for line in detail.lines().take(lines) {
                text.push(&indented(line, INDENT, view));
            }
        }
        if self.details.len() > shown {
            text.line(&safe!(
                "        {}",
                paint.dim(safe!("and {} more (-v)", self.details.len() - shown))
            ));
        }
        for (label, more) in [("log", &check.log_error), ("help", &check.remedy)] {
            if let Some(more) = more {
                text.push(&indented(&format!("{label}: {more}"), INDENT, view));
            }
        }
        text
    }
}

/// The number of checks with each result.
fn summary(verified: &Verified, view: View) -> Safe {
    let paint = view.paint;
    let mut parts = vec![count(verified.checks.len(), "check", "checks")];
    for result in ORDER {
        let number = verified.count(result);
        if number > 0 {
            parts.push(match result {
                "passed" => paint.green(safe!("{} passed", number)),
                "warned" => paint.yellow(count(number, "warning", "warnings")),
                "pending" => paint.yellow(safe!("{} pending", number)),
                _ => paint.red(safe!("{} {}", number, result)),
            });
        }
    }
    if verified.checks.is_empty() {
        parts.push(paint.red("which counts as a failure"));
    }
    Safe::join(&parts, ", ")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use arcus_engine::ErrorDetail;

    use super::*;

    fn check(id: &str, node: Option<&str>, result: &str, detail: &str) -> CheckReport {
        CheckReport {
            id: id.into(),
            plugin: "storage-glusterfs".into(),
            node: node.map(Into::into),
            title: format!("The {id}"),
            title_zh: String::new(),
            result: result.into(),
            detail: detail.into(),
            ..CheckReport::default()
        }
    }

    #[test]
    fn failed_checks_stand_next_to_the_totals() {
        let verified = Verified {
            checks: vec![
                check("pool", None, "passed", "3 peers connected"),
                check(
                    "mount",
                    Some("compute01"),
                    "failed",
                    "it is ext4, not fuse.glusterfs\nfrom /dev/sda1",
                ),
                check("quorum", None, "warned", "2 of 3"),
                check("heal", Some("storage01"), "pending", "4 entries"),
                check(
                    "witness",
                    Some("compute02"),
                    "unknown",
                    "no answer\u{1b}[8m",
                ),
            ],
            ..Verified::default()
        };
        insta::assert_snapshot!(checks(&verified, &[], View::PAGE).as_str());
        insta::assert_snapshot!(checks(&verified, &[], View::DETAILS).as_str());
    }

    #[test]
    fn the_same_check_on_several_nodes_is_shown_once() {
        let nodes = ["manage01", "manage02", "compute01"];
        let mut checks = vec![
            check("pool", None, "passed", "3 peers connected"),
            check("pool", None, "passed", "2 peers connected"),
        ];
        for node in nodes {
            checks.push(check(
                "cpu",
                Some(node),
                "failed",
                "2 processors, 16 required",
            ));
            checks.push(check(
                "disk",
                Some(node),
                "passed",
                &format!("room on {node}"),
            ));
            checks.push(check("swap", Some(node), "passed", "none is used"));
        }
        for id in ["cpu", "disk", "swap"] {
            checks.push(check(
                id,
                Some("storage01"),
                "unknown",
                "storage01: cannot reach root@10.0.0.31:22: timed out (node.unreachable)",
            ));
        }
        checks.push(check(
            "port",
            Some("storage01"),
            "unknown",
            "no result was reported",
        ));
        let silent = ErrorDetail {
            code: "node.unreachable".into(),
            message: "storage01: cannot reach root@10.0.0.31:22: timed out".into(),
            help: Some("Is the machine up?".into()),
            ..ErrorDetail::default()
        };
        let missing = BTreeMap::from([("storage01".to_owned(), silent)]);
        let verified = Verified {
            checks,
            missing,
            ..Verified::default()
        };
        insta::assert_snapshot!(super::checks(&verified, &[], View::PAGE).as_str());
        insta::assert_snapshot!(super::checks(&verified, &[], View::DETAILS).as_str());
    }

    #[test]
    fn bare_machines_get_one_line() {
        let verified = Verified {
            checks: vec![check("pool", None, "failed", "no peers")],
            is_bare: true,
            ..Verified::default()
        };
        let text = |view| checks(&verified, &[], view).as_str().to_owned();
        assert_eq!(text(View::PAGE).lines().count(), 1);
        assert!(text(View::DETAILS).contains("no peers"));
    }

    #[test]
    fn a_report_without_checks_is_a_failure() {
        assert_eq!(
            checks(&Verified::default(), &[], View::PAGE).as_str(),
            "0 checks, which counts as a failure\n"
        );
    }

    #[test]
    fn the_consequences_of_a_check_share_one_line() {
        let follows = |id| CheckReport {
            follows_from: Some(arcus_engine::CheckName::default()),
            ..check(id, Some("k3"), "failed", "a symptom")
        };
        let cause = check("runtime", Some("k3"), "failed", "stopped");
        let verified = Verified {
            checks: vec![follows("pod"), cause, follows("ready")],
            ..Verified::default()
        };
        let text = |view| checks(&verified, &[], view).as_str().to_owned();
        assert_eq!(
            text(View::PAGE),
            "failed  The runtime: k3\n        stopped\n  because of that, 2 checks did not pass (-v)\n3 checks, 3 failed\n"
        );
        assert_eq!(text(View::DETAILS).matches("a symptom").count(), 2);
    }

    #[test]
    fn the_cause_comes_first_and_a_failure_has_its_next_step() {
        let off = |id| CheckReport {
            cause: Some("k3".into()),
            ..check(id, None, "failed", "k3 is missing")
        };
        let own = CheckReport {
            log: Some("Stopping".into()),
            log_error: Some("unknown flag".into()),
            remedy: Some("run `arcus apply`".into()),
            ..check("kubelet", Some("k1"), "failed", "stopped")
        };
        let silent = ErrorDetail {
            message: "timed out".into(),
            ..ErrorDetail::default()
        };
        let verified = Verified {
            checks: vec![off("pool"), own, off("etcd")],
            missing: BTreeMap::from([("k3".to_owned(), silent)]),
            ..Verified::default()
        };
        let text = checks(&verified, &[], View::PAGE);
        assert_eq!(
            text.as_str().lines().map(str::trim).collect::<Vec<_>>(),
            [
                "not reached: k3: timed out",
                "because of that, 2 checks did not pass (-v)",
                "failed  The kubelet: k1",
                "stopped",
                "log: unknown flag",
                "help: run `arcus apply`",
                "3 checks, 3 failed"
            ]
        );
    }
}
