//! kube-router: a model runs it on each node that has its label. The long test `policies` has the real one.

use crate::common::{MANIFEST, simulate};
use arcus_kubernetes::fake::{FEW, finds, machines, running};
use arcus_network_routes::Routes;
use arcus_sdk::fake::{Fixture, Lab, World};
use serde_json::Value;

const ON: &str = r#"{"policies": true}"#;
const APPLIED: &str = "objects /etc/arcus-vxlan/policies.yaml";

fn world() -> World {
    let mut world = machines(&FEW);
    world.simulate(|world, run| {
        let has = |word: &str| run.argv.iter().any(|it| it == word);
        let marks = world.memory.iter().filter_map(|(key, value)| {
            Some((key.strip_prefix("mark ")?.to_owned(), value.clone()))
        });
        let marks = Vec::from_iter(marks);
        let runs = Vec::from_iter(
            marks
                .iter()
                .map(|it| &it.0)
                .filter(|_| world.memory.contains_key(APPLIED)),
        );
        for node in &runs {
            world
                .machine(node)
                .memory
                .insert("rules".into(), String::new());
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
            () if has("nodes") => marks
                .iter()
                .map(|(node, it)| format!("{node} true {it}\n"))
                .collect(),
            () if has("app=arcus-policies") => runs
                .iter()
                .map(|it| format!("a\tb\t{it}\tRunning\tTrue\t\t\t\n"))
                .collect(),
            () if has("networkpolicies") => {
                world.memory.get("policies").cloned().unwrap_or_default()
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
    finds(&lab, ("policies", Some("w1")), "lacks the label", |world| {
        world.memory.remove("mark w1");
    });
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
    finds(
        &lab,
        ("policies", None),
        "nothing enforces a/one, b/two;",
        |world| {
            world
                .memory
                .insert("policies".into(), "a/one\nb/two\n".into());
        },
    );
}
