//! The files that the releases stored open whole. Newer or damaged files are errors, and stay as they are.

use std::fs;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use crate::common::{Folder, Ran, write_private};
use arcus_bundle::{Bundle, Index, Writer};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

/// Release 1 has other fixtures, and its tests are in `release_1.rs`.
const RELEASES: [u8; 5] = [2, 3, 4, 5, 6];
/// The releases that have `arcus bundle`.
const WITH_BUNDLES: [u8; 3] = [3, 4, 5];
const LAST: u8 = RELEASES[RELEASES.len() - 1];
const APPLIED: &str = ".arcus/applied-5d1f7c32-9b64-4e0a-8c27-3a6e1f0b9d44.yaml";

fn fixture(release: u8, name: &str) -> PathBuf {
    let path = format!("../tests/fixtures/release-{release}/{name}");
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

fn text(release: u8, name: &str) -> String {
    fs::read_to_string(fixture(release, name)).unwrap()
}

/// What a release printed.
fn printed(release: u8, name: &str) -> Value {
    serde_json::from_str(&text(release, &format!("output/{name}.json"))).unwrap()
}

fn private_folder(path: &Path) {
    let mut builder = fs::DirBuilder::new();
    builder.recursive(true).mode(0o700).create(path).unwrap();
}

fn copy(from: &Path, to: &Path) {
    private_folder(to);
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let to = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy(&entry.path(), &to);
        } else {
            fs::write(to, fs::read(entry.path()).unwrap()).unwrap();
        }
    }
}

/// The operator's folder as a release left it.
fn small(release: u8) -> Folder {
    let folder = Folder::with(&text(release, "small/cluster.yaml"));
    for from in ["small/dot-arcus", "migration/dot-arcus"] {
        copy(&fixture(release, from), &folder.path().join(".arcus"));
    }
    folder
}

/// Moves the node whose address ends with `last` to a closed port of this machine.
fn at_closed_port(file: &str, last: u8) -> String {
    let address = format!("address: 10.94.0.{last},");
    let closed = format!("{address} ssh: {{ address: 127.99.0.{last}, port: 9 }},");
    assert!(file.contains(&address));
    file.replace(&address, &closed)
}

/// As [`small`], with nodes at closed ports of this machine.
fn without_nodes(release: u8) -> Folder {
    let folder = small(release);
    let mut file = folder.read("cluster.yaml");
    for last in [11, 12] {
        file = at_closed_port(&file, last);
    }
    folder.write("cluster.yaml", &file);
    folder
}

fn json(folder: &Folder, words: &[&str]) -> Ran {
    folder.run(&[words, &["-o", "json"]].concat())
}

/// Path of the journal of the apply.
fn journal(release: u8) -> String {
    let run = &printed(release, "log")["runs"][0]["run"];
    format!(".arcus/runs/{}.jsonl", run.as_str().unwrap())
}

/// Checks that `now` has all values of `then`. It may have more keys.
#[track_caller]
fn assert_has(now: &Value, then: &Value, path: &str) {
    match then {
        Value::Object(fields) => {
            // `outage_ms` has the same value.
            for (key, then) in fields.iter().filter(|(key, _)| *key != "blackout_ms") {
                let now = now.get(key).unwrap_or_else(|| panic!("no {path}.{key}"));
                assert_has(now, then, &format!("{path}.{key}"));
            }
        }
        Value::Array(items) => {
            assert_eq!(now.as_array().map(Vec::len), Some(items.len()), "{path}");
            for (at, then) in items.iter().enumerate() {
                assert_has(&now[at], then, &format!("{path}[{at}]"));
            }
        }
        _ => assert_eq!(now, then, "{path}"),
    }
}

#[test]
fn cluster_files_of_the_last_release_are_valid() {
    let examples = fs::read_dir(fixture(LAST, "examples")).unwrap();
    let mut paths: Vec<PathBuf> = examples.map(|entry| entry.unwrap().path()).collect();
    assert_eq!(paths.len(), 12);
    paths.extend(["init/cluster.yaml", "migration/migrating.yaml"].map(|it| fixture(LAST, it)));
    for path in paths {
        let mut file = fs::read_to_string(&path).unwrap();
        // This example had a line for the test lab, which the changelog tells users to delete.
        if path.ends_with("rainbond-6.yaml") {
            json(&Folder::with(&file), &["validate"]).must_fail(3, "cluster.policies-needed");
            file = file.replace("    policies: false\n", "");
        }
        let ran = json(&Folder::with(&file), &["validate"]);
        assert_eq!(ran.code, 0, "{}: {ran:?}", path.display());
        let lines = file.lines().map(str::trim_start);
        let nodes = lines.filter(|line| line.starts_with("- { name:")).count();
        assert_eq!(ran.json()["cluster"]["nodes"], nodes, "{}", path.display());
    }
}

