//! A restored etcd has all that the cluster was doing when it was saved.

use crate::common::{CONFIG, DATA, ETCD, NODES, installed, with, world};
use arcus_kubernetes::fake;
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::fake::{Lab, Trouble};
use arcus_sdk::prelude::*;
use serde_json::{Value, json};

fn download(lab: &Lab<Kubeadm>, version: &str) {
    lab.world().directory("k1", "/var/lib/arcus-restore");
    let signs = format!("restoring yes\nsaved {version}\nsaved-node k1\nsaved-node w9\n");
    lab.world()
        .machine("k1")
        .memory
        .insert("signs".into(), signs);
}

fn object(lab: &Lab<Kubeadm>, name: &str) -> Value {
    let mut all = lab.world().objects("v1/nodes").into_iter();
    all.find(|it| it["metadata"]["name"] == name).unwrap()
}

fn has_step(lab: &Lab<Kubeadm>, verb: &str) -> bool {
    lab.steps().iter().any(|it| it.id.starts_with(verb))
}

#[test]
fn another_version_is_refused_with_the_version_and_nodes_of_the_backup() {
    let mut lab = Lab::new(with(CONFIG, world(&NODES)));
    download(&lab, "1.33.4");
    let refusal = lab.refusal().remove(0);
    assert!(refusal.message.contains("1.33.4 on k1, w9"), "{refusal:?}");
    assert!(refusal.help.unwrap().contains("`version: 1.33.4`"));
    download(&lab, "1.34.3");
    assert!(!has_step(&lab, "spread-name-servers"));
    lab.apply();
    lab.restoring(RestoreRequest {
        stage: RestoreStage::Data,
        id: "1".into(),
        before: None,
        claim: None,
    });
    assert!(has_step(&lab, "prune"));
    assert_eq!(lab.plan().unwrap().warnings[0].code, "restore.other-nodes");
}

#[test]
fn name_servers_that_do_not_spread_fail_no_apply() {
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, world(&fake::FEW)));
    lab.apply();
    fake::finds(&lab, ("spread", None), "all run on k1", |world| {
        world.memory.insert("crowded".into(), String::new());
    });
    let begun = lab.world().now;
    assert_eq!(lab.apply().performed(), ["spread-name-servers:k1"]);
    assert!(lab.world().now - begun < 60);
    // Here the restart cannot help.
    let taint = json!([{ "key": "dedicated", "value": "db", "effect": "PreferNoSchedule" }]);
    fake::set(&mut lab.world(), "w1", "taints", taint);
    assert!(lab.apply().performed().is_empty());
}

#[test]
fn name_servers_wait_for_nodes_on_which_they_can_spread() {
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, world(&fake::FEW)));
    lab.apply();
    lab.world().memory.remove("spread");
    for is_cordoned in [true, false] {
        fake::set(&mut lab.world(), "w1", "cordoned", json!(is_cordoned));
        lab.apply();
        assert_eq!(lab.world().memory.contains_key("spread"), !is_cordoned);
    }
}

#[test]
fn only_the_cordon_of_arcus_is_removed() {
    for (manager, is_removed) in [("arcus-cordon", true), ("kubectl", false)] {
        let lab = installed();
        let mut node = object(&lab, "w1");
        node["spec"]["unschedulable"] = json!(true);
        node["metadata"]["managedFields"] = json!([{ "manager": manager }]);
        lab.world().memory.remove("node w1");
        lab.world().put_object("v1/nodes", node);
        assert_eq!(has_step(&lab, "uncordon:w1"), is_removed);
    }
}

#[test]
fn a_control_plane_joins_again_with_the_marks_of_the_operator_also_after_interruptions() {
    let mut lab = installed();
    {
        let mut world = lab.world();
        world.memory.remove("member k2");
        world.remove("k2", ETCD);
        world.machine("k2").directories.remove(DATA);
        let taints =
            ["team", "arcus/unavailable"].map(|key| json!({ "key": key, "effect": "NoSchedule" }));
        fake::set(&mut world, "k2", "taints", json!(taints));
        fake::set(&mut world, "k2", "labels", json!({ "team": "shop" }));
        fake::set(&mut world, "k2", "cordoned", json!(true));
    }
    let mut settings = String::new();
    assert!((0..40).any(|_| {
        lab.crash_after(Some(2));
        settings.extend(
            lab.world()
                .text("k2", "/var/lib/arcus-kubernetes/kubeadm.yaml"),
        );
        match lab.converge() {
            Err(Trouble::Crashed) => false,
            ended => ended.unwrap().is_done(),
        }
    }));
    assert!(
        settings.contains("\"team\"") && !settings.contains("arcus/unavailable"),
        "{settings}"
    );
    let node = object(&lab, "k2");
    assert_eq!(node["metadata"]["labels"]["team"], "shop");
    assert_eq!(node["spec"]["unschedulable"], true);
    assert!(!has_step(&lab, "restore-marks"));
}
