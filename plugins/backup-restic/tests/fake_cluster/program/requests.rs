//! `arcus backup` and `arcus restore --path`, from the plugin to restic.

use super::cluster::TestCluster;
use arcus_sdk::contract::tasks::{ClaimFiles, SaveTask, Task, TaskOutcome, TaskRequest};

fn request(cluster: &mut TestCluster, id: &str, task: Task) -> TaskRequest {
    let request = TaskRequest {
        id: id.into(),
        before: None,
        task,
    };
    cluster.lab.performing(request.clone());
    request
}

fn perform(cluster: &mut TestCluster, id: &str, task: Task) -> TaskOutcome {
    let request = request(cluster, id, task);
    cluster.lab.apply();
    cluster.lab.outcome(&request).unwrap().unwrap()
}

fn files(path: &str) -> Task {
    Task::FetchFiles(ClaimFiles {
        claim: ("shop".into(), "db".into()),
        path: path.into(),
    })
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn a_kept_backup_outlives_the_policy_and_an_unchanged_folder_has_one_snapshot() {
    let mut cluster = TestCluster::saved(&[("claims/shop_db_1/rows", "one")]);
    cluster.set("settled-seconds=0");
    let keep = SaveTask {
        keep_days: Some(30),
        ..SaveTask::default()
    };
    let id = perform(&mut cluster, "1", Task::Save(keep)).backup.unwrap();
    assert!(cluster.save_now());
    assert_eq!(cluster.count("path=claims/shop_db_1"), 2);
    cluster.let_backups_expire();
    assert!(cluster.save_now());
    assert_eq!(
        ["kubernetes", "volumes"].map(|it| cluster.count(it)),
        [2, 2]
    );
    assert!(
        cluster
            .sh("restic snapshots --tag volume-list")
            .contains(&id)
    );
    assert!(cluster.check("volumes").starts_with("passed"));
}

#[test]
#[ignore = "needs restic: cargo xtask test --lab"]
fn only_the_wanted_files_of_a_folder_or_of_an_archive_are_packed() {
    let create =
        "mkdir -p 'a [1]/b' other; head -c 9M /dev/urandom >'a [1]/b/large'; ln -s / 'a [1]/link'";
    for is_disk in [false, true] {
        let mut cluster = TestCluster::new();
        match is_disk {
            true => cluster.add_disk("shared/claims/shop_db_1", 32, create),
            false => _ = cluster.sh(&format!(
                "mkdir -p /srv/shared/claims/shop_db_1; cd /srv/shared/claims/shop_db_1; {create}"
            )),
        }
        cluster.lab.apply();
        request(&mut cluster, "1", files("a"));
        assert_eq!(cluster.lab.refusal()[0].code, "backup.no-path");
        let pieces = perform(&mut cluster, "2", files("a [1]")).archive;
        let paths = Vec::from_iter(pieces.iter().map(|it| it.1.as_str()));
        assert_eq!(paths.len(), 2);
        let listed = cluster.sh(&format!(
            "cat {} | tar -t | sed 's|/$||' | sort | xargs",
            paths.join(" ")
        ));
        assert_eq!(listed, "top top/b top/b/large top/link");
        request(&mut cluster, "2", Task::CleanUp);
        cluster.lab.apply();
        cluster.sh("[ ! -e /srv/shared/.arcus-restore ]");
    }
}
