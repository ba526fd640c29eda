//! Host names and machine ids. Cloned machines share them.

use crate::observations::Observations;
use arcus_sdk::prelude::*;

/// The checks `hostname-unique` and `machine-id-unique`.
pub fn check(all: &[Observations<'_>], checks: &mut Checks) {
    let twins = |observed: &Observations<'_>, of: fn(&Os) -> &str| -> Vec<&str> {
        let own = observed.facts.os.known().map(of);
        let same = |other: &&Observations<'_>| {
            other.node.name != observed.node.name
                && own.is_some()
                && other.facts.os.known().map(of) == own
        };
        all.iter()
            .filter(same)
            .map(|other| other.node.name.as_str())
            .collect()
    };
    for observed in all {
        checks
            .on(observed.node, "hostname-unique")
            .evaluate(&observed.facts.os, |os| {
                let twins = twins(observed, |os| &os.hostname);
                if os.hostname.is_empty() || os.hostname.starts_with("localhost") {
                    failed(format!(
                        "host name {:?}: set a unique one with hostnamectl",
                        os.hostname
                    ))
                } else if twins.is_empty() {
                    passed(os.hostname.clone())
                } else {
                    failed(format!(
                        "{} is also the host name of {}: change it with hostnamectl",
                        os.hostname,
                        twins.join(", ")
                    ))
                }
            });
        checks.on(observed.node, "machine-id-unique").evaluate(&observed.facts.os, |os| {
            let twins = twins(observed, |os| &os.machine_id);
            if os.machine_id.is_empty() {
                failed("no machine id: run systemd-machine-id-setup")
            } else if twins.is_empty() {
                passed(os.machine_id.clone())
            } else {
                failed(format!("{} has the same id: remove /etc/machine-id on the cloned machine, run systemd-machine-id-setup and reboot", twins.join(", ")))
            }
        });
    }
}
