//! Finds out why checks did not pass: a node that was not reached, or what a program logged.

use arcus_contract::facts::Fact;
use arcus_contract::types::Node;
use arcus_node::{Look, Seen};

use crate::cluster::site::Site;
use crate::model::verified::CheckReport;

/// Marks the checks that did not pass, and that are about one of these nodes or name it.
pub fn blame<'a>(checks: &mut [CheckReport], missing: impl Iterator<Item = &'a Node> + Clone) {
    for check in checks.iter_mut().filter(|check| check.result != "passed") {
        let words = || {
            check
                .detail
                .split(|c: char| !c.is_alphanumeric() && !"-.".contains(c))
        };
        let is_cause = |node: &&Node| {
            check.node.as_ref() == Some(&node.name)
                || words().any(|word| word == node.name || word == node.address)
        };
        check.cause = missing.clone().find(is_cause).map(|node| node.name.clone());
    }
}

/// Adds the last log line to each failed check whose manifest names a unit.
pub async fn add_logs(site: &Site, checks: &mut [CheckReport]) {
    let manifests = site.plugins.manifests();
    let (mut failed, mut looks) = (Vec::new(), Vec::new());
    for check in checks
        .iter_mut()
        .filter(|check| check.result == "failed" && check.cause.is_none())
    {
        let title = manifests
            .get(&check.plugin)
            .and_then(|manifest| manifest.checks.get(&check.id));
        let (Some(unit), Some(node)) = (title.and_then(|title| title.log.as_ref()), &check.node)
        else {
            continue;
        };
        let of_unit = format!("_SYSTEMD_UNIT={unit}");
        let argv = [
            "journalctl",
            "--quiet",
            "--lines=1",
            "--output=cat",
            &of_unit,
        ];
        let look = Look::Command {
            argv: argv.map(String::from).into(),
            stdin: String::new(),
            timeout_s: 5,
            limit: 4096,
        };
        looks.push((node.clone(), look));
        failed.push(check);
    }
    if looks.is_empty() {
        return;
    }
    for (check, seen) in failed.into_iter().zip(site.fleet.look(looks).await) {
        let Ok(Seen::Fact(fact)) = seen else { continue };
        if let Ok(Fact::Query(output)) = site.store.redactor().answer(Ok(fact)) {
            let text = String::from_utf8_lossy(&output.stdout);
            check.log = text
                .lines()
                .next()
                .map(|line| line.chars().take(400).collect());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_node_explains_only_the_checks_that_name_it() {
        let node = Node {
            name: "k1".into(),
            address: "10.0.0.1".into(),
            roles: vec![],
            labels: vec![],
        };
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
        blame(&mut checks, [&node].into_iter());
        assert_eq!(
            checks.map(|check| check.cause.is_some()),
            [true, true, false]
        );
    }
}
