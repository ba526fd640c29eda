//! The built binary reads the files, commands and local state of release 1.

use std::fs;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use crate::common::{Folder, GOOD};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

/// All names that release 1 accepted under `preflight.relax`.
const RELAXATIONS: &str = "answers, cidr-overlap, cpu, disk-cache, disk-data, disk-docker, disk-grlocaldata, \
    disk-opt-rainbond, disk-room, disk-root, disk-type, dns, docker-network, firewalld, hostname-resolves, \
    hostname-unique, installer-changes, kernel, machine-id-unique, memory, os, arch, overcommit, ports, reach, root, \
    selinux, swap, systemd, time-offset, time-sync, manager-count, compute-count, storage-count, network-nodes, vip";
const RAINBOND: &str = "platform: { use: rainbond, rainbond: { version: \"5.1\" } }\n";

fn fixtures() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/fixtures/release-1")
}

fn fixture(path: &str) -> String {
    fs::read_to_string(fixtures().join(path)).unwrap()
}

fn write_private(path: &Path, text: &str) {
    let mut folder = fs::DirBuilder::new();
    let folder = folder.recursive(true).mode(0o700);
    folder.create(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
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
fn all_examples_are_valid_and_have_hints() {
    let examples: Vec<_> = fixtures().join("clusters").read_dir().unwrap().collect();
    assert_eq!(examples.len(), 8);
    for example in examples {
        let text = fs::read_to_string(example.unwrap().path()).unwrap();
        let ran = Folder::with(&text).run(&["validate"]);
        assert_eq!(ran.code, 0, "{ran:?}");
        let meaning = "platform-rainbond-5; relaxed: cpu, memory, disk-size, os, time-sync";
        assert!(ran.out.contains(meaning), "{ran:?}");
        let hints = ran.err.lines().filter(|line| line.starts_with("hint: "));
        let wanted = 2 + text.matches("managers: 10").count() + text.matches("-count").count();
        assert_eq!(hints.count(), wanted, "{ran:?}");
    }
}

#[test]
fn all_relaxations_are_accepted_with_and_without_a_platform() {
    for platform in ["", RAINBOND] {
        let text = format!("{GOOD}{platform}preflight: {{ relax: [{RELAXATIONS}] }}\n");
        let ran = Folder::with(&text).run(&["validate"]);
        assert_eq!(ran.code, 0, "{ran:?}");
        assert_eq!(ran.out.contains("swap"), !platform.is_empty(), "{ran:?}");
    }
}

#[test]
fn an_even_number_of_managers_has_its_former_code_and_relaxation() {
    let text = GOOD.replacen("[compute]", "[compute, manage]", 1) + RAINBOND;
    let ran = Folder::with(&text).run(&["validate", "-o", "json"]);
    ran.must_fail(3, "cluster.node-count");
    assert_eq!(ran.json()["error"]["former_code"], "cluster.manager-count");
    let relaxed = text + "preflight: { relax: [manager-count] }\n";
    assert_eq!(Folder::with(&relaxed).run(&["validate"]).code, 0);
}

#[test]
fn managers_are_gateways_without_a_platform() {
    let gateway = "gateway: { use: keepalived, keepalived: { vip: 10.99.0.100/24 } }\n";
    let text = GOOD.replace("[manage, gateway]", "[manage]") + gateway;
    let ran = Folder::with(&text).run(&["validate", "-o", "json"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let note = &ran.json()["diagnostics"][0];
    assert_eq!(note["former_code"], "cluster.gateways-default");
    assert!(note["message"].as_str().unwrap().ends_with(": manage01"));
}

#[test]
fn former_commands_do_the_same_as_todays() {
    // Without a cluster file, a command with valid arguments ends with `file.missing`.
    let folder = Folder::new();
    for (former, today) in [
        ("mend --yes", "repair --yes"),
        ("drill back", "drill restore"),
        ("drill back vip", "drill restore vip"),
        ("drill vip --accept blackout", "drill vip --accept outage"),
        ("apply --accept blackout", "apply --accept outage"),
        ("apply --accept live:storage-x", "apply"),
        ("migrate start --accept blackout", "migrate start"),
        ("node remove one --accept blackout", "node remove one"),
        ("plugin bundle --out a.tar", "plugin pack --out a.tar"),
    ] {
        let run = |line: &str| folder.run(&line.split(' ').chain(["--json"]).collect::<Vec<_>>());
        let (former, today) = (run(former), run(today));
        assert_eq!(former.json(), today.json());
        let (hint, rest) = former.err.split_once('\n').unwrap();
        assert!(hint.starts_with("hint: "), "{former:?}");
        assert_eq!(rest, today.err);
    }
    assert!(!folder.run(&["--help"]).out.contains(" mend"));
    assert!(!folder.run(&["plugin", "--help"]).out.contains("bundle"));
}

#[test]
fn pack_without_a_cluster_file_packs_the_current_folder() {
    let folder = Folder::new();
    folder.write("storage-x.wasm", "not a component");
    let ran = folder.run(&["plugin", "pack"]);
    assert!(ran.err.contains("storage-x.wasm"), "{ran:?}");
    folder.write("cluster.yaml", GOOD);
    let ran = folder.run(&["plugin", "pack", "-o", "json"]);
    ran.must_fail(3, "plugin.none-there");
}

#[test]
fn a_journal_opens_whole_with_todays_names() {
    let text = fixture("lab/journal.jsonl");
    let folder = Folder::with(&fixture("lab/cluster.yaml"));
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
fn the_password_of_an_installed_database_is_accepted_under_its_former_name() {
    let platform = "platform: { use: rainbond, rainbond: { version: \"5.1\", \
        database: { host: 10.99.0.9, user: 5u }, accept-argv-secret: exdb } }\n";
    let folder = Folder::with(&format!("{GOOD}{platform}"));
    let secret = "platform-rainbond/exdb=env:PASSWORD";
    let plan = ["plan", "--secret", secret, "-o", "json"];
    let run = || folder.run_with(&plan, &[("PASSWORD", "12345")], "");
    run().must_fail(3, "secret.unusable");
    add_journal(&folder, &fixture("lab/journal.jsonl"));
    // It continues to the nodes, which do not answer.
    let ran = run();
    assert_eq!(ran.code, 4, "{ran:?}");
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

    let ran = status();
    ran.must_fail(3, "trust.not-accepted");
    let error = &ran.json()["error"];
    assert_eq!(error["former_code"], "trust.not-met");
    assert_eq!(error["troubles"].as_array().unwrap().len(), 1);
    assert_eq!(error["troubles"][0]["node"], "compute01");

    let shared = fs::Permissions::from_mode(0o777);
    fs::set_permissions(record.parent().unwrap(), shared).unwrap();
    status().must_fail(3, "trust.unusable-record");
}
