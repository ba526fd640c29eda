//! Tests how the cluster is created, grows, and recovers from interruptions and lost machines.

use crate::common::{
    ADMIN, CONFIG, KUBELET, NODES, SNAPSHOT, bare, faults, installed, listed, members, storage,
    with, world,
};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::actions::{Action, Disruption, Step};
use arcus_sdk::contract::facts::{JobFact, Mounted};
use arcus_sdk::contract::types::Problem;
use arcus_sdk::fake::{Fixture, Lab, Trouble};

fn ids(steps: &[Step]) -> Vec<&str> {
    steps.iter().map(|step| step.id.as_str()).collect()
}

fn step<'a>(steps: &'a [Step], id: &str) -> &'a Step {
    let found = steps.iter().find(|step| step.id == id);
    found.unwrap_or_else(|| panic!("no step {id} in {:#?}", ids(steps)))
}

fn refused(fixture: Fixture) -> Vec<Problem> {
    refusals(&Lab::new(fixture))
}

fn refusals(lab: &Lab<Kubeadm>) -> Vec<Problem> {
    match lab.plan() {
        Err(Trouble::Refused(problems)) => problems,
        Ok(_) => panic!("it was planned"),
        Err(trouble) => panic!("{trouble}"),
    }
}

/// Puts a new machine in place of this node.
fn replace(lab: &Lab<Kubeadm>, name: &str) {
    let fresh = world(&NODES).machines.remove(name).unwrap();
    *lab.world().machine(name) = fresh;
}

/// Positions of these steps in a run.
fn positions(performed: &[&str], ids: &[&str]) -> Vec<usize> {
    let place = |id: &&str| {
        let found = performed.iter().position(|step| step == id);
        found.unwrap_or_else(|| panic!("{id} was not performed: {performed:#?}"))
    };
    ids.iter().map(place).collect()
}

#[test]
fn control_planes_join_one_after_the_other_and_workers_do_not_wait() {
    let mut lab = Lab::<Kubeadm>::new(bare());
    lab.hurry("w1");
    let report = lab.apply();
    let order = [
        "init:k1",
        "token:k1",
        "certificates:k1",
        "join:w1",
        "join:k2",
        "join:k3",
        "revoke:k1",
    ];
    let places = positions(&report.performed(), &order);
    assert!(places.is_sorted(), "{places:?}");
    let world = lab.world();
    assert_eq!(members(&world), ["k1", "k2", "k3"]);
    assert_eq!(listed(&world), ["k1", "k2", "k3", "w1", "w2"]);
    assert_eq!(world.memory["inits"], "1");
}

