//! Restores of the whole cluster, and of one claim.

use super::cluster::TestCluster;
use arcus_sdk::prelude::*;

const FILES: [(&str, &str); 2] = [
    ("claims/shop_db_1/rows", "one"),
    ("claims/shop_web_2/page", "hello"),
];
const ALL: &str = "claims/shop_db_1/rows:one claims/shop_web_2/page:hello";

/// Prepares the last stage of `arcus restore --claim shop/db`. A stand-in for kubectl names the claim's folder.
fn open_for_claim(cluster: &mut TestCluster, folder: &str) {
    let volumes = format!("shop/db|Bound|volumes.arcus|{folder}|\n");
    cluster.lab.world().simulate(move |_, kubectl| {
        let lists_volumes = kubectl.matches(["kubectl"])?.contains(&"pv".into());
        Some(kubectl.prints(if lists_volumes { &volumes } else { "" }))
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
fn a_new_node_gets_kubernetes_and_the_files_with_their_owners() {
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
fn a_storage_that_has_survived_keeps_its_newer_files() {
    let mut cluster = TestCluster::saved(&FILES);
    cluster.write(&[("claims/shop_db_1/rows", "two")]);
    cluster.restore_all(None);
    assert_eq!(cluster.files("claims/shop_db_1"), "rows:two");
}

#[test]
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
fn a_claim_that_was_created_again_gets_the_files_of_the_old_one() {
    let mut cluster = TestCluster::saved(&FILES);
    cluster.sh("rm -r /srv/shared/claims/shop_db_1");
    open_for_claim(&mut cluster, "shop_db_9");
    cluster.lab.apply();
    let files = cluster.files("claims");
    assert_eq!(files, "shop_db_9/rows:one shop_web_2/page:hello");
}

#[test]
fn a_claim_that_the_backup_lacks_keeps_its_files() {
    let mut cluster = TestCluster::saved(&FILES[1..]);
    cluster.write(&FILES);
    open_for_claim(&mut cluster, "shop_db_1");
    let (_, error) = cluster.lab.failure();
    assert!(error.contains("has no single folder"), "{error}");
    assert_eq!(cluster.files("."), ALL);
}

#[test]
#[should_panic(expected = "known fault: the restore brings back ``")]
fn a_deleted_claim_does_not_stop_the_restore_of_the_others() {
    let mut cluster = TestCluster::saved(&FILES);
    cluster.sh("rm -r /srv/shared/claims/*");
    cluster.write(&[("deleted-claims/2020-01-01/shop_old_3/file", "old")]);
    cluster.restore_all(None);
    let files = cluster.files("claims");
    assert!(
        files == "shop_db_1/rows:one shop_web_2/page:hello",
        "known fault: the restore brings back `{files}`"
    );
}

#[test]
#[should_panic(expected = "known fault: the restore brings back `claims/shop_db_1/rows:one`")]
fn a_restore_does_not_choose_an_incomplete_backup() {
    let old = TestCluster::saved(&FILES);
    old.disconnect("claims/shop_web_2");
    old.save_now();
    let mut new = old.reinstalled();
    new.restore_all(None);
    let files = new.files(".");
    assert!(
        files == ALL,
        "known fault: the restore brings back `{files}`"
    );
}
