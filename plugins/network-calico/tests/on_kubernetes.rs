//! Calico on a fake Kubernetes.

use arcus_network::fake::{Names, add_interface, kernel, kubernetes, of, on_kubernetes};
use arcus_network_calico::Calico;
use arcus_sdk::fake::{Fixture, Lab, World};

fn bare() -> Fixture {
    let mut world = kubernetes(Names {
        namespace: "kube-system",
        daemon_set: "calico-node",
        files: &[
            "/etc/cni/net.d/10-calico.conflist",
            "/etc/cni/net.d/calico-kubeconfig",
            "/usr/lib/cni/calico",
            "/usr/lib/cni/calico-ipam",
            "/var/lib/calico/nodename",
        ],
    });
    kernel(&mut world, "ipip");
    for machine in world.machines.values_mut() {
        machine.memory.insert("ipip".into(), String::new());
    }
    let config = r#"{"pods": "10.77.0.0/16"}"#;
    on_kubernetes(include_str!("../manifest.toml"), config, world)
}

arcus_sdk::properties!(Calico, bare);

#[test]
fn the_manifest_gets_the_range_of_the_cluster_file() {
    let mut lab = Lab::<Calico>::new(bare());
    assert!(!lab.network_offer().unwrap().by_platform);
    lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    let settings = lab
        .world()
        .text("k1", "/var/lib/arcus-calico/kustomization.yaml")
        .unwrap();
    let range = r#"{"name":"CALICO_IPV4POOL_CIDR","value":"10.77.0.0/16"}"#;
    assert!(settings.contains(range), "{settings}");
}

#[test]
fn apply_is_not_done_before_the_pods_are_ready() {
    let mut lab = Lab::<Calico>::new(bare());
    let crashes = ("crashes".to_owned(), String::new());
    lab.world().machine("w2").memory.extend([crashes]);
    let trouble = lab.converge().expect_err("a pod crashes").to_string();
    let says = "w2: its pod of calico-node is not Ready";
    assert!(trouble.contains(says), "{trouble}");
}

