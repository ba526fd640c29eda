//! Programs that RKE2 expects on a node: iptables for `hostPort`, and AppArmor's parser if the kernel uses AppArmor.

use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

const APPARMOR: &str = "/sys/module/apparmor/parameters/enabled";
/// Systems that call the package `iptables-nft` from version 9 on.
const ENTERPRISE: [&str; 5] = ["almalinux", "centos", "ol", "rhel", "rocky"];

probes! {
    pub struct Facts() {
        iptables: Observed<Output> = probe::query("iptables", []),
        parser: Observed<Output> = probe::query("apparmor", []),
        /// The kernel's switch.
        apparmor: Observed<Option<FileFact>> = probe::content(APPARMOR, 8),
    }
}

/// The packages of the programs that the node lacks.
pub fn missing(os: &Os, facts: &Facts) -> Vec<&'static str> {
    let lacks = |answer: &Observed<Output>| {
        answer
            .problem()
            .is_some_and(|problem| problem.code == "query.missing")
    };
    let is_on = |file: &Option<FileFact>| {
        file.as_ref()
            .is_some_and(|file| file.text().starts_with('Y'))
    };
    let mut packages = Vec::new();
    if lacks(&facts.iptables) {
        let major = os
            .version
            .split('.')
            .next()
            .and_then(|major| major.parse::<u32>().ok());
        let is_renamed = ENTERPRISE.contains(&os.id.as_str()) && major >= Some(9);
        packages.push(if is_renamed {
            "iptables-nft"
        } else {
            "iptables"
        });
    }
    if lacks(&facts.parser) && facts.apparmor.is_known_and(is_on) {
        packages.push("apparmor");
    }
    packages
}

/// Describes the programs for `verify`.
pub fn finding(os: &Os, facts: &Facts) -> Finding {
    match missing(os, facts).as_slice() {
        [] => passed("installed"),
        packages => warned(format!(
            "some pods cannot start; install {} on the node",
            packages.join(" and ")
        )),
    }
}
