//! Today's script restores the repository that a release has saved on a real cluster.

use super::cluster::{PROGRAM, TestCluster};

const FIXTURE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../tests/fixtures/release-5/backup"
);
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
