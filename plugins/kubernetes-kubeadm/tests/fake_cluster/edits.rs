//! Edits of the cluster file after the installation are applied, or refused with the reason.

use crate::common::{
    CONFIG, FEW, KUBELET_CONFIG, assert_resumable, faults, installed, with, world,
};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::fake::{Fixture, Lab};

const EDITED: &str = r#"{"version": "1.34.3", "names": ["api.corp.example"], "kubelet": {"maxPods": 200},
    "api-server": {"service-node-port-range": "20000-32767"}, "kube-proxy": {"mode": "nftables"},
    "taints": {"w1": ["dedicated:NoSchedule"]}, "mirrors": {"docker.io": ["https://mirror.example.com"]}}"#;

pub fn edited(from: &str, to: &str) -> Fixture {
    let mut lab = Lab::<Kubeadm>::new(with(from, world(&FEW)));
    lab.apply();
    let world = lab.world().clone();
    with(to, world)
}

/// What the programs of Kubernetes run with.
fn effects(fixture: Fixture) -> String {
    let mut lab = Lab::<Kubeadm>::new(fixture);
    lab.apply();
    assert_eq!(faults(&lab), []);
    let world = lab.world();
    let of = |node: &str| {
        let state: serde_json::Value =
            serde_json::from_str(&world.memory[&format!("node {node}")]).unwrap();
        let mirror = world.text(node, "/etc/containerd/certs.d/docker.io/hosts.toml");
        format!(
            "{:?} {:?} {} {mirror:?}\n",
            world.text(node, KUBELET_CONFIG),
            world.at(node).memory.get("API server"),
            state["taints"]
        )
    };
    FEW.map(|(node, ..)| of(node)).concat()
        + &world.memory["map kube-proxy"]
        + &world.memory["map kubelet-config"]
}

#[test]
fn added_and_removed_settings_give_the_state_of_a_new_installation() {
    let [plain, full] = [CONFIG, EDITED].map(|config| effects(with(config, world(&FEW))));
    assert!(
        full.contains("api.corp.example") && full.contains("maxPods: 200"),
        "{full}"
    );
    assert_eq!(effects(edited(CONFIG, EDITED)), full);
    assert_eq!(effects(edited(EDITED, CONFIG)), plain);
}

#[test]
fn a_change_of_settings_can_be_resumed_after_each_step() {
    assert_resumable(&edited(CONFIG, EDITED));
}

#[test]
fn an_argument_with_which_the_api_does_not_start_stops_at_the_first_node() {
    let mut lab = Lab::<Kubeadm>::new(edited(
        CONFIG,
        r#"{"version": "1.34.3", "api-server": {"no-such-flag": "1"}}"#,
    ));
    assert_eq!(lab.failure().0, "settings:k1");
    assert!(!lab.world().at("k2").jobs.contains_key("settings:k2"));
}

#[test]
fn settings_that_worked_before_a_failure_are_removed_with_their_lines() {
    let both = r#"{"version": "1.34.3", "kubelet": {"maxPods": 200}, "api-server": {"no-such-flag": "1"}}"#;
    let mut lab = Lab::<Kubeadm>::new(edited(CONFIG, both));
    lab.failure();
    let after = with(CONFIG, lab.world().clone());
    assert_eq!(effects(after), effects(with(CONFIG, world(&FEW))));
}

#[test]
fn fixed_settings_are_refused_with_both_values() {
    for (setting, says) in [
        (
            r#""image-repository": "r.example.com""#,
            "is registry.k8s.io, and cannot become r.example.com",
        ),
        (
            r#""skip-phases": ["addon/kube-proxy"]"#,
            r#"is [], and cannot become ["addon/kube-proxy"]"#,
        ),
    ] {
        let lab = Lab::<Kubeadm>::new(edited(
            CONFIG,
            &format!(r#"{{"version": "1.34.3", {setting}}}"#),
        ));
        assert!(
            lab.refusal()[0].message.ends_with(says),
            "{:?}",
            lab.refusal()
        );
    }
}

#[test]
fn a_machine_keeps_its_name_its_address_and_its_control_plane() {
    let lab = installed();
    let before = lab.world().clone();
    let refusal = |edit: fn(&mut arcus_sdk::fake::World)| {
        *lab.world() = before.clone();
        edit(&mut lab.world());
        lab.refusal()[0].message.clone()
    };
    let renamed = refusal(|world| {
        let machine = world.at("w2").clone();
        world.machines.insert("node5".into(), machine);
        world.nodes[4].name = "node5".into();
    });
    assert_eq!(
        renamed,
        "the machine at 10.99.0.22 is w2 in Kubernetes, and cannot become node5"
    );
    let moved = refusal(|world| world.nodes[4].address = "10.99.0.29".into());
    assert_eq!(
        moved,
        "the address of w2 is 10.99.0.22, and cannot become 10.99.0.29"
    );
    let mut lab = installed();
    lab.world().nodes[2].roles = vec!["worker".into()];
    lab.fixture()
        .given
        .offers
        .gateway
        .as_mut()
        .unwrap()
        .nodes
        .pop();
    let demoted = &lab.refusal()[0].message;
    assert!(
        demoted.contains("control-plane") && demoted.contains("k3"),
        "{demoted}"
    );
}

#[test]
fn a_removed_mirror_leaves_no_folder_that_hides_the_default() {
    let default = r#""_default": ["https://all.example"]"#;
    let mut lab = Lab::<Kubeadm>::new(edited(
        &format!(
            r#"{{"version": "1.34.3", "mirrors": {{{default}, "docker.io": ["https://hub.example"]}}}}"#
        ),
        &format!(r#"{{"version": "1.34.3", "mirrors": {{{default}}}}}"#),
    ));
    let folder = "/etc/containerd/certs.d/docker.io";
    assert!(lab.world().at(FEW[0].0).directories.contains_key(folder));
    lab.apply();
    assert!(!lab.world().at(FEW[0].0).directories.contains_key(folder));
}

#[test]
fn the_plan_shows_the_old_and_the_new_value_and_what_restarts() {
    let config = |pods: u32| {
        format!(r#"{{"version": "1.34.3", "kubelet": {{"maxPods": {pods}, "podPidsLimit": 99}}}}"#)
    };
    let plan = Lab::<Kubeadm>::new(edited(&config(110), &config(200))).plan();
    let said = Vec::from_iter(plan.unwrap().warnings.into_iter().map(|it| it.message));
    let line = "`kubelet.maxPods` changes from 110 to 200. This restarts the kubelet, but no pod";
    assert_eq!(said, [line]);
}