#[test]
fn name_servers_are_spread_as_soon_as_three_nodes_can_run_them() {
    let waits_for = |fixture: Fixture| {
        let lab = Lab::<Kubeadm>::new(fixture);
        let last = lab
            .step("name-servers:k1")
            .after
            .contains(&"member:k3".into());
        (
            lab.step("spread-name-servers:k1").needs[0].nodes.join(" "),
            last,
        )
    };
    assert_eq!(waits_for(bare()), ("k1 k2 w1".into(), false));
    let tainted = CONFIG.replacen('{', r#"{ "taints": { "w1": ["gpu:NoSchedule"] },"#, 1);
    let tainted = with(&tainted, world(&NODES));
    assert_eq!(waits_for(tainted), ("k1 k2 k3".into(), true));
}

#[test]
fn the_next_control_plane_waits_until_etcd_is_healthy() {
    let mut lab = Lab::<Kubeadm>::new(bare());
    let sick = |lab: &Lab<Kubeadm>, is: bool| {
        let mut world = lab.world();
        let memory = &mut world.machine("k2").memory;
        match is {
            true => drop(memory.insert("sick".into(), String::new())),
            false => drop(memory.remove("sick")),
        }
    };
    sick(&lab, true);
    match lab.converge() {
        Err(Trouble::Failed { step, why }) => {
            assert!(step == "member:k2" && why.contains("not healthy"), "{why}");
        }
        other => panic!("{other:?}"),
    }
    assert_eq!(members(&lab.world()), ["k1", "k2"]);
    sick(&lab, false);
    lab.apply();
    assert_eq!(members(&lab.world()), ["k1", "k2", "k3"]);
}

const KEY: &str = "/etc/kubernetes/pki/arcus-encryption.yaml";

#[test]
fn all_control_planes_have_one_key_for_secrets_and_get_it_back() {
    let mut lab = installed();
    let key = lab.world().text("k1", KEY).unwrap();
    assert!(lab.world().memory["settings"].contains(KEY));
    assert_eq!(lab.world().text("w1", KEY), None);
    lab.world().remove("k1", KEY);
    assert_eq!(faults(&lab).len(), 1);
    lab.apply();
    for node in ["k1", "k2", "k3"] {
        assert_eq!(lab.world().text(node, KEY).unwrap(), key);
    }
    lab.fixture().config = CONFIG.replacen(
        '{',
        r#"{"api-server": {"encryption-provider-config": "/own"},"#,
        1,
    );
    assert!(lab.refusal()[0].message.contains(KEY));
}

#[test]
fn no_secret_stays_on_the_nodes_or_in_the_cluster() {
    let lab = installed();
    let world = lab.world();
    assert!(!world.memory.keys().any(|key| key.starts_with("secret ")));
    for (name, machine) in &world.machines {
        for (path, file) in &machine.files {
            let text = String::from_utf8_lossy(&file.content);
            assert!(
                path == KEY || !text.contains("value-of"),
                "{path} of {name} has a secret"
            );
        }
    }
}

#[test]
fn files_with_secrets_are_readable_only_for_root() {
    let config = r#"{"version": "1.34.3", "private-registry": "harbor.example.com"}"#;
    let steps = Lab::<Kubeadm>::new(with(config, world(&NODES))).steps();
    for id in [
        "configure:k1",
        "configure:w1",
        "invitation:k1",
        "mirror:harbor.example.com@w1",
    ] {
        let Action::File(file) = &step(&steps, id).action else {
            panic!("{id} writes no file");
        };
        assert_eq!(file.mode, 0o600, "{id}");
    }
}

#[test]
fn an_interrupted_init_continues_and_creates_no_second_cluster() {
    let mut lab = Lab::<Kubeadm>::new(bare());
    lab.world().memory.insert(
        "fails init".into(),
        "error: no space left on device\n".into(),
    );
    match lab.converge() {
        Err(Trouble::Failed { step, why }) => {
            assert!(
                step == "init:k1" && why.contains("no space left"),
                "{step}: {why}"
            );
        }
        other => panic!("{other:?}"),
    }
    // The machine also restarts, so the job has no result.
    if let Some(job) = lab.world().machine("k1").jobs.get_mut("init:k1") {
        job.status = None;
    }
    let pending = lab.pending().unwrap();
    assert_eq!(pending[0].code, "kubernetes.init-pending");
    lab.apply();
    assert_eq!(lab.world().memory["inits"], "2");
    assert_eq!(members(&lab.world()), ["k1", "k2", "k3"]);
}

#[test]
fn init_waits_for_all_control_planes_because_one_may_know_a_cluster() {
    let mut lab = Lab::<Kubeadm>::new(bare());
    lab.world().machine("k3").reachable = false;
    let report = lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert!(!report.performed().contains(&"init:k1"));
    assert!(report.left().contains_key("init:k1"));
}

#[test]
fn a_running_join_is_continued() {
    let lab = installed();
    replace(&lab, "w2");
    lab.world().memory.remove("node w2");
    let job = JobFact {
        running: true,
        status: None,
        started_s: 0,
        tail: b"[kubelet-start] Waiting for the kubelet\n".to_vec(),
    };
    lab.world().machine("w2").jobs.insert("join:w2".into(), job);
    let steps = lab.plan().unwrap().steps;
    assert!(ids(&steps).contains(&"join:w2") && !ids(&steps).contains(&"clean:w2"));
    assert_eq!(lab.pending().unwrap()[0].code, "kubernetes.joining");
}

#[test]
fn a_control_plane_that_failed_to_join_is_cleaned_and_joins_again() {
    let mut lab = Lab::<Kubeadm>::new(bare());
    lab.world().machine("k2").memory.insert(
        "fails join".into(),
        "[ERROR ImagePull]: no such image\n".into(),
    );
    match lab.converge() {
        Err(Trouble::Failed { step, why }) => {
            assert!(
                step == "join:k2" && why.contains("ImagePull"),
                "{step}: {why}"
            );
        }
        other => panic!("{other:?}"),
    }
    let report = lab.apply();
    let places = positions(&report.performed(), &["clean:k2", "join:k2", "join:k3"]);
    assert!(places.is_sorted());
    assert_eq!(members(&lab.world()), ["k1", "k2", "k3"]);
}

#[test]
fn a_worker_becomes_a_control_plane_after_its_pods_have_left() {
    let mut nodes = world(&NODES);
    for node in &mut nodes.nodes[1..3] {
        node.roles = vec!["worker".into(), "gateway".into()];
    }
    let fixture = with(CONFIG, nodes).given(|given| {
        let gateway = given.offers.gateway.as_mut().unwrap();
        gateway.nodes = vec!["k1".into()];
    });
    let mut lab = Lab::<Kubeadm>::new(fixture);
    lab.apply();
    lab.world().pass(3_600);
    lab.world().nodes = world(&NODES).nodes;
    let warning = &lab.plan().unwrap().warnings[0];
    assert_eq!(warning.code, "kubernetes.joins-again");
    let report = lab.apply();
    let order = [
        "drain:k2",
        "delete:k2",
        "clean:k2",
        "join:k2",
        "drain:k3",
        "join:k3",
    ];
    assert!(positions(&report.performed(), &order).is_sorted());
    assert_eq!(members(&lab.world()), ["k1", "k2", "k3"]);
}

#[test]
fn a_machine_that_the_api_has_forgotten_gets_its_labels_when_it_joins() {
    let mut lab = installed();
    replace(&lab, "w1");
    lab.world().memory.remove("node w1");
    let report = lab.apply();
    let order = positions(&report.performed(), &["join:w1", "apply-objects:k1"]);
    assert!(order.is_sorted(), "{order:?}");
}

#[test]
fn a_replaced_control_plane_joins_again_with_consent() {
    let mut lab = installed();
    lab.world().pass(3_600);
    replace(&lab, "k2");
    let desired = lab.plan().unwrap();
    let warning = &desired.warnings[0];
    assert!(
        warning
            .help
            .as_ref()
            .unwrap()
            .contains("--accept data-loss:k2")
    );
    let expel = step(&desired.steps, "expel:k2");
    assert_eq!(
        (expel.node.as_str(), &expel.disrupts),
        ("k1", &vec![Disruption::Data])
    );
    let report = lab.apply();
    let order = ["snapshot:k1", "expel:k2", "delete:k2", "join:k2"];
    assert!(positions(&report.performed(), &order).is_sorted());
    assert_eq!(members(&lab.world()), ["k1", "k2", "k3"]);
}

#[test]
fn the_first_control_plane_can_be_replaced_too() {
    let mut lab = installed();
    lab.world().pass(3_600);
    replace(&lab, "k1");
    let report = lab.apply();
    assert!(!report.performed().contains(&"init:k1"));
    assert!(report.performed().contains(&"join:k1"));
    assert_eq!(lab.world().memory["inits"], "1");
    assert_eq!(members(&lab.world()), ["k1", "k2", "k3"]);
}

#[test]
fn a_dead_control_plane_does_not_prevent_a_new_worker() {
    let lab = installed();
    lab.world().machine("k3").reachable = false;
    let mut world = lab.world().clone();
    world.node("w3", "10.99.0.23", &["worker"]);
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, world));
    let report = lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert!(
        report.performed().contains(&"join:w3"),
        "{:#?}",
        report.left()
    );
    assert!(!report.performed().iter().any(|id| id.ends_with(":k3")));
}