#[test]
fn journals_of_the_releases_open_whole() {
    for release in RELEASES {
        let folder = small(release);
        assert_has(
            &json(&folder, &["log"]).json(),
            &printed(release, "log"),
            "log",
        );
        for name in ["log-apply", "log-drill"] {
            let then = printed(release, name);
            assert!(then["entries"].as_array().unwrap().len() > 4);
            let now = json(&folder, &["log", then["run"].as_str().unwrap()]);
            assert_has(&now.json(), &then, name);
        }
    }
}

#[test]
fn the_report_has_the_verification_runs_and_drills_of_a_release() {
    for release in RELEASES {
        let (now, then) = (
            json(&small(release), &["report"]).json(),
            printed(release, "report"),
        );
        assert!(then["verification"].is_object() && then["drills"][0].is_object());
        for key in [
            "cluster",
            "nodes",
            "addresses",
            "verification",
            "runs",
            "drills",
        ] {
            assert_has(&now[key], &then[key], key);
        }
    }
}

#[test]
fn the_last_applied_file_of_a_release_describes_its_nodes() {
    for release in RELEASES {
        let folder = small(release);
        let dir = cap_std::fs::Dir::open_ambient_dir(folder.path(), cap_std::ambient_authority());
        let dir = dir.unwrap();
        let file = arcus_cluster::File::read(&dir, "cluster.yaml").unwrap();
        let (path, last) = arcus_engine::last_applied(&dir, &file.cluster().unwrap()).unwrap();
        assert_eq!(path, APPLIED);
        assert_eq!(last.node("two").unwrap().node.address, "10.94.0.12");
    }
}

/// The index of a release's bundle. Its archives are too large for a fixture.
fn bundle_index(release: u8) -> Value {
    let end = fs::read(fixture(release, "bundle/end")).unwrap();
    serde_json::from_slice(&end[..end.len() - 24]).unwrap()
}

#[test]
fn the_index_of_a_bundle_of_a_release_opens_whole() {
    for release in WITH_BUNDLES {
        // It finds the index, and misses only the first archive.
        let error = Bundle::open(&fixture(release, "bundle/end")).unwrap_err();
        assert_eq!(error.to_string(), "it is damaged after byte 0");
        let stored = bundle_index(release);
        let index: Index = serde_json::from_value(stored.clone()).unwrap();
        assert_has(&serde_json::to_value(index).unwrap(), &stored, "index");
    }
}

/// A plugin that needs one more package or image would make the bundles at offline sites useless.
#[test]
fn a_bundle_of_a_release_still_fits_its_cluster_file() {
    for release in WITH_BUNDLES {
        let mut file = text(release, "bundle/cluster.yaml").replace(
            "{ use: routes }",
            "{ use: routes, routes: { policies: false } }",
        );
        for last in [31, 32] {
            file = at_closed_port(&file, last);
        }
        let folder = Folder::with(&file);
        let mut index: Index = serde_json::from_value(bundle_index(release)).unwrap();
        index.pieces.clear();
        let writer = Writer::create(&folder.path().join("b"), index);
        writer.unwrap().finish().unwrap();
        // It continues to the nodes, which do not answer.
        let ran = json(&folder, &["plan", "--bundle", "b"]);
        assert_eq!(ran.code, 4, "{ran:?}");
        folder.write("cluster.yaml", &file.replace("1.34.3", "1.34.2"));
        json(&folder, &["plan", "--bundle", "b"]).must_fail(3, "bundle.other-cluster");
    }
}

/// Before, this site had neither network policies nor the image for them.
#[test]
fn a_bundle_without_the_image_for_the_policies_of_a_platform_still_fits() {
    let mut file = text(5, "bundle/cluster.yaml").replace(", routes: { policies: false }", "");
    for last in [31, 32] {
        file = at_closed_port(&file, last);
    }
    let mut index: Index = serde_json::from_value(bundle_index(5)).unwrap();
    index.pieces.clear();
    // The fixture is that of a cluster without a platform.
    let package = json!({ "name": "curl", "version": null });
    (index.needs.packages).insert(serde_json::from_value(package).unwrap());
    let folder = Folder::with(&file);
    let writer = Writer::create(&folder.path().join("b"), index);
    writer.unwrap().finish().unwrap();
    // Without the platform, the operator can write `policies: false`.
    json(&folder, &["plan", "--bundle", "b"]).must_fail(3, "bundle.other-cluster");
    file = file.replace("worker, storage", "worker, gateway, build, storage");
    file += "platform: { use: rainbond, rainbond: { existing: true } }\n";
    folder.write("cluster.yaml", &file);
    // It continues to the nodes, which do not answer.
    let ran = json(&folder, &["plan", "--bundle", "b"]);
    assert_eq!(ran.code, 4, "{ran:?}");
}

