//! Plugins, lock files, approvals and policies that the releases wrote: `tests/fixtures/release-N/plugins/`.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use crate::common::{Folder, Ran};

/// Each release with its two plugins. The operator approved the first, and an approver signed the second.
const OLD: [(u8, [&str; 2]); 5] = [
    (1, ["storage-frozen", "network-mesh"]),
    (2, ["storage-share", "network-mesh"]),
    (3, ["storage-share", "network-mesh"]),
    (4, ["gateway-fixed", "network-mesh"]),
    (5, ["ingress-class", "network-mesh"]),
];

fn fixtures(release: u8) -> PathBuf {
    let path = format!("../tests/fixtures/release-{release}/plugins");
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

/// Copies a folder. Git does not store that the operator's files are private.
fn copy(from: &Path, to: &Path) {
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        let mode = if entry.path().is_dir() {
            fs::create_dir(&target).unwrap();
            copy(&entry.path(), &target);
            0o700
        } else {
            fs::copy(entry.path(), &target).unwrap();
            0o600
        };
        fs::set_permissions(&target, fs::Permissions::from_mode(mode)).unwrap();
    }
}

/// The folder of a cluster and the operator's own files, as a release left them.
struct Operator {
    cluster: Folder,
    home: tempfile::TempDir,
}

impl Operator {
    fn of(release: u8) -> Self {
        let (cluster, home) = (Folder::new(), tempfile::tempdir().unwrap());
        copy(&fixtures(release).join("cluster"), cluster.path());
        copy(&fixtures(release).join("home"), home.path());
        Self { cluster, home }
    }

    fn run(&self, arguments: &[&str]) -> Ran {
        let home = self.home.path().to_str().unwrap();
        let environment = [("XDG_STATE_HOME", home), ("XDG_CONFIG_HOME", home)];
        let arguments = [arguments, &["-o", "json"]].concat();
        self.cluster.run_with(&arguments, &environment, "")
    }

    fn json(&self, arguments: &[&str]) -> serde_json::Value {
        let ran = self.run(arguments);
        assert_eq!(ran.code, 0, "{ran:?}");
        ran.json()
    }

    fn listed(&self, name: &str) -> serde_json::Value {
        let list = self.json(&["plugin", "list"]);
        let mut plugins = list["plugins"].as_array().unwrap().iter();
        plugins.find(|one| one["name"] == name).unwrap().clone()
    }

    /// The only file in the folder of the operator's approvals.
    fn approval(&self) -> PathBuf {
        let mut path = self.home.path().join("arcus/approvals");
        while path.is_dir() {
            path = fs::read_dir(&path).unwrap().next().unwrap().unwrap().path();
        }
        path
    }
}

#[test]
fn the_plugin_of_release_6_needs_no_new_approval_and_gets_its_defaults() {
    let operator = Operator::of(6);
    let lock = operator.cluster.read("arcus.lock");
    let listed = operator.listed("network-mesh");
    assert_eq!(listed["state"], "approved", "{listed:#}");
    operator.json(&["validate"]);
    assert_eq!(operator.cluster.read("arcus.lock"), lock);

    // With this range, the plugin refuses its own default.
    let file = operator.cluster.read("cluster.yaml");
    let file = file.replace("use: mesh", "use: mesh, mesh: { pods: 0.0.0.0/0 }");
    operator.cluster.write("cluster.yaml", &file);
    let said = operator.run(&["validate"]).out;
    assert!(said.contains("cluster.default-left-out"), "{said}");
}

#[test]
fn the_plugin_of_release_6_applies_and_verifies_on_the_fake_cluster() {
    let world = fixtures(6).join("world.toml");
    let words = [
        "plugin",
        "test",
        "plugins/network-mesh.wasm",
        "--world",
        world.to_str().unwrap(),
    ];
    let tested = Operator::of(6).json(&words);
    let trials = tested["trials"].as_array().unwrap();
    assert!(trials.len() >= 13, "{tested:#}");
    for trial in trials {
        assert_eq!(trial["outcome"]["result"], "passed", "{trial:#}");
    }
}

#[test]
fn a_plugin_of_an_earlier_contract_is_refused() {
    let ran = Operator::of(5).run(&["plugin", "inspect", "plugins/ingress-class.wasm"]);
    ran.must_fail(3, "plugin.contract-version");
}

/// Only release 5 has a pinned component here. Without one, the commands must work all the more.
#[test]
fn plugins_of_earlier_contracts_can_be_updated_and_removed() {
    let newer = fixtures(6).join("cluster/plugins/network-mesh.wasm");
    for (release, [own, signed]) in OLD {
        let operator = Operator::of(release);
        let old = operator.cluster.read("arcus.lock");
        let update = ["plugin", "update", signed, newer.to_str().unwrap()];
        operator.json(&[&update[..], &["--accept", "other-source"]].concat());
        let lock = operator.cluster.read("arcus.lock");
        let digests = old
            .lines()
            .filter(|it| it.starts_with("digest = ") && lock.contains(it));
        assert_eq!(digests.count(), 1, "{release}: {lock}");

        let file = operator.cluster.read("cluster.yaml");
        let name = own.split_once('-').unwrap().1;
        let file = Vec::from_iter(
            file.lines()
                .filter(|line| !line.contains(&format!("use: {name}"))),
        );
        operator.cluster.write("cluster.yaml", &file.join("\n"));
        operator.json(&["plugin", "remove", own]);
        let lock = operator.cluster.read("arcus.lock");
        assert!(
            !lock.contains(own) && lock.contains(signed),
            "{release}: {lock}"
        );
    }
}

#[test]
fn newer_and_damaged_files_are_reported_and_kept() {
    let (toml, json) = ("format = 2\nnew = true\n", r#"{"format": 2, "new": true}"#);
    type Place = fn(&Operator) -> PathBuf;
    let lock: Place = |operator| operator.cluster.path().join("arcus.lock");
    let policy: Place = |operator| operator.home.path().join("arcus/policy.toml");
    let signed: Place = |operator| operator.cluster.path().join("approvals/network-mesh.json");
    for (place, text, code) in [
        (lock, toml, "lock-file.newer"),
        (lock, "format =", "lock-file.damaged"),
        (policy, toml, "policy.newer"),
        (policy, "format =", "policy.unreadable"),
        (Operator::approval, json, "approvals.newer"),
        (Operator::approval, "{", "approvals.unusable"),
        (signed, json, "approvals.newer"),
        (signed, "{", "approvals.statement-wrong"),
    ] {
        let operator = Operator::of(6);
        let path = place(&operator);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, text).unwrap();
        let ran = operator.run(&["plugin", "approve", "network-mesh", "--draft"]);
        assert_eq!(ran.json()["error"]["code"], code, "{ran:?}");
        assert_eq!(fs::read_to_string(&path).unwrap(), text);
    }
}
