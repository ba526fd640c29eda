//! Checks before Kubernetes is installed: resource limits of the kernel, and gateways that run applications.

use crate::layout::WORKER;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// Exists only with version 2 of cgroups, and lists the controllers.
const CONTROLLERS: &str = "/sys/fs/cgroup/cgroup.controllers";
/// Exists with version 1, if the kernel can limit memory.
const MEMORY_1: &str = "/sys/fs/cgroup/memory";
/// Has `1` if SELinux enforces its policy.
const SELINUX: &str = "/sys/fs/selinux/enforce";
/// How the kernel gets a missing controller.
const ENABLE: &str = "remove `cgroup_disable` from the kernel's boot parameters, and on a Raspberry Pi add `cgroup_enable=memory`";
/// What the kubelet needs.
const NEEDED: [&str; 4] = ["cpuset", "cpu", "memory", "pids"];
/// The first minor version whose kubelet refuses machines with version 1 of cgroups.
const CGROUP_2: u32 = 35;

probes! {
    struct Kernel() {
        controllers: Observed<Option<FileFact>> = probe::content(CONTROLLERS, 1_024),
        memory: Observed<Option<DirectoryFact>> = probe::directory(MEMORY_1),
        selinux: Observed<Option<FileFact>> = probe::content(SELINUX, 1),
    }
}

/// Adds the checks `cgroups` and `gateways`. `minor`: that of Kubernetes, such as 34 for 1.34.
pub fn inspect<C>(cluster: &Cluster<C>, nodes: &[&Node], minor: u32, checks: &mut Checks) {
    let seen = cluster.ask_each(nodes.iter().copied(), Kernel::ask());
    for node in nodes {
        let Kernel {
            controllers,
            memory,
            selinux,
        } = seen.of(node);
        if selinux.is_known_and(|file| file.as_ref().is_some_and(|file| file.content == b"1")) {
            checks.on(node, "selinux-mode").warned("enforcing, which Arcus was not tested with; if pods cannot read their files, run `setenforce 0`");
        }
        let lacks_memory = memory.is_known_and(Option::is_none);
        checks.on(node, "cgroups").evaluate(controllers, |file| {
            let controllers = file.as_ref().map(FileText::text);
            cgroups(minor, controllers.as_deref(), lacks_memory)
        });
    }
    let Some(gateway) = &cluster.offers.gateway else {
        return;
    };
    let idle = cluster.named(&gateway.nodes).into_iter();
    let idle = idle.filter(|node| !node.has_role(WORKER));
    let idle: Vec<&str> = idle.map(|node| node.name.as_str()).collect();
    let check = checks.of_cluster("gateways");
    match idle.is_empty() {
        true => check.passed("all run applications"),
        false => check.warned(format!(
            "{} run no applications, so services with `externalTrafficPolicy: Local` do not answer there; give them the role `worker`, or use the policy `Cluster`",
            idle.join(", ")
        )),
    }
}

/// `controllers`: those of version 2. `lacks_memory`: version 1 has no controller for memory.
fn cgroups(minor: u32, controllers: Option<&str>, lacks_memory: bool) -> Finding {
    let Some(controllers) = controllers else {
        return match minor >= CGROUP_2 {
            true => failed(format!(
                "version 1, which Kubernetes 1.{minor} refuses; boot with systemd.unified_cgroup_hierarchy=1"
            )),
            false if lacks_memory => failed(format!(
                "version 1, and the kernel has no controller memory; {ENABLE}"
            )),
            false => warned("version 1; Kubernetes 1.35 and later need version 2"),
        };
    };
    let has = |name: &&str| controllers.split_whitespace().any(|own| own == *name);
    let missing: Vec<&str> = NEEDED.into_iter().filter(|name| !has(name)).collect();
    match missing.is_empty() {
        true => passed("version 2"),
        false => failed(format!(
            "the kernel has no controller {}; {ENABLE}",
            missing.join(", ")
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_controllers_and_old_cgroups_are_reported() {
        let of = |minor, controllers| cgroups(minor, controllers, false);
        assert_eq!(
            of(34, Some("cpuset cpu io memory pids\n")),
            passed("version 2")
        );
        assert_eq!(
            of(34, Some("cpuset cpu\n")),
            failed(format!(
                "the kernel has no controller memory, pids; {ENABLE}"
            ))
        );
        assert_eq!(
            of(34, None),
            warned("version 1; Kubernetes 1.35 and later need version 2")
        );
        assert_eq!(
            cgroups(34, None, true),
            failed(format!(
                "version 1, and the kernel has no controller memory; {ENABLE}"
            ))
        );
        assert_ne!(of(35, None), of(34, None));
    }
}
