//! kube-router beside `routes`. The long test `real-policies` has the real one.

use crate::common::{MANIFEST, simulate};
use arcus_kubernetes::fake::{FEW, finds, machines, remember, running};
use arcus_network::fake::kube_router::{self, add_policy, has_rules};
use arcus_network_routes::Routes;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::contract::inputs::Bundle;
use arcus_sdk::fake::{Fixture, Lab, World};
use arcus_sdk::prelude::*;
use serde_json::json;

const ON: &str = r#"{"policies": true}"#;
const POLICIES: &str = "networking.k8s.io/v1/networkpolicies";

fn world() -> World {
    let mut world = machines(&FEW);
    kube_router::simulate(&mut world);
    world.serve("v1/nodes", |world| {
        Vec::from(FEW.map(|(name, ..)| {
            let mut node = kube_router::node(world, name);
            // `routes` does not use this range.
            node["spec"] = json!({ "podCIDR": "10.244.0.0/24" });
            node
        }))
    });
    for (name, ..) in FEW {
        world.directory(name, "/etc/systemd/system");
    }
    simulate(&mut world);
    world
}

/// A cluster that has run without policies, and whose file now has them.
fn turned_on() -> Lab<Routes> {
    let mut lab = Lab::new(running(MANIFEST, "{}", world()));
    lab.apply();
    lab.fixture().config = ON.into();
    lab
}

fn warnings(lab: &Lab<Routes>) -> Vec<String> {
    let all = lab.plan().unwrap().warnings.into_iter();
    all.map(|it| format!("{}: {}", it.code, it.message))
        .collect()
}

pub fn bare() -> Fixture {
    running(MANIFEST, ON, world())
}

arcus_sdk::properties!(Routes, bare);

#[test]
fn only_the_addresses_of_pods_are_closed() {
    let mut lab = Lab::<Routes>::new(bare());
    lab.apply();
    let all = ["2/31", "4/30", "8/29", "16/28", "32/27", "64/26", "128/25"]
        .map(|it| format!("10.244.21.{it}"));
    assert_eq!(lab.world().memory["mark w1"], all.join(","));
    let unmark = |world: &mut World| drop(world.memory.remove("mark w1"));
    lab.advice("policies@w1", "lacks the label", unmark)
        .follow();
    finds(&lab, ("policies", Some("w1")), "lacks the label", unmark);
}

#[test]
fn without_the_line_all_rules_go_and_each_policy_is_named() {
    let mut lab = Lab::<Routes>::new(bare());
    lab.apply();
    lab.fixture().config = "{}".into();
    lab.apply();
    assert!(FEW.iter().all(|it| !has_rules(&lab.world(), it.0)));
    let before = lab.bad_checks().len();
    lab.advice("policies", "nothing enforces a/one, b/two;", |world| {
        add_policy(world, "a", "one", &json!({}));
        add_policy(world, "b", "two", &json!({}));
    })
    .by_hand("write `policies: true`", |lab| {
        assert_eq!(lab.bad_checks().len(), before + 1);
        lab.fixture().config = ON.into();
    })
    .follow();
}

#[test]
fn policies_of_users_need_consent_once() {
    let mut lab = turned_on();
    let own = json!({ "app.kubernetes.io/managed-by": "arcus" });
    add_policy(&mut lab.world(), "platform", "own", &own);
    assert!(lab.step("policies:k1").disrupts.is_empty() && warnings(&lab).is_empty());

    for number in 10..35 {
        add_policy(&mut lab.world(), "shop", &format!("p{number}"), &json!({}));
    }
    assert_eq!(lab.step("policies:k1").disrupts, [Disruption::Outage]);
    let said = warnings(&lab);
    assert!(said.iter().all(|it| it.starts_with("policies.changes: ")));
    let said = said.join("\n");
    assert!((10..35).all(|number| said.contains(&format!("shop/p{number}"))));
    assert!(!said.contains("platform/own"), "{said}");

    lab.apply();
    lab.fixture().config = r#"{"policies": true, "policies-image": "other"}"#.into();
    assert!(lab.step("policies:k1").disrupts.is_empty() && warnings(&lab).is_empty());
}

