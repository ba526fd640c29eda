//! Who serves Rainbond's claims, and what protects their files.

use crate::common::{bare, installed, with};
use arcus_platform_rainbond::Rainbond;
use arcus_sdk::fake::{Fixture, Lab};
use arcus_sdk::prelude::*;
use std::fs;
use std::path::Path;
use std::process::Command;

pub fn with_agent(fixture: Fixture) -> Fixture {
    fixture.given(|given| {
        given.requirements.machines.push(Machine {
            role: "worker".into(),
            installed_unit: Some("arcus-agent.service".into()),
            ..Machine::default()
        });
    })
}

#[test]
fn no_step_waits_for_pods_before_the_agent_serves_their_claims() {
    let steps = Lab::<Rainbond>::new(with_agent(bare()))
        .plan()
        .unwrap()
        .steps;
    for id in [
        "use-database:old-database@k1",
        "apply-storage:k1",
        "components:k1",
        "started:k1",
        "ready:k1",
    ] {
        let mut needs = crate::plans::step(&steps, id).needs.iter();
        assert!(
            needs.any(|it| it.milestone == "agent.running" && it.nodes.len() == 3),
            "{id}"
        );
    }
}

#[test]
fn the_agent_takes_over_the_class_of_a_running_cluster_from_its_provisioner() {
    let served = |lab: &Lab<Rainbond>| {
        let text = lab
            .world()
            .text("k1", "/var/lib/arcus-rainbond/storage.yaml");
        let text = text.unwrap();
        // Kubernetes refuses another provisioner for a class that exists.
        assert!(text.contains("provisioner: \"arcus/shared-directory\""));
        ["served-by", "replicas: 0"].map(|it| text.contains(it))
    };
    let before = installed("{}");
    assert_eq!(served(&before), [false, false]);
    let world = before.world().clone();
    let mut lab = Lab::<Rainbond>::new(with_agent(with("{}", world)));
    assert!(lab.apply().performed().contains(&"apply-storage:k1"));
    assert_eq!(served(&lab), [true, true]);
}

#[test]
fn a_folder_in_the_place_of_the_link_is_named() {
    let lab = Lab::<Rainbond>::new(bare());
    (lab.world().machine("w1").memory).insert("folder in the way".into(), String::new());
    let problem = lab.refusal().remove(0);
    assert_eq!(problem.code, "rainbond.link");
    assert!(problem.message.starts_with("/var/lib/arcus-volumes on w1"));
}

#[test]
fn files_of_deleted_claims_are_reported_unless_the_agent_does_that() {
    let mut lab = installed("{}");
    let warns = |lab: &Lab<Rainbond>| lab.bad_checks().iter().any(|it| it.0 == "deleted-claims");
    assert!(!warns(&lab));
    let day = "/srv/shared/deleted-claims/2026-12-26";
    lab.advice("deleted-claims", "(folders: 1)", |world| {
        world.directory("k1", day)
    })
    .by_hand("remove the folders", |lab| {
        let world = lab.world().clone();
        assert!(!warns(&Lab::new(with_agent(with("{}", world)))));
        lab.world().machine("k1").directories.remove(day);
    })
    .follow();
}

#[test]
fn the_provisioner_keeps_the_files_of_a_deleted_claim() {
    let shared =
        Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("shared-{}", std::process::id()));
    let tears_down = || {
        let mut script = Command::new("sh");
        script.args(["-c", include_str!("../../src/config/teardown.sh")]);
        script.env("SHARED", &shared);
        script.env("VOL_DIR", "/var/lib/arcus-volumes/pvc-1_shop_files");
        script.status().unwrap().success()
    };
    fs::create_dir_all(&shared).unwrap();
    assert!(!tears_down(), "the storage is not mounted");
    fs::create_dir_all(shared.join("rainbond/pvc-1_shop_files/order")).unwrap();
    assert!(tears_down() && tears_down());
    let day = shared.join("deleted-claims").read_dir().unwrap().next();
    assert!(
        day.unwrap()
            .unwrap()
            .path()
            .join("pvc-1_shop_files/order")
            .exists()
    );
    assert_eq!(shared.join("rainbond").read_dir().unwrap().count(), 0);
    fs::remove_dir_all(shared).unwrap();
}