#[test]
fn containerd_restarts_on_one_joined_node_at_a_time() {
    let mut world = installed().world().clone();
    world.machine("w2").reachable = false;
    world.node("w3", "10.99.0.23", &["worker"]);
    let config = r#"{"version": "1.34.3", "cni-programs": "/usr/lib/cni"}"#;
    let mut lab = Lab::<Kubeadm>::new(with(config, world));
    let mut steps = lab.steps();
    steps.retain(|step| step.id.starts_with("run-containerd:") && step.group.is_some());
    let in_turn: Vec<&str> = steps.iter().map(|step| step.node.as_str()).collect();
    assert_eq!(in_turn, ["k1", "k2", "k3", "w1"]);
    // The dead node delays no other.
    let report = lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    positions(&report.performed(), &["run-containerd:w1", "join:w3"]);
}

#[test]
fn programs_from_files_are_refused_beside_packages() {
    let config = r#"{"version": "1.34.3", "artifacts": true}"#;
    let lab = Lab::<Kubeadm>::new(with(config, installed().world().clone()));
    assert_eq!(refusals(&lab)[0].code, "kubernetes.has-packages");
}

#[test]
fn a_machine_of_another_cluster_is_refused() {
    let mut lab = Lab::<Kubeadm>::new(bare());
    lab.world().write("w1", KUBELET, "kubeconfig");
    let problems = refusals(&lab);
    assert_eq!(problems[0].code, "kubernetes.foreign");
    assert_eq!(problems[0].node.as_deref(), Some("w1"));

    lab = installed();
    lab.world()
        .write("k2", "/var/lib/arcus-kubernetes/cluster", "another\n");
    assert_eq!(refusals(&lab)[0].node.as_deref(), Some("k2"));
}

