//! Result of an apply: nodes that are not done, jobs that still run, and totals.

use arcus_engine::{Applied, NodeEnd};

use crate::cli::console::count;
use crate::cli::output::name_ranges::{FEW, counted};
use crate::cli::paint::Paint;
use crate::cli::safe::Safe;
use crate::cli::untrusted::Untrusted;
use crate::safe;

pub fn applied(applied: &Applied, paint: Paint) -> Safe {
    let mut text = Safe::new();
    let mut groups: Vec<(&NodeEnd, Vec<&str>)> = Vec::new();
    for (node, end) in applied.nodes.iter().filter(|it| *it.1 != NodeEnd::Done) {
        match groups.iter_mut().find(|it| it.0 == end) {
            Some((_, nodes)) => nodes.push(node),
            None => groups.push((end, vec![node])),
        }
    }
    for (end, nodes) in groups {
        let words = end.to_string();
        let painted = if matches!(
            end,
            NodeEnd::Blocked(_) | NodeEnd::OutsideLimit | NodeEnd::Away
        ) {
            paint.yellow(Untrusted::line(&words))
        } else {
            paint.red(Untrusted::line(&words))
        };
        if nodes.len() > FEW {
            text.line(&safe!("{}: {}", paint.cyan(counted(&nodes)), painted));
            continue;
        }
        for node in nodes {
            text.line(&safe!("{}: {}", paint.cyan(Untrusted::word(node)), painted));
        }
    }
    for job in &applied.detached {
        text.line(&safe!(
            "{} {}; to continue with it: arcus apply",
            paint.yellow("still running:"),
            Untrusted::line(job)
        ));
    }
    let done = applied
        .nodes
        .values()
        .filter(|end| **end == NodeEnd::Done)
        .count();
    let mut line = safe!(
        "{} applied in {}; {} of {} nodes done",
        count(applied.performed, "step", "steps"),
        count(applied.rounds, "round", "rounds"),
        done,
        applied.nodes.len()
    );
    if applied.outside_limit > 0 {
        line.push(&safe!(
            "; {} skipped by --limit",
            count(applied.outside_limit, "step", "steps")
        ));
    }
    if !applied.run.is_empty() {
        line.push(&safe!(" (run {})", Untrusted::word(&applied.run)));
    }
    text.line(&line);
    text
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn only_nodes_that_are_not_done_are_listed() {
        let report = Applied {
            run: "20260501-100000-ab".into(),
            performed: 31,
            rounds: 4,
            nodes: BTreeMap::from([
                ("manage01".into(), NodeEnd::Done),
                (
                    "storage02".into(),
                    NodeEnd::Blocked("storage03 of its group did not answer".into()),
                ),
                ("storage03".into(), NodeEnd::NotReached),
            ]),
            outside_limit: 2,
            detached: vec!["grctl init on manage01".into()],
        };
        insta::assert_snapshot!(applied(&report, Paint::new(false)).as_str());
    }
}
