//! What other plugins have in a backup: secrets, listed files, and the output of their programs.

use super::cluster::TestCluster;
use arcus_sdk::prelude::*;

const CHART: &str = "/var/lib/arcus-shop/chart";

/// A plugin lists its chart, a file that does not exist, and one outside its folder.
fn with_files() -> TestCluster {
    let mut cluster = TestCluster::new();
    cluster.sh(&format!(
        "mkdir -m 750 /var/lib/arcus-shop; cd /var/lib/arcus-shop; echo one >{CHART}; chmod 755 {CHART}
         touch unlisted ../outside; printf '%s\\n' chart later ../outside >backup-files"
    ));
    cluster.lab.apply();
    cluster
}

fn downloaded(old: &TestCluster) -> TestCluster {
    let mut new = old.reinstalled();
    new.restore(&[RestoreStage::Open, RestoreStage::Keys], None);
    new
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn secrets_and_listed_files_are_in_place_after_the_download() {
    let old = with_files();
    let secrets = format!("/var/lib/arcus/{}/secrets", old.lab.input().cluster_id);
    old.sh(&format!(
        "mkdir -p {secrets}; echo word >{secrets}/shop.password"
    ));
    assert!(old.save_now());
    assert_eq!(old.count("files"), 1, "unchanged files are saved again");

    let new = downloaded(&old);
    assert_eq!(
        new.sh(&format!("cat {secrets}/shop.password {CHART}")),
        "word\none"
    );
    let modes =
        format!("stat -c %a {secrets} {secrets}/* /var/lib/arcus-shop /var/lib/arcus-shop/*");
    assert_eq!(new.sh(&modes), "700\n600\n750\n755");
    new.sh("test ! -e /var/lib/outside; arcus-backup forget; test ! -e /var/lib/arcus-shop");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn an_apply_saves_changed_files_and_a_restore_takes_those_of_its_time() {
    let mut old = with_files();
    old.sh(&format!("echo second >{CHART}"));
    old.lab.apply();
    assert_eq!((old.count("files"), old.count("kubernetes")), (2, 1));
    assert_eq!(downloaded(&old).sh(&format!("cat {CHART}")), "one");
    assert!(old.save_now());
    assert_eq!(downloaded(&old).sh(&format!("cat {CHART}")), "second");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn files_expire_when_no_backup_needs_them() {
    let old = with_files();
    for text in ["unused", "the third"] {
        old.sh(&format!("echo {text} >{CHART}; arcus-backup save-files"));
    }
    assert_eq!(old.count("files"), 3);
    assert!(old.save_now());
    let all = format!(
        "for id in $(awk '$5 == \"files\" {{ print $4 }}' /var/lib/arcus-backup/notes/snapshots); do restic dump $id {CHART}; done"
    );
    assert_eq!(old.sh(&all), "one\nthe third");
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_backup_of_kubernetes_counts_only_with_the_dumps_of_plugins() {
    let old = TestCluster::saved(&[]);
    let program = "/usr/local/sbin/arcus-save-shop";
    old.install(program, "#!/bin/sh\necho rows >$1/dump");
    assert!(old.save_now());
    let fails = "#!/bin/sh\necho half >$1/dump; echo 'error: no database' >&2; exit 1";
    old.install(program, fails);
    assert!(!old.save_now());
    assert_eq!(old.check("run"), "warned: error: no database");
    let dump = "cat /var/lib/arcus-restore/plugins/shop/dump";
    assert_eq!(downloaded(&old).sh(dump), "rows");
}