#[test]
fn every_edit_is_applied_or_refused() {
    let edits = [
        ("/pods", r#""10.78.0.0/16""#),
        ("/version", r#""1.2.3""#),
        ("/nodes/w1/address", r#""10.99.0.25""#),
    ];
    arcus_sdk::fake::every_edit_is_applied_or_refused::<Calico>(bare, &edits, &[]);
}

#[test]
fn another_range_is_refused() {
    let mut lab = Lab::<Calico>::new(bare());
    lab.apply();
    lab.fixture().config = "{}".into();
    let says =
        "calico was installed with `pods: 10.77.0.0/16`, which cannot change to 10.244.0.0/16";
    assert_eq!(lab.refusal()[0].message, says);
}

#[test]
fn network_manager_ignores_the_interfaces_where_it_runs() {
    let path = "/etc/NetworkManager/conf.d/arcus-calico.conf";
    let mut lab = Lab::<Calico>::new(bare());
    lab.apply();
    let start = |world: &mut World| {
        world.directory("w1", "/etc/NetworkManager/conf.d");
        world.machine("w1").unit("NetworkManager.service").active = true;
    };
    let whole = lab.world().clone();
    lab.advice("network-manager@w1", "", start).follow();
    *lab.world() = whole;
    start(&mut lab.world());
    assert_eq!(lab.bad_checks().len(), 1);
    assert_eq!(
        lab.apply().performed(),
        ["ignore-interfaces:w1", "reload-network:w1"]
    );
    assert!(
        lab.world()
            .text("w1", path)
            .unwrap()
            .contains("interface-name:cali*")
    );
    assert!(lab.bad_checks().is_empty());
}

#[test]
fn a_file_that_ends_forwarding_at_boot_is_named() {
    let mut lab = Lab::<Calico>::new(bare());
    lab.apply();
    let path = "/etc/sysctl.d/99-hardening.conf";
    lab.advice("at-boot@w1", path, |world| {
        world.write("w1", path, "net.ipv4.ip_forward=0\n")
    })
    .by_hand("remove that line", |lab| lab.world().write("w1", path, ""))
    .follow();
}

fn set(world: &mut World, node: &str, key: &str) {
    world.machine(node).memory.insert(key.into(), String::new());
}

fn unset(lab: &Lab<Calico>, node: &str, key: &str) {
    lab.world().machine(node).memory.remove(key);
}

fn connection(lab: &Lab<Calico>) -> String {
    of(&lab.verify().unwrap().checks, "pods", Some("k1"))
        .detail
        .clone()
}

#[test]
fn policies_neither_fail_a_healthy_network_nor_hide_a_broken_one() {
    // Of a namespace, and of the whole cluster.
    for policies in ["shop\nkube-system\n", "<none>\n"] {
        let mut lab = Lab::<Calico>::new(bare());
        lab.apply();
        lab.world()
            .memory
            .insert("policies".into(), policies.into());
        let checks = lab.verify().unwrap().checks;
        assert!(
            of(&checks, "pods", None)
                .detail
                .contains("no connection was tested")
        );
        for node in ["w1", "w2"] {
            add_interface(&mut lab.world(), node, "tunl0", 1480);
        }
        assert_eq!(connection(&lab), "pods on 2 of 2 nodes answer");
        lab.world()
            .machine("w2")
            .memory
            .insert("drops".into(), String::new());
        assert!(connection(&lab).starts_with("no answer from pods on w2;"));
    }
}

#[test]
fn silent_pods_are_reported_with_the_ports_of_the_variant() {
    let mut lab = Lab::<Calico>::new(bare());
    lab.apply();
    let drops = |world: &mut World| set(world, "w2", "drops");
    lab.advice("pods@k1", "TCP port 179", drops)
        .by_hand("allow the traffic", |lab| unset(lab, "w2", "drops"))
        .follow();
    drops(&mut lab.world());
    add_interface(&mut lab.world(), "k1", "vxlan.calico", 1450);
    let found = connection(&lab);
    assert!(
        found.contains("UDP port 4789") && !found.contains("179"),
        "{found}"
    );
}

#[test]
fn another_version_does_not_replace_the_variant() {
    let manifest = b"calico_backend: \"vxlan\"\nnode:v3.32.1\n";
    let mut lab = Lab::<Calico>::new(bare().artifact("calico-manifest", manifest));
    lab.apply();
    let installed = lab.world().clone();
    let mut lab = Lab::<Calico>::new(bare().without_artifact("calico-manifest"));
    *lab.world() = installed;
    let with = |version: &str| format!(r#"{{"pods": "10.77.0.0/16", "version": "{version}"}}"#);
    lab.fixture().config = with("3.32.1");
    assert!(lab.apply().performed().is_empty());
    lab.fixture().config = with("3.33.0");
    assert!(lab.refusal()[0].message.contains("vxlan"));
}

/// Calico's readiness probe reads this file.
#[test]
fn a_pod_without_its_file_is_restarted_unless_it_is_still_starting() {
    for (state, restarts) in [("was ready", true), ("crashes", false)] {
        let mut lab = Lab::<Calico>::new(bare());
        lab.apply();
        lab.world().remove("w1", "/var/lib/calico/nodename");
        lab.world()
            .machine("w1")
            .memory
            .insert(state.into(), String::new());
        let is_named = format!("{:?}", lab.bad_checks()).contains("nodename is missing");
        assert_eq!(
            (is_named, lab.converge().is_ok()),
            (restarts, restarts),
            "{state}"
        );
    }
    let mut lab = Lab::<Calico>::new(bare());
    lab.apply();
    lab.advice("files@w1", "nodename is missing", |world| {
        world.remove("w1", "/var/lib/calico/nodename")
    })
    .follow();
}

#[test]
fn packet_loss_and_a_crashed_pod_are_found_on_their_node() {
    let mut lab = Lab::<Calico>::new(bare());
    lab.apply();
    lab.advice("packet-loss@w1", "10 %", |world| {
        (world.machine("w1").memory).insert("loses".into(), "10".into());
    })
    .by_hand("check its cable", |lab| unset(lab, "w1", "loses"))
    .follow();
    lab.advice("running@w1", "is not Ready", |world| {
        set(world, "w1", "crashes")
    })
    .by_hand("describe pods", |lab| {
        let quick = lab.health().unwrap();
        assert!((of(&quick, "running", Some("w1")).detail).contains("is not Ready"));
        assert!((of(&quick, "running", Some("w2")).detail).contains("is Ready"));
        unset(lab, "w1", "crashes");
    })
    .follow();
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    use arcus_changes::{Refused, Table, each, json};
    let fixture = |config: &str| {
        let mut fixture = bare();
        fixture.config = config.into();
        fixture
    };
    let refused = Refused("calico.pods-changed");
    Table::<Calico>::new(json!({}), fixture)
        .harmless(&["/version"])
        .check([each("/pods", "10.77.0.0/16", "10.78.0.0/16", refused)]);
}
