//! Dumps of pods whose data is in no saved volume.

use super::cluster::TestCluster;
use super::hooks::with_dump;

fn with_local_database(command: &str) -> TestCluster {
    let cluster = with_dump(command);
    cluster.install("/srv/claims", "data local");
    cluster
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn a_pod_that_does_not_run_keeps_its_dump_and_is_named() {
    let cluster = with_local_database("echo first");
    assert!(cluster.save_now());
    for pods in ["shop db-2 Pending hooks=dump claim=data", ""] {
        cluster.install("/srv/pods", pods);
        cluster.let_backups_expire();
        assert!(cluster.save_now() && cluster.run_timer());
        assert_eq!(cluster.count("volumes"), 1);
        assert_eq!(cluster.sh("arcus-backup dump shop/data"), "first");
        let check = cluster.check("dumps");
        assert!(
            check.starts_with("warned: the pod shop/db does not run, and its dump of 2020"),
            "{check}"
        );
    }
    let warnings = cluster.reinstalled().restore_with_warnings();
    assert_eq!(
        warnings,
        ["you must load the dump of the pod shop/db: the backup does not have its files"]
    );

    cluster.install("/srv/pods", "shop db-3 Running hooks=dump claim=data");
    cluster.install("/srv/dump-hook", "echo second");
    assert!(cluster.run_timer());
    assert_eq!(cluster.sh("arcus-backup dump shop/data"), "second");
    assert_eq!(cluster.lab.bad_checks(), []);
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn the_timer_dumps_the_new_pod_of_a_corrected_hook() {
    let cluster = with_local_database("exit 1");
    assert!(!cluster.save_now());
    cluster.install("/srv/pods", "shop db-2 Running hooks=dump claim=data");
    cluster.install("/srv/dump-hook", "echo rows");
    assert!(cluster.run_timer());
    assert_eq!(cluster.sh("arcus-backup dump shop/data"), "rows");
    assert_eq!(cluster.lab.bad_checks(), []);
}

#[test]
#[ignore = "needs restic: cargo xtask test --long backup"]
fn a_hung_dump_is_ended_with_its_processes_and_blames_no_other_pod() {
    let cluster = with_local_database(
        "(flock -s /srv/hung sleep 100 &); setsid -w flock -s /srv/hung sleep 100; echo late",
    );
    cluster.install("/srv/dump-hook-db-well", "echo rows");
    cluster.set("hook-seconds=3");
    // As in an image of Alpine.
    cluster.sh("ln -s $(command -v busybox) /usr/local/sbin/sh");
    let run = |pods: &[&str]| {
        cluster.install(
            "/srv/pods",
            &String::from_iter(
                pods.iter()
                    .map(|it| format!("shop db-{it} Running hooks=dump\n")),
            ),
        );
        cluster.sh("! arcus-backup now 2>&1; flock -w 30 /srv/hung true")
    };
    let said = run(&["a", "well"]);
    assert!(
        said.contains("pod shop/db-a has not ended") && !said.contains("pod shop/db-well"),
        "{said}"
    );
    assert_eq!(cluster.sh("arcus-backup dump shop/db-well"), "rows");
    let said = run(&["b", "c", "well"]);
    assert!(
        said.contains("shop/db-well has not run, because shop/db-b and shop/db-c have used"),
        "{said}"
    );
    assert!(!run(&["b", "c", "well"]).contains("pod shop/db-well"));
}
