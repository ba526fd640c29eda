//! The patch release of a minor version, and the key of the public repository. The scripts run with the real apt.

use crate::common::{FEW, faults, offer, with, world};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::inputs::Bundle;
use arcus_sdk::fake::Lab;
use std::process::Command;

const URL: &str = "http://127.0.0.1/core/v1.34/deb/";
const MINOR: &str = r#"{"version": "1.34"}"#;

/// Runs `line` on the node, with `script` as `$1`. Returns what it has printed.
fn on_node(line: &str, script: &str) -> String {
    let output = Command::new("timeout")
        .args([
            "120",
            "unshare",
            "--mount",
            "--net",
            "--pid",
            "--fork",
            "--kill-child",
        ])
        .args([
            "sh",
            "-c",
            include_str!("repository-node.sh"),
            "node",
            line,
            script,
        ])
        .output()
        .unwrap();
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(
        error.is_empty(),
        "{error}\nthis test needs root; run it with `cargo xtask test --lab`"
    );
    String::from_utf8(output.stdout).unwrap()
}

fn query(id: &str, arguments: &[&str]) -> String {
    let manifest = arcus_plan::manifest::Manifest::read(env!("CARGO_MANIFEST_DIR")).unwrap();
    let arguments = Vec::from_iter(arguments.iter().map(ToString::to_string));
    manifest.query(id).unwrap().filled(&arguments).unwrap().1
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn preflight_verifies_the_signature_with_the_key_of_a_newer_folder() {
    let published = |keys| {
        let script = query("published", &["direct", URL, URL, keys]);
        on_node(r#"printf %s "$1" | sh; echo "status $?"; ls /srv"#, &script)
    };
    assert_eq!(
        published("v1.35-v1.36-v1.34"),
        "1.34.10-1.1\n1.34.2-1.1\nstatus 0\nwork\n"
    );
    let said = published("v1.35-v1.34");
    assert!(
        said.contains("EXPKEYSIG") && said.ends_with("status 1\nwork\n"),
        "{said}"
    );
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn the_first_key_that_works_stays_and_an_expired_one_is_named() {
    let add = |folders: &[&str]| {
        let keys = folders
            .iter()
            .map(|it| URL.replace("1.34", it) + "Release.key");
        let keys = Vec::from_iter(keys).join(" ");
        let line = format!(
            r#"sh -c "$1" x kubeadm 1.34.10 {URL} {keys}; echo "status $?"; ls /etc/apt/keyrings"#
        );
        on_node(&line, include_str!("../../src/steps/machine/repository.sh"))
    };
    let said = add(&["1.35", "1.34", "1.36"]);
    assert!(said.ends_with("status 0\narcus-kubeadm.asc\n"), "{said}");
    let said = add(&["1.34"]);
    assert!(
        said.contains("error: no key verifies") && said.ends_with("status 1\n"),
        "{said}"
    );
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn a_node_without_curl_asks_the_registry_with_apt() {
    let answer = |url: &str| {
        let script = query("registry-by-apt", &["direct", url, url]);
        on_node(r#"printf %s "$1" | sh; echo "status $?""#, &script)
    };
    assert_eq!(
        answer(&format!("{URL}Packages")),
        "HTTP/1.1 200\nstatus 0\n"
    );
    assert_eq!(answer("http://127.0.0.1/v2/x"), "HTTP/1.1 404\nstatus 0\n");
    let said = answer("http://127.0.0.1:81/v2/x");
    assert!(
        said.contains("Connection refused") && said.ends_with("status 1\n"),
        "{said}"
    );
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn only_an_expired_key_is_renewed() {
    let keys = on_node(
        "cat core/v1.34/deb/Release.key; echo '###'; cat core/v1.36/deb/Release.key",
        "",
    );
    let (expired, renewed) = keys.split_once("###\n").unwrap();
    let mut lab = Lab::<Kubeadm>::new(with(MINOR, world(&FEW)));
    lab.apply();
    for (node, key) in [("k2", expired), ("w1", renewed), ("k1", "\n\nxgE\n")] {
        lab.world()
            .machine(node)
            .memory
            .insert("key".into(), key.into());
    }
    assert_eq!(lab.converge().unwrap().performed(), ["renew-key:k2"]);
}

#[test]
fn the_newest_patch_release_stays_until_the_version_changes() {
    let mut lab = Lab::<Kubeadm>::new(with(MINOR, world(&FEW)));
    lab.apply();
    assert_eq!(lab.world().at("w1").packages["kubelet"], "1.34.3-1.1");
    let published = "1.34.3-1.1\n1.34.12-1.1\n1.35.2-1.1\n1.35.10-1.1\n";
    lab.world()
        .memory
        .insert("published".into(), published.into());
    lab.world().machine("k1").memory.remove("repository");
    assert_eq!(lab.converge().unwrap().performed(), [""; 0]);
    assert_eq!(faults(&lab), []);

    offer(&mut lab.world(), "1.35.10");
    lab.fixture().config = r#"{"version": "1.35"}"#.into();
    lab.apply();
    assert_eq!(lab.world().at("w1").packages["kubelet"], "1.35.10-1.1");
}

#[test]
fn a_backup_or_a_bundle_decides_the_patch_release() {
    let bundle = |version: &str| Bundle {
        id: "a".into(),
        system: "debian 12 x86_64".into(),
        pieces: vec![],
        versions: vec![("kubeadm".into(), version.into())],
    };
    for (saved, bundled) in [
        (true, None),
        (false, Some("1.34.1")),
        (true, Some("1.34.2")),
    ] {
        let mut world = world(&FEW);
        offer(&mut world, "1.34.1");
        if saved {
            world
                .machine("k1")
                .memory
                .insert("signs".into(), "saved 1.34.1\n".into());
        }
        let fixture = with(MINOR, world).given(|it| it.preparation.bundle = bundled.map(bundle));
        let mut lab = Lab::<Kubeadm>::new(fixture);
        if bundled == Some("1.34.2") {
            assert_eq!(lab.refusal()[0].code, "kubernetes.other-bundle");
        } else {
            lab.apply();
            assert_eq!(lab.world().at("w1").packages["kubelet"], "1.34.1-1.1");
        }
    }
}