#[test]
fn an_interrupted_start_is_undone_so_that_the_next_one_asks() {
    for steps in 1..8 {
        let mut lab = turned_on();
        lab.crash_after(Some(steps));
        lab.converge().unwrap_err();
        lab.crash_after(None);
        lab.fixture().config = "{}".into();
        lab.apply();
        add_policy(&mut lab.world(), "shop", "deny", &json!({}));
        lab.fixture().config = ON.into();
        let risks = lab.step("policies:k1").disrupts;
        assert_eq!(risks, [Disruption::Outage], "after {steps} steps");
    }
}

#[test]
fn enforcement_does_not_begin_while_the_policies_are_unknown() {
    let mut lab = turned_on();
    lab.world().refuse_resource(POLICIES, "connection refused");
    let left = lab.converge().unwrap().left();
    assert!(left["policies:k1"].contains("lists the network policies"));
    assert!(!has_rules(&lab.world(), "w1"));
}

#[test]
fn a_cluster_without_kubernetes_yet_needs_no_further_round() {
    let lab = turned_on();
    let why = "error: stat /etc/kubernetes/admin.conf: no such file or directory";
    lab.world().refuse_resource(POLICIES, why);
    assert!(matches!(lab.step("policies:k1").action, Action::Command(_)));
}

#[test]
fn a_node_that_is_away_keeps_no_other_open() {
    let mut lab = turned_on();
    let mut fixture = Fixture::new(MANIFEST, ON, World::new());
    fixture.given = lab.fixture().given.clone();
    *lab.fixture() = fixture.provided(milestone::KUBERNETES_JOINED, &["k1", "k2"]);
    lab.world().machine("w1").reachable = false;
    lab.converge().unwrap();
    assert!(has_rules(&lab.world(), "k1") && has_rules(&lab.world(), "k2"));
}

fn give_bundle(lab: &mut Lab<Routes>, id: &str) {
    let bundle = Bundle {
        id: id.into(),
        ..Bundle::default()
    };
    lab.fixture().given.preparation.bundle = Some(bundle);
}

#[test]
fn without_the_image_the_apply_ends_and_verify_says_what_to_bring() {
    let mut lab = turned_on();
    give_bundle(&mut lab, "old");
    for key in ["lacks image", "backs off"] {
        remember(&mut lab.world(), "w1", key, "");
    }
    lab.apply();
    assert!(lab.apply().performed().is_empty());
    let said = warnings(&lab).join("\n");
    assert!(said.starts_with("policies.no-image") && said.contains("w1"));

    let mut bad = lab.bad_checks();
    bad.retain(|it| it.1.id == "policies");
    let [(name, check)] = &bad[..] else {
        panic!("{bad:?}")
    };
    let image = "docker.io/cloudnativelabs/kube-router:v2.11.1";
    assert!(name == "policies@w1" && check.detail.contains(image));
    assert_eq!(check.outcome, Outcome::Failed);
    assert!(check.remedy.as_ref().unwrap().contains("bundle create"));

    lab.world().machine("w1").memory.remove("lacks image");
    give_bundle(&mut lab, "new");
    assert!(lab.apply().performed().contains(&"pull-again:w1"));
    assert!(has_rules(&lab.world(), "w1") && warnings(&lab).is_empty());
    assert!(lab.bad_checks().iter().all(|it| it.1.id != "policies"));
}

#[test]
fn a_boot_closes_pods_only_on_nodes_that_have_the_image() {
    let mut lab = turned_on();
    let closes = |lab: &mut Lab<Routes>| {
        FEW.map(|(name, ..)| {
            lab.world()
                .machine(name)
                .unit("arcus-policies.service")
                .enabled
        })
    };
    remember(&mut lab.world(), "w1", "lacks image", "");
    lab.apply();
    assert_eq!(closes(&mut lab), FEW.map(|(name, ..)| name != "w1"));
    lab.world().machine("w1").memory.remove("lacks image");
    lab.apply();
    assert_eq!(closes(&mut lab), FEW.map(|_| true));
    lab.fixture().config = "{}".into();
    lab.apply();
    assert_eq!(closes(&mut lab), FEW.map(|_| false));
}
