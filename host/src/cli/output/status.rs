//! Shows the status below the health: pending work first, then the nodes, then the last run.

use arcus_engine::{NodeStatus, Status};

use crate::cli::output::View;
use crate::cli::output::table::table;
use crate::cli::paint::Paint;
use crate::cli::safe::Safe;
use crate::cli::untrusted::{Untrusted, without_name};
use crate::safe;

/// A table of more nodes would push the health off the screen, so it needs `-v`.
const LISTED_NODES: usize = 12;

pub fn status(status: &Status, view: View) -> Safe {
    let paint = view.paint;
    let mut text = Safe::new();
    if status.open.is_empty() {
        text.line(&safe!(
            "{}: {}",
            paint.bold(Untrusted::word(&status.cluster)),
            paint.green("nothing pending")
        ));
    } else {
        for open in &status.open {
            text.line(&safe!(
                "{} {}",
                paint.red("pending:"),
                Untrusted::line(open)
            ));
        }
        text.line(&safe!("{}:", paint.bold(Untrusted::word(&status.cluster))));
    }
    let reached = status.nodes.values().filter(|node| node.reached).count();
    let (managers, all) = status.managers;
    text.line(&safe!(
        "{} of {} nodes reached, {} of {} lock nodes",
        reached,
        status.nodes.len(),
        managers,
        all
    ));
    let holders: Vec<Safe> = status
        .address_holders
        .iter()
        .map(|node| Safe::of(&Untrusted::word(node)))
        .collect();
    if !holders.is_empty() {
        text.line(&safe!("virtual address on {}", Safe::join(&holders, ", ")));
    }
    if view.details || status.nodes.len() <= LISTED_NODES {
        let rows = (status.nodes.iter()).map(|(name, node)| row(name, node, paint));
        text.line(&"");
        text.push(&table(&Vec::from_iter(rows)));
    }
    text.line(&"");
    match &status.last_run {
        None => text.line(&"no earlier run in this folder"),
        Some(run) => {
            let end = run.end.as_deref().unwrap_or("interrupted");
            text.line(&safe!(
                "last run in this folder: {} at {}, {} ({})",
                Untrusted::word(&run.verb),
                Untrusted::word(&run.at),
                Untrusted::word(end),
                Untrusted::word(&run.run)
            ));
        }
    }
    text
}

fn row(name: &str, node: &NodeStatus, paint: Paint) -> Vec<Safe> {
    let roles: Vec<Safe> = node
        .roles
        .iter()
        .map(|role| Safe::of(&Untrusted::word(role)))
        .collect();
    let state = match (&node.trouble, node.reached) {
        (Some(trouble), _) => paint.red(Untrusted::line(without_name(&trouble.message, name))),
        (None, true) => Safe::of(&Untrusted::word(
            node.system.as_deref().unwrap_or("unknown system"),
        )),
        (None, false) => paint.red("not reached"),
    };
    let mark = if node.reached {
        paint.green("reached")
    } else {
        paint.red("unknown")
    };
    vec![
        paint.cyan(Untrusted::word(name)),
        mark,
        Safe::join(&roles, ","),
        state,
    ]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use arcus_engine::{ErrorDetail, LastRun};

    use super::*;

    fn sample() -> Status {
        let trouble = ErrorDetail {
            code: "node.unreachable".into(),
            message: "storage03: cannot reach root@10.0.0.33:22: timed out".into(),
            help: Some("Is the machine up?".into()),
            ..ErrorDetail::default()
        };
        Status {
            cluster: "demo".into(),
            open: vec!["eva@desk runs `apply` (run r7, last active 4 s ago)".into()],
            drills: vec![],
            holder: None,
            nodes: BTreeMap::from([
                (
                    "manage01".into(),
                    NodeStatus {
                        reached: true,
                        roles: vec!["manage".into(), "gateway".into()],
                        system: Some("debian 12, Linux 6.1".into()),
                        trouble: None,
                    },
                ),
                (
                    "storage03".into(),
                    NodeStatus {
                        reached: false,
                        roles: vec!["storage".into()],
                        system: None,
                        trouble: Some(trouble),
                    },
                ),
            ]),
            managers: (1, 1),
            address_holders: vec!["manage01".into()],
            last_run: Some(LastRun {
                run: "r6".into(),
                verb: "apply".into(),
                at: "2026-05-01T10:00:00.000Z".into(),
                end: Some("done".into()),
                open_steps: vec![],
            }),
        }
    }

    #[test]
    fn pending_work_comes_first() {
        insta::assert_snapshot!(status(&sample(), View::PAGE).as_str());
    }

    #[test]
    fn the_status_says_when_nothing_is_pending() {
        let quiet = Status {
            open: vec![],
            last_run: None,
            ..sample()
        };
        assert!(
            status(&quiet, View::PAGE)
                .as_str()
                .starts_with("demo: nothing pending\n")
        );
    }
}
