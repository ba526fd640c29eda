//! flannel on a fake Kubernetes: installation from the official manifest, updates, and verification.

use arcus_network::fake::kube_router::{add_policy, has_rules};
use arcus_network::fake::{Names, add_interface, kernel, kubernetes, of, on_kubernetes};
use arcus_network_flannel::Flannel;
use arcus_sdk::contract::checks::{Check, Outcome};
use arcus_sdk::contract::files::Content;
use arcus_sdk::fake::{Fixture, Lab, World};
use arcus_sdk::prelude::*;
use serde_json::json;

const MANIFEST: &str = include_str!("../manifest.toml");
const FOLDER: &str = "/var/lib/arcus-flannel";

const FILES: [&str; 3] = [
    "/etc/cni/net.d/10-flannel.conflist",
    "/usr/lib/cni/flannel",
    "/run/flannel/subnet.env",
];

fn world() -> World {
    let mut world = kubernetes(Names {
        namespace: "kube-flannel",
        daemon_set: "kube-flannel-ds",
        files: &FILES,
    });
    for module in ["br_netfilter", "vxlan"] {
        kernel(&mut world, module);
        for machine in world.machines.values_mut() {
            machine.memory.insert(module.into(), String::new());
        }
    }
    world
}

fn with(config: &str, world: World) -> Fixture {
    on_kubernetes(MANIFEST, config, world)
}

fn bare() -> Fixture {
    with("{}", world())
}

arcus_sdk::properties!(Flannel, bare);

fn refused(fixture: Fixture) -> Vec<Problem> {
    Lab::<Flannel>::new(fixture).refusal()
}

#[test]
fn the_manifest_gets_the_settings_of_the_cluster_file() {
    let config = r#"{"pods": "10.77.0.0/16", "backend": "host-gw"}"#;
    let mut lab = Lab::<Flannel>::new(with(config, world()));
    let offer = lab.network_offer().unwrap();
    assert!(!offer.by_platform && offer.pods == "10.77.0.0/16");
    // The first control plane that kubeadm installs.
    assert!(lab.apply().performed().contains(&"apply:k2"));
    let settings = lab
        .world()
        .text("k2", &format!("{FOLDER}/kustomization.yaml"))
        .unwrap();
    for expected in [
        r#"{\"Backend\":{\"Type\":\"host-gw\"},\"Network\":\"10.77.0.0/16\"}"#,
        r#""fieldPath":"status.hostIP""#,
        r#""hostPath":{"path":"/usr/lib/cni"}"#,
    ] {
        assert!(settings.contains(expected), "{expected}\n{settings}");
    }
}

#[test]
fn later_plans_do_not_need_the_manifest() {
    let mut lab = Lab::<Flannel>::new(bare());
    lab.apply();
    let installed = lab.world().clone();
    let mut lab = Lab::<Flannel>::new(with("{}", installed).without_artifact("flannel-manifest"));
    assert!(lab.apply().performed().is_empty());
    // A control plane that was replaced gets the manifest from another one.
    let path = format!("{FOLDER}/manifest.yaml");
    lab.world().remove("k2", &path);
    assert_eq!(lab.apply().performed(), ["manifest:k2"]);
    let world = lab.world();
    assert_eq!(world.text("k2", &path), world.text("k1", &path));
}

#[test]
fn updates_and_changed_objects_are_applied() {
    let mut lab = Lab::<Flannel>::new(bare());
    lab.apply();
    let installed = lab.world().clone();
    let update = with("{}", installed).artifact("flannel-manifest", b"a newer version");
    let mut lab = Lab::<Flannel>::new(update);
    assert_eq!(
        lab.apply().performed(),
        ["manifest:k2", "apply:k2", "manifest:k1"]
    );
    lab.world().memory.insert("objects".into(), "other".into());
    assert_eq!(lab.apply().performed(), ["apply:k2"]);
}

