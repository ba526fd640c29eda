//! Tests what `arcus preflight` and `arcus validate` report before the first change.

use crate::common::{CONFIG, FEW, bare, with, world};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::fake::{Fixture, Lab, Trouble, inspect};

/// The checks that do not pass, as `ID NODE: DETAIL`.
fn findings(fixture: Fixture) -> Vec<String> {
    let checks = inspect::<Kubeadm>(fixture).unwrap();
    let bad = checks
        .into_iter()
        .filter(|check| check.outcome != Outcome::Passed);
    bad.map(|check| {
        format!(
            "{} {}: {}",
            check.id,
            check.node.unwrap_or_default(),
            check.detail
        )
    })
    .collect()
}

#[test]
fn swap_and_registries_are_reported_by_node() {
    let mut machines = world(&FEW);
    for (name, ..) in FEW {
        let packages = &mut machines.machine(name).packages;
        packages.insert("curl".into(), "7.88.1".into());
    }
    let swap = &mut machines.machine("w1").memory;
    swap.insert("swap".into(), "/dev/sda2".into());
    let workers = |config: &str| {
        let found = findings(with(config, machines.clone()));
        found
            .into_iter()
            .filter(|one| one.contains(" w1: "))
            .collect::<Vec<_>>()
    };
    let off = "swap w1: /dev/sda2; `arcus apply` turns it off, also for later boots";
    assert_eq!(workers(CONFIG), [off]);
    let allowed = r#"{"version": "1.34.3", "kubelet": {"failSwapOn": false}}"#;
    assert!(workers(allowed).is_empty());
    let own = r#"{"version": "1.34.3", "image-repository": "registry.example.com/k8s"}"#;
    let refused = "registry w1: https://registry.example.com/v2/: curl: (60) SSL certificate problem; for another source, write `mirrors` or `image-bundle: true`";
    assert_eq!(workers(own), [off, refused]);
}

#[test]
fn gateways_without_applications_are_reported() {
    let found = findings(bare());
    assert!(
        found
            .iter()
            .any(|one| one.starts_with("gateways : k1, k2, k3 run no")),
        "{found:#?}"
    );
}

#[test]
fn gateways_outside_of_kubernetes_are_refused() {
    let mut machines = world(&FEW);
    machines.node("g1", "10.99.0.31", &["gateway"]);
    let lab = Lab::<Kubeadm>::new(with(CONFIG, machines));
    let Err(Trouble::Refused(problems)) = lab.requirements() else {
        panic!("it is not refused")
    };
    let found = (problems[0].code.as_str(), problems[0].node.as_deref());
    assert_eq!(found, ("kubernetes.gateway-outside", Some("g1")));
}

#[test]
fn selinux_and_a_kernel_that_kubeadm_refuses_are_reported() {
    let mut machines = world(&FEW);
    machines.write("w1", "/sys/fs/selinux/enforce", "1");
    machines.machine("w1").os.kernel = "4.18.0-553.el8".into();
    let of = |config: &str| findings(with(config, machines.clone())).join("\n");
    let found = of(r#"{"version": "1.33.4"}"#);
    assert!(found.contains("selinux-mode w1: enforcing"), "{found}");
    assert!(found.contains("kernel-version w1: 4.18.0"), "{found}");
    let ignored = r#"{"version": "1.33.4", "ignore-preflight-errors": ["SystemVerification"]}"#;
    assert!(!of(ignored).contains("kernel-version") && !of(CONFIG).contains("kernel-version"));
}

#[test]
fn an_old_containerd_is_refused_and_older_openeuler_gets_that_of_docker() {
    let mut machines = world(&FEW);
    machines.offers(
        arcus_sdk::fake::Package::new("containerd.io", "1.6.32").unit("containerd.service"),
    );
    let os = &mut machines.machine("w1").os;
    (os.id, os.version, os.like) = ("openEuler".into(), "22.03".into(), vec![]);
    let plan = Lab::<Kubeadm>::new(with(CONFIG, machines.clone()))
        .plan()
        .unwrap();
    assert!(format!("{plan:?}").contains("download.docker.com/linux/centos/8/"));
    (machines.machine("w1").packages).insert("containerd".into(), "1.2.0-310.oe2203".into());
    let found = findings(with(CONFIG, machines));
    let refused = "containerd-version w1: containerd 1.2, but this Kubernetes needs 1.6";
    assert!(found.iter().any(|it| it == refused), "{found:#?}");
}
