//! Changes of the repository and its passwords on a running cluster.

use crate::plans::{WORKING, with};
use arcus_backup_restic::Restic;
use arcus_changes::*;
use arcus_sdk::fake::{Lab, World};

const OLD: &str = "rest:https://old.example/a";
const NEW: &str = "rest:https://new.example/a";
const S3: &str = "s3:https://s3.example/a";
const PASSWORD: &str = "secret:backup-password";
const LOGIN: &str = "secret:repository-password";
const LOSES: Outcome = Consent("data-loss:backups");

/// The files with which the timers save backups.
fn working(world: &World) -> String {
    let files = world
        .nodes
        .iter()
        .flat_map(|it| world.below(&it.name, WORKING));
    files
        .map(|(_, it)| String::from_utf8(it.content).unwrap())
        .collect()
}

/// As `arcus-backup restic key add`.
fn add_key(world: &mut World) {
    let keys = world.memory.get_mut(&format!("keys {OLD}")).unwrap();
    keys.push_str("\nsecond word");
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    Table::<Restic>::new(json!({ "repository": OLD }), with)
        .harmless(&[
            "/every-hours",
            "/hook-minutes",
            "/keep-at-least",
            "/keep-days",
            "/keep-monthly",
            "/keep-weekly",
        ])
        .view(working)
        .check([
            change("/repository", OLD, NEW, LOSES),
            change("/repository", OLD, NEW, LOSES).and(PASSWORD, "second word"),
            change("/repository", OLD, NEW, Refused("backup.no-password"))
                .and(PASSWORD, Value::Null),
            delete("the shared directory", "/srv/shared", LOSES).also(|fixture, path| {
                fixture
                    .given
                    .requirements
                    .shared
                    .take_if(|_| path.is_null());
            }),
            change(PASSWORD, "first word", "second word", Stops("connect:k1")),
            change(PASSWORD, "first word", "second word", Applied).running(add_key),
            delete(PASSWORD, "first word", Unchanged("the nodes keep it")),
            each("/user", "saver", "keeper", Applied),
            add("/user", "saver", Refused("backup.no-password")).with(LOGIN, Value::Null),
            change(LOGIN, "first login", "second login", Applied).with("/user", "saver"),
            delete(LOGIN, "first login", Unchanged("the nodes keep it")).with("/user", "saver"),
            each("/s3-region", "north-1", "south-1", Applied).with("/repository", S3),
            each("/start-hour-utc", 17, 18, Applied)
                .seen_as("17", "utc=17")
                .seen_as("18", "utc=18"),
            add("/start-hour-utc", 18, Refused("backup.start-hour")).with("/every-hours", 7),
            add("/sftp-port", 2201, Refused("backup.unused-setting")),
            each("/s3-path-style", true, false, Applied)
                .with("/repository", S3)
                .seen_as("true", "s3-path-style=yes"),
            each("/sftp-port", 2201, 2202, Applied).with("/repository", "sftp:nas:/a"),
            each("/authority", "one.pem", "two.pem", Applied).also(|fixture, path| {
                let content = path.to_string();
                *fixture = fixture
                    .clone()
                    .artifact("backup-authority", content.as_bytes());
            }),
        ]);
}

#[test]
fn a_node_that_missed_the_move_follows_without_consent_and_secret() {
    let mut lab = Lab::<Restic>::new(with(&json!({ "repository": OLD }).to_string()));
    lab.apply();
    let missed = lab.world().at("w2").clone();
    lab.fixture().config = json!({ "repository": NEW }).to_string();
    lab.apply();
    *lab.world().machine("w2") = missed;
    *lab.fixture() = lab.fixture().clone().without_secret("backup-password");
    assert!(lab.steps().iter().all(|it| it.disrupts.is_empty()));
    lab.apply();
    assert!(!working(&lab.world()).contains(OLD));
}
