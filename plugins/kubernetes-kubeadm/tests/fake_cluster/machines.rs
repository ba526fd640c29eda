//! Tests where packages come from, reboots and resets.

use crate::common::{FEW, KUBELET, installed, with, world};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::contract::inputs::Proxy;
use arcus_sdk::fake::{Lab, inspect};

#[test]
fn a_repository_is_added_only_where_the_version_is_missing() {
    let mut world = world(&FEW);
    world
        .machine("k2")
        .memory
        .insert("repository".into(), "1.34.3 theirs".into());
    let mut lab = Lab::<Kubeadm>::new(with(r#"{"version": "1.34.3"}"#, world));
    lab.apply();
    let world = lab.world();
    assert_eq!(
        world.at("k1").memory["repository"],
        "1.34.3 https://pkgs.k8s.io/core:/stable:/v1.34/deb/"
    );
    assert_eq!(world.at("k2").memory["repository"], "1.34.3 theirs");
    assert_eq!(world.at("k1").packages["kubelet"], "1.34.3-1.1");
}

#[test]
fn one_setting_selects_the_mirrors_in_china_and_one_the_proxy() {
    let proxy = Proxy {
        url: "http://proxy:3128".into(),
        direct: vec!["10.99.0.100".into()],
    };
    let fixture = with(r#"{"version": "1.34.3", "region": "china"}"#, world(&FEW));
    let mut lab = Lab::<Kubeadm>::new(fixture.given(|given| given.preparation.proxy = Some(proxy)));
    lab.apply();
    let world = lab.world();
    assert!(
        world.at("k1").memory["repository"]
            .ends_with("mirrors.aliyun.com/kubernetes-new/core/stable/v1.34/deb/")
    );
    for (path, text) in [
        (
            "containerd/config.toml",
            "registry.aliyuncs.com/google_containers/pause:",
        ),
        (
            "containerd/certs.d/docker.io/hosts.toml",
            "docker.m.daocloud.io",
        ),
        (
            "systemd/system/containerd.service.d/30-arcus-limits.conf",
            "HTTPS_PROXY=http://proxy:3128 NO_PROXY=10.99.0.100\n",
        ),
    ] {
        assert!(
            world
                .text("k1", &format!("/etc/{path}"))
                .unwrap()
                .contains(text),
            "{path}"
        );
    }
}

#[test]
fn preflight_finds_a_version_that_no_repository_has() {
    for (version, wanted) in [("1.34.3", Outcome::Passed), ("1.34.99", Outcome::Failed)] {
        let checks =
            inspect::<Kubeadm>(with(&format!(r#"{{"version": "{version}"}}"#), world(&FEW)))
                .unwrap();
        let check = checks.iter().find(|it| it.id == "packages").unwrap();
        assert_eq!(check.outcome, wanted, "{}", check.detail);
    }
}

#[test]
fn a_rebooted_node_gets_pods_again_and_waits_for_them() {
    let mut lab = installed();
    lab.before_reboot("w1");
    assert_eq!(
        lab.converge().unwrap().performed(),
        ["closed:w1", "cordon:w1", "drain:w1"]
    );
    let now = lab.world().now;
    lab.world().machine("w1").unit("kubelet.service").started = now;
    let pod = arcus_kubernetes::fake::pod("shop", "db-0", "w1");
    (lab.world()).put_object("v1/pods", arcus_kubernetes::fake::waiting(pod, ""));
    lab.after_reboot("w1");
    assert_eq!(
        lab.converge().unwrap().performed(),
        ["uncordon:w1", "opened:w1", "settle:w1"]
    );
    assert!(
        lab.world().now >= now + 120,
        "a pod that never starts delays the next node for two minutes"
    );
}

#[test]
fn the_oldest_control_plane_does_not_lead_its_own_return() {
    let mut lab = installed();
    lab.before_reboot("k1");
    lab.converge().unwrap();
    lab.after_reboot("k1");
    assert_eq!(lab.step("uncordon:k1").node, "k2");
}

#[test]
fn a_storage_node_leaves_without_a_probe_or_a_step() {
    let nodes = [&FEW[..], &[("s1", "10.99.0.31", &["storage"][..])]].concat();
    let mut lab = Lab::<Kubeadm>::new(with(r#"{"version": "1.34.3"}"#, world(&nodes)));
    lab.removing("s1");
    assert!(lab.steps().is_empty());
}

#[test]
fn iptables_does_not_depend_on_the_kubelets_package() {
    let lab = installed();
    assert!(lab.world().at("w1").packages.contains_key("iptables"));
}

#[test]
fn a_budget_that_the_drain_has_used_up_stops_only_the_next_node() {
    let mut lab = installed();
    lab.before_reboot("w1");
    lab.converge().unwrap();
    let budget = serde_json::json!({"metadata": {"namespace": "shop", "name": "db"}, "status": {"expectedPods": 3}});
    (lab.world()).put_object("policy/v1/poddisruptionbudgets", budget);
    lab.converge().unwrap();
    lab.before_reboot("k1");
    assert_eq!(lab.refusal()[0].code, "kubernetes.budget");
}

#[test]
fn budgets_of_kubernetes_1_20_come_from_its_beta_api() {
    let mut lab = installed();
    (lab.world()).remove_resource("policy/v1/poddisruptionbudgets");
    let budget = serde_json::json!({"metadata": {"namespace": "shop", "name": "db"}, "status": {"expectedPods": 3}});
    (lab.world()).put_object("policy/v1beta1/poddisruptionbudgets", budget);
    lab.before_reboot("w1");
    assert!(lab.refusal()[0].message.contains("shop/db"));
}

#[test]
fn a_reset_leaves_an_adopted_cluster_alone() {
    let mut lab = installed();
    lab.resetting(false);
    let job = lab.world().machine("k1").jobs.remove("init:k1").unwrap();
    assert_eq!(lab.refusal()[0].code, "reset.adopted");
    lab.world().machine("k1").jobs.insert("init:k1".into(), job);
    lab.apply();
    assert!(lab.world().read("w1", KUBELET).is_none());
}
