//! Installs iptables. Red Hat 9 has two packages that provide this name, and with EPEL, dnf can choose the legacy one.

use crate::prelude::*;

/// Systems that call the package `iptables-nft` from version 9 on.
const ENTERPRISE: [&str; 5] = ["almalinux", "centos", "ol", "rhel", "rocky"];

probes! {
    /// What decides the name of the package.
    pub struct Package() {
        os: Observed<Os> = probe::os(),
        legacy: Observed<Option<String>> = probe::package("iptables-legacy"),
    }
}

impl Package {
    /// Adds the step `iptables`. The manifest needs the packages `iptables` and `iptables-nft`.
    pub fn plan(&self, node: &Node, plan: &mut Plan) -> Planned {
        // A second back end would hide the rules of a node that runs.
        let name = match (&self.os, &self.legacy) {
            (Known(os), Known(None)) => name(os),
            _ => "iptables",
        };
        plan.package("iptables", node, name).known(&self.os)
    }
}

/// The package for a machine that has no iptables.
pub fn name(os: &Os) -> &'static str {
    let major = os.version.split('.').next().and_then(|it| it.parse().ok());
    match ENTERPRISE.contains(&os.id.as_str()) && major >= Some(9_u32) {
        true => "iptables-nft",
        false => "iptables",
    }
}
