//! Removes the boot files that release 1 wrote for Calico and flannel. Today's files have other names.

use arcus_sdk::prelude::*;

type Probes = (Ask<Option<FileFact>>, Ask<Option<FileFact>>);
/// The answers to [`ask_boot_files`].
pub type BootFiles = <Probes as arcus_sdk::Probes>::Answers;

fn paths(network: &str) -> [String; 2] {
    [
        format!("/etc/sysctl.d/60-arcus-{network}.conf"),
        format!("/etc/modules-load.d/arcus-{network}.conf"),
    ]
}

/// The probes for [`remove_boot_files`].
pub fn ask_boot_files(network: &str) -> Probes {
    let [sysctl, module] = paths(network);
    (probe::file(sysctl), probe::file(module))
}

/// Removes the files that a node has, after the steps that replace them. So a reboot never finds neither.
pub fn remove_boot_files(
    network: &str,
    node: &Node,
    seen: &BootFiles,
    after: &[Planned],
    plan: &mut Plan,
) {
    let [sysctl, module] = paths(network);
    for (verb, path, file) in [
        ("remove-old-sysctl", sysctl, &seen.0),
        ("remove-old-module", module, &seen.1),
    ] {
        if file.is_known_and(Option::is_some) {
            plan.absent(verb, node, path).after(after);
        }
    }
}
