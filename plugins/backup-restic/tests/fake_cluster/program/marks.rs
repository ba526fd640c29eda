//! Volumes without a hook that change while they are read.

use super::cluster::TestCluster;
use super::restore::open_for_claim;

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_folder_that_changes_is_marked_and_its_last_unmarked_backup_stays() {
    let mut cluster = TestCluster::saved(&[("claims/shop_db_1/a/rows", "one")]);
    cluster.before_restic("case $* in *' backup '*path=claims*) sleep 0.02; mv claims/shop_db_1/* claims/shop_db_1/$$ ;; esac");
    assert!(cluster.save_now());
    assert_eq!(
        cluster.count("path=claims/shop_db_1"),
        3,
        "it is read again"
    );
    assert!(cluster.save_now());
    assert_eq!(cluster.count("path=claims/shop_db_1"), 4);
    cluster.let_backups_expire();
    assert!(cluster.save_now());
    assert_eq!(cluster.count("path=claims/shop_db_1"), 2);
    assert_eq!(
        ["kubernetes", "volumes"].map(|it| cluster.count(it)),
        [1, 2]
    );
    let check = cluster.check("consistency");
    let says = "warned: claims/shop_db_1 changed while it was read (last backup without a mark: 2";
    assert!(check.starts_with(says) && !check.contains(';'), "{check}");

    open_for_claim(&mut cluster, "shop_db_1");
    assert!(cluster.warnings()[0].ends_with("shop/db changed while it was read"));
    assert_eq!(
        cluster.reinstalled().restore_with_warnings(),
        ["the saved files may not fit together: claims/shop_db_1 (changed)"]
    );

    let covers = "#!/bin/sh\necho claims/shop_db_1 >$1/covers";
    cluster.install("/usr/local/sbin/arcus-save-shop", covers);
    assert!(cluster.save_now());
    assert!(cluster.check("consistency").starts_with("passed"));
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn a_disk_is_marked_only_if_it_changes_during_both_reads() {
    let cluster = TestCluster::saved(&[]);
    cluster.add_disk("shared/claims/shop_db_1", 32, "echo one >rows");
    for (statuses, outcome) in [("3\n0\n", "passed"), ("3\n3\n", "warned")] {
        cluster.install("/srv/statuses", statuses);
        assert!(cluster.save_now());
        assert!(cluster.check("consistency").starts_with(outcome));
    }
}
