//! Replaces the checks that a maintenance explains by one warning. Every other fault stays.

use arcus_contract::types::{Node, Problem};

use crate::cluster::site::Site;
use crate::commands::maintenance::stops_without;
use crate::commands::verify::causes::words;
use crate::model::verified::{CheckName, CheckReport};

/// For each check, whether the absence of these nodes explains it. Call it after `trace`.
pub fn explained(
    checks: &[CheckReport],
    nodes: &[Node],
    is_away: impl Fn(&str) -> bool,
) -> Vec<bool> {
    let names = |statement: &str, node: &Node| {
        words(statement).any(|it| it == node.name || it == node.address)
    };
    let is_about_them = |check: &CheckReport| {
        let statements = check.detail.split([';', '\n']);
        let mut of_nodes =
            (statements.filter(|it| nodes.iter().any(|node| names(it, node)))).peekable();
        check.node.as_deref().is_some_and(&is_away)
            || of_nodes.peek().is_some()
                && of_nodes.all(|it| {
                    nodes
                        .iter()
                        .any(|node| is_away(&node.name) && names(it, node))
                })
    };
    let find = |name: &CheckName| {
        let is_it = |it: &&CheckReport| {
            (&it.plugin, &it.id, &it.node) == (&name.plugin, &name.id, &name.node)
        };
        checks.iter().find(is_it)
    };
    Vec::from_iter(checks.iter().map(|check| {
        let chain = std::iter::successors(Some(check), |it| find(it.follows_from.as_ref()?));
        check.result != "passed" && chain.take(checks.len()).any(is_about_them)
    }))
}

/// Removes those checks. `items` has one for each check, and loses the same places.
pub fn drop_explained<T>(site: &Site, checks: &mut Vec<CheckReport>, items: &mut Vec<T>) {
    if !site.in_maintenance().is_empty() {
        let is_away = |node: &str| site.fleet.absences.maintenance(node).is_some();
        let dropped = explained(checks, &site.nodes(), is_away);
        let (mut one, mut other) = (dropped.iter(), dropped.iter());
        checks.retain(|_| one.next() != Some(&true));
        items.retain(|_| other.next() != Some(&true));
    }
}

pub fn warnings(site: &Site) -> Vec<CheckReport> {
    let all = site.in_maintenance();
    let away = Vec::from_iter(all.iter().filter_map(|it| it.node.as_deref()));
    let is_last =
        |it: &str| !stops_without(site, &[it]) && stops_without(site, &[&away[..], &[it]].concat());
    let risk = if stops_without(site, &away) {
        "; the cluster is stopped"
    } else if site.fleet.names().any(is_last) {
        "; no further node may fail"
    } else {
        ""
    };
    let report = |problem: &Problem| CheckReport {
        id: "maintenance".into(),
        plugin: "arcus".into(),
        title: "maintenance".into(),
        title_zh: "维护".into(),
        result: "warned".into(),
        detail: format!("{}{risk}", problem.message),
        remedy: problem.help.clone(),
        ..CheckReport::default()
    };
    all.iter().map(report).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{TestEngine, answering, not_simulated};

    #[tokio::test]
    async fn a_second_fault_is_not_explained() {
        let engine = TestEngine::new(answering(|_, _| Err(not_simulated()))).await;
        let check = |id: &str, node: Option<&str>, detail: &str, cause: Option<&str>| CheckReport {
            id: id.into(),
            node: node.map(String::from),
            result: "failed".into(),
            detail: detail.into(),
            follows_from: cause.map(|id| CheckName {
                id: id.into(),
                ..CheckName::default()
            }),
            ..CheckReport::default()
        };
        let cases = [
            (check("own", Some("m3"), "no answer", None), true),
            (
                check("peers", Some("m1"), "m1 cannot reach 10.0.0.3", None),
                true,
            ),
            (check("one", None, "/a on m3 is stopped", None), true),
            (check("heal", None, "5 files", Some("one")), true),
            (
                check(
                    "two",
                    None,
                    "/a on m2 is stopped; /a on m3 is stopped",
                    None,
                ),
                false,
            ),
            (check("copies", None, "5 files", Some("two")), false),
            (check("space", Some("m1"), "full", None), false),
        ];
        let (checks, expected): (Vec<_>, Vec<_>) = cases.into_iter().unzip();
        assert_eq!(
            explained(&checks, &engine.site().nodes(), |it| it == "m3"),
            expected
        );
    }
}
