//! The program restores what the releases have saved.

use super::cluster::{PROGRAM, TestCluster};

const SCRIPTS: [&str; 2] = [
    include_str!("../../../../../tests/fixtures/release-3/backup/arcus-backup.sh"),
    include_str!("../../../../../tests/fixtures/release-4/backup/arcus-backup.sh"),
];
const DESCRIBE_NOTE: &str = "echo $(stat -c '%u:%g %a' note) $(cat note)";

fn fixture(release: u8, name: &str) -> String {
    let own = env!("CARGO_MANIFEST_DIR");
    format!("{own}/../../tests/fixtures/release-{release}/backup/{name}")
}

fn stored(release: u8, name: &str) -> String {
    std::fs::read_to_string(fixture(release, name)).unwrap()
}

/// An empty node with the recorded repository.
fn reinstalled(release: u8) -> TestCluster {
    let archive = std::fs::read(fixture(release, "repository.tar")).unwrap();
    let cluster = TestCluster::with_repository(&archive).with_place();
    // The id of a fake cluster is fixed, so restic gets the recorded one in its place.
    let settings = stored(release, "arcus-backup/wanted/settings");
    let recorded = settings.lines().find_map(|it| it.strip_prefix("cluster="));
    let (fake, recorded) = (cluster.lab.input().cluster_id, recorded.unwrap());
    cluster.before_restic(&format!(
        r#"for word; do shift; [ "$word" != {fake} ] || word={recorded}; set -- "$@" "$word"; done"#
    ));
    cluster
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_backup_of_a_release_returns_with_kubernetes_a_disk_a_folder_and_a_dump() {
    super::sandbox::keep_root();
    for release in [5, 6] {
        returns_whole(release);
    }
}

fn returns_whole(release: u8) {
    let mut cluster = reinstalled(release);
    let warnings = cluster.restore_with_warnings();
    assert!(
        warnings.iter().all(|it| it.contains("dump")),
        "{warnings:?}"
    );

    cluster.install("/srv/sums", &stored(release, "kubernetes.sha256"));
    cluster.sh("cd /var/lib/arcus-restore; sha256sum --check --quiet /srv/sums >&2");
    cluster.sh("diff -r /var/lib/arcus-restore/secrets /var/lib/arcus/*/secrets >&2");

    let disk = "arcus-disks/claims/default_note-disk_*";
    assert_eq!(
        cluster.sh(&format!("stat -c %s /srv/{disk}")),
        (32 << 20).to_string()
    );
    assert_eq!(cluster.in_disk(disk, DESCRIBE_NOTE), "70:71 640 in a disk");
    let in_folder = format!("cd /srv/shared/claims/default_note-folder_*; {DESCRIBE_NOTE}");
    assert_eq!(cluster.sh(&in_folder), "70:71 640 in a folder");

    // The last stage ends the restore.
    cluster.lab.apply();
    let dump = format!("{PROGRAM} dump default/note");
    assert_eq!(cluster.sh(&dump), "in a dump");
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --long backup"]
fn what_the_script_of_each_release_has_saved_returns_whole() {
    super::sandbox::keep_root();
    const DISK: &str = "shared/claims/shop_disk_3";
    for (release, script) in (3..).zip(SCRIPTS) {
        let mut old = TestCluster::new();
        old.write(&[
            ("claims/shop_db_1/a", "1"),
            ("volumes/up/b", "2"),
            ("rainbond/pvc-1_a_b/c", "3"),
            ("other/d", "4"),
        ]);
        let files = old.files(".");
        if release > 3 {
            old.add_disk(DISK, 32, "echo one >rows");
        }
        old.restore(&[arcus_sdk::prelude::RestoreStage::Open], None);
        old.install("/srv/script", script);
        old.sh("rm -r /var/lib/arcus-backup/notes; /srv/script connect; /srv/script now");

        let mut new = old.reinstalled();
        assert_eq!(new.restore_with_warnings(), [""; 0], "release {release}");
        if release > 3 {
            assert_eq!(new.in_disk(DISK, "cat rows"), "one");
        }
        assert_eq!(
            new.sh(&format!(
                "rm -f /srv/{DISK}; cat /var/lib/arcus-restore/etcd.db"
            )),
            "objects"
        );
        assert_eq!(new.files("."), files);
        // The program also goes on with the notes of the script.
        old.sh("arcus-backup due; arcus-backup connect; arcus-backup now");
        assert_eq!(old.count("volumes"), 2);
    }
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn the_notes_of_a_release_say_where_its_node_saves() {
    for release in [3, 4, 5, 6] {
        let cluster = TestCluster::saved(&[]);
        cluster.sh("rm -r /var/lib/arcus-backup/notes");
        let settings = stored(release, "arcus-backup/notes/working/settings");
        cluster.install("/var/lib/arcus-backup/notes/working/settings", &settings);
        let status: arcus_backup_types::Status =
            serde_json::from_str(&cluster.sh("arcus-backup status")).unwrap();
        assert!(status.is_owner() && !status.is_connected());
        let line = format!("repository={}", status.repository.unwrap());
        assert!(settings.lines().any(|it| it == line), "{line}");
    }
}
