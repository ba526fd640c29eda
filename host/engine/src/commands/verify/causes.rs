//! Finds out why checks did not pass: a node that was not reached, or the failure of a check that they depend on.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use arcus_contract::types::Node;

use crate::cluster::site::Site;
use crate::model::verified::{CheckName, CheckReport};

/// Marks the checks that did not pass, and that are about one of these nodes or name it.
pub fn blame<'a>(checks: &mut [CheckReport], missing: impl Iterator<Item = &'a Node> + Clone) {
    for check in checks.iter_mut().filter(|check| check.result != "passed") {
        let is_cause = |node: &&Node| {
            check.node.as_ref() == Some(&node.name)
                || words(&check.detail).any(|word| word == node.name || word == node.address)
        };
        check.cause = missing.clone().find(is_cause).map(|node| node.name.clone());
    }
}

pub fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && !"-.".contains(c))
}

/// Marks the consequences of other checks, by `depends-on` in the manifests. Call it after [`blame`].
pub fn trace(site: &Site, checks: &mut [CheckReport]) {
    let manifests = site.plugins.manifests();
    let concern = |check: &CheckReport| manifests.get(&check.plugin).map(|it| it.concern.as_str());
    let dependencies = |check: &CheckReport| {
        let title = manifests.get(&check.plugin)?.checks.get(&check.id)?;
        let full = |name: &String| match name.contains('/') {
            true => name.clone(),
            false => format!("{}/{name}", concern(check).unwrap_or_default()),
        };
        Some(Vec::from_iter(title.depends_on.iter().map(full)))
    };
    let links = Vec::from_iter(checks.iter().map(|it| Link {
        name: format!("{}/{}", concern(it).unwrap_or_default(), it.id),
        depends_on: dependencies(it).unwrap_or_default(),
    }));
    follow(checks, &links, site.cluster.nodes.iter().map(|it| &it.node));
}

/// The place of a check among the others. All names are `CONCERN/ID`.
struct Link {
    name: String,
    depends_on: Vec<String>,
}

/// The failures of one check on its nodes.
#[derive(Default)]
struct Failures<'a> {
    /// By the node that they are about. Each value is the index of a check.
    about: BTreeMap<&'a str, usize>,
    first: Option<usize>,
    /// A failed check of the whole cluster.
    of_cluster: Option<usize>,
    /// Some node has passed, or the failure names its nodes.
    is_partial: bool,
}

