//! Tests where packages come from, reboots and resets.

use crate::common::{CONFIG, FEW, KUBELET, installed, with, world};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::contract::inputs::Proxy;
use arcus_sdk::fake::{Lab, inspect};
use arcus_sdk::prelude::Disruption;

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

#[test]
fn the_limits_of_inotify_are_raised_and_never_lowered() {
    let [instances, watches] =
        ["instances", "watches"].map(|it| format!("fs.inotify.max_user_{it}"));
    let mut world = world(&FEW);
    let sysctls = &mut world.machine("k1").sysctls;
    sysctls.insert(instances.clone(), "128".into());
    sysctls.insert(watches.clone(), "1048576".into());
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, world));
    lab.apply();
    let sysctls = lab.world().at("k1").sysctls.clone();
    assert_eq!(
        [&sysctls[&instances], &sysctls[&watches]],
        ["8192", "1048576"]
    );
}

#[test]
fn settings_of_containerd_that_a_package_has_replaced_return_with_consent() {
    const PATH: &str = "/etc/containerd/config.toml";
    for (text, says) in [
        (
            "# Docker\n\ndisabled_plugins = [\"cri\"]\n#root = \"/x\"\n",
            "line 3 of /etc/containerd/config.toml",
        ),
        (
            "version = 2\n[plugins.cni]\n  bin_dir = \"/usr/lib/cni\"\n",
            "the defaults of a package",
        ),
    ] {
        let mut lab = installed();
        let ours = lab.world().text("w1", PATH);
        lab.world().write("w1", PATH, text);
        let checks = lab.verify().unwrap().checks;
        let check = checks
            .iter()
            .find(|it| it.id == "containerd" && it.outcome == Outcome::Failed);
        assert!(check.unwrap().detail.contains(says), "{checks:?}");
        let steps = lab.plan().unwrap().steps;
        let asks = steps.iter().filter(|it| it.disrupts == [Disruption::Adopt]);
        assert_eq!(
            Vec::from_iter(asks.map(|it| it.title.contains(says))),
            [true]
        );
        lab.apply();
        assert_eq!(lab.world().text("w1", PATH), ours);
    }
    // The operator has taken the file over.
    let (mut lab, own) = (installed(), "version = 2\nSystemdCgroup = true\n");
    lab.world().write("w1", PATH, own);
    lab.apply();
    assert_eq!(lab.world().text("w1", PATH).as_deref(), Some(own));
}

#[test]
fn preflight_warns_where_apparmor_denies_unix_sockets() {
    for (kernel, containerd, apparmor, warns) in [
        ("6.17.2-1-pve", "1.7.24~ds1-6+deb13u1", "Y\n", true),
        ("7.0.0-14-generic", "2.2.1-0ubuntu1", "Y\n", true),
        ("6.17.2-1-pve", "2.1.9+ds1-5", "Y\n", false),
        ("6.17.2-1-pve", "1.7.24~ds1-6", "N\n", false),
        ("6.12.57+deb13-amd64", "1.7.24~ds1-6", "Y\n", false),
    ] {
        let mut world = world(&FEW);
        world.write("w1", "/sys/module/apparmor/parameters/enabled", apparmor);
        let machine = world.machine("w1");
        machine.os.kernel = kernel.into();
        (machine.packages).insert("containerd".into(), containerd.into());
        let checks = inspect::<Kubeadm>(with(CONFIG, world)).unwrap();
        let found = checks.iter().any(|it| it.id == "containerd-apparmor");
        assert_eq!(found, warns, "{kernel} {containerd}");
    }
}

#[test]
fn red_hat_9_gets_iptables_for_nftables_unless_it_has_the_legacy_one() {
    let mut world = world(&FEW);
    for (name, version) in [("k1", "9.6"), ("k2", "9.6"), ("w1", "8.10")] {
        let os = &mut world.machine(name).os;
        (os.id, os.like, os.version) = ("rocky".into(), vec!["rhel".into()], version.into());
    }
    (world.machine("k2").packages).insert("iptables-legacy".into(), "1.8.10".into());
    let steps = Lab::<Kubeadm>::new(with(CONFIG, world))
        .plan()
        .unwrap()
        .steps;
    let is_nft = |id: &str| {
        steps
            .iter()
            .any(|it| it.id == id && it.title.contains("iptables-nft"))
    };
    assert_eq!(
        ["iptables:k1", "iptables:k2", "iptables:w1"].map(is_nft),
        [true, false, false]
    );
}