#[test]
fn swap_is_turned_off_for_good() {
    let fixture = bare();
    let mut lab = Lab::<Kubeadm>::new(fixture);
    lab.world()
        .machine("w1")
        .memory
        .insert("swap".into(), "/dev/sda2".into());
    let report = lab.apply();
    assert!(
        positions(
            &report.performed(),
            &["mask-swap:w1", "swapoff:w1", "join:w1"]
        )
        .is_sorted()
    );
    assert!(!report.performed().contains(&"swapoff:w2"));
    assert!(lab.world().at("w1").units["swap.target"].masked);
}

#[test]
fn expiring_certificates_are_renewed_one_control_plane_at_a_time() {
    let mut lab = installed();
    for name in ["k1", "k3"] {
        lab.world()
            .machine(name)
            .memory
            .insert("days".into(), "29".into());
    }
    lab.hurry("k3");
    let report = lab.apply();
    assert_eq!(report.performed(), ["renew:k1", "renew:k3"]);
}

#[test]
fn repair_renews_expired_certificates_on_all_control_planes_together() {
    let mut lab = installed();
    for name in ["k1", "k3"] {
        let mut world = lab.world();
        let memory = &mut world.machine(name).memory;
        memory.insert("days".into(), "expired".into());
        memory.remove("etcd");
    }
    assert_eq!(refusals(&lab)[0].code, "kubernetes.expired");
    lab.repairing();
    let steps = lab.steps();
    let second = steps.iter().find(|step| step.id == "renewal:k3").unwrap();
    assert!(second.after.is_empty());
}

#[test]
fn labels_follow_the_cluster_file() {
    let mut nodes = world(&NODES);
    nodes.nodes[3].labels = vec![("rack".into(), "a".into())];
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, nodes));
    lab.apply();
    let of = |lab: &Lab<Kubeadm>| lab.world().memory["node w1"].clone();
    assert!(of(&lab).contains("\"rack\":\"a\""), "{}", of(&lab));

    lab.world().nodes[3].labels.clear();
    assert_eq!(lab.apply().performed(), ["objects:k1", "apply-objects:k1"]);
    assert!(!of(&lab).contains("rack"), "{}", of(&lab));
}

