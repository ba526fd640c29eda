//! The program and the scripts of the releases, each with the repositories of the other.

use super::cluster::{PROGRAM, TestCluster};

const FIXTURE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../tests/fixtures/release-5/backup"
);
const SCRIPTS: [&str; 3] = [
    include_str!("../../../../../tests/fixtures/release-3/backup/arcus-backup.sh"),
    include_str!("../../../../../tests/fixtures/release-4/backup/arcus-backup.sh"),
    include_str!("../../../src/compat/arcus-backup.sh"),
];
const DESCRIBE_NOTE: &str = "echo $(stat -c '%u:%g %a' note) $(cat note)";

fn stored(name: &str) -> String {
    std::fs::read_to_string(format!("{FIXTURE}/{name}")).unwrap()
}

/// An empty node with the recorded repository.
fn reinstalled() -> TestCluster {
    let archive = std::fs::read(format!("{FIXTURE}/repository.tar")).unwrap();
    let cluster = TestCluster::with_repository(&archive).with_place();
    // The id of a fake cluster is fixed, so restic gets the recorded one in its place.
    let settings = stored("arcus-backup/wanted/settings");
    let recorded = settings.lines().find_map(|it| it.strip_prefix("cluster="));
    let (fake, recorded) = (cluster.lab.input().cluster_id, recorded.unwrap());
    cluster.before_restic(&format!(
        r#"for word; do shift; [ "$word" != {fake} ] || word={recorded}; set -- "$@" "$word"; done"#
    ));
    cluster
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_backup_of_release_5_returns_with_kubernetes_a_disk_a_folder_and_a_dump() {
    super::sandbox::keep_root();
    let mut cluster = reinstalled();
    let warnings = cluster.restore_with_warnings();
    assert!(
        warnings.iter().all(|it| it.contains("dump")),
        "{warnings:?}"
    );

    cluster.install("/srv/sums", &stored("kubernetes.sha256"));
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
#[ignore = "needs restic: cargo xtask test --long backup"]
fn the_script_of_release_5_restores_what_the_program_has_saved() {
    let old = super::hooks::with_dump("echo rows");
    old.install("/srv/claims", "data shop_db_1\nweb shop_web_2 false");
    assert!(old.save_now());
    let mut new = old.reinstalled();
    new.lab.fixture().given.artifacts.clear();
    new.restore_all(None);
    assert_eq!(
        new.sh(&format!("head -n 1 {PROGRAM}; {PROGRAM} dump shop/data")),
        "#!/bin/sh\nrows"
    );
    assert_eq!(new.files("."), "claims/shop_db_1/rows:one");
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn the_same_backups_expire_as_with_the_script_and_restic_forget() {
    let cluster = TestCluster::saved(&[("claims/shop_db_1/rows", "one")]);
    cluster.install("/srv/script", SCRIPTS[2]);
    let mut seed = 7_u64;
    for (days, least) in [(1, 1), (14, 7), (2, 9), (5, 2)] {
        for kind in ["kubernetes", "volumes"].repeat(12) {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            // Some are in the future, and none is near the limit of the policy.
            let hours = (seed >> 33).cast_signed() % 120 * 6 - 27;
            cluster.add_backup(kind, &format!("{hours} hours ago"));
        }
        cluster.set(&format!("keep-days={days}"));
        cluster.set(&format!("keep-at-least={least}"));
        let deleted = ["/srv/script", PROGRAM].map(|program| {
            cluster.sh(&format!(
                "cd /srv/nas; cp -a backups copy; {program} now; ls backups/snapshots >left
                 ls copy/snapshots | comm -23 - left; rm -r backups; mv copy backups"
            ))
        });
        assert!(!deleted[0].is_empty());
        assert_eq!(deleted[0], deleted[1]);
    }
}
