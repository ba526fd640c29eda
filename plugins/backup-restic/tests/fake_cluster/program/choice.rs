//! Which backups a restore lists and takes.

use super::cluster::TestCluster;
use super::hooks::with_hook;
use super::restore::open_for_claim;
use arcus_sdk::prelude::*;

fn request(claim: Option<&str>, before: Option<&String>) -> RestoreRequest {
    RestoreRequest {
        stage: RestoreStage::Data,
        id: "run1".into(),
        before: before.cloned(),
        claim: claim.map(|it| ("shop".into(), it.into())),
    }
}

fn list(cluster: &TestCluster, claim: Option<&str>) -> Option<Vec<SavedBackup>> {
    cluster.lab.backups(&request(claim, None)).unwrap()
}

/// The claim had the volume 1, while 0 was left from an earlier one. Now it has the empty volume 2.
fn recreated() -> TestCluster {
    let cluster = with_hook();
    cluster.write(&[("claims/shop_db_0/rows", "ancient")]);
    assert!(cluster.save_now());
    cluster.sh(
        "cd /srv/shared/claims; rm -r shop_db_1; mkdir shop_db_2; echo data shop_db_2 >/srv/claims",
    );
    cluster
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn a_recreated_claim_gets_the_volume_that_was_bound() {
    let mut cluster = recreated();
    open_for_claim(&mut cluster, "shop_db_2");
    assert!(cluster.warnings()[0].contains("has had several volumes"));
    let title = cluster.lab.step("fetch:k1").title;
    assert!(title.ends_with(".0 KiB)"), "{title}");
    cluster.lab.apply();
    assert_eq!(cluster.files("claims/shop_db_2"), "rows:one");
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn the_empty_backup_of_a_recreated_claim_is_refused_and_an_earlier_one_can_be_chosen() {
    let mut cluster = recreated();
    assert!(cluster.save_now());
    open_for_claim(&mut cluster, "shop_db_2");
    let (refused, all) = (
        cluster.lab.refusal().remove(0),
        list(&cluster, Some("db")).unwrap(),
    );
    let last_with = |mark: &str| all.iter().rfind(|it| it.marks == [mark]).unwrap();
    let wanted = last_with("earlier volume claims/shop_db_1");
    assert_eq!(refused.code, "backup.empty");
    assert!(
        refused
            .message
            .contains(&format!("`--from {}` has claims/shop_db_1", wanted.id))
    );

    cluster
        .lab
        .restoring(request(Some("db"), Some(&last_with("empty").before)));
    assert!(cluster.warnings()[0].starts_with("this backup of shop/db has no files"));
    cluster
        .lab
        .restoring(request(Some("db"), Some(&wanted.before)));
    cluster.lab.apply();
    assert_eq!(cluster.files("claims/shop_db_2"), "rows:one");
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn two_volumes_of_which_none_was_bound_are_listed_in_the_refusal() {
    let mut cluster = TestCluster::saved(&[
        ("claims/shop_db_0/rows", "a"),
        ("claims/shop_db_1/rows", "b"),
    ]);
    open_for_claim(&mut cluster, "shop_db_2");
    assert_eq!(
        cluster.lab.refusal()[0].message.matches("`--from ").count(),
        2
    );
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn a_whole_restore_takes_the_chosen_line_of_the_list() {
    let old = TestCluster::saved(&[("claims/shop_db_1/rows", "one")]);
    old.sh(
        "sleep 1; echo newer | tee /srv/etcd /srv/shared/claims/shop_db_1/rows; arcus-backup now",
    );
    let mut new = old.reinstalled();
    assert_eq!(list(&new, None), None);
    new.restore(&[RestoreStage::Open], None);
    let all = list(&new, None).unwrap();
    assert!(
        all.len() == 2
            && all
                .iter()
                .all(|it| it.marks.is_empty() && it.bytes > Some(4096)),
        "{all:?}"
    );
    new.restore(
        &[RestoreStage::Keys, RestoreStage::Data],
        Some(&all[0].before),
    );
    assert_eq!(
        new.sh("cat /var/lib/arcus-restore/etcd.db /srv/shared/claims/*/rows"),
        "objectsone"
    );
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn an_excluded_claim_loses_its_backups_and_returns_empty() {
    let old = with_hook();
    old.install("/srv/claims", "web shop_web_2 false");
    old.let_backups_expire();
    assert!(old.save_now());
    assert_eq!(
        (old.count("path=claims/shop_web_2"), old.lab.bad_checks()),
        (0, vec![])
    );
    let mut new = old.reinstalled();
    assert_eq!(
        new.restore_with_warnings(),
        ["these are empty, because their PVCs were excluded from the backup: claims/shop_web_2"]
    );
    assert_eq!(new.files("."), "claims/shop_db_1/rows:one");
    assert_eq!(new.sh("stat -c %a /srv/shared/claims/shop_web_2"), "777");
}