#[test]
fn volumes_are_folders_of_the_shared_directory() {
    let config = r#"{"version": "1.34.3", "volumes": {"uploads": "10Gi"}}"#;
    let mut nodes = world(&NODES);
    for (name, ..) in NODES {
        nodes.directory(name, "/srv/shared");
    }
    let fixture = with(config, nodes).given(|given| given.offers.storage.push(storage()));
    let mut lab = Lab::<Kubeadm>::new(fixture);
    let requirements = lab
        .requirements()
        .unwrap_or_else(|trouble| panic!("{trouble}"));
    let shared = requirements.shared.clone().unwrap();
    assert_eq!(
        (shared.path.as_str(), shared.nodes.len()),
        ("/srv/shared", 5)
    );
    lab.fixture().given.requirements = requirements;
    lab.apply();
    let world = lab.world();
    assert!(world.memory.contains_key("volume uploads"));
    assert_eq!(
        world.at("k1").directories["/srv/shared/volumes/uploads"].0,
        0o777
    );
    drop(world);

    // A lost folder is not replaced by an empty one.
    let mut lost = lab.world().clone();
    lost.machine("k1")
        .directories
        .remove("/srv/shared/volumes/uploads");
    lost.machine("k1").mounts.push(Mounted {
        target: "/srv/shared".into(),
        live: true,
        ..Mounted::default()
    });
    *lab.world() = lost;
    assert!(lab.apply().performed().is_empty());
    assert_eq!(
        lab.plan().unwrap().warnings[0].code,
        "kubernetes.folder-missing"
    );
}

#[test]
fn a_removed_worker_leaves_nothing_behind() {
    let mut lab = installed();
    lab.removing("w2");
    let report = lab.apply();
    let order = ["drain:w2", "clean:w2", "stop-kubelet:w2", "delete:w2"];
    assert!(positions(&report.performed(), &order).is_sorted());
    let world = lab.world();
    assert_eq!(listed(&world), ["k1", "k2", "k3", "w1"]);
    assert!(world.read("w2", KUBELET).is_none());
    assert!(!world.at("w2").runs("kubelet.service"));
}

#[test]
fn the_plan_warns_of_a_node_whose_line_was_deleted() {
    let mut lab = Lab::<Kubeadm>::new(bare());
    lab.converge().unwrap();
    lab.world().nodes.retain(|node| node.name != "w2");
    let warnings = lab.plan().unwrap().warnings;
    // The host finds the node by its name.
    assert_eq!(warnings[0].node.as_deref(), Some("w2"));
    let help = warnings[0].help.as_deref().unwrap_or_default();
    assert!(help.contains("`arcus node remove w2`"), "{warnings:?}");
}

#[test]
fn a_machine_that_belongs_to_another_cluster_is_not_cleaned() {
    let mut lab = installed();
    lab.world()
        .write("w2", "/var/lib/arcus-kubernetes/cluster", "another\n");
    lab.removing("w2");
    assert_eq!(refusals(&lab)[0].code, "kubernetes.moved");
}

#[test]
fn a_removed_control_plane_leaves_etcd_after_a_snapshot() {
    let mut lab = installed();
    lab.world().pass(3_600);
    lab.removing("k1");
    let report = lab.apply();
    let order = [
        "snapshot:k2",
        "drain:k1",
        "expel:k1",
        "clean:k1",
        "delete:k1",
    ];
    assert!(positions(&report.performed(), &order).is_sorted());
    let world = lab.world();
    assert_eq!(members(&world), ["k2", "k3"]);
    assert!(world.read("k1", ADMIN).is_none() && world.read("k1", SNAPSHOT).is_none());
}

#[test]
fn a_control_plane_stays_if_the_others_had_no_majority() {
    let mut lab = installed();
    lab.world().machine("k3").reachable = false;
    lab.removing("k1");
    assert_eq!(refusals(&lab)[0].code, "kubernetes.no-majority");
    // The dead one can go.
    lab.removing("k3");
    lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert_eq!(members(&lab.world()), ["k1", "k2"]);
    assert_eq!(listed(&lab.world()), ["k1", "k2", "w1", "w2"]);
}

