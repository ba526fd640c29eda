//! Restores of the whole cluster, and of one claim.

use super::cluster::{NODE, TestCluster};
use arcus_sdk::prelude::*;
use serde_json::json;

const FILES: [(&str, &str); 2] = [
    ("claims/shop_db_1/rows", "one"),
    ("claims/shop_web_2/page", "hello"),
];
const ALL: &str = "claims/shop_db_1/rows:one claims/shop_web_2/page:hello";

/// Prepares the last stage of `arcus restore --claim shop/db`.
/// `starts` in the world's memory is a pod that appears after the download.
pub fn open_for_claim(cluster: &mut TestCluster, folder: &str) {
    open_for_volume(cluster, folder, None);
}

/// The same, with the size of a claim that is a disk.
pub fn open_for_volume(cluster: &mut TestCluster, folder: &str, disk_mib: Option<u64>) {
    let mut spec = match folder.starts_with('/') {
        true => json!({ "hostPath": { "path": folder } }),
        false => json!({ "csi": { "driver": "volumes.arcus", "volumeHandle": folder } }),
    };
    spec["claimRef"] = json!({ "namespace": "shop", "name": "db" });
    let annotations = json!({ "arcus/disk-bytes": disk_mib.map(|it| (it << 20).to_string()) });
    let volume = json!({ "metadata": { "name": "pv", "annotations": annotations }, "spec": spec, "status": { "phase": "Bound" } });
    (cluster.lab.world()).put_object("v1/persistentvolumes", volume);
    (cluster.lab.world()).simulate(|_, run| run.matches(["kubectl"]).map(|_| run.prints("ok")));
    cluster.lab.world().serve("v1/pods", |world| {
        let fetched = world.read(NODE, "/var/lib/arcus-backup/notes/fetched-run1");
        let volumes = json!([{ "emptyDir": {} }, { "persistentVolumeClaim": { "claimName": "db" } }]);
        let pod = |name| json!({ "metadata": { "namespace": "shop", "name": name }, "spec": { "volumes": volumes } });
        Vec::from_iter(fetched.and(world.memory.get("starts")).map(pod))
    });
    let request = |stage| RestoreRequest {
        stage,
        id: "run1".into(),
        before: None,
        claim: Some(("shop".into(), "db".into())),
    };
    cluster.lab.restoring(request(RestoreStage::Open));
    cluster.lab.apply();
    cluster.lab.restoring(request(RestoreStage::Data));
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_new_node_gets_kubernetes_and_the_files_with_their_owners() {
    super::sandbox::keep_root();
    let mut old = TestCluster::new();
    old.write(&FILES);
    old.write(&[("deleted-claims/a/b", "c"), (".arcus-restore/a", "b")]);
    let rows = "/srv/shared/claims/shop_db_1/rows";
    old.sh(&format!("chown 70:71 {rows}; chmod 640 {rows}"));
    old.lab.apply();

    let mut new = old.reinstalled();
    new.restore(&[RestoreStage::Open, RestoreStage::Keys], None);
    assert_eq!(new.sh("cat /var/lib/arcus-restore/etcd.db"), "objects");
    assert!(!new.save_now(), "it has saved the empty storage");
    let check = new.check("run");
    assert!(check.contains("a restore is not finished"), "{check}");

    new.restore(&[RestoreStage::Data, RestoreStage::Close], None);
    assert_eq!(new.files("."), ALL);
    assert_eq!(new.sh(&format!("stat -c %u:%g:%a {rows}")), "70:71:640");
    new.sh("test ! -e /var/lib/arcus-restore");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_restore_takes_the_last_backup_before_its_time() {
    let mut cluster = TestCluster::new();
    for day in ["2020-01-01", "2020-01-02", "2020-01-03"] {
        cluster.write(&[("claims/shop_db_1/rows", day)]);
        cluster.add_backup("volumes", day);
    }
    cluster.add_backup("kubernetes", "2020-01-01");
    cluster.sh("rm -r /srv/shared/claims");
    cluster.restore_all(Some("2020-01-03 00:00:00"));
    assert_eq!(cluster.files("claims"), "shop_db_1/rows:2020-01-02");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_storage_that_has_survived_keeps_its_newer_files() {
    let mut cluster = TestCluster::saved(&FILES);
    cluster.write(&[("claims/shop_db_1/rows", "two")]);
    cluster.restore_all(None);
    assert_eq!(cluster.files("claims/shop_db_1"), "rows:two");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn one_claim_is_restored_and_its_replaced_files_are_kept() {
    let mut cluster = TestCluster::saved(&FILES);
    cluster.write(&[
        ("claims/shop_db_1/rows", "two"),
        ("claims/shop_web_2/page", "newer"),
    ]);
    open_for_claim(&mut cluster, "shop_db_1");
    cluster.lab.apply();
    let files = cluster.files("claims");
    assert_eq!(files, "shop_db_1/rows:one shop_web_2/page:newer");
    assert_eq!(cluster.files("deleted-claims/*"), "shop_db_1.run1/rows:two");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_claim_that_was_created_again_gets_the_files_of_the_old_one() {
    let mut cluster = TestCluster::saved(&FILES);
    cluster.sh("rm -r /srv/shared/claims/shop_db_1");
    open_for_claim(&mut cluster, "shop_db_9");
    cluster.lab.apply();
    let files = cluster.files("claims");
    assert_eq!(files, "shop_db_9/rows:one shop_web_2/page:hello");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_claim_of_rainbond_returns_also_if_it_was_created_again() {
    let link = |id: &str| format!("/var/lib/arcus-volumes/pvc-{id}_shop_db");
    for (volume, folder) in [
        (link("1"), "rainbond/pvc-1_shop_db"),
        (link("9"), "rainbond/pvc-9_shop_db"),
        ("shop_db_9".into(), "claims/shop_db_9"),
    ] {
        let mut cluster = TestCluster::saved(&[
            ("rainbond/pvc-1_shop_db/rows", "one"),
            ("rainbond/pvc-2_myshop_db/rows", "other"),
        ]);
        cluster.sh("rm -r /srv/shared/rainbond/*");
        open_for_claim(&mut cluster, &volume);
        cluster.lab.apply();
        assert_eq!(cluster.files("."), format!("{folder}/rows:one"));
    }
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_claim_that_the_backup_lacks_keeps_its_files() {
    let mut cluster = TestCluster::saved(&FILES[1..]);
    cluster.write(&FILES);
    open_for_claim(&mut cluster, "shop_db_1");
    assert_eq!(cluster.lab.refusal()[0].code, "backup.no-choice");
    assert_eq!(cluster.files("."), ALL);
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_restore_decides_for_each_volume_and_names_those_that_it_leaves() {
    for is_of_release_3 in [false, true] {
        let mut cluster = TestCluster::new();
        cluster.write(&FILES);
        cluster.write(&[
            ("volumes/up/a", "old"),
            ("other/b", "old"),
            ("odd name", "old"),
        ]);
        if is_of_release_3 {
            cluster.add_backup("kubernetes", "now");
            cluster.add_backup("volumes", "now");
        } else {
            cluster.lab.apply();
        }
        cluster.sh("cd /srv/shared; rm -r claims/shop_db_1 volumes/up/a 'odd name'");
        cluster.write(&[
            ("deleted-claims/2020-01-01/shop_db_1/rows", "one"),
            ("claims/shop_web_2/page", "new"),
            ("other/b", "new"),
        ]);
        cluster.restore(
            &[RestoreStage::Open, RestoreStage::Keys, RestoreStage::Data],
            None,
        );
        let kept = cluster.sh("cat /var/lib/arcus-restore/kept");
        assert_eq!(kept, "claims/shop_web_2\nother");
        cluster.sh("rm -r /srv/shared/deleted-claims");
        assert_eq!(
            cluster.files("."),
            "claims/shop_db_1/rows:one claims/shop_web_2/page:new odd name:old other/b:new volumes/up/a:old"
        );
        cluster.lab.restoring(RestoreRequest {
            stage: RestoreStage::Close,
            id: "run1".into(),
            before: None,
            claim: None,
        });
        assert_eq!(
            cluster.warnings(),
            ["these are not restored, because they still have files: claims/shop_web_2, other"]
        );
    }
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_restore_takes_the_last_complete_backup_of_each_volume() {
    let old = TestCluster::saved(&[FILES[0], ("claims/shop_web_2/deep/page", "hello")]);
    old.write(&[
        ("claims/shop_db_1/rows", "two"),
        ("claims/shop_web_2/half", "half"),
    ]);
    old.disconnect("claims/shop_web_2/deep");
    assert!(!old.save_now());
    let mut new = old.reinstalled();
    new.restore_all(None);
    assert_eq!(
        new.files("."),
        "claims/shop_db_1/rows:two claims/shop_web_2/deep/page:hello"
    );
    assert!(new.save_now(), "a restored cluster needs no consent");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_storage_that_ends_during_a_backup_leaves_the_last_one_in_place() {
    let old = TestCluster::saved(&FILES);
    old.disconnect(".");
    assert!(!old.save_now());
    let mut new = old.reinstalled();
    new.restore_all(None);
    assert_eq!(new.files("."), ALL);
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_restore_does_not_choose_a_backup_from_the_future() {
    let old = TestCluster::saved(&FILES);
    old.write(&[("claims/shop_db_1/rows", "future")]);
    old.add_backup("volumes", "next year");
    let mut new = old.reinstalled();
    new.restore_all(None);
    assert_eq!(new.files("."), ALL);
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_pod_that_starts_during_the_download_keeps_its_files() {
    let mut cluster = TestCluster::saved(&FILES);
    cluster.write(&[("claims/shop_db_1/rows", "two")]);
    open_for_claim(&mut cluster, "shop_db_1");
    cluster
        .lab
        .world()
        .memory
        .insert("starts".into(), "db-0".into());
    let (_, error) = cluster.lab.failure();
    assert!(error.contains("the pod db-0 uses shop/db"), "{error}");
    assert_eq!(cluster.files("claims/shop_db_1"), "rows:two");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_failed_volume_returns_from_a_backup_of_release_3_or_is_named() {
    let mut old = TestCluster::saved(&[]);
    old.write(&[
        ("claims/shop_db_1/deep/rows", "old"),
        ("claims/.hidden", "a"),
        ("..dots", "b"),
    ]);
    old.sh("sleep 1");
    old.add_backup("volumes", "now");
    old.write(&[
        ("volumes/new/deep/a", ""),
        ("claims/shop_web_2/page", "hello"),
    ]);
    old.disconnect("claims/shop_db_1/deep");
    old.disconnect("volumes/new/deep");
    old.sh("sleep 1");
    assert!(!old.save_now());
    open_for_claim(&mut old, "shop_db_1");
    assert!(
        old.warnings()[0].contains("claims/shop_db_1 (2"),
        "{:?}",
        old.warnings()
    );

    let mut new = old.reinstalled();
    new.sh("mkdir -p /srv/shared/volumes/new");
    new.restore(
        &[RestoreStage::Open, RestoreStage::Keys, RestoreStage::Data],
        None,
    );
    assert_eq!(
        new.files("."),
        "..dots:b claims/.hidden:a claims/shop_db_1/deep/rows:old claims/shop_web_2/page:hello"
    );
    new.sh("test ! -e /srv/shared/volumes/new && grep -x 'lacks volumes/new' /var/lib/arcus-backup/notes/files-*");
}

/// Changes 16 bytes in the middle of the largest pack.
pub const DAMAGE: &str = "pack=$(ls -S /srv/nas/backups/data/*/* | head -n 1)
    printf 0123456789abcdef | dd of=$pack bs=1 seek=$(($(stat -c %s $pack) / 2)) conv=notrunc status=none";

/// A command that prints bytes which cannot be compressed, always the same ones.
pub fn noise(size: &str) -> String {
    format!("head -c {size} /dev/zero | openssl enc -aes-128-ctr -K 01 -iv 01 2>/dev/null")
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn a_damaged_folder_is_named_and_all_others_return() {
    for is_of_release_3 in [false, true] {
        let mut old = TestCluster::new();
        old.write(&FILES);
        old.write(&[("rainbond/mail/small", "a")]);
        old.sh(&format!(
            "{} >/srv/shared/rainbond/mail/large",
            noise("300K")
        ));
        if is_of_release_3 {
            old.add_backup("volumes", "now");
            let host = old.lab.input().cluster_id;
            old.sh(&format!(
                "restic backup --host {host} --tag kubernetes /srv/etcd"
            ));
        } else {
            old.lab.apply();
        }
        old.sh(DAMAGE);
        let mut new = old.reinstalled();
        let warnings = new.restore_with_warnings().join("\n");
        assert!(
            warnings.contains("has failed: rainbond/mail (")
                && warnings.contains("an empty folder"),
            "{warnings}"
        );
        assert_eq!(new.files("."), ALL);
    }
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn an_outage_of_the_repository_stops_a_restore_instead_of_skipping_volumes() {
    let mut new = TestCluster::saved(&FILES).reinstalled();
    new.restore(&[RestoreStage::Open, RestoreStage::Keys], None);
    let said = new.sh("mv /srv/nas/backups /srv/nas/away
        ! arcus-backup files $(cut -d ' ' -f 2 /var/lib/arcus-restore/backups) 2>&1; mv /srv/nas/away /srv/nas/backups");
    assert!(said.contains("the repository does not answer"), "{said}");
    assert_eq!(new.restore_with_warnings(), [""; 0]);
    assert_eq!(new.files("."), ALL);
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn a_running_backup_does_not_delay_the_restore_of_a_claim() {
    let cluster = TestCluster::saved(&FILES);
    cluster.sh("rm /srv/shared/claims/shop_db_1/rows; exec 3>/run/arcus-backup.lock; flock 3; arcus-backup open 1
        id=$(awk '$5 == \"volume-list\" { id = $4 } END { print id }' /var/lib/arcus-backup/notes/snapshots)
        for task in fetch claim; do arcus-backup $task $id 1 folder claims shop_db_1; done");
    let said = cluster.sh("! arcus-backup fetch 0123abcd 2 folder claims shop_db_1 2>&1");
    assert!(said.contains("a newer backup has replaced"), "{said}");
    assert_eq!(cluster.files("."), ALL);
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --long backup"]
fn acls_that_the_storage_refuses_are_reported() {
    super::sandbox::keep_root();
    let mut cluster = TestCluster::new();
    cluster.write(&FILES[1..]);
    let acls = r#"touch -- "$(printf -- '-a "%%s\n\\\0011数')"; setfacl -m u:70:rw . ./*
        install -m 664 /dev/null plain"#;
    cluster.sh(&format!("cd /srv/shared/claims/shop_web_2; {acls}"));
    cluster.add_disk(
        "shared/claims/shop_db_1",
        32,
        &format!("echo one >rows; {acls}"),
    );
    cluster.lab.apply();
    // ramfs has no ACLs, and does not tell its free space.
    cluster.sh("mount -t ramfs ramfs /srv/shared");
    open_for_claim(&mut cluster, "shop_db_9");
    assert!(cluster.warnings()[0].contains("can have ACLs"));
    cluster.lab.apply();
    assert_eq!(cluster.files("claims"), "shop_db_9/rows:one");
    cluster.write(&[("claims/shop_db_1", "has survived")]);
    cluster.restore_all(None);
    assert_eq!(
        cluster.sh("cd /srv/shared/claims; find shop_db_9 shop_web_2 -perm /070"),
        "shop_db_9/plain\nshop_web_2/plain"
    );
    let check = cluster.check("acls");
    assert!(
        check.contains("of claims/shop_db_1, claims/shop_web_2,"),
        "{check}"
    );
}
