//! The support bundle and the report are for others, so they have no value of an add-on. No node answers here.

use std::os::unix::fs::DirBuilderExt as _;

use serde_json::json;

use crate::common::{Folder, GOOD};

const ADDONS: &str = r#"
kubernetes: { use: kubeadm, kubeadm: { version: 1.34.3 } }
x-shared: &shared
  pass: MARKER-of-an-anchor # MARKER in a comment
x-entry: &entry { namespace: shop, secrets: { merged: { pass: MARKER-merged } } }
addons:
  - <<: *entry
    name: shop
    chart: web
    repository: https://charts.invalid
    version: 1.2.3
    values-files: [shop.yaml]
    values:
      login: *shared
      pin: 73517024
      code: "0735170"
      "MARKER as a key": true
      env: [{ name: DSN, value: MARKER-in-a-list }]
      settings: |
        user = MARKER-in-a-block
  - { name: mail, manifest: mail.yaml, "secrets": { a: { pass: 'MARKER-quoted "here"' } } }
"#;
const MANIFEST: &str =
    "kind: Namespace\n---\nkind: Secret\nstringData: { pass: MARKER-of-a-manifest }\n";
const QUOTED: &str =
    "cannot start a Secret: MARKER-in-a-list, MARKER-of-a-file, MARKER-of-a-manifest, 73517024";

/// A cluster whose last run and last verification have quoted values, also one that it no longer has.
fn folder(addons: &str) -> Folder {
    let nodes = GOOD.replace("manage, gateway", "control-plane, worker");
    let folder = Folder::with(&(nodes.replace("[compute]", "[worker]") + addons));
    folder.write("shop.yaml", "auth:\n  - MARKER-of-a-file\n");
    folder.write("mail.yaml", MANIFEST);
    let at = "2027-01-01T00:00:00Z";
    let mut journal = vec![
        json!({ "event": "run", "format": 1, "run": "r1", "verb": "apply", "operator": "eva", "at": at, "plugins": {} }),
    ];
    let mut checks = Vec::new();
    for (plugin, detail) in [
        ("addons", "Helm failed: MARKER"),
        ("kubernetes-kubeadm", QUOTED),
    ] {
        journal.push(
            json!({ "event": "intent", "plugin": plugin, "step": "install:shop", "node": "manage01",
            "title": "install the add-on shop", "action": "job", "wanted": "", "at": at }),
        );
        journal.push(json!({ "event": "outcome", "plugin": plugin, "step": "install:shop", "node": "manage01",
            "end": "failed", "detail": detail, "at": at }));
        checks.push(json!({ "id": "a", "plugin": plugin, "title": "a", "title_zh": "a", "result": "failed", "detail": detail }));
    }
    let result = json!({ "checks": checks, "missing": {}, "assets": [], "nodes": {} });
    let verification =
        json!({ "format": 1, "at": at, "operator": "eva", "file_sha256": "", "result": result });
    let mut private = std::fs::DirBuilder::new();
    private.recursive(true).mode(0o700);
    private.create(folder.path().join(".arcus/runs")).unwrap();
    folder.write(
        ".arcus/runs/r1.jsonl",
        &String::from_iter(journal.iter().map(|it| format!("{it}\n"))),
    );
    folder.write(".arcus/verified.json", &verification.to_string());
    folder
}

#[track_caller]
fn has_no_value(text: &str) {
    let found = text
        .lines()
        .find(|it| it.contains("MARKER") || it.contains("735170"));
    assert_eq!(found, None);
}

fn bundle(folder: &Folder) -> String {
    let ran = folder.run(&["support-bundle"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    folder.read("demo-support.tar")
}

#[test]
fn a_support_bundle_names_the_addons_without_their_values() {
    let text = bundle(&folder(ADDONS));
    has_no_value(&text);
    for part in [
        r#""chart": "web""#,
        r#""values": "(left out)""#,
        r#""title": "install the add-on shop""#,
        "cannot start a Secret: (secret), (secret), (secret), (secret)",
    ] {
        assert!(text.contains(part), "it lacks {part}:\n{text}");
    }
}

#[test]
fn other_spellings_hide_the_same() {
    let (before, after) = ADDONS.split_once("  - <<: *entry\n").unwrap();
    let (shop, _) = after.split_once("  - { name: mail").unwrap();
    let mail = "\n    secrets: { a: { pass: MARKER-of-a-manifest } }\n";
    let one = format!("{before}{shop}{mail}").replace("values:", "Values:");
    let text = bundle(&folder(&one.replace("addons:", "Add_Ons:")));
    has_no_value(&text);
    assert!(text.contains(r#""chart": "web""#), "{text}");
}

#[test]
fn the_errors_of_a_removed_addon_stay_out() {
    let text = bundle(&folder(ADDONS.split("x-shared").next().unwrap()));
    assert!(
        text.contains("install:shop") && !text.contains("Helm failed"),
        "{text}"
    );
}

#[test]
fn an_invalid_cluster_file_gives_no_support_bundle() {
    for (right, wrong) in [
        ("addons:", "charts:"),
        ("    values:", "    value:"),
        ("    values:", "    values: MARKER\n    login:"),
        ("      pin:", "     pin:"),
    ] {
        let folder = folder(&ADDONS.replace(right, wrong));
        let ran = folder.run(&["support-bundle"]);
        assert!(ran.code == 3 && ran.err.contains("cluster.yaml"), "{ran:?}");
        assert!(!folder.path().join("demo-support.tar").exists(), "{wrong}");
    }
}

#[test]
fn a_report_has_no_value() {
    let folder = folder(ADDONS);
    let ran = folder.run(&["report", "-o", "json"]);
    has_no_value(&ran.out);
    assert_eq!(
        ran.out.matches("cannot start a Secret").count(),
        2,
        "{ran:?}"
    );
    assert_eq!(folder.run(&["report"]).code, 0);
    has_no_value(&folder.read("demo-report.html"));
}