#[test]
fn direct_routes_need_one_segment_and_tunnels_a_kernel_module() {
    let mut apart = world();
    apart.machine("w2").interfaces[1].addresses = vec!["10.99.0.22/32".into()];
    assert!(
        Lab::<Flannel>::new(with("{}", apart.clone()))
            .plan()
            .is_ok()
    );
    let problems = refused(with(r#"{"backend": "host-gw"}"#, apart));
    let problem = &problems[0];
    assert!(
        problem.code == "flannel.not-one-segment"
            && problem.help.as_ref().unwrap().contains("`backend: vxlan`"),
        "{problem:?}"
    );
    let mut world = world();
    world.machine("w1").memory.remove("vxlan");
    assert_eq!(refused(with("{}", world))[0].code, "flannel.no-vxlan");
}

#[test]
fn verify_finds_nodes_without_flannel_and_silent_pods() {
    let mut lab = Lab::<Flannel>::new(bare());
    lab.apply();
    let checks = |lab: &Lab<Flannel>| -> Vec<Check> { lab.verify().unwrap().checks };
    let found = checks(&lab);
    assert_eq!(
        of(&found, "pods", Some("k1")).detail,
        "pods on 2 of 2 nodes answer"
    );
    lab.world()
        .machine("w2")
        .memory
        .insert("drops".into(), String::new());
    let found = checks(&lab);
    let silent = of(&found, "pods", Some("w1"));
    assert!(
        matches!(silent.outcome, Outcome::Pending(_)) && silent.detail.contains("UDP port 8472"),
        "{silent:?}"
    );
    lab.world()
        .machine("w1")
        .memory
        .insert("crashes".into(), String::new());
    let found = checks(&lab);
    let broken = of(&found, "running", Some("w1"));
    assert_eq!(broken.detail, "its pod of kube-flannel-ds is not Ready");
}

#[test]
fn every_edit_is_applied_or_refused() {
    let edits = [
        ("/pods", r#""10.77.0.0/16""#),
        ("/backend", r#""host-gw""#),
        ("/version", r#""1.2.3""#),
        ("/policies", "false"),
        ("/policies-image", r#""r.example.com/kube-router:v2""#),
        ("/nodes/w1/address", r#""10.99.0.25""#),
    ];
    // Without kube-router, its files and the marks on the nodes have no effect.
    let history = ["/policies", "mark "];
    arcus_sdk::fake::every_edit_is_applied_or_refused::<Flannel>(policies::bare, &edits, &history);
}

#[test]
fn another_range_or_backend_is_refused() {
    let mut lab = Lab::<Flannel>::new(bare());
    lab.apply();
    lab.fixture().config = r#"{"pods": "10.77.0.0/16", "backend": "host-gw"}"#.into();
    let messages: Vec<String> = lab
        .refusal()
        .into_iter()
        .map(|problem| problem.message)
        .collect();
    assert_eq!(
        messages,
        [
            "flannel was installed with `pods: 10.244.0.0/16`, which cannot change to 10.77.0.0/16",
            "flannel was installed with `backend: vxlan`, which cannot change to host-gw",
        ]
    );
}

#[test]
fn a_file_that_ends_forwarding_at_boot_is_named() {
    let mut lab = Lab::<Flannel>::new(bare());
    lab.apply();
    let path = "/etc/sysctl.d/99-hardening.conf";
    lab.advice("at-boot@w1", path, |world| {
        world.write("w1", path, "net.ipv4.ip_forward=0\n")
    })
    .by_hand("remove that line", |lab| lab.world().write("w1", path, ""))
    .follow();
}

#[test]
fn a_bridge_of_an_earlier_cluster_is_refused() {
    let add_bridge = |world: &mut World| {
        let interfaces = &mut world.machine("w1").interfaces;
        let mut bridge = interfaces[1].clone();
        (bridge.name, bridge.addresses) = ("cni0".into(), vec!["10.244.1.1/24".into()]);
        interfaces.push(bridge);
    };
    let mut used = world();
    add_bridge(&mut used);
    assert_eq!(
        refused(with("{}", used))[0].help.as_deref(),
        Some("run `ip link delete cni0` on w1")
    );

    let mut lab = Lab::<Flannel>::new(bare());
    lab.apply();
    add_bridge(&mut lab.world());
    assert!(lab.apply().performed().is_empty());
}

/// A cluster with version 0.28.9, and then this section, without the artifact.
fn installed_then(config: &str) -> Lab<Flannel> {
    let mut lab = Lab::<Flannel>::new(bare().artifact("flannel-manifest", b"flannel:v0.28.9\n"));
    lab.apply();
    let installed = lab.world().clone();
    Lab::new(with(config, installed).without_artifact("flannel-manifest"))
}

/// Whether a step needs the artifact, so that Arcus downloads it.
fn downloads(lab: &Lab<Flannel>) -> bool {
    let is_artifact = |action: &Action| matches!(action, Action::File(file) if matches!(file.content, Content::Artifact(_)));
    lab.plan()
        .unwrap()
        .steps
        .iter()
        .any(|it| is_artifact(&it.action))
}

#[test]
fn only_a_first_installation_or_another_version_needs_a_download() {
    assert!(downloads(&Lab::new(
        bare().without_artifact("flannel-manifest")
    )));
    for (config, needed) in [
        ("{}", false),
        (r#"{"version": "0.28.9"}"#, false),
        (r#"{"version": "v0.28.9"}"#, false),
        (r#"{"version": "0.28.10"}"#, true),
    ] {
        assert_eq!(downloads(&installed_then(config)), needed, "{config}");
    }
}

#[test]
fn a_running_flannel_never_gets_the_default_version() {
    let mut lab = installed_then("{}");
    for node in ["k1", "k2"] {
        lab.world().remove(node, &format!("{FOLDER}/manifest.yaml"));
    }
    let problems = lab.refusal();
    assert_eq!(
        (problems.len(), problems[0].code.as_str()),
        (1, "artifact.missing")
    );
    lab.fixture().config = r#"{"version": "0.28.9"}"#.into();
    assert!(downloads(&lab));
}

#[test]
fn apply_restarts_the_pod_of_a_node_that_has_lost_a_file() {
    let mut lab = installed_then("{}");
    let mut repairs = |harm: &dyn Fn(&mut World), says: &str| {
        harm(&mut lab.world());
        let bad = lab.bad_checks();
        assert!(
            bad.len() == 1 && format!("{bad:?}").contains(says),
            "{bad:?}"
        );
        assert!(lab.apply().performed().contains(&"restart:w1"));
        assert!(lab.bad_checks().is_empty());
        assert!(lab.apply().performed().is_empty());
        lab.advice(&bad[0].0, says, harm).follow();
    };
    for path in FILES {
        repairs(&|world| world.remove("w1", path), path);
        repairs(&|world| world.write("w1", path, ""), "is empty");
    }
    repairs(&|world| set(world, "w1", "unloaded"), "has not loaded");
}

/// Its pod has no readiness probe.
#[test]
fn a_round_that_begins_before_a_new_pod_has_its_files_stays_in_the_approved_scope() {
    let mut lab = Lab::<Flannel>::new(bare());
    let approved = lab.announce().unwrap();
    assert!(!lab.apply().performed().contains(&"restart:w1"));
    lab.world().remove("w1", "/run/flannel/subnet.env");
    assert!(lab.converge_within(&approved).unwrap().is_done());
}

fn set(world: &mut World, node: &str, key: &str) {
    world.machine(node).memory.insert(key.into(), String::new());
}

fn unset(lab: &Lab<Flannel>, node: &str, key: &str) {
    lab.world().machine(node).memory.remove(key);
}

fn connection(lab: &Lab<Flannel>, node: &str) -> Check {
    of(&lab.verify().unwrap().checks, "pods", Some(node)).clone()
}

#[test]
fn lost_large_packets_are_named_with_their_size() {
    let mut lab = installed_then("{}");
    add_interface(&mut lab.world(), "w2", "flannel.1", 1450);
    let says = "pods on w2 answer small packets, but not those of 1450 bytes";
    lab.advice("pods@w1", says, |world| set(world, "w2", "narrow"))
        .by_hand("correct the MTU", |lab| unset(lab, "w2", "narrow"))
        .follow();
}

#[test]
fn direct_routes_name_no_port() {
    let mut lab = Lab::<Flannel>::new(with(r#"{"backend": "host-gw"}"#, world()));
    lab.apply();
    set(&mut lab.world(), "w2", "drops");
    let found = connection(&lab, "w1").detail;
    assert!(
        found.contains("addresses of pods") && !found.contains("8472"),
        "{found}"
    );
}

#[test]
fn a_bridge_filter_that_is_built_in_causes_no_warning() {
    let mut world = world();
    world.machine("w1").memory.remove("br_netfilter");
    let warnings = |world: &World| {
        Lab::<Flannel>::new(with("{}", world.clone()))
            .plan()
            .unwrap()
            .warnings
    };
    assert_eq!(warnings(&world)[0].code, "flannel.no-bridge-filter");
    let settings = &mut world.machine("w1").sysctls;
    settings.insert("net.bridge.bridge-nf-call-iptables".into(), "1".into());
    assert_eq!(warnings(&world), []);
}

#[test]
fn a_reset_removes_only_a_flannel_that_arcus_has_installed() {
    // The range of the routes to remove is the installed one.
    let mut lab = installed_then(r#"{"pods": "10.99.0.0/16"}"#);
    let mut foreign = lab.world().clone();
    lab.resetting(false);
    lab.apply();
    assert!(
        FILES
            .iter()
            .all(|path| lab.world().text("w2", path).is_none())
    );
    let script = lab.world().text("w2", &format!("{FOLDER}/reset")).unwrap();
    assert!(script.contains("remove_routes 10.244.0.0/16"), "{script}");

    for node in ["k1", "k2"] {
        foreign.remove(node, &format!("{FOLDER}/kustomization.yaml"));
    }
    let mut lab = Lab::<Flannel>::new(with("{}", foreign));
    lab.resetting(false);
    assert!(lab.apply().performed().is_empty());
}

#[test]
fn packet_loss_and_a_crashed_pod_are_found_on_their_node() {
    let mut lab = Lab::<Flannel>::new(bare());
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

/// kube-router beside flannel. The tests of `routes` have the cases that do not depend on the network.
mod policies {
    use super::*;

    const ON: &str = r#"{"policies": true}"#;
    const NODES: [&str; 4] = ["k1", "k2", "w1", "w2"];

    pub fn bare() -> Fixture {
        with(ON, world())
    }

    arcus_sdk::properties!(Flannel, bare);

    #[test]
    fn kube_router_gets_the_range_that_kubernetes_gave_the_node() {
        let mut lab = Lab::<Flannel>::new(bare());
        lab.apply();
        let all = ["2/31", "4/30", "8/29", "16/28", "32/27", "64/26", "128/25"]
            .map(|it| format!("10.244.2.{it}"));
        assert_eq!(lab.world().memory["mark w1"], all.join(","));
        lab.advice("policies@w1", "lacks the label", |world| {
            world.memory.remove("mark w1");
        })
        .follow();
    }

    #[test]
    fn policies_of_users_are_named_until_they_are_enforced_with_consent() {
        let mut lab = installed_then("{}");
        lab.advice("policies", "nothing enforces blue/deny;", |world| {
            add_policy(world, "blue", "deny", &json!({}));
        })
        .by_hand("write `policies: true` below `flannel`", |lab| {
            lab.fixture().config = ON.into();
            assert_eq!(lab.step("policies:k1").disrupts, [Disruption::Outage]);
            let warnings = lab.plan().unwrap().warnings;
            assert!(warnings[0].message.ends_with("blue/deny"), "{warnings:?}");
        })
        .follow();
        assert!(NODES.iter().all(|node| has_rules(&lab.world(), node)));

        lab.fixture().config = "{}".into();
        lab.apply();
        assert!(NODES.iter().all(|node| !has_rules(&lab.world(), node)));
        assert!(lab.apply().performed().is_empty());
    }
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    use arcus_changes::{Applied, Consent, Refused, Row, Table, add, delete, each};
    let policies = |row: Row| row.seen_as("true", "cloudnativelabs/kube-router");
    let add_policy = |world: &mut World| add_policy(world, "blue", "deny", &json!({}));
    Table::<Flannel>::new(json!({}), |config| with(config, world()))
        .harmless(&["/version"])
        .check([
            each(
                "/pods",
                "10.77.0.0/16",
                "10.78.0.0/16",
                Refused("flannel.pods-changed"),
            ),
            each(
                "/backend",
                "host-gw",
                "vxlan",
                Refused("flannel.backend-changed"),
            ),
            policies(add("/policies", true, Applied)),
            policies(add("/policies", true, Consent("outage"))).running(add_policy),
            policies(delete("/policies", true, Applied)),
            each(
                "/policies-image",
                "one.example/router:v2",
                "two.example/router:v2",
                Applied,
            )
            .with("/policies", true),
        ]);
}
