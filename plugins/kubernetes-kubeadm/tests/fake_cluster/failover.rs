//! `failover: fast` in a new cluster, and in one that runs.

use crate::common::{CONFIG, FEW, with, world};
use arcus_kubernetes::fake::finds;
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::facts::Output;
use arcus_sdk::fake::{Fixture, Invocation, Lab, World};

const PROGRAM: &str = "/var/lib/arcus-kubernetes/failover";
const ARGUMENTS: &str = "--leader-elect-lease-duration=8s\n--leader-elect-renew-deadline=6s\n--leader-elect-retry-period=1s\n";

/// Simulates `failover.sh` and its queries. kubeadm gives a new control plane the stored arguments; `slow` marks one that
/// was installed before.
pub fn simulate(world: &mut World, run: &Invocation) -> Option<Output> {
    let words: Vec<&str> = run.argv.iter().map(String::as_str).collect();
    let text = match words[..] {
        ["grep", "-hso", ..] if world.at(&run.node).memory.contains_key("slow") => String::new(),
        ["grep", "-hso", ..] => ARGUMENTS.repeat(2),
        [PROGRAM, "components"] => world.machine(&run.node).memory.remove("slow")?,
        [PROGRAM, "settings"] => {
            let file = world.text(&run.node, &format!("{PROGRAM}.yaml"))?;
            let settings = file.split_once("---\n")?.1.into();
            world.memory.insert("settings".into(), settings)?
        }
        // kubeadm stores the settings in its own style.
        [.., "configmap", "kubeadm-config", _, _] => {
            let settings = world.memory.get("settings")?;
            settings.contains("\"leader-elect-").then_some(())?;
            let settings = settings.replace('"', "").replace("\n    - ", "\n  - ");
            settings.replace("\n      value", "\n    value")
        }
        [.., "set", "env", _, name, first, second] => {
            (world.memory).insert(format!("env {name}"), format!("Kind {first} {second}"));
            String::new()
        }
        [.., name, _, _, format] if format.contains(".env[") => {
            world.memory.get("settings")?;
            let found = world.memory.get(&format!("env {name}"));
            found.map_or("Kind".into(), Clone::clone)
        }
        _ => return None,
    };
    Some(run.prints(text))
}

fn fast(world: World) -> Fixture {
    with(CONFIG, world).given(|given| given.fast_failover = true)
}

fn bare() -> Fixture {
    fast(world(&FEW))
}

fn running() -> Fixture {
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, world(&FEW)));
    lab.apply();
    let mut world = lab.world().clone();
    for node in ["k1", "k2"] {
        (world.machine(node).memory).insert("slow".into(), String::new());
    }
    fast(world)
}

#[test]
fn a_new_cluster_starts_with_the_fast_election() {
    let mut lab = Lab::<Kubeadm>::new(bare());
    let report = lab.apply();
    assert!(!report.performed().iter().any(|id| id.contains("election")));
    assert!(lab.world().memory["settings"].contains("leader-elect-lease-duration"));
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
    finds(&lab, ("election", Some("k2")), "elects slowly", |world| {
        (world.machine("k2").memory).insert("slow".into(), String::new());
    });
    finds(&lab, ("timeouts", None), "coredns waits", |world| {
        world.memory.remove("env coredns");
    });
}

#[test]
fn a_running_cluster_changes_one_control_plane_at_a_time() {
    let mut lab = Lab::<Kubeadm>::new(running());
    let groups = ["election:k1", "election:k2"].map(|id| lab.step(id).group);
    assert!(groups[0].is_some() && groups[0] == groups[1]);
    lab.apply();
    assert!(lab.world().memory["settings"].contains("leader-elect-lease-duration"));
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
}

#[test]
fn the_change_of_a_running_cluster_can_be_resumed_after_each_step() {
    arcus_sdk::fake::properties::every_prefix_can_be_resumed::<Kubeadm>(running);
}
