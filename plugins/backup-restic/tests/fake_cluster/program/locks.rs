//! A repository that is locked, pruned by another node, full or read-only.

use super::cluster::TestCluster;
use super::restore::{noise, open_for_claim};

const FILES: [(&str, &str); 1] = [("claims/shop_db_1/rows", "one")];
const LOCKS: &str = "ls /srv/nas/backups/locks | grep -v tmp";

/// Kills restic while it has its lock. It waits 200 ms after it has written one.
fn leave_lock(cluster: &TestCluster, host: &str, words: &str) {
    cluster.sh(&format!(
        "until {LOCKS}; do
           unshare --uts sh -c \"hostname {host}; exec restic {words}\" &
           until {LOCKS} || ! kill -0 $!; do :; done; kill -KILL $! || :; wait
         done"
    ));
}

fn restores_the_claim(cluster: &mut TestCluster) {
    cluster.write(&[(FILES[0].0, "damaged")]);
    open_for_claim(cluster, "shop_db_1");
    cluster.lab.apply();
    assert_eq!(cluster.sh("cat /srv/shared/claims/shop_db_1/rows"), "one");
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn the_lock_of_a_killed_prune_stops_no_backup() {
    let cluster = TestCluster::saved(&FILES);
    leave_lock(&cluster, "$(hostname)", "prune");
    cluster.sh("arcus-backup now");
    assert_eq!(cluster.count("volumes"), 2);
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn the_lock_of_a_dead_node_delays_only_the_expiry_and_only_for_some_hours() {
    let cluster = TestCluster::saved(&FILES);
    leave_lock(&cluster, "dead", "backup /srv/etcd");
    cluster.let_backups_expire();
    for (hours, backups) in [(5, 2), (7, 2)] {
        cluster.before_restic(&format!(
            r#"case $* in *'cat lock'*) /usr/bin/restic "$@" | sed "s/.*\"time\".*/\"time\": \"{}\",/"; exit ;; esac"#,
            cluster.sh(&format!("date -Is -d '{hours} hours ago'"))
        ));
        cluster.sh("arcus-backup now");
        assert_eq!(cluster.count("volumes"), backups);
    }
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn a_restore_works_without_a_lock_if_it_cannot_have_one() {
    for event in [
        "mount -o remount,ro,bind /srv/nas",
        "mount --options-mode ignore -o remount,size=20M /srv/nas; ! yes >/srv/nas/filler",
        "",
    ] {
        let mut cluster = TestCluster::saved(&FILES);
        match event {
            "" => leave_lock(&cluster, "dead", "prune"),
            _ => drop(cluster.sh(event)),
        }
        restores_the_claim(&mut cluster);
    }
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn no_other_node_can_delete_a_backup_while_it_is_read() {
    let cluster = super::hooks::with_dump(&noise("3M"));
    assert!(cluster.save_now());
    let said = cluster
        .sh("arcus-backup dump shop/db | { head -c 1 >/dev/null; ! restic prune 2>&1; wc -c; }");
    assert!(
        said.contains("already locked") && said.ends_with("3145727"),
        "{said}"
    );
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn a_backup_whose_data_was_pruned_does_not_count_and_damages_no_later_one() {
    let cluster = TestCluster::saved(&FILES);
    // While the disk is sent, another node takes the lock away, and deletes a backup and the unlisted packs.
    let reader = format!(
        "#!/bin/sh -e\ntar -c -C /srv/disks/$2 .; [ ! -e /srv/pruned ] || exit 0; touch /srv/pruned; exec >&2
         until find /srv/nas/backups/data -size +2M | grep -v tmp; do sleep 0.1; done
         restic unlock --remove-all; restic forget --prune {}",
        cluster.sh("awk '$5 == \"kubernetes\" { print $4 }' /var/lib/arcus-backup/notes/snapshots")
    );
    cluster.add_disk(
        "shared/claims/shop_disk_2",
        128,
        &format!("{} >rows", noise("90M")),
    );
    cluster.install("/usr/local/bin/arcus-agent", &reader);
    let said = cluster.sh("! arcus-backup now 2>&1");
    assert!(
        said.contains("data was deleted from the repository"),
        "{said}"
    );
    assert_eq!(cluster.count("volumes"), 1);
    cluster.sh("arcus-backup now; restic check; restic dump --tag disk latest files.tar | tar -xO | cmp - /srv/disks/*/rows");
    assert_eq!(cluster.lab.bad_checks(), []);
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn a_full_repository_gets_room_when_its_backups_expire() {
    // A server has no reserve, but the space that its last pack has not got.
    for (fill, is_server) in [(":", false), ("truncate -s -200K filler", true)] {
        let cluster = TestCluster::saved(&FILES);
        let rows = "/srv/shared/claims/shop_db_1/large";
        cluster.sh(&format!(
            "{} >{rows}; arcus-backup now; rm {rows}",
            noise("12M")
        ));
        cluster.let_backups_expire();
        cluster.set("keep-at-least=7");
        cluster.sh(&format!(
            "arcus-backup now; {} | tail -c 10M >{rows}; cd /srv/nas; if {is_server}; then rm backups/arcus-reserve; mkdir backups/arcus-reserve; fi
             mount --options-mode ignore -o remount,size=40M .; ! yes >filler; {fill}",
            noise("30M")
        ));
        assert!(!cluster.save_now());
        assert!(cluster.check("run").contains("no space left"));
        cluster.set("keep-at-least=1");
        cluster.sh("arcus-backup now; restic check");
        assert_eq!(cluster.lab.bad_checks(), []);
    }
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn nothing_expires_while_a_snapshot_cannot_be_read() {
    let cluster = TestCluster::saved(&FILES);
    cluster.let_backups_expire();
    cluster.before_restic(
        "case $* in *' snapshots '*) echo 'could not load snapshot 1f9bf82d: EIO' >&2 ;; esac",
    );
    assert!(!cluster.save_now());
    assert_eq!(cluster.count("volumes"), 2);
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn a_volume_that_does_not_fit_lets_the_others_go_first() {
    let cluster = TestCluster::saved(&FILES);
    cluster.sh(&format!("mount --options-mode ignore -o remount,size=10M /srv/nas; cd /srv/shared/claims; mkdir large; {} >large/a; sleep 1", noise("4M")));
    assert!(!cluster.save_now() && !cluster.run_timer());
    assert_eq!(cluster.count("path=claims/shop_db_1"), 2);
}
