//! Checks that files exist. A running service does not show that it has lost one, until it restarts.

use crate::prelude::*;

/// Adds the check `files` on each node: the paths that `needed` lists for it exist.
pub fn verify<'a, C>(
    cluster: &Cluster<C>,
    checks: &mut Checks,
    nodes: impl IntoIterator<Item = &'a Node>,
    needed: impl Fn(&Node) -> Vec<&'static str>,
) {
    let nodes = Vec::from_iter(nodes);
    let seen = cluster.survey(survey::each_of(nodes.iter().copied(), |node| {
        missing(needed(node))
    }));
    for node in nodes.into_iter().filter(|node| !needed(node).is_empty()) {
        check(checks, node, seen.of(node));
    }
}

/// Asks which of these paths do not exist. As a field of [`probes!`], it saves the round trip of [`verify`].
pub fn missing(paths: Vec<&'static str>) -> Asks<Observed<Vec<&'static str>>> {
    Vec::from_iter(paths.iter().copied().map(probe::file)).convert(move |files| {
        Observed::from_iter(files).map(|files: Vec<_>| {
            let lost = paths.iter().zip(files).filter(|(_, file)| file.is_none());
            lost.map(|(path, _)| *path).collect()
        })
    })
}

/// Adds the check `files` from the answer to [`missing`].
pub fn check(checks: &mut Checks, node: &Node, missing: &Observed<Vec<&str>>) {
    checks
        .on(node, "files")
        .evaluate(missing, |lost| match lost.as_slice() {
            [] => passed("all exist"),
            lost => failed(format!("missing: {}", lost.join(", "))),
        });
}
