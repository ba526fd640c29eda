//! kube-router: a model runs it on each node that has its label. The long test `policies` has the real one.

use crate::common::{MANIFEST, simulate};
use arcus_kubernetes::fake::{FEW, finds, machines, names, pod, running};
use arcus_network_routes::Routes;
use arcus_sdk::fake::{Fixture, Lab, World};
use serde_json::{Value, json};

const ON: &str = r#"{"policies": true}"#;
const APPLIED: &str = "objects /etc/arcus-vxlan/policies.yaml";

fn world() -> World {
    let mut world = machines(&FEW);
    let enforcing = |world: &World| {
        let mut nodes = names(world, "mark");
        nodes.retain(|_| world.memory.contains_key(APPLIED));
        nodes
    };
    world.serve("v1/nodes", |world| {
        Vec::from_iter(names(world, "mark").iter().map(|node| {
            let annotations = json!({ "kube-router.io/pod-cidrs": world.memory[&format!("mark {node}")] });
            json!({ "metadata": { "name": node, "labels": { "arcus/policies": "true" }, "annotations": annotations } })
        }))
    });
    world.serve("v1/pods", move |world| {
        Vec::from_iter(enforcing(world).iter().map(|node| {
            let mut pod = pod("kube-system", node, node);
            pod["metadata"]["labels"] = json!({ "app": "arcus-policies" });
            pod
        }))
    });
    world.simulate(move |world, run| {
        let has = |word: &str| run.argv.iter().any(|it| it == word);
        for node in enforcing(world) {
            (world.machine(&node).memory).insert("rules".into(), String::new());
        }
        let text = match () {
            () if has("patch") => {
                let patch: Value = world.text(&run.node, run.argv.last()?)?.parse().ok()?;
                let addresses =
                    patch["metadata"]["annotations"]["kube-router.io/pod-cidrs"].as_str()?;
                world
                    .memory
                    .insert(format!("mark {}", run.argv[5]), addresses.into())
                    .map(|_| String::new())
                    .unwrap_or_default()
            }
            () if has("delete") => world.memory.remove(APPLIED).map(|_| String::new())?,
            () if has("/etc/arcus-vxlan/open-pods") => {
                world.machine(&run.node).memory.remove("rules")?
            }
            () if has("-S") && world.at(&run.node).memory.contains_key("rules") => {
                "-A FORWARD -j KUBE-ROUTER-FORWARD\n".into()
            }
            () if has("-S") => String::new(),
            () => return None,
        };
        Some(run.prints(text))
    });
    for (name, ..) in FEW {
        world.directory(name, "/etc/systemd/system");
    }
    simulate(&mut world);
    world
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
    assert!(
        lab.world()
            .machines
            .values()
            .all(|it| !it.memory.contains_key("rules"))
    );
    let before = lab.bad_checks().len();
    lab.advice("policies", "nothing enforces a/one, b/two;", |world| {
        for (namespace, name) in [("a", "one"), ("b", "two")] {
            let policy = json!({ "metadata": { "namespace": namespace, "name": name } });
            world.put_object("networking.k8s.io/v1/networkpolicies", policy);
        }
    })
    .by_hand("write `policies: true`", |lab| {
        assert_eq!(lab.bad_checks().len(), before + 1);
        lab.fixture().config = ON.into();
    })
    .follow();
}
