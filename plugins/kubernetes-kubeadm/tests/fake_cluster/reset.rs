//! The real script of a reset, in temporary folders. It deletes only what belongs to Kubernetes.

use std::process::Command;

/// Runs `prepare` and the script. Returns what it has printed, then the files that are left.
fn reset(prepare: &str) -> String {
    run(prepare, "")
}

fn run(prepare: &str, role: &str) -> String {
    let output = Command::new("timeout")
        .args([
            "60",
            "unshare",
            "--mount",
            "--net",
            "sh",
            "-c",
            include_str!("reset-node.sh"),
            "node",
        ])
        .args([
            prepare,
            include_str!("../../src/steps/nodes/reset.sh"),
            role,
        ])
        .output()
        .unwrap();
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "{error}\nthis test needs root; run it with `cargo xtask test --lab`"
    );
    String::from_utf8(output.stdout).unwrap()
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn etcd_is_deleted_only_on_a_control_plane() {
    assert_eq!(reset(":"), "/var/lib/etcd/member/db\n");
    assert_eq!(
        reset("echo '    - --data-dir=/var/lib/etcd' >/etc/kubernetes/manifests/etcd.yaml"),
        ""
    );
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_volume_below_a_linked_folder_of_the_kubelet_keeps_its_files() {
    let left = reset(
        "mv /var/lib/kubelet /srv/kubelet; ln -s /srv/kubelet /var/lib/kubelet; mkdir /srv/data '/srv/kubelet/pods/a b'; \
         touch /srv/data/rows; ln -s /srv/data /var/log/pods; mount --bind /srv/data '/srv/kubelet/pods/a b'",
    );
    assert_eq!(left, "/srv/data/rows\n/var/lib/etcd/member/db\n");
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn nothing_is_deleted_of_another_cluster_or_on_a_disk_with_other_data() {
    for (prepare, says) in [
        (
            "echo other >/var/lib/arcus-kubernetes/cluster",
            "belongs to another cluster",
        ),
        (
            "mv /var/lib/kubelet/* /srv; rmdir /var/lib/kubelet; ln -s /srv /var/lib/kubelet; touch /srv/.photos",
            "/srv/.photos is in the kubelet's folder",
        ),
    ] {
        let left = reset(prepare);
        assert!(left.contains(says) && left.contains("/pods/file"), "{left}");
    }
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_node_that_leaves_has_the_same_checks_and_a_worker_keeps_the_folder_of_etcd() {
    let kubeadm = "ln -sf /bin/echo /run/programs/kubeadm";
    for (role, skips) in [("worker", true), ("control-plane", false)] {
        let said = run(kubeadm, role);
        assert!(said.starts_with("reset --force"), "{said}");
        assert_eq!(said.contains("--skip-phases remove-etcd-member"), skips);
    }
    let disk = "mount -t tmpfs tmpfs /var/lib/kubelet; touch /var/lib/kubelet/photos";
    let said = run(&format!("{kubeadm}; {disk}"), "worker");
    assert!(said.starts_with("error: /var/lib/kubelet/photos"), "{said}");
    assert!(!said.contains("--force"), "{said}");
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn network_namespaces_are_deleted_only_for_pods_that_are_left() {
    let said = reset(
        r#"mkdir /run/netns; touch /run/netns/cni-1a /run/netns/cni-2b; ln -sf /bin/echo /run/programs/ip; rm /run/programs/ctr
        echo 'case "$3 $4" in "containers list") echo pod ;; "containers info") echo " \"path\": \"/var/run/netns/cni-1a\"" ;; esac' >/run/programs/ctr
        chmod +x /run/programs/ctr"#,
    );
    assert!(
        said.contains("netns delete cni-1a") && !said.contains("cni-2b"),
        "{said}"
    );
}
