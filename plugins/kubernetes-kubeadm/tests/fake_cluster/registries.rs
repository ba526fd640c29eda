//! A mirror that is a project of Harbor, with a private authority and a login.

use crate::common::{CONFIG, FEW, faults, only, set, unset, with, world};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::fake::Lab;

const HARBOR: &str = r#"{"version": "1.34.3",
    "mirrors": {"registry.k8s.io": ["https://harbor.example:8443/v2/k8s", "https://old.example/prefix"]},
    "registries": {
        "harbor.example:8443": {"authority": "ca.pem", "login": {"user": "robot$k8s", "password": "<secret:harbor>"}},
        "docker.io": {"login": {"user": "me", "password": "<secret:hub>"}}
    }}"#;
const LOGINS: &str = "/etc/containerd/arcus-logins.toml";

fn installed() -> Lab<Kubeadm> {
    let fixture = with(HARBOR, world(&FEW));
    let mut lab = Lab::new(fixture.secret("harbor", "hush").secret("hub", "other"));
    lab.apply();
    lab
}

#[test]
fn each_host_gets_only_its_own_path_authority_and_login() {
    let mut lab = installed();
    let files = [
        "config.toml",
        "arcus-logins.toml",
        "certs.d/registry.k8s.io/hosts.toml",
    ]
    .map(|name| {
        lab.world()
            .text("w1", &format!("/etc/containerd/{name}"))
            .unwrap()
    });
    insta::assert_snapshot!(files.join("\n"));
    assert_eq!(faults(&lab), []);
    assert!(lab.apply().performed().is_empty());

    lab.fixture().config = CONFIG.into();
    lab.apply();
    assert_eq!(lab.world().text("w1", LOGINS), None);
}

#[test]
fn verify_names_why_nothing_can_be_pulled() {
    let mut lab = installed();
    for (answers, outcome, says) in [
        (
            "https://harbor.example:8443/v2/k8s/pause/ 404\nhttps 6",
            "failed",
            "does not have pause:",
        ),
        ("https 401", "failed", "refuses the login"),
        ("https 401", "failed", "give old.example a `login`"),
        ("https 60", "failed", "give old.example an `authority`"),
        (
            "https://harbor 503",
            "warned",
            "come from https://old.example/prefix/v2,",
        ),
    ] {
        only(&mut lab, "pull@w1", says, |it| {
            set(it, "w1", "registries", answers)
        })
        .by_hand("or the registry itself", |lab| {
            assert_eq!(faults(lab)[0].1.outcome.word(), outcome, "{answers}");
            unset("w1", "registries")(lab);
        })
        .follow();
    }
}