fn follow<'a>(checks: &mut [CheckReport], links: &[Link], nodes: impl Iterator<Item = &'a Node>) {
    let names: HashMap<&str, &str> = nodes
        .flat_map(|it| [(&*it.name, &*it.name), (&*it.address, &*it.name)])
        .collect();
    // The nodes in each statement of a detail.
    let named = |check: &CheckReport| -> Vec<BTreeSet<&str>> {
        let statements = check.detail.split([';', '\n']);
        let all = statements.map(|it| words(it).filter_map(|it| names.get(it).copied()).collect());
        all.filter(|it: &BTreeSet<_>| !it.is_empty()).collect()
    };
    let own = |check: &CheckReport| names.get(check.node.as_deref()?).copied();
    let mut failures = HashMap::<&str, Failures<'_>>::new();
    for (index, (check, link)) in checks.iter().zip(links).enumerate() {
        let found = failures.entry(&link.name).or_default();
        if !matches!(check.result.as_str(), "failed" | "pending") {
            found.is_partial |= check.node.is_some() && check.cause.is_none();
            continue;
        }
        found.first.get_or_insert(index);
        if let Some(node) = own(check) {
            found.about.insert(node, index);
        } else {
            found.of_cluster = Some(index);
            for node in named(check).into_iter().flatten() {
                found.about.insert(node, index);
                found.is_partial = true;
            }
        }
    }
    let mut causes: Vec<Option<usize>> = vec![None; checks.len()];
    for (index, (check, link)) in checks.iter().zip(links).enumerate() {
        if check.result == "passed" || check.cause.is_some() {
            continue;
        }
        // Plugins cannot know each other's dependencies, so these can form a circle.
        let is_other =
            |it: &usize| std::iter::successors(Some(*it), |it| causes[*it]).all(|it| it != index);
        let failed = || {
            link.depends_on
                .iter()
                .filter_map(|it| failures.get(it.as_str()))
        };
        let on = |node: &str| failed().find_map(|it| it.about.get(node).copied().filter(is_other));
        let everywhere = failed()
            .filter(|it| !it.is_partial)
            .find_map(|it| it.first.filter(is_other));
        let statements = named(check);
        let in_detail = match &statements[..] {
            [] if check.node.is_none() => failed().find_map(|it| it.of_cluster.filter(is_other)),
            // A statement about another node is another fault.
            all => (all.iter().map(|it| it.iter().find_map(|it| on(it))))
                .reduce(|first, next| next.and(first))
                .flatten(),
        };
        causes[index] = own(check).and_then(on).or(in_detail).or(everywhere);
    }
    for (index, cause) in causes.into_iter().enumerate() {
        checks[index].follows_from = cause.map(|it| CheckName {
            plugin: checks[it].plugin.clone(),
            id: checks[it].id.clone(),
            node: checks[it].node.clone(),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(number: u8) -> Node {
        Node {
            name: format!("k{number}"),
            address: format!("10.0.0.{number}"),
            roles: vec![],
            labels: vec![],
        }
    }

    #[test]
    fn a_missing_node_explains_only_the_checks_that_name_it() {
        let details = [
            "not connected: k1",
            "10.0.0.1:/data is down",
            "k12 and 10.0.0.12 are full",
        ];
        let mut checks = details.map(|detail| CheckReport {
            result: "failed".into(),
            detail: detail.into(),
            ..CheckReport::default()
        });
        blame(&mut checks, [&node(1)].into_iter());
        assert_eq!(
            checks.map(|check| check.cause.is_some()),
            [true, true, false]
        );
    }

    /// The failed checks that are no consequence. Each line is `ID[@NODE] RESULT DEPENDENCY DETAIL`.
    fn shown(lines: &[&str]) -> Vec<String> {
        let read = |line: &&str| {
            let words = Vec::from_iter(line.splitn(4, ' '));
            let mut name = words[0].split('@').map(String::from);
            let check = CheckReport {
                id: name.next().unwrap(),
                node: name.next(),
                result: words[1].into(),
                detail: words.get(3).copied().unwrap_or_default().into(),
                ..CheckReport::default()
            };
            let link = Link {
                name: check.id.clone(),
                depends_on: vec![words[2].into()],
            };
            (check, link)
        };
        let (mut checks, links): (Vec<_>, Vec<_>) = lines.iter().map(read).unzip();
        follow(&mut checks, &links, [1, 2, 3].map(node).iter());
        let all = checks.iter().zip(lines);
        all.filter(|(it, _)| it.result != "passed" && !it.is_consequence())
            .map(|(_, line)| line.split(' ').next().unwrap().into())
            .collect()
    }

    #[test]
    fn a_failure_explains_what_depends_on_it_and_is_about_its_node() {
        let found = shown(&[
            "pod@k3 pending ready",
            "runtime@k1 passed -",
            "runtime@k3 failed -",
            "ready@k1 passed runtime",
            "ready@k3 failed runtime",
            "routes@k1 failed ready no answer from 10.0.0.3; try again",
            "lost warned ready k3 is fenced",
        ]);
        assert_eq!(found, ["runtime@k3"]);
    }

    #[test]
    fn an_independent_fault_stays() {
        let found = shown(&[
            "runtime@k1 passed -",
            "runtime@k2 warned -",
            "runtime@k3 failed -",
            "ready@k1 failed runtime",
            "ready@k2 failed runtime",
            "pods failed runtime a on k3; b on k1",
            "metrics failed runtime no answer",
        ]);
        let expected = [
            "runtime@k2",
            "runtime@k3",
            "ready@k1",
            "ready@k2",
            "pods",
            "metrics",
        ];
        assert_eq!(found, expected);
    }

    #[test]
    fn a_failure_of_the_cluster_explains_the_nodes_that_it_names_or_all() {
        let found = shown(&[
            "bricks failed - the brick on k3 is stopped",
            "heal pending bricks 2 files",
            "mount@k1 failed bricks",
            "mount@k3 failed bricks",
            "leader failed -",
            "pod@k1 failed leader",
            "api@k1 failed -",
            "api@k2 failed -",
            "version unknown api",
        ]);
        assert_eq!(found, ["bricks", "mount@k1", "leader", "api@k1", "api@k2"]);
    }

    #[test]
    fn of_a_circle_one_check_stays() {
        assert_eq!(shown(&["a failed b", "b failed c", "c failed a"]), ["c"]);
    }
}
