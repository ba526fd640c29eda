//! Checks of the CIS benchmark.

use crate::config::{Config, layout};
use crate::facts::cis::{self, CisCheck};
use arcus_kubernetes::pods;
use arcus_sdk::prelude::*;

/// Adds a check `cis-NUMBER` for each check of the benchmark. Without the setting, it adds only `hardening`.
pub fn verify(cluster: &Cluster<Config>, seen: &PerNode<Observed<Output>>, checks: &mut Checks) {
    let (config, nodes) = (&cluster.config, layout::all(cluster));

    if !config.is_hardened() {
        let fails = |check: &&CisCheck| {
            let fails = |it: &Output| check.result(it).is_err();
            (nodes.iter()).any(|node| check.applies_to(node) && seen.of(node).is_known_and(fails))
        };
        let failed =
            Vec::from_iter(cis::CHECKS.iter().filter(fails).map(|it| it.number)).join(", ");
        if !failed.is_empty() {
            let found = format!("the cluster fails these checks of the CIS benchmark: {failed}");
            checks.of_cluster("hardening").warned(found);
        }
        return;
    }
    for node in &nodes {
        for check in cis::CHECKS.iter().filter(|it| it.applies_to(node)) {
            let id = format!("cis-{}", check.number.replace('.', "-"));
            checks.on(node, &id).evaluate(seen.of(node), |output| {
                let runs = |name: &str| output.text().contains(&format!("runs {name}\n"));
                let program = check.argument().map(|it| it.0);
                if let Some(name) = program.filter(|name| !runs(name)) {
                    return pending(pods::START_S, format!("{name} does not run"));
                }
                match check.result(output) {
                    Ok(value) => passed(value),
                    Err(why) if check.is_overridden(config) => {
                        warned(format!("{why}, because of a setting in the cluster file"))
                    }
                    Err(why) => failed(why),
                }
            });
        }
    }
}
