//! A drain leaves the pods that would lose their data, or end for ever.

use crate::common::{FEW, with};
use crate::upgrade::{NEW, OLD, old};
use arcus_kubernetes::fake;
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::actions::Disruption;
use arcus_sdk::fake::{Lab, Trouble, World};
use serde_json::{Value, json};

const STAYING: [&str; 3] = ["cache", "importer", "ledger"];

/// Adds a pod on w1 with this volume.
fn add(world: &mut World, name: &str, mut volume: Value, read_only: bool) {
    let mut pod = fake::pod("shop", name, "w1");
    volume["name"] = "data".into();
    pod["spec"]["volumes"] = json!([volume]);
    pod["spec"]["containers"] =
        json!([{ "volumeMounts": [{ "name": "data", "readOnly": read_only }] }]);
    world.put_object("v1/pods", pod);
}

fn without_owner(name: &str) -> Value {
    let mut pod = fake::pod("shop", name, "w1");
    pod["metadata"]["ownerReferences"] = json!([]);
    pod
}

/// Adds a volume, and a pod with its claim.
fn add_claim(world: &mut World, name: &str, mut spec: Value) {
    spec["claimRef"] = json!({ "namespace": "shop", "name": name });
    let volume =
        json!({ "metadata": { "name": name }, "spec": spec, "status": { "phase": "Bound" } });
    world.put_object("v1/persistentvolumes", volume);
    let claim = json!({ "persistentVolumeClaim": { "claimName": name } });
    add(world, name, claim, false);
}

fn lab(config: &str) -> Lab<Kubeadm> {
    let mut world = old(&FEW);
    let folder = |path: &str| json!({ "hostPath": { "path": path } });
    add_claim(&mut world, "ledger", folder("/mnt/ledger"));
    add_claim(&mut world, "linked", folder("/var/lib/arcus-volumes/a"));
    add(&mut world, "cache", folder("/cache"), false);
    add(&mut world, "reader", folder("/cache"), true);
    add(&mut world, "clock", folder("/etc/localtime"), false);
    world.put_object("v1/pods", without_owner("importer"));
    Lab::new(with(config, world))
}

fn pods(lab: &Lab<Kubeadm>) -> Vec<String> {
    let pods = lab.world().select("v1/pods", Some("shop"), "", "");
    let name = |pod: &Value| pod["metadata"]["name"].as_str().unwrap().to_owned();
    pods.iter().map(name).collect()
}

fn warnings(lab: &Lab<Kubeadm>, code: &str) -> Vec<String> {
    let all = lab.plan().unwrap().warnings.into_iter();
    let own = all.filter(|it| it.code == code && it.message.contains("shop/"));
    own.map(|it| it.message).collect()
}

#[test]
fn a_reboot_and_an_upgrade_move_only_pods_that_lose_nothing() {
    let mut reboot = lab(OLD);
    reboot.before_reboot("w1");
    for mut lab in [reboot, lab(NEW)] {
        assert_eq!(
            warnings(&lab, "kubernetes.changes"),
            [
                "these pods move from w1 to other nodes: shop/clock, shop/linked, shop/reader",
                "these pods stop while w1 is away: shop/cache (data in /cache), shop/importer (no owner), \
                 shop/ledger (data in /mnt/ledger)"
            ]
        );
        lab.apply();
        assert_eq!(pods(&lab), STAYING);
        for pod in lab.world().select("v1/pods", Some("shop"), "", "") {
            assert_eq!(pod["spec"]["tolerations"].as_array().unwrap().len(), 3);
        }
    }
}

#[test]
fn a_pod_that_is_newer_than_the_plan_stops_the_drain() {
    let mut lab = lab(OLD);
    // It starts when another pod gets its label.
    lab.world().serve("v1/pods", |world| {
        let stored = |name: &str| world.memory.get(&format!("object v1/pods shop/{name}"));
        let is_labelled = stored("importer").is_some_and(|it| it.contains("arcus/stays"));
        Vec::from_iter((is_labelled && stored("late").is_none()).then(|| without_owner("late")))
    });
    lab.before_reboot("w1");
    let Err(Trouble::Failed { step, why }) = lab.converge() else {
        panic!("the drain has run");
    };
    assert!(step == "kept:w1" && why.contains("shop/late"), "{why}");
    lab.apply();
    assert_eq!(pods(&lab), ["cache", "importer", "late", "ledger"]);
}

#[test]
fn a_removal_names_what_it_loses_and_asks() {
    let mut lab = lab(OLD);
    lab.removing("w1");
    let lost = warnings(&lab, "kubernetes.data-loss");
    assert_eq!(lost.len(), STAYING.len());
    assert_eq!(
        lost[2],
        "the pod shop/ledger loses its data in /mnt/ledger on w1"
    );
    assert_eq!(lab.step("drain:w1").disrupts, [Disruption::Data]);
    lab.apply();
    assert!(pods(&lab).is_empty());
}

#[test]
fn a_node_reboots_only_when_it_has_released_the_volumes_of_moved_pods() {
    let mut lab = lab(OLD);
    let disk = json!({ "csi": { "driver": "volumes.arcus", "volumeHandle": "a" } });
    add_claim(&mut lab.world(), "disk", disk);
    let attached = json!([{ "name": "kubernetes.io/csi/volumes.arcus^a" }]);
    fake::set(&mut lab.world(), "w1", "attached", attached);
    lab.before_reboot("w1");
    let Err(Trouble::Failed { step, why }) = lab.converge() else {
        panic!("it has not waited");
    };
    assert!(step == "detach:w1" && why.contains("shop/disk"), "{why}");
    fake::set(&mut lab.world(), "w1", "attached", json!([]));
    lab.apply();
}
