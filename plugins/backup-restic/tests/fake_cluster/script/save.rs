//! When backups are saved and deleted, and what `arcus verify` says about them.

use super::cluster::TestCluster;

const FILES: [(&str, &str); 1] = [("claims/shop_db_1/rows", "one")];

fn counts(cluster: &TestCluster) -> [usize; 2] {
    ["kubernetes", "volumes"].map(|kind| cluster.count(kind))
}

#[test]
fn first_apply_creates_the_repository_and_saves_both_kinds() {
    let mut cluster = TestCluster::without_repository();
    cluster.lab.apply();
    assert_eq!(cluster.lab.bad_checks(), []);
    assert_eq!(cluster.sh("ls /srv/nas/backups/snapshots | wc -l"), "2");
}

#[test]
fn the_timer_saves_only_what_is_due_and_now_saves_all() {
    let mut cluster = TestCluster::new();
    cluster.write(&FILES);
    cluster.add_backup("kubernetes", "23 hours ago");
    cluster.add_backup("volumes", "25 hours ago");
    cluster.lab.apply();
    assert_eq!(cluster.check("kubernetes"), "passed: 23 hours old");
    assert_eq!(cluster.check("volumes"), "passed: 25 hours old");
    assert!(cluster.run_timer());
    assert_eq!(counts(&cluster), [1, 2]);
    assert!(cluster.run_timer());
    assert_eq!(counts(&cluster), [1, 2]);
    assert!(cluster.save_now());
    assert_eq!(counts(&cluster), [2, 3]);
}

#[test]
fn an_expired_backup_is_deleted_with_its_data() {
    let mut cluster = TestCluster::new();
    cluster.write(&FILES);
    // The id of a small file's data in the repository.
    let blob = cluster.sh("sha256sum /srv/shared/claims/shop_db_1/rows | cut -c 1-64");
    let has_data = |it: &TestCluster| it.sh("restic list blobs --no-lock").contains(&blob);
    cluster.add_backup("volumes", "15 days ago");
    assert!(has_data(&cluster));
    cluster.write(&[("claims/shop_db_1/rows", "two")]);
    cluster.add_backup("volumes", "13 days ago");
    cluster.sh(
        "restic backup --host another-cluster --tag other --time '2020-01-01 00:00:00' /srv/etcd",
    );
    cluster.sh(
        "restic backup --host another-cluster --tag other --time '2021-01-01 00:00:00' /srv/etcd",
    );
    cluster.lab.apply();
    assert_eq!([cluster.count("volumes"), cluster.count("other")], [2, 2]);
    assert!(!has_data(&cluster));
}

#[test]
fn an_unmounted_storage_is_not_saved_and_verify_warns_until_a_run_succeeds() {
    let cluster = TestCluster::saved(&FILES);
    cluster.sh("umount /srv/shared");
    assert!(!cluster.save_now());
    assert_eq!(cluster.count("volumes"), 1);
    let warning = "warned: error: /srv/shared is not mounted";
    assert_eq!(cluster.check("run"), warning);
    cluster.sh("mount -t tmpfs tmpfs /srv/shared");
    assert!(cluster.save_now());
    assert_eq!(cluster.check("run"), "passed: no error");
}

#[test]
fn a_failed_snapshot_of_kubernetes_is_not_saved() {
    let cluster = TestCluster::saved(&FILES);
    cluster.sh("rm /srv/etcd");
    assert!(!cluster.save_now());
    assert_eq!(cluster.count("kubernetes"), 1);
    let check = cluster.check("run");
    assert!(check.starts_with("warned: cp: "), "{check}");
}

#[test]
fn a_wrong_new_password_is_refused_and_stops_no_backup() {
    let mut cluster = TestCluster::saved(&FILES);
    let fixture = cluster.lab.fixture();
    *fixture = fixture.clone().secret("backup-password", "a typing error");
    let (_, error) = cluster.lab.failure();
    assert!(error.contains("has another password"), "{error}");
    let check = cluster.check("run");
    assert!(check.starts_with("failed: the repository has"), "{check}");
    assert!(cluster.save_now());
    assert_eq!(counts(&cluster), [2, 2]);
}

#[test]
#[should_panic(expected = "known fault: 0 of 2 old backups are left")]
fn a_new_backup_after_a_long_outage_leaves_old_ones() {
    let mut cluster = TestCluster::new();
    cluster.write(&FILES);
    cluster.add_backup("volumes", "2020-01-01");
    cluster.add_backup("volumes", "2020-01-02");
    cluster.lab.apply();
    let all = cluster.sh("restic snapshots --no-lock --json");
    let left = all.matches(r#""time":"2020-"#).count();
    assert!(left > 0, "known fault: {left} of 2 old backups are left");
}

#[test]
#[should_panic(expected = "known fault: 0 backups are saved after one from the future")]
fn a_backup_from_the_future_stops_no_later_one() {
    let cluster = TestCluster::saved(&FILES);
    cluster.add_backup("volumes", "next year");
    let before = cluster.count("volumes");
    assert!(cluster.save_now());
    let saved = cluster.count("volumes") - before;
    assert!(
        saved == 1,
        "known fault: {saved} backups are saved after one from the future"
    );
}

#[test]
#[should_panic(expected = "known fault: verify says `passed: 0 min old`")]
fn a_backup_from_the_future_does_not_count_as_recent() {
    let mut cluster = TestCluster::new();
    cluster.write(&FILES);
    cluster.add_backup("volumes", "25 hours ago");
    cluster.add_backup("volumes", "next year");
    cluster.lab.apply();
    let check = cluster.check("volumes");
    assert!(
        check != "passed: 0 min old" || cluster.count("volumes") > 2,
        "known fault: verify says `{check}`"
    );
}

#[test]
#[should_panic(expected = "known fault: verify says `passed: no error`")]
fn an_incomplete_backup_is_reported() {
    let cluster = TestCluster::saved(&FILES);
    cluster.disconnect("claims/shop_db_1");
    let succeeded = cluster.save_now();
    let check = cluster.check("run");
    assert!(
        !succeeded && !check.starts_with("passed"),
        "known fault: verify says `{check}`"
    );
}
