//! Finds the line in the log of a program that explains why its check has failed.

use arcus_contract::facts::Fact;
use arcus_node::{NodeRequest, NodeResponse, shortened};

use crate::cluster::site::Site;
use crate::model::verified::CheckReport;

/// Enough for the stack trace of a program in Go.
const LINES: &str = "--lines=200";
/// Longest line that is shown, in characters.
const LONGEST: usize = 300;
const ERRORS: [&str; 6] = [
    "error",
    "fail",
    "cannot",
    "denied",
    "refused",
    "unauthorized",
];

/// Adds log lines to each failed check whose manifest names a unit.
pub async fn add_logs(site: &Site, checks: &mut [CheckReport]) {
    let manifests = site.plugins.manifests();
    let (mut failed, mut looks) = (Vec::new(), Vec::new());
    for check in (checks.iter_mut()).filter(|it| it.result == "failed" && it.cause.is_none()) {
        let title = (manifests.get(&check.plugin)).and_then(|it| it.checks.get(&check.id));
        let (Some(unit), Some(node)) = (title.and_then(|it| it.log.as_ref()), &check.node) else {
            continue;
        };
        let of_unit = format!("_SYSTEMD_UNIT={unit}");
        for argv in [
            &["systemctl", "show", "--property=Result,ActiveState", unit][..],
            &[
                "journalctl",
                "--quiet",
                "--boot",
                LINES,
                "--output=cat",
                &of_unit,
            ],
        ] {
            let look = NodeRequest::Command {
                argv: argv.iter().map(ToString::to_string).collect(),
                stdin: String::new(),
                timeout_s: 5,
                limit: 512 << 10,
            };
            looks.push((node.clone(), look));
        }
        failed.push(check);
    }
    if looks.is_empty() {
        return;
    }
    let mut texts = site.fleet.look(looks).await.into_iter().map(|seen| {
        let Ok(NodeResponse::Fact(fact)) = seen else {
            return String::new();
        };
        match site.store.redactor().answer(Ok(fact)) {
            Ok(Fact::Query(it)) if !it.truncated => String::from_utf8_lossy(&it.stdout).into(),
            _ => String::new(),
        }
    });
    for check in failed {
        let (state, log) = (
            texts.next().unwrap_or_default(),
            texts.next().unwrap_or_default(),
        );
        let line = reason(&state, &log).filter(|it| !check.detail.contains(it));
        [check.log_error, check.log] =
            [line, log.lines().last()].map(|it| Some(shortened(it?, LONGEST)));
    }
}

/// `state` has properties of the unit. A unit that somebody has stopped has no reason in its log.
fn reason<'a>(state: &str, log: &'a str) -> Option<&'a str> {
    let mut lines = log.lines().rev().filter(|it| !it.trim().is_empty());
    let last = lines.clone().next()?;
    if state.contains("Result=") && !state.contains("Result=success") {
        // The last lines of a stack trace name only places in the source.
        let is_trace = last.starts_with('\t') && last.contains(".go:");
        return match is_trace {
            true => lines.find(|it| it.starts_with("panic: ") || it.starts_with("fatal error: ")),
            false => Some(last),
        };
    }
    let is_error = ERRORS.iter().any(|it| last.to_lowercase().contains(it));
    (state.contains("ActiveState=activ") && is_error).then_some(last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_explains_the_failure_or_is_left_out() {
        let (crashed, runs, stopped) = (
            "Result=exit-code\nActiveState=activating",
            "Result=success\nActiveState=active",
            "Result=success\nActiveState=inactive",
        );
        let trace = "goroutine 1 [running]:\nmain.main()\n\texample.com/main.go:33 +0x13\n";
        let panic = format!("starting\npanic: invalid freelist page\n\n{trace}");
        assert_eq!(
            reason(crashed, &panic),
            Some("panic: invalid freelist page")
        );
        assert_eq!(reason(crashed, trace), None);
        assert_eq!(reason(crashed, "a\nunknown flag\n"), Some("unknown flag"));
        assert_eq!(reason(runs, "a\nUnauthorized"), Some("Unauthorized"));
        assert_eq!(reason(runs, "an error\nmounted"), None);
        assert_eq!(reason(stopped, "an old error"), None);
        assert_eq!(reason("", "an error"), None);
    }
}
