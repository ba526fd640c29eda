//! A pod's command before its volume is saved. The lab suite `kubernetes` has the real kubectl.

use super::cluster::TestCluster;
use super::restore::open_for_claim;

pub fn with_hook() -> TestCluster {
    let cluster = TestCluster::saved(&[
        ("claims/shop_db_1/rows", "one"),
        ("claims/shop_web_2/page", "hello"),
    ]);
    cluster.install(
        "/usr/local/sbin/kubectl",
        include_str!("kubectl_standin.py"),
    );
    let pods = "shop db Running hooks=before claim=data\nother thief Running hooks=before claim=/srv/shared/claims/shop_web_2\n";
    cluster.install("/srv/pods", pods);
    cluster.install("/srv/claims", "data shop_db_1");
    cluster.set("kubeconfig=/srv/etcd");
    cluster
}

fn restored(cluster: &TestCluster) -> String {
    let mut new = cluster.reinstalled();
    new.restore_all(None);
    new.files("claims")
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn the_command_is_a_line_or_a_list_and_runs_first() {
    let cluster = with_hook();
    cluster.install("/srv/hook", "cp rows dump && [ \"$(cat dump)\" = one ]");
    assert!(cluster.save_now());
    assert!(restored(&cluster).starts_with("shop_db_1/dump:one"));
    let list = r#"[
        "sh", "-c", "printf '%s|' \"$@\" \u003e arguments", "", "a b", "\\", "$HOME", "数据", "x\ny", "a\/b"]"#;
    cluster.install("/srv/hook", list);
    assert!(cluster.save_now());
    assert_eq!(
        cluster.sh("cat /srv/shared/claims/shop_db_1/arguments"),
        "a b|\\|$HOME|数据|x\ny|a/b|"
    );
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_volume_whose_command_fails_keeps_its_last_backup() {
    let cluster = with_hook();
    cluster.install("/srv/hook", "echo secret; echo half > dump; exit 3");
    cluster.write(&[("claims/shop_web_2/page", "newer")]);
    assert!(!cluster.save_now());
    let says = "warned: error: claims/shop_db_1 is not saved: the command of the pod shop/db has failed with status 3";
    assert_eq!(cluster.check("run"), says);
    assert_eq!(
        restored(&cluster),
        "shop_db_1/rows:one shop_web_2/page:newer"
    );
    cluster.install("/srv/hook", "true");
    cluster.sh("touch /srv/api-down");
    assert!(!cluster.save_now(), "it is saved without its dump");
    assert_eq!(cluster.count("path=claims/shop_db_1"), 1);
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_claim_whose_folder_is_lost_keeps_its_last_backup() {
    let cluster = with_hook();
    cluster.install("/srv/hook", "true");
    cluster.sh("sleep 1; mv /srv/shared/claims/shop_db_1 /srv/away");
    assert!(!cluster.save_now());
    assert!(
        cluster
            .check("volumes")
            .contains("could not save claims/shop_db_1")
    );
    assert_eq!(
        restored(&cluster),
        "shop_db_1/rows:one shop_web_2/page:hello"
    );
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_claim_that_is_deleted_during_a_backup_does_not_fail_it() {
    let cluster = with_hook();
    cluster.install("/srv/hook", "mv /srv/shared/claims/shop_web_2 /srv/away");
    assert!(cluster.save_now());
    assert_eq!(restored(&cluster), "shop_db_1/rows:one");
}

pub fn with_dump(command: &str) -> TestCluster {
    let cluster = with_hook();
    cluster.install("/srv/pods", "shop db Running hooks=dump claim=data\n");
    cluster.install("/srv/dump-hook", command);
    cluster
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn a_dump_goes_to_the_repository_and_returns_by_claim_pod_and_time() {
    let old = with_dump(r"printf 'a\0b\n\n'; seq 100000 | cat; echo secret >&2");
    assert!(old.save_now());
    assert!(old.check("consistency").starts_with("passed"));
    let time = old.sh("sleep 1; date '+%F %T'");
    old.install(
        "/srv/pods",
        "shop db-2 Running hooks=dump claim=data\nshop db-alone Running hooks=dump\n",
    );
    old.install("/srv/dump-hook", r#"["echo", "second"]"#);
    assert!(old.save_now());

    let mut new = old.reinstalled();
    assert_eq!(
        new.restore_with_warnings(),
        [
            "you must load the dump of the pod shop/db-2: its files were saved while it ran",
            "you must load the dump of the pod shop/db-alone: the backup does not have its files"
        ]
    );
    assert_eq!(
        new.files("claims"),
        "shop_db_1/rows:one shop_web_2/page:hello"
    );
    assert_eq!(
        new.sh("arcus-backup dump shop/data; arcus-backup dump shop/db-alone"),
        "second\nsecond"
    );
    assert_eq!(
        new.sh(&format!(
            "arcus-backup dump shop/data --before '{time}' | cksum"
        )),
        old.sh(r"(printf 'a\0b\n\n'; seq 100000) | cksum")
    );
    let said = new.sh("! arcus-backup dump other/data 2>&1");
    assert!(
        said.ends_with("pods with dumps: shop/db shop/db-2 shop/db-alone"),
        "{said}"
    );
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_hook_that_has_not_ended_well_replaces_no_dump() {
    let mut cluster = with_dump("echo complete");
    assert!(cluster.save_now());
    for (command, event, says) in [
        ("(echo half; exit 2) | cat", ":", "has failed with status 2"),
        (
            "sh -c 'exit 4'\necho second",
            ":",
            "has failed with status 4",
        ),
        (
            r#"["sh", "-c", "false; echo second"]"#,
            ":",
            "has failed with status 1",
        ),
        ("true", ":", "has printed nothing"),
        (
            "seq 1000",
            "touch /srv/kubelet-restarts",
            "has ended before its command",
        ),
        ("", "echo true >/srv/hook", "has ended before its command"),
    ] {
        cluster.install("/srv/dump-hook", command);
        cluster.sh(event);
        assert!(!cluster.save_now(), "{command}");
        let check = cluster.check("run");
        assert!(check.contains(says), "{command}: {check}");
    }
    assert_eq!(cluster.sh("arcus-backup dump shop/db"), "complete");

    // The pod gets a new name, and all earlier lists expire.
    cluster.install("/srv/pods", "shop db-2 Running hooks=dump claim=data\n");
    cluster.let_backups_expire();
    assert!(!cluster.save_now());
    assert_eq!(cluster.count("volumes"), 1);
    assert_eq!(cluster.sh("arcus-backup dump shop/data"), "complete");
    open_for_claim(&mut cluster, "shop_db_1");
    let warning = cluster.lab.plan().unwrap().warnings.pop().unwrap();
    let help = warning.help.unwrap();
    assert_eq!(cluster.sh(help.split('`').nth(1).unwrap()), "complete");
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn a_hook_ends_at_its_time_limit() {
    let cluster = with_dump("echo half; sleep 100");
    cluster.set("hook-seconds=2");
    let said = cluster.sh("! arcus-backup now 2>&1");
    assert!(said.contains("raise `hook-minutes`"), "{said}");
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn a_volume_is_marked_if_its_hook_has_no_proof_or_cannot_run() {
    let cluster = with_hook();
    for (event, says) in [
        ("echo 'false | cat' >hook", "claims/shop_db_1 has no proof"),
        (
            r#"rm hook; echo "sh -c 'false | echo rows'" >dump-hook"#,
            "dump/shop/db has no proof",
        ),
        (
            r#"touch no-sh; echo '["echo", "rows"]' >dump-hook"#,
            "dump/shop/db has no proof",
        ),
        (": >pods", "its hook did not run"),
        ("echo shop db Running hooks= claim=data >pods", "passed"),
        (
            "echo shop db Pending hooks=dump claim=data >pods",
            "its hook did not run",
        ),
    ] {
        cluster.sh(&format!("cd /srv; {event}; arcus-backup now"));
        let check = cluster.check("consistency");
        assert!(check.contains(says), "{event}: {check}");
    }
    let dump = cluster.sh("arcus-backup dump shop/db 2>&1");
    assert!(dump.ends_with("before you load it\nrows"), "{dump}");
}