#[test]
fn a_roll_back_removes_a_member_that_never_worked() {
    let mut lab = Lab::<Kubeadm>::new(bare());
    lab.world()
        .machine("k2")
        .memory
        .insert("fails join".into(), "error: timed out\n".into());
    assert!(lab.converge().is_err());
    lab.world().memory.insert("learner k2".into(), "101".into());
    assert_eq!(lab.pending().unwrap()[0].code, "kubernetes.half-joined");
    lab.world().pass(3_600);
    lab.repairing();
    let repair = lab.steps();
    lab.after_failure();
    assert_eq!(lab.steps(), repair);
    assert_eq!(
        lab.apply().performed(),
        ["snapshot:k1", "keep-key:k1", "keep-snapshot:k1", "expel:k2"]
    );
    assert!(!lab.world().memory.contains_key("learner k2"));
}

#[test]
fn mistakes_in_the_cluster_file_are_reported_with_their_place() {
    for (config, code, pointer) in [
        (r#"{"version": "1.19.4"}"#, "kubernetes.version", "/version"),
        (
            r#"{"version": "1.34.3", "etcd": {"data-dir": "/srv"}}"#,
            "kubernetes.argument",
            "/etcd/data-dir",
        ),
        (
            r#"{"version": "1.34.3", "api-server-files": {"encryption-provider-config": "a"}}"#,
            "kubernetes.argument",
            "/api-server-files/encryption-provider-config",
        ),
        (
            r#"{"version": "1.34.3", "api-server-files": {"oidc-ca-file": "a"}, "api-server": {"oidc-ca-file": "/a"}}"#,
            "kubernetes.argument",
            "/api-server-files/oidc-ca-file",
        ),
        (
            r#"{"version": "1.34.3", "services": "10.96.1.0/16"}"#,
            "net.cidr",
            "/services",
        ),
        (
            r#"{"version": "1.34.3", "taints": {"k1": ["a:NoSchedule"]}}"#,
            "kubernetes.taint",
            "/taints/k1",
        ),
        (
            r#"{"version": "1.34.3", "volumes": {"uploads": "10Gi"}}"#,
            "kubernetes.no-storage",
            "/volumes",
        ),
        (
            r#"{"version": "1.34.3", "pods": "10.244.0.0/16"}"#,
            "kubernetes.pods",
            "/pods",
        ),
    ] {
        let lab = Lab::<Kubeadm>::new(with(config, world(&NODES)));
        match lab.requirements() {
            Err(Trouble::Refused(problems)) => {
                let found = (problems[0].code.as_str(), problems[0].pointer.as_deref());
                assert_eq!(found, (code, Some(pointer)));
            }
            other => panic!("{config}: {other:?}"),
        }
    }
}

#[test]
fn a_network_that_only_a_platform_installs_is_refused() {
    let given = bare().given(|given| {
        given.offers.network.as_mut().unwrap().by_platform = true;
    });
    let Err(Trouble::Refused(problems)) = Lab::<Kubeadm>::new(given).requirements() else {
        panic!("it is not refused")
    };
    assert_eq!(problems[0].code, "kubernetes.network");
    let help = problems[0].help.as_ref().unwrap();
    assert!(help.contains("network: { use: routes }"), "{help}");
}

#[test]
fn several_control_planes_need_a_common_address() {
    let none = bare().given(|given| given.offers.gateway = None);
    assert_eq!(refused(none)[0].code, "kubernetes.no-address");

    let elsewhere = bare().given(|given| {
        given
            .offers
            .gateway
            .as_mut()
            .unwrap()
            .nodes
            .push("w1".into());
    });
    assert_eq!(refused(elsewhere)[0].code, "kubernetes.gateway-elsewhere");

    let offer = Lab::<Kubeadm>::new(bare()).kubernetes_offer().unwrap();
    assert_eq!(offer.api, "https://10.99.0.100:6443");
    assert_eq!(offer.nodes, ["k1", "k2", "k3"]);

    let alone = world(&[("only", "10.99.0.11", &["control-plane", "worker"])]);
    let alone = with(CONFIG, alone).given(|given| given.offers.gateway = None);
    let mut lab = Lab::<Kubeadm>::new(alone);
    assert_eq!(
        lab.kubernetes_offer().unwrap().api,
        "https://10.99.0.11:6443"
    );
    lab.apply();
}
