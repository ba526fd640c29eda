//! Plugins, lock files, approvals and policies that the releases wrote: `tests/fixtures/release-N/plugins/`.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use crate::common::{Folder, Ran};

/// Each release with its two plugins. The operator approved the first, and an approver signed the second.
const RELEASES: [(u8, [&str; 2]); 5] = [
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
fn plugins_of_the_releases_need_no_new_approval() {
    for (release, [own, signed]) in RELEASES {
        let operator = Operator::of(release);
        let lock = operator.cluster.read("arcus.lock");
        for name in [own, signed] {
            let listed = operator.listed(name);
            assert_eq!(listed["state"], "approved", "{listed:#}");
            let manifest = &listed["manifest"];
            assert!(manifest["grant"]["actions"][0].is_string(), "{manifest:#}");
            assert_eq!(manifest["grant"], manifest["permissions"]);
        }
        let by = &operator.listed(signed)["approved_by"];
        assert_eq!(by, "security, by signature");
        operator.json(&["validate"]);
        assert_eq!(operator.cluster.read("arcus.lock"), lock);
    }
}

#[test]
fn plugins_of_the_releases_apply_and_verify_on_the_fake_cluster() {
    for (release, names) in RELEASES {
        let operator = Operator::of(release);
        for name in names {
            let world = fixtures(release).join(name).join("world.toml");
            let (component, world) = (format!("plugins/{name}.wasm"), world.to_str().unwrap());
            let tested = operator.json(&["plugin", "test", &component, "--world", world]);
            let trials = tested["trials"].as_array().unwrap();
            assert!(trials.len() >= 13, "{tested:#}");
            for trial in trials {
                assert_eq!(trial["outcome"]["result"], "passed", "{name}: {trial:#}");
            }
        }
    }
}

#[test]
fn a_lock_file_that_is_written_again_keeps_the_other_pins() {
    for (release, [own, signed]) in RELEASES {
        let operator = Operator::of(release);
        let file = operator.cluster.read("cluster.yaml");
        let file: Vec<&str> = file.lines().filter(|line| !line.contains("mesh")).collect();
        operator.cluster.write("cluster.yaml", &file.join("\n"));
        operator.json(&["plugin", "remove", signed]);
        assert!(!operator.cluster.read("arcus.lock").contains(signed));
        assert_eq!(operator.listed(own)["state"], "approved");
    }
}

#[test]
fn a_plugin_of_release_1_refuses_nodes_whose_roles_it_does_not_know() {
    let operator = Operator::of(1);
    let world = "[[node]]\nname = \"k1\"\naddress = \"10.99.0.11\"\nroles = [\"worker\"]\n";
    operator.cluster.write("world.toml", world);
    let ran = operator.run(&[
        "plugin",
        "test",
        "plugins/network-mesh.wasm",
        "--world",
        "world.toml",
    ]);
    let detail = ran.json()["trials"][0]["outcome"]["detail"].to_string();
    assert!(
        detail.contains("plugin.old-contract") && detail.contains("`worker` of the node k1"),
        "{ran:?}"
    );
}

#[test]
fn newer_and_damaged_files_are_reported_and_kept() {
    let (toml, json) = ("format = 2\nnew = true\n", r#"{"format": 2, "new": true}"#);
    type Place = fn(&Operator) -> PathBuf;
    let lock: Place = |operator| operator.cluster.path().join("arcus.lock");
    let policy: Place = |operator| operator.home.path().join("arcus/policy.toml");
    let signed: Place = |operator| operator.cluster.path().join("approvals/storage-share.json");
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
        let operator = Operator::of(2);
        let path = place(&operator);
        fs::write(&path, text).unwrap();
        let ran = operator.run(&["plugin", "approve", "storage-share", "--draft"]);
        assert_eq!(ran.json()["error"]["code"], code, "{ran:?}");
        assert_eq!(fs::read_to_string(&path).unwrap(), text);
    }
}
