//! The operating system.

use crate::kernel::version;
use crate::observations::Observations;
use arcus_sdk::prelude::*;

/// The checks `os`, `arch`, `kernel`, `systemd`, `root` and `hosts-file`.
pub fn check(observed: &Observations<'_>, checks: &mut Checks) {
    let node = observed.node;
    checks
        .on(node, "os")
        .evaluate(&observed.facts.os, |os| system(observed, os));
    let architectures: Vec<&str> = observed
        .requirements
        .iter()
        .flat_map(|machine| machine.architectures.iter().map(String::as_str))
        .collect();
    if !architectures.is_empty() {
        checks.on(node, "arch").evaluate(&observed.facts.os, |os| {
            if architectures.contains(&os.arch.as_str()) {
                return passed(os.arch.clone());
            }
            let supported = architectures.join(" or ");
            failed(format!("{}, supported: {supported}", os.arch))
        });
    }
    checks
        .on(node, "kernel")
        .evaluate(&observed.facts.os, |os| match version(&os.kernel) {
            Some(found) if found >= (3, 10) => passed(os.kernel.clone()),
            Some(_) => failed(format!("{}: containers need 3.10", os.kernel)),
            None => arcus_sdk::unknown(format!("cannot read the version {:?}", os.kernel)),
        });
    checks
        .on(node, "systemd")
        .evaluate(&observed.facts.systemd, |directory| match directory {
            Some(_) => passed("running"),
            None => failed("/run/systemd/system does not exist: use a system with systemd"),
        });
    checks
        .on(node, "root")
        .evaluate(&observed.facts.user, |output| match output.text().trim() {
            "0" => passed("user id 0"),
            other => failed(format!(
                "user id {other}: log in as root, or as a user with sudo"
            )),
        });
    checks
        .on(node, "hosts-file")
        .evaluate(&observed.facts.hosts, |change| match &change.template {
            None => passed("its names stay after a boot"),
            Some(template) => warned(format!(
                "cloud-init writes it at each boot: add your own names to {template}, too"
            )),
        });
}

fn system(observed: &Observations<'_>, os: &Os) -> arcus_sdk::Finding {
    let name = format!("{} {}, kernel {}", os.id, os.version, os.kernel);
    let unsupported = observed
        .requirements
        .iter()
        .find(|machine| !machine.systems.is_empty() && !machine.systems.contains(&os.id));
    if let Some(machine) = unsupported {
        return failed(format!(
            "{name}; {} supports {}",
            machine.role,
            machine.systems.join(", ")
        ));
    }
    match (os.id.as_str(), os.version.split('.').next(), Family::of(os)) {
        ("debian", Some("12" | "13"), _) => passed(name),
        (_, _, Some(_)) => warned(format!("{name}: Arcus was not tested on it")),
        (_, _, None) => failed(format!(
            "{name}: package names are unknown; use a system of Debian's or Red Hat's family"
        )),
    }
}
