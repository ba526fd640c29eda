//! Tests how Arcus adopts a cluster that others have built with kubeadm.

use crate::common::{
    AUTHORITY, CONFIG, KUBELET_CONFIG, NODES, SNAPSHOT, assert_resumable, installed, with,
};
use crate::programs::{DATA, ETCD};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::actions::Disruption;
use arcus_sdk::fake::{Lab, Trouble, World};

const CONTAINERD: &str = "/etc/containerd/config.toml";
const LIMITS: &str = "/etc/systemd/system/containerd.service.d/30-arcus-limits.conf";
const MARK: &str = "/var/lib/arcus-kubernetes/cluster";
/// Settings of others, which read no mirrors.
const OWN: &str = "version = 2\n";

/// A cluster without a trace of Arcus.
fn foreign() -> World {
    let mut world = installed().world().clone();
    world.pass(3_600);
    world.memory.remove("record");
    world.remove("k1", SNAPSHOT);
    world.kept.clear();
    for (name, ..) in NODES {
        world.write(name, CONTAINERD, OWN);
        world.remove(name, LIMITS);
        let machine = world.machine(name);
        machine.jobs.clear();
        machine
            .files
            .retain(|path, _| !path.starts_with("/var/lib/arcus-kubernetes"));
        machine.directories.remove("/var/lib/arcus-kubernetes");
    }
    world
}

fn codes(config: &str, world: World) -> Vec<String> {
    match Lab::<Kubeadm>::new(with(config, world)).plan() {
        Err(Trouble::Refused(problems)) => problems.into_iter().map(|one| one.code).collect(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_cluster_is_adopted_with_consent_and_keeps_its_settings() {
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, foreign()));
    let steps = lab.plan().unwrap().steps;
    let adopting: Vec<&str> = steps
        .iter()
        .filter(|step| step.disrupts == [Disruption::Adopt])
        .map(|step| step.id.as_str())
        .collect();
    assert_eq!(adopting.len(), NODES.len());
    assert_eq!(adopting[0], "mark:kubernetes@k1");

    let settings = lab.world().memory["settings"].clone();
    let starts = lab.world().at("k1").units["containerd.service"].starts;
    let report = lab.apply();
    let others = report.performed().into_iter().filter(|id| {
        ![
            "folder:",
            "mark:",
            "objects:",
            "apply-objects:",
            "save-program:",
            "timer-",
            "end-pods-",
            "inotify-",
        ]
        .iter()
        .any(|verb| id.starts_with(verb))
    });
    assert_eq!(
        others.collect::<Vec<_>>(),
        ["snapshot:k1", "keep-key:k1", "keep-snapshot:k1"]
    );
    let world = lab.world();
    assert_eq!(world.memory["settings"], settings);
    assert_eq!(world.text("k1", CONTAINERD).as_deref(), Some(OWN));
    assert_eq!(world.at("k1").units["containerd.service"].starts, starts);
    assert!(world.text("w1", MARK).is_some());
}

#[test]
fn the_first_plan_warns_without_a_snapshot() {
    let warnings = |lab: &Lab<Kubeadm>| lab.plan().unwrap().warnings;
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, foreign()));
    lab.world().write("k1", SNAPSHOT, "snapshot");
    assert_eq!(warnings(&lab), []);
    lab.world().remove("k1", SNAPSHOT);
    assert_eq!(warnings(&lab)[0].code, "kubernetes.no-snapshot");
    lab.apply();
    assert_eq!(warnings(&lab), []);
}

#[test]
fn an_adoption_can_be_interrupted_after_any_step() {
    assert_resumable(&with(CONFIG, foreign()));
}

#[test]
fn nothing_is_adopted_that_arcus_cannot_manage() {
    let mirrors =
        r#"{"version": "1.34.3", "mirrors": {"docker.io": ["https://mirror.example.com"]}}"#;
    assert_eq!(codes(mirrors, foreign())[0], "kubernetes.own-containerd");
    let newer = r#"{"version": "1.34.4", "package-version": "1.34.4-1.1"}"#;
    assert_eq!(codes(newer, foreign()), ["kubernetes.adopted-version"]);
    let driver = r#"{"version": "1.34.3", "cgroup-driver": "cgroupfs"}"#;
    assert_eq!(codes(driver, foreign()), ["kubernetes.fixed"]);

    let mut world = foreign();
    world.write("w1", AUTHORITY, "another authority");
    assert_eq!(codes(CONFIG, world), ["kubernetes.foreign"]);

    // Kubernetes knows the machine by another name. It must not count as one that failed to join.
    let mut world = foreign();
    let state = world.memory.remove("node w1").unwrap();
    world.memory.insert("node worker1".into(), state);
    assert_eq!(codes(CONFIG, world), ["kubernetes.other-name"]);

    let mut world = foreign();
    world.machine("w2").packages.remove("kubelet");
    assert_eq!(codes(CONFIG, world), ["kubernetes.no-package"]);
}

#[test]
fn swap_that_the_kubelet_allows_stays_on() {
    let mut world = foreign();
    world.write(
        "w1",
        KUBELET_CONFIG,
        "cgroupDriver: systemd\nfailSwapOn: false\n",
    );
    world
        .machine("w1")
        .memory
        .insert("swap".into(), "/dev/sda2".into());
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, world));
    assert!(!lab.apply().performed().contains(&"swapoff:w1"));
}

#[test]
fn a_node_that_joins_again_keeps_its_settings_of_containerd_also_after_interruptions() {
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, foreign()));
    lab.apply();
    {
        let mut world = lab.world();
        world.memory.remove("member k2");
        world.remove("k2", ETCD);
        world.machine("k2").directories.remove(DATA);
    }
    assert!(lab.steps().iter().any(|it| it.id == "clean:k2"));
    assert!((0..40).any(|_| {
        lab.crash_after(Some(2));
        match lab.converge() {
            Err(Trouble::Crashed) => false,
            ended => ended.unwrap().is_done(),
        }
    }));
    assert_eq!(lab.world().text("k2", CONTAINERD).as_deref(), Some(OWN));
}
