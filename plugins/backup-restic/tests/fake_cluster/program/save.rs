//! When backups are saved and deleted, and what `arcus verify` says about them.

use super::cluster::TestCluster;
use arcus_backup_types::Status;
use arcus_sdk::prelude::*;

const FILES: [(&str, &str); 1] = [("claims/shop_db_1/rows", "one")];

fn counts(cluster: &TestCluster) -> [usize; 2] {
    ["kubernetes", "volumes"].map(|kind| cluster.count(kind))
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn first_apply_creates_the_repository_and_saves_both_kinds() {
    let mut cluster = TestCluster::without_repository();
    cluster.lab.apply();
    assert_eq!(cluster.lab.bad_checks(), []);
    assert_eq!(counts(&cluster), [1, 1]);
    assert_eq!(
        cluster.check("repository"),
        "passed: complete, and a sample is readable"
    );
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn the_timer_saves_only_what_is_due_and_now_saves_all() {
    let mut cluster = TestCluster::new();
    cluster.write(&FILES);
    cluster.add_backup("kubernetes", "23 hours ago");
    cluster.add_backup("volumes", "25 hours ago");
    cluster.adopt();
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
#[ignore = "needs restic: cargo xtask test --lab"]
fn an_expired_backup_is_deleted_with_its_data() {
    let mut cluster = TestCluster::new();
    cluster.write(&FILES);
    // The id of a small file's data in the repository.
    let blob = cluster.sh("sha256sum /srv/shared/claims/shop_db_1/rows | cut -c 1-64");
    let has_data = |it: &TestCluster| it.sh("restic list blobs --no-lock").contains(&blob);
    cluster.add_backup("volumes", "15 days ago");
    assert!(has_data(&cluster));
    cluster.write(&[("claims/shop_db_1/rows", "two")]);
    for days in 8..=13 {
        cluster.add_backup("volumes", &format!("{days} days ago"));
    }
    cluster.sh(
        "restic backup --host another-cluster --tag other --time '2020-01-01 00:00:00' /srv/etcd",
    );
    cluster.sh(
        "restic backup --host another-cluster --tag other --time '2021-01-01 00:00:00' /srv/etcd",
    );
    cluster.adopt();
    assert_eq!([cluster.count("volumes"), cluster.count("other")], [7, 2]);
    assert!(!has_data(&cluster));
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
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
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_failed_snapshot_of_kubernetes_is_not_saved_but_the_volumes_are() {
    let cluster = TestCluster::saved(&FILES);
    cluster.sh("rm /srv/etcd");
    assert!(!cluster.save_now());
    assert_eq!(counts(&cluster), [1, 2]);
    let check = cluster.check("run");
    assert!(check.starts_with("warned: error: cp: "), "{check}");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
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
#[ignore = "needs restic: cargo xtask test --lab"]
fn another_repository_needs_consent_and_the_old_one_keeps_its_backups() {
    let mut cluster = TestCluster::saved(&FILES);
    cluster.lab.fixture().config = r#"{"repository": "/srv/nas/other"}"#.into();
    let warning = cluster.warnings().remove(0);
    assert!(warning.contains("in /srv/nas/backups stay"), "{warning}");
    let step = cluster.lab.step("connect:backups@k1");
    assert_eq!(step.disrupts, [Disruption::Data]);
    assert!(
        cluster
            .lab
            .apply()
            .performed()
            .contains(&"save-kubernetes:k1")
    );
    assert!(cluster.warnings().is_empty());
    assert_eq!(counts(&cluster), [1, 1]);
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn new_backups_after_a_long_outage_leave_old_ones() {
    let mut cluster = TestCluster::new();
    cluster.write(&FILES);
    cluster.add_backup("volumes", "2020-01-01");
    cluster.add_backup("volumes", "2020-01-02");
    cluster.adopt();
    for _ in 0..7 {
        assert!(cluster.save_now());
    }
    let all = cluster.sh("restic snapshots --no-lock --json");
    assert_eq!(all.matches(r#""time":"2020-"#).count(), 2);
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn the_snapshots_of_volumes_go_with_the_last_list_that_names_them() {
    let cluster = TestCluster::saved(&FILES);
    let host = cluster.lab.input().cluster_id;
    let add = |days: u32, tags: &str| {
        cluster.sh(&format!(
            "restic backup --json --host {host} --tag {tags} --time \"$(date -d '{days} days ago' '+%F %T')\" /srv/etcd | \
             sed -n 's/.*\"snapshot_id\":\"\\(........\\).*/\\1/p'"
        ))
    };
    let [named, expired, unnamed, young] = [30, 30, 9, 1].map(|days| add(days, "volume,path=."));
    add(30, &format!("volume-list,full=1,{named},{expired}"));
    for days in 1..=6 {
        add(days, &format!("volume-list,full=1,{named}"));
    }
    assert!(cluster.save_now());
    let left = cluster.sh("ls /srv/nas/backups/snapshots");
    assert_eq!(
        [named, expired, unnamed, young].map(|id| left.contains(&id)),
        [true, false, false, true]
    );
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_backup_from_the_future_stops_no_later_one_and_does_not_count() {
    let mut cluster = TestCluster::new();
    cluster.write(&FILES);
    cluster.add_backup("volumes", "25 hours ago");
    cluster.add_backup("volumes", "next year");
    cluster.adopt();
    assert!(cluster.run_timer());
    assert_eq!(cluster.count("volumes"), 3);
    assert!(cluster.save_now());
    assert_eq!(cluster.count("volumes"), 4);
    let check = cluster.check("volumes");
    assert!(
        check.starts_with("warned: 0 min old; one is dated 2"),
        "{check}"
    );
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn an_incomplete_volume_is_reported_and_saved_by_the_next_timer() {
    let cluster = TestCluster::saved(&FILES);
    cluster.write(&[("claims/shop_web_2/deep/page", "hello")]);
    cluster.disconnect("claims/shop_web_2/deep");
    assert!(!cluster.save_now());
    let check = cluster.check("volumes");
    assert!(
        check.starts_with("failed: claims/shop_web_2 has none: error: ")
            && check.contains("not connected"),
        "{check}"
    );
    let metrics = cluster.sh("cat /run/arcus-metrics/backup.prom");
    assert!(
        metrics.contains("{kind=\"volumes\"} 0\n") && metrics.contains("run_succeeded 0"),
        "{metrics}"
    );

    cluster.sh("umount /srv/shared/claims/shop_web_2/deep");
    assert!(cluster.run_timer());
    assert_eq!(cluster.check("volumes"), "passed: 0 min old");
    assert_eq!(cluster.count("path=claims/shop_db_1"), 2, "it was not due");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_file_that_vanishes_during_a_backup_is_no_error() {
    let cluster = TestCluster::saved(&FILES);
    cluster.write(&[("claims/shop_db_1/z/a", "")]);
    // restic lists a folder, and then reads its files in turn.
    cluster.sh("cd /srv/shared/claims/shop_db_1/z; truncate -s 1G b c d e; touch f");
    let remove = "(until ls -l /proc/[0-9]*/fd 2>/dev/null | grep -q z/b; do :; done; rm /srv/shared/claims/shop_db_1/z/f; \
                  truncate -s 0 /srv/shared/claims/shop_db_1/z/*) &";
    cluster.sh(&format!("{remove} arcus-backup now"));
    let saved = cluster.sh("restic ls --no-lock --tag path=claims/shop_db_1 latest");
    assert!(saved.contains("z/e") && !saved.contains("z/f"), "{saved}");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_new_cluster_needs_consent_to_write_to_the_repository_of_an_earlier_one() {
    let mut new = TestCluster::saved(&FILES).reinstalled();
    let (_, error) = new.lab.failure();
    assert!(error.contains("--accept adopt:backups"), "{error}");
    assert!(!new.save_now());
    assert_eq!(counts(&new), [1, 1]);
    assert!(new.warnings()[0].contains("`arcus restore`"));
    assert_eq!(
        new.lab.step("adopt:backups@k1").disrupts,
        [Disruption::Adopt]
    );
    new.lab.apply();
    assert!(new.save_now());
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn another_repository_needs_consent_if_it_has_backups() {
    let mut cluster = TestCluster::saved(&FILES);
    cluster.sh("cd /var/lib/arcus-backup/notes; echo 'id of another one' >opened; echo old >>working/settings");
    let (_, error) = cluster.lab.failure();
    assert!(error.contains("--accept adopt:backups"), "{error}");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_failed_volume_that_is_deleted_is_forgotten() {
    let cluster = TestCluster::saved(&FILES);
    cluster.write(&[("claims/gone/deep/a", "")]);
    cluster.disconnect("claims/gone/deep");
    assert!(!cluster.save_now());
    cluster.sh("umount /srv/shared/claims/gone/deep; rm -r /srv/shared/claims/gone");
    assert!(cluster.run_timer());
    assert_eq!(cluster.check("volumes"), "passed: 0 min old");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn an_unreadable_file_outside_the_volumes_repeats_no_volume() {
    let cluster = TestCluster::saved(&[FILES[0], ("other/deep/a", "")]);
    cluster.disconnect("other/deep");
    cluster.sh("sleep 1");
    assert!(!cluster.save_now() && !cluster.run_timer());
    assert_eq!(cluster.count("path=claims/shop_db_1"), 2);
    assert!(
        cluster
            .check("volumes")
            .starts_with("warned: the last run could not save .")
    );
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_node_of_release_3_keeps_saving() {
    let mut cluster = TestCluster::saved(&FILES);
    cluster.add_backup("volumes", "now");
    cluster.sh("cd /var/lib/arcus-backup/notes; sed -i -e /^keep-at-least/d -e /^kubeconfig/d working/settings; rm -f members snapshots checked opened");
    assert!(cluster.run_timer() && cluster.save_now());
    assert_eq!(counts(&cluster), [2, 3]);
    cluster.lab.apply();
    assert!(cluster.save_now(), "it needs consent");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn the_timer_finds_damaged_data() {
    let cluster = TestCluster::saved(&FILES);
    assert!(cluster.run_timer());
    cluster.sh(
        "cp -a /srv/nas/backups/data /srv/data; touch -d '25 hours ago' /var/lib/arcus-backup/notes/checked; \
         for pack in /srv/nas/backups/data/*/*; do printf damaged | dd of=$pack conv=notrunc status=none; done",
    );
    assert!(!cluster.run_timer());
    assert!(cluster.check("repository").starts_with("failed: "));
    cluster.sh("grep -x 'arcus_backup_check_succeeded 0' /run/arcus-metrics/backup.prom; cp -a /srv/data /srv/nas/backups");
    assert!(cluster.run_timer());
    assert!(cluster.check("repository").starts_with("passed: "));
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn the_list_of_restic_0_18_is_read() {
    let mut cluster = TestCluster::saved(&FILES);
    let recorded = r#"[{"time":"2020-01-02T13:29:24.47906601+08:00","parent":"94f437d9","paths":["/a \"b\\"],"tags":["kubernetes"],
        "program_version":"restic 0.18.1","summary":{"backup_start":"2020-01-01T05:29:24Z","files_new":0},"id":"1f9bf82dc1aba634","short_id":"1f9bf82d"}]"#;
    cluster.install("/srv/recorded", recorded);
    cluster.before_restic("case $* in *snapshots*) exec cat /srv/recorded ;; esac");
    cluster.restore(&[RestoreStage::Open], None);
    let status: Status = serde_json::from_str(&cluster.sh("arcus-backup status")).unwrap();
    let all = status.listing.unwrap().backups;
    let all = Vec::from_iter(all.iter().map(|it| (&*it.id, it.seconds, &*it.time)));
    assert_eq!(all, [("1f9bf82d", 1_577_942_964, "2020-01-02 05:29:24")]);
    cluster.install("/srv/recorded", "ID        Time                 Host\n");
    assert!(!cluster.save_now());
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn an_interrupted_run_counts_and_the_next_one_saves_only_the_rest() {
    let cluster = TestCluster::saved(&[FILES[0], ("claims/shop_web_2/page", "hello")]);
    cluster.write(&[("claims/shop_zoo_3/page", "new")]);
    cluster.before_restic("case $* in *path=claims/shop_web_2*) kill -KILL 0 ;; esac");
    cluster.set("progress-seconds=0");
    cluster.sh("sleep 1; ! setsid --wait arcus-backup now; arcus-backup connect");
    assert_eq!(
        cluster.check("volumes"),
        "passed: 0 min old; a newer one is not finished"
    );
    cluster.before_restic(":");
    assert!(cluster.run_timer());
    let tags = [
        "path=claims/shop_db_1",
        "path=claims/shop_web_2",
        "path=claims/shop_zoo_3",
        "volume-progress",
    ];
    assert_eq!(tags.map(|it| cluster.count(it)), [2, 2, 1, 0]);
    assert_eq!(cluster.check("volumes"), "passed: 0 min old");
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn the_check_reads_the_parts_in_turn_and_repeats_one_that_fails() {
    let cluster = TestCluster::saved(&[]);
    cluster.before_restic("case $* in *'list packs'*) exec seq 70 ;; *subset*) echo ${3#*=} >>/srv/read; [ ${3#*=} != 2/3 ]; exit ;; esac");
    let read = cluster.sh("echo 2 >/var/lib/arcus-backup/notes/next-part
        for day in 1 2 3 4; do arcus-backup check || :; done; uniq /srv/read");
    assert_eq!(read, "3/3\n1/3\n2/3");
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn now_shows_its_progress_and_one_result() {
    let cluster = TestCluster::saved(&FILES);
    cluster.sh(
        r#"echo "echo '{\"level\":\"info\"}' | tee /dev/stderr" >>/var/lib/arcus-kubernetes/save"#,
    );
    assert_eq!(
        cluster.sh("arcus-backup now 2>&1"),
        "saving Kubernetes\nsaving claims/shop_db_1 (1 of 2)\nsaving the rest of the shared directory (2 of 2)\nthe backup is saved"
    );
}