/// `known_hosts` pins the recorded keys for the closed ports, and `accepted` is the operator's record.
fn status_with_keys(release: u8, accepted: &str) -> Ran {
    let folder = without_nodes(release);
    let mut pins = text(release, "small/known_hosts");
    for last in [11, 12] {
        pins = pins.replace(&format!("10.94.0.{last}"), &format!("[127.99.0.{last}]:9"));
    }
    folder.write("known_hosts", &pins);
    let home = Folder::new();
    let project = folder.path().canonicalize().unwrap();
    let name = hex::encode(Sha256::digest(project.to_str().unwrap()));
    let name = format!("arcus/accepted-host-keys/{name}.json");
    write_private(&home.path().join(&name), accepted);
    let environment = [("XDG_STATE_HOME", home.path().to_str().unwrap())];
    let ran = folder.run_with(&["status", "-o", "json"], &environment, "");
    assert_eq!(home.read(&name), accepted);
    ran
}

#[test]
fn host_keys_that_a_release_accepted_stay_accepted() {
    for release in RELEASES {
        let stored = text(release, "small/accepted-host-keys.json");
        let ran = status_with_keys(release, &stored);
        assert_eq!(
            ran.json()["nodes"]["one"]["trouble"]["code"],
            "node.refused",
            "{ran:?}"
        );

        let mut record: Value = serde_json::from_str(&stored).unwrap();
        record["keys"].as_array_mut().unwrap().pop();
        status_with_keys(release, &record.to_string()).must_fail(3, "trust.not-accepted");

        let ran = status_with_keys(release, r#"{"format":2,"hosts":[]}"#);
        ran.must_fail(3, "trust.unusable-record");
        assert!(ran.err.contains("newer Arcus"), "{ran:?}");
    }
}

#[test]
fn newer_and_damaged_files_stop_commands_and_stay() {
    let newer = "{\"format\":2,\"other\":[]}\n";
    let journal = journal(LAST);
    let unknown_end = small(LAST).read(&journal) + "{\"event\":\"unknown\"}\n";
    for (name, content, code) in [
        (&*journal, newer, "state.newer"),
        (&*journal, &*unknown_end, "state.unreadable"),
        (".arcus/verified.json", newer, "state.newer"),
        (".arcus/verified.json", "{\"format\":1,", "state.unreadable"),
        (APPLIED, "format: 2\nmachines: []\n", "state.newer"),
        (APPLIED, "nodes: [", "state.unreadable"),
        (".arcus/kept/index.jsonl", newer, "state.newer"),
        (".arcus/kept/index.jsonl", "text\n", "state.unreadable"),
        (".arcus/asked.json", newer, "state.newer"),
        (".arcus/artifacts.json", newer, "state.newer"),
    ] {
        let folder = without_nodes(LAST);
        folder.write(name, content);
        for words in [&["report"][..], &["verify"], &["apply", "--yes"]] {
            let ran = json(&folder, words);
            ran.must_fail(3, code);
            let error = &ran.json()["error"]["troubles"][0];
            assert!(error["message"].as_str().unwrap().contains(name), "{ran:?}");
            assert!(error["help"].is_string(), "{ran:?}");
        }
        assert_eq!(folder.read(name), content);
        // The next step of the message works.
        fs::remove_file(folder.path().join(name)).unwrap();
        assert_eq!(json(&folder, &["report"]).code, 0, "{name}");
    }
}

#[test]
fn the_log_lists_readable_runs_and_reports_the_others() {
    for (content, code) in [
        ("{\"format\":2}\n", "state.newer"),
        ("text\n", "log.unreadable"),
    ] {
        let folder = small(LAST);
        folder.write(".arcus/runs/other.jsonl", content);
        let ran = json(&folder, &["log"]);
        ran.must_fail(3, code);
        assert_has(&ran.json()["runs"], &printed(LAST, "log")["runs"], "runs");
        json(&folder, &["log", "other"]).must_fail(3, code);
    }
}

#[test]
fn cut_journals_damaged_caches_and_files_without_a_version_open() {
    let folder = small(LAST);
    for name in [&*journal(LAST), ".arcus/verified.json"] {
        let content = folder.read(name);
        assert!(content.contains("\"format\":1,"));
        folder.write(name, &content.replace("\"format\":1,", ""));
    }
    folder.write(
        &journal(LAST),
        &(folder.read(&journal(LAST)) + "{\"event\":\"int"),
    );
    folder.write(".arcus/asked.json", "[[");
    folder.write(".arcus/artifacts.json", "text");
    let (now, then) = (json(&folder, &["report"]).json(), printed(LAST, "report"));
    for key in ["verification", "runs"] {
        assert_has(&now[key], &then[key], key);
    }
}

#[test]
fn a_newer_cluster_file_has_one_error_at_its_version() {
    let file = text(LAST, "small/cluster.yaml");
    let validate = |first: &str| json(&Folder::with(&format!("{first}\n{file}")), &["validate"]);
    assert_eq!(validate("format: 1").code, 0);
    validate("format: 0").must_fail(3, "cluster.out-of-range");
    let ran = validate("format: 2\nregions: []");
    ran.must_fail(3, "cluster.newer");
    let found = &ran.json()["error"]["diagnostics"];
    assert_has(found, &json!([{ "pointer": "/format" }]), "diagnostics");
}
