//! The OOM killer of a real kernel. Only the virtual machine's own memory is exhausted.

use anyhow::{Result, ensure};
use arcus_lab::{Node, wait_until};

use super::{Cluster, LIMIT};

/// It takes memory until the kernel kills it. As Traefik, it has the score -997 and no limit.
const POD: &str = "
apiVersion: v1
kind: Pod
metadata: { name: greedy }
spec:
  nodeName: vm
  priorityClassName: system-node-critical
  restartPolicy: Never
  containers: [{ name: greedy, image: busybox, command: [sh, -c, 'for part in 1 2 3; do dd if=/dev/zero bs=1500M count=1 | sleep 60 & done; wait'] }]
";
/// As an earlier release has left them.
const UNPROTECT: &str = "for id in $(pgrep ^gluster); do echo 0 >/proc/$id/oom_score_adj; done";

/// The ids of the processes whose names begin like this. Fails unless all have the lowest score.
pub fn protected(node: &Node<'_>, name: &str) -> Result<String> {
    let scores = node.sh(&format!(
        "for id in $(pgrep ^{name}); do grep -Hs . /proc/$id/oom_score_adj || :; done"
    ))?;
    ensure!(
        !scores.is_empty() && scores.lines().all(|it| it.ends_with(":-1000")),
        "{name}: {scores}"
    );
    Ok(scores)
}

impl Cluster<'_> {
    /// Leaves the node broken.
    pub fn runs_out_of_memory(&self) -> Result<()> {
        // They have started at a boot, or after a fence.
        let before = protected(&self.vm, "gluster")?;
        self.vm.sh(UNPROTECT)?;
        let verified = self
            .checkout
            .run(&["verify", "--read-only"], LIMIT)?
            .code(0)?;
        verified
            .says("not protected: gluster")?
            .says("systemReserved")?;
        self.checkout
            .run(
                &["apply", "--yes", "--no-verify", "--only", "storage"],
                LIMIT,
            )?
            .code(0)?;
        let killed = self.fill_memory()?;
        ensure!(
            protected(&self.vm, "gluster")? == before,
            "killed: {killed}"
        );
        self.vm
            .sh("ls /srv/shared/claims /srv/arcus-disks/claims")?;

        self.vm.sh(UNPROTECT)?;
        let killed = self.fill_memory()?;
        ensure!(
            killed.contains("(glusterfs)") && killed.contains("(glusterfsd)"),
            "killed: {killed}"
        );
        Ok(())
    }

    /// Returns the names of the processes that the kernel has killed, up to one of the pod.
    fn fill_memory(&self) -> Result<String> {
        self.vm.sh("dmesg --clear")?;
        self.users.apply(POD)?;
        let mut killed = String::new();
        wait_until("the kernel kills the pod", LIMIT / 4, || {
            std::thread::sleep(std::time::Duration::from_secs(5));
            // The SSH session can be among them.
            killed = self
                .vm
                .sh("dmesg | grep -o 'Killed process [0-9]* ([^ ]*' | cut -d ' ' -f 4 | xargs")
                .unwrap_or_default();
            Ok(killed.contains("(dd)"))
        })?;
        eprintln!("          killed: {}", killed.trim());
        self.users
            .until("delete pod greedy --grace-period=1", |_| true)?;
        Ok(killed)
    }
}
