//! Shows the generated files for each version of kubeadm's configuration.

use crate::common::{CONFIG, NODES, with, world};
use arcus_kubernetes::fake::registry;
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::actions::Action;
use arcus_sdk::contract::files::{Content, Piece};
use arcus_sdk::fake::{Fixture, Lab};

/// The content of the files that these steps write. Secrets have their names.
fn files(config: &str, ids: &[&str]) -> String {
    files_of(with(config, world(&NODES)), ids)
}

fn files_of(fixture: Fixture, ids: &[&str]) -> String {
    let lab = Lab::<Kubeadm>::new(fixture);
    let steps = lab
        .plan()
        .unwrap_or_else(|trouble| panic!("{trouble}"))
        .steps;
    let mut text = String::new();
    for id in ids {
        let step = steps.iter().find(|step| step.id == *id).unwrap();
        let Action::File(file) = &step.action else {
            panic!("{id} writes no file");
        };
        text += &format!("=== {id}: {}\n", file.path);
        let pieces = match &file.content {
            Content::Pieces(pieces) => pieces,
            Content::Artifact(name) => {
                text += &format!("artifact {name}, mode {:o}\n", file.mode);
                continue;
            }
            Content::NodeFile(_) => panic!("{id} copies a file of a node"),
        };
        for piece in pieces {
            match piece {
                Piece::Text(piece) => text += piece,
                Piece::Secret(name) => text += &format!("<{name}>"),
                Piece::EncodedSecret(secret) => {
                    text += &format!("\"{}<{}>\"", secret.prefix, secret.name);
                }
            }
        }
    }
    text
}

const ALL: [&str; 6] = [
    "configure-containerd:k1",
    "configure:k1",
    "invitation:k1",
    "configure:k2",
    "configure:w1",
    "discovery:w1",
];

fn of_version(version: &str) -> String {
    let config = format!(
        r#"{{"version": "{version}", "names": ["api.example.com"], "api-server": {{"v": "2"}}, "taints": {{"w1": ["dedicated=db:NoSchedule"]}}}}"#
    );
    files(&config, &ALL)
}

#[test]
fn kubernetes_1_20() {
    insta::assert_snapshot!(of_version("1.20.15"));
}

#[test]
fn kubernetes_1_24() {
    insta::assert_snapshot!(of_version("1.24.17"));
}

#[test]
fn kubernetes_1_34() {
    insta::assert_snapshot!(of_version("1.34.3"));
}

/// Only the first lines of these versions differ from others.
#[test]
fn every_minor_version_has_its_format_and_images() {
    let mut lines = String::new();
    for minor in 20..=37 {
        let text = files(
            &format!(r#"{{"version": "1.{minor}.0"}}"#),
            &["configure-containerd:k1", "configure:k1"],
        );
        let find = |key: &str| {
            let line = text.lines().find(|line| line.trim().starts_with(key));
            line.unwrap_or_default().trim().to_owned()
        };
        lines += &format!(
            "1.{minor} {} {}\n",
            find("apiVersion"),
            find("sandbox_image")
        );
    }
    insta::assert_snapshot!(lines);
}

#[test]
fn the_operators_settings_are_in_the_files() {
    let config = r#"{
        "version": "1.34.3",
        "image-repository": "registry.example.com/k8s",
        "mirrors": {"docker.io": ["https://mirror.example.com/"]},
        "cgroup-driver": "cgroupfs",
        "ignore-preflight-errors": ["NumCPU", "Mem"],
        "kubelet": {"maxPods": 200},
        "kube-proxy": {"mode": "nftables"}
    }"#;
    insta::assert_snapshot!(files(
        config,
        &[
            "configure-containerd:k1",
            "mirror:docker.io@k1",
            "configure:k1"
        ]
    ));
}

#[test]
fn programs_and_images_of_the_operator() {
    let config = r#"{"version": "1.31.4", "artifacts": true, "image-bundle": true}"#;
    insta::assert_snapshot!(files(
        config,
        &[
            "kubeadm:w1",
            "kubelet:w1",
            "kubectl:w1",
            "crictl:w1",
            "kubelet-unit:w1",
            "images:w1",
            "images-unit:w1"
        ]
    ));
}

#[test]
fn a_private_registry_gets_the_login_also_as_a_mirror() {
    let config = r#"{
        "version": "1.34.3",
        "private-registry": "harbor.example.com",
        "mirrors": {"docker.io": ["https://harbor.example.com/", "https://mirror.example.com"]}
    }"#;
    insta::assert_snapshot!(files(
        config,
        &["mirror:docker.io@k1", "mirror:harbor.example.com@k1"]
    ));
}

#[test]
fn containerd_knows_the_registry_of_a_platform() {
    let fixture = with(CONFIG, world(&NODES));
    let fixture = fixture.given(|given| given.requirements.registries.push(registry()));
    insta::assert_snapshot!(files_of(fixture, &["mirror:apps.example.com@w1"]));
}

/// So a registry keeps its files, and its nodes keep running, when its password becomes a secret.
#[test]
fn a_secret_password_of_a_registry_gives_the_same_file_as_plain_text() {
    const PASSWORD: &str = "a$b&c/d\"e'f\\g<h> 密码";
    let written = |password: &str| {
        let mut registry = registry();
        registry.login = Some(("robot$ci".into(), password.into()));
        let fixture = with(CONFIG, world(&NODES)).secret("platform-x/hub", PASSWORD);
        let mut lab = Lab::<Kubeadm>::new(
            fixture.given(|given| given.requirements.registries.push(registry)),
        );
        lab.apply();
        let path = "/etc/containerd/certs.d/apps.example.com/hosts.toml";
        lab.world().text("w1", path).unwrap()
    };
    let text = written("<secret:platform-x/hub>");
    assert!(
        text.contains("\"Basic cm9ib3QkY2k6YSRiJmMvZCJlJ2ZcZzxoPiDlr4bnoIE=\"\n"),
        "{text}"
    );
    assert_eq!(text, written(PASSWORD));
}

#[test]
fn containers_get_a_limit_of_open_files() {
    let lab = crate::common::installed();
    let path = "/etc/systemd/system/containerd.service.d/30-arcus-limits.conf";
    assert!(
        lab.world()
            .text("w1", path)
            .unwrap()
            .contains("\nLimitNOFILE=1048576\n")
    );
}
