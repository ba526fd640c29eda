//! The built binary migrates the local state of release 1.

use std::fs;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::Path;

use crate::common::{Folder, GOOD};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

fn fixture(path: &str) -> String {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/fixtures/release-1");
    fs::read_to_string(fixtures.join(path)).unwrap()
}

fn write_private(path: &Path, text: &str) {
    let mut folder = fs::DirBuilder::new();
    let folder = folder.recursive(true).mode(0o700);
    folder.create(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
}

/// The file of the fixture, after the upgrade steps of the changelog.
fn todays_file() -> String {
    let text = fixture("lab/cluster.yaml")
        .replace("disk-root, disk-docker, disk-data", "disk-size")
        .replace("manager-count", "manage-count");
    let file = arcus_cluster::File::parse("cluster.yaml", &text);
    file.unwrap().migrated().unwrap()
}

fn add_journal(folder: &Folder, text: &str) {
    write_private(&folder.path().join(".arcus/runs/first.jsonl"), text);
}

fn entries(folder: &Folder) -> Vec<Value> {
    let log = folder.run(&["log", "first", "-o", "json"]);
    assert_eq!(log.code, 0, "{log:?}");
    log.json()["entries"].as_array().unwrap().clone()
}

#[test]
fn a_journal_opens_whole_with_todays_names() {
    let text = fixture("lab/journal.jsonl");
    let folder = Folder::with(&todays_file());
    add_journal(&folder, &text);
    let entries = entries(&folder);
    assert_eq!(entries.len(), text.lines().count());
    assert!(entries[0]["plugins"]["platform-rainbond-5"].is_string());
    let init = entries.iter().find(|one| one["step"] == "init:manage01");
    assert_eq!(init.unwrap()["plugin"], "platform-rainbond-5");
    assert_eq!(folder.run(&["report", "--out", "report.html"]).code, 0);
    assert!(folder.read("report.html").contains("init:manage01"));
}

#[test]
fn live_events_and_renamed_steps_open() {
    let text = r#"{"event":"run","format":1,"run":"first","verb":"mend","operator":"eva@desk","at":"2026-01-01T10:00:00.000Z","plugins":{}}
{"event":"live","plugin":"storage-relay","step":"agree:one","node":"one","what":"run mktemp","end":"","at":"2026-01-01T10:00:01.000Z"}
{"event":"intent","plugin":"platform-rainbond","step":"expel:two","node":"one","action":"command","wanted":"00","at":"2026-01-01T10:00:02.000Z"}
{"event":"live","plugin":"storage-relay","step":"agree:one","node":"one","what":"run mktemp","end":"status 0","at":"2026-01-01T10:00:03.000Z"}
"#;
    let folder = Folder::with(GOOD);
    add_journal(&folder, text);
    let read = entries(&folder);
    assert_eq!(read[0]["verb"], "repair");
    assert_eq!(read[2]["step"], "remove-member:two");
    assert_eq!(read[3]["event"], "live");
    let shown = folder.run(&["log", "first"]);
    assert!(shown.out.contains("run mktemp: status 0"), "{shown:?}");

    // In a journal of release 2, this plugin is Rainbond 6.
    add_journal(&folder, &text.replace("{}}", r#"{},"accepted":[]}"#));
    assert_eq!(entries(&folder)[2]["plugin"], "platform-rainbond");
}

#[test]
fn the_password_of_an_installed_database_stays_accepted() {
    let platform = "platform: { use: rainbond-5, rainbond-5: { version: \"5.1\", \
        database: { host: 10.99.0.9, user: 5u }, accept-argv-secret: exdb } }\n";
    let folder = Folder::with(&format!("{GOOD}{platform}"));
    let secret = "platform-rainbond-5/exdb=env:PASSWORD";
    let plan = ["plan", "--secret", secret, "-o", "json"];
    let run = || folder.run_with(&plan, &[("PASSWORD", "12345")], "");
    run().must_fail(3, "secret.unusable");
    add_journal(&folder, &fixture("lab/journal.jsonl"));
    // It continues to the nodes, which do not answer.
    for _before_and_after_the_migration in 0..2 {
        let ran = run();
        assert_eq!(ran.code, 4, "{ran:?}");
    }
}

#[test]
fn only_accepted_host_keys_are_trusted() {
    let (folder, state) = (Folder::with(GOOD), tempfile::tempdir().unwrap());
    let project = folder.path().canonicalize().unwrap();
    let name = hex::encode(Sha256::digest(project.to_str().unwrap()));
    let record = state.path().join(format!("arcus/met/{name}.json"));
    write_private(&record, &fixture("host-keys/met.json"));
    let accepted = fixture("host-keys/known_hosts");
    let added = "[127.99.0.21]:9 ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB";
    folder.write("known_hosts", &format!("{accepted}{added}\n"));
    let environment = [("XDG_STATE_HOME", state.path().to_str().unwrap())];
    let status = || folder.run_with(&["status", "-o", "json"], &environment, "");

    let mode =
        |mode| fs::set_permissions(record.parent().unwrap(), fs::Permissions::from_mode(mode));
    mode(0o777).unwrap();
    status().must_fail(3, "trust.unusable-record");
    mode(0o700).unwrap();
    status().must_fail(3, "trust.not-accepted");
    assert!(!record.exists());

    let ran = status();
    ran.must_fail(3, "trust.not-accepted");
    let error = &ran.json()["error"];
    assert_eq!(error["troubles"].as_array().unwrap().len(), 1);
    assert_eq!(error["troubles"][0]["node"], "compute01");
}

/// A kill leaves each file either old or new, and perhaps a temporary one.
#[test]
fn a_migration_continues_from_each_point_at_which_it_can_be_killed() {
    let cluster = arcus_cluster::File::parse("cluster.yaml", &todays_file()).unwrap();
    let applied = format!(".arcus/applied-{}.yaml", cluster.cluster().unwrap().id);
    let names = [
        ".arcus/any-secret-platform-rainbond-5",
        ".arcus/runs/first.jsonl",
        &applied,
    ];
    let migrated = |done: &[String]| {
        let folder = Folder::with(&todays_file());
        add_journal(&folder, &fixture("lab/journal.jsonl"));
        folder.write(&applied, &fixture("lab/cluster.yaml"));
        for (name, content) in names.iter().zip(done) {
            folder.write(name, content);
        }
        if let Some(next) = names.get(done.len()) {
            folder.write(&format!("{next}.new.1"), "{");
        }
        let ran = folder.run(&["report", "-o", "json"]);
        assert_eq!(ran.code, 0, "{ran:?}");
        names.map(|name| folder.read(name))
    };
    let whole = migrated(&[]);
    assert!(whole[2].contains("rainbond-5"));
    for count in 1..=names.len() {
        assert_eq!(migrated(&whole[..count]), whole);
    }
}

#[test]
fn old_names_get_ordinary_errors() {
    let folder = Folder::with(&fixture("lab/cluster.yaml"));
    assert_eq!(folder.run(&["validate"]).code, 3);
    folder
        .run(&["mend", "-o", "json"])
        .must_fail(3, "cli.usage");
}
