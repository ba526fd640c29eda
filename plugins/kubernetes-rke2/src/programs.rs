//! Programs that RKE2 expects on a node: iptables for `hostPort`, and AppArmor's parser if the kernel uses AppArmor.

use arcus_sdk::prelude::*;
use arcus_sdk::{Finding, iptables};

const APPARMOR: &str = "/sys/module/apparmor/parameters/enabled";

probes! {
    pub struct Facts() {
        iptables: Observed<Output> = probe::query("iptables", []),
        tar: Observed<Output> = probe::query("tar", []),
        parser: Observed<Output> = probe::query("apparmor", []),
        /// The kernel's switch.
        apparmor: Observed<Option<FileFact>> = probe::content(APPARMOR, 8),
    }
}

fn lacks(answer: &Observed<Output>) -> bool {
    answer
        .problem()
        .is_some_and(|problem| problem.code == "query.missing")
}

impl Facts {
    /// Whether the node may be unable to unpack the release archive.
    pub fn may_lack_tar(&self) -> bool {
        self.tar.known().is_none()
    }
}

/// The packages of the programs that the node lacks.
pub fn missing(os: &Os, facts: &Facts) -> Vec<&'static str> {
    let is_on = |file: &Option<FileFact>| {
        file.as_ref()
            .is_some_and(|file| file.text().starts_with('Y'))
    };
    let mut packages = Vec::new();
    if lacks(&facts.iptables) {
        packages.push(iptables::name(os));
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
