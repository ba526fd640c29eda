//! The real scripts that replace the data of etcd, killed before each change.

use arcus_changes::script::{Files, Script};

const DATA: &str = "/var/lib/etcd/member/snap/db";
const ETCD: &str = "/etc/kubernetes/manifests/etcd.yaml";
const MANIFEST: &str = "  - --name=k1\n  - --initial-advertise-peer-urls=https://10.0.0.1:2380\n  - --initial-cluster=k1=old\n  image: etcd:3.6.5-0\n";

fn survives_each_kill(commands: &[&[&str]], check: impl Fn(&Files)) {
    let text = include_str!("../../src/steps/recovery/restore.sh").replace(
        "# <rebuild.sh>",
        include_str!("../../src/steps/recovery/rebuild.sh"),
    );
    let script = Script {
        text: &text,
        stand_ins: include_str!("etcd-stand-ins.sh"),
        files: &[
            (DATA, "own\n"),
            (ETCD, MANIFEST),
            (
                "/etc/kubernetes/manifests/kube-apiserver.yaml",
                "  - kube-apiserver\n",
            ),
            ("/etc/kubernetes/admin.conf", ""),
            ("/var/lib/arcus-kubernetes/etcd-snapshot.db", "snapshot\n"),
            ("/var/lib/arcus-kubernetes/rebuild/stays", ""),
            ("/added", ""),
        ],
    };
    script.survives_each_kill(commands, |files| {
        let is_kept =
            |(path, it): (&String, &String)| path.starts_with("/var/lib/etcd-") && it == "own\n";
        assert!(
            files.iter().any(is_kept),
            "the old data is gone: {files:#?}"
        );
        assert!(files.contains_key("/etc/kubernetes/manifests/kube-apiserver.yaml"));
        assert!(files.contains_key(ETCD));
        check(files);
    });
}

#[test]
fn a_snapshot_replaces_the_data() {
    survives_each_kill(&[&["read"], &["start"]], |files| {
        assert_eq!(files[DATA], "restored snapshot\n")
    });
}

#[test]
fn the_survivor_starts_with_its_own_data() {
    survives_each_kill(&[&["prepare"], &["seed"]], |files| {
        assert_eq!(files[DATA], "restored own\n");
        assert_eq!(files["/var/lib/arcus-kubernetes/rebuild/revision"], "42\n");
    });
}

#[test]
fn another_member_joins_it_without_data() {
    survives_each_kill(&[&["prepare"], &["rejoin", "10.0.0.2"]], |files| {
        assert!(!files.contains_key(DATA) && !files["/added"].contains("isLearner"));
        let members = "- --initial-cluster=k2=https://10.0.0.2:2380,k1=https://10.0.0.1:2380\n  - --initial-cluster-state=existing\n  image";
        assert!(files[ETCD].contains(members), "{}", files[ETCD]);
    });
}
