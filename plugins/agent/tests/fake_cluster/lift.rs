//! The fence of a machine that was replaced, and those in a backup.

use crate::common::{ALL, APPLIED, installed, with, world};
use arcus_agent_plugin::Agent;
use arcus_sdk::fake::Lab;
use arcus_sdk::prelude::*;
use serde_json::json;

const OWN: &str = "10.99.0.12";
const OTHER: &str = "192.0.2.1";

fn set(lab: &Lab<Agent>, key: &str, value: &str) {
    lab.world().memory.insert(key.into(), value.into());
}

fn fence(lab: &Lab<Agent>, name: &str, address: &str) {
    let lost = json!({ name: { "phase": "fenced", "since": "2026-12-26T09:00:00Z", "addresses": [address] } });
    set(lab, "lost", &lost.to_string());
}

/// This name and address are fenced, and k2 has neither Kubernetes nor an agent.
fn without_agent(name: &str, address: &str, booted: &str) -> Lab<Agent> {
    let mut lab = installed(3);
    fence(&lab, name, address);
    assert!(
        lab.apply().performed().is_empty(),
        "an agent ends its fence itself"
    );
    *lab.world().machine("k2") = world(3).at("k2").clone();
    set(&lab, "booted", &format!("2026-12-26T{booted}:00Z"));
    lab
}

#[test]
fn a_new_machine_lifts_only_the_fence_of_its_address() {
    for (name, address, in_repair, in_apply) in [
        ("k2", OWN, true, true),
        ("old", OWN, true, true),
        ("old", OTHER, false, false),
        // The agent moves this fence to another name.
        ("k2", OTHER, false, true),
    ] {
        let mut lab = without_agent(name, address, "09:30");
        let step = format!("replaced:{name}");
        let has_it = |lab: &Lab<Agent>| lab.steps().iter().any(|it| it.id == step);
        assert_eq!(has_it(&lab), in_apply, "{name} {address}");
        assert_eq!(lab.step("run-agent:k2").after.contains(&step), in_apply);
        lab.repairing();
        assert_eq!(lab.apply().performed().contains(&&*step), in_repair);
        lab.planning();
        lab.apply();
        assert_eq!(lab.world().memory.contains_key("lost"), !in_apply);
    }
}

#[test]
fn a_missing_agent_is_no_proof_without_a_boot() {
    for mode in [Lab::planning, Lab::repairing] {
        let mut lab = without_agent("k2", OWN, "08:30");
        mode(&mut lab);
        assert_eq!(lab.refusal()[0].code, "agent.not-rebooted");
        set(&lab, "boot id", "that of the old machine");
        assert!(lab.apply().performed().contains(&"replaced:k2"));
    }
}

#[test]
fn a_restore_drops_the_fences_only_if_no_agent_runs() {
    for (mut lab, stays) in [(Lab::new(with(ALL, world(3))), false), (installed(3), true)] {
        fence(&lab, "k2", OWN);
        lab.restoring(RestoreRequest {
            stage: RestoreStage::Data,
            id: "1".into(),
            before: None,
            claim: None,
        });
        lab.apply();
        assert_eq!(lab.world().memory.contains_key("lost"), stays);
    }
}

#[test]
fn an_old_controller_is_updated_before_the_fence_is_lifted() {
    let mut lab = without_agent("k2", OWN, "09:30");
    lab.world()
        .write("k3", "/usr/local/bin/arcus-agent", "release 5");
    lab.repairing();
    assert_eq!(
        lab.apply().performed(),
        ["program:k3", "run-controller:k3", "replaced:k2"]
    );
}

#[test]
fn most_machines_are_given_up_only_if_they_are_not_those_that_kubernetes_knows() {
    let mut lab = installed(3);
    for name in ["k1", "k2"] {
        *lab.world().machine(name) = world(3).at(name).clone();
    }
    lab.repairing();
    assert_eq!(lab.steps(), [], "an interrupted apply looks like this");
    set(&lab, "boot id", "that of the old machine");
    for name in ["k1", "k2"] {
        let step = lab.step(&format!("give-up:{name}"));
        assert_eq!(
            (&*step.node, &*step.disrupts),
            ("k3", &[Disruption::Data][..])
        );
        assert!(
            lab.step(&format!("replaced:{name}"))
                .after
                .contains(&step.id)
        );
    }
}

#[test]
fn the_survivor_gets_its_accounts_back_before_the_old_machines_are_given_up() {
    let mut lab = installed(3);
    for name in ["k1", "k2"] {
        *lab.world().machine(name) = world(3).at(name).clone();
    }
    set(&lab, "boot id", "that of the old machine");
    // As in a snapshot of the first apply.
    lab.world().memory.remove(APPLIED);
    lab.world()
        .write("k3", "/etc/arcus-agent/controller.json", "invalid");
    lab.repairing();
    for (step, before) in [
        // That step waits for the API. The file of the objects can be in sync.
        ("apply:k3", "folder:k3"),
        ("issue:k3", "apply:k3"),
        ("controller-token:k3", "issue:k3"),
        ("run-controller:k3", "controller-token:k3"),
        ("give-up:k1", "run-controller:k3"),
    ] {
        assert!(lab.step(step).after.contains(&before.into()), "{step}");
    }
}

#[test]
fn a_fenced_machine_moves_only_after_a_boot() {
    const SETTINGS: &str = "/etc/arcus-agent/config.json";
    let mut lab = installed(3);
    fence(&lab, "k2", OTHER);
    {
        let mut world = lab.world();
        let (settings, fences) = (
            world.text("k2", SETTINGS).unwrap(),
            world.memory["lost"].clone(),
        );
        world.write("k2", SETTINGS, settings.replace(OWN, OTHER));
        world.write("k3", "/var/lib/arcus-agent/fences.json", fences);
    }
    lab.repairing();
    assert_eq!(lab.refusal()[0].code, "agent.not-rebooted");
    set(&lab, "booted", "2026-12-26T09:30:00Z");
    assert!(lab.apply().performed().contains(&"settings:k2"));
}
