//! Kernels of new distributions that need a change before they can run Kubernetes.

use arcus_sdk::prelude::*;

/// With this setting, the kernel adds `//&unconfined` to the AppArmor label of a process that enters a container.
/// containerd's profile denies its signals: https://github.com/containerd/containerd/issues/12886.
const STACKS_LABELS: &str = "kernel.apparmor_restrict_unprivileged_unconfined";

probes! {
    pub struct Facts() {
        stacks_labels: Observed<Option<String>> = probe::sysctl(STACKS_LABELS),
        modules: Observed<Output> = probe::query("modules", []),
    }
}

impl Facts {
    /// The checks `apparmor` and `kernel-modules`, on the kernels that they concern.
    pub fn check(&self, node: &Node, kernel: &str, checks: &mut Checks) {
        let stacks_labels = matches!(&self.stacks_labels, Known(Some(it)) if it.trim() == "1");
        if stacks_labels && version(kernel) >= Some((6, 17)) {
            checks.on(node, "apparmor").warned(format!(
                "{STACKS_LABELS} is 1, so programs of `kubectl exec`, exec probes and backup hooks may fail to send signals"
            ));
        }
        // Red Hat 10 has moved these modules to a package that its cloud images lack.
        if kernel.contains(".el10") {
            (checks.on(node, "kernel-modules")).evaluate(&self.modules, |found| {
                match found.is_ok() {
                    true => passed("br_netfilter and the modules of iptables are installed"),
                    false => failed(format!(
                        "the package kernel-modules-extra-{kernel} is missing"
                    )),
                }
            });
        }
    }
}

pub fn version(kernel: &str) -> Option<(u32, u32)> {
    let mut parts = kernel.split(['.', '-', '+']);
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kernel_versions() {
        assert_eq!(version("3.10.0-693.el7.x86_64"), Some((3, 10)));
        assert_eq!(version("6.1.0-18-amd64"), Some((6, 1)));
        assert_eq!(version("4.19+"), Some((4, 19)));
        assert_eq!(version("x"), None);
    }
}
