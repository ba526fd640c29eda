//! Volumes return from `deleted-claims`, and a repair names the volumes that fill the storage.

use crate::common::{VOLUMES, installed, volume};
use arcus_agent_plugin::Agent;
use arcus_sdk::contract::tasks::{Task, TaskRequest};
use arcus_sdk::fake::Lab;
use arcus_sdk::prelude::*;
use serde_json::json;

const KEPT: &str = "/srv/shared/deleted-claims";

/// The claim `a/db` has the volume `a_db_2`. `copies`: kind, day and name.
fn with(copies: &[(&str, u8, &str)], disk_mib: Option<u64>) -> Lab<Agent> {
    let (lab, mut own) = (installed(3), volume("db", "ReadWriteOnce", disk_mib));
    own["spec"]["csi"]["volumeHandle"] = "a_db_2".into();
    lab.world().put_object(VOLUMES, own);
    let line =
        |(kind, day, name): &(_, _, _)| format!("{kind} 2026-12-{day} 10:00 {KEPT}/{day}/{name}\n");
    lab.world()
        .memory
        .insert("deleted".into(), copies.iter().map(line).collect());
    lab
}

fn request() -> RestoreRequest {
    RestoreRequest {
        stage: RestoreStage::Data,
        id: "1".into(),
        before: None,
        claim: Some(("a".into(), "db".into())),
    }
}

fn moved(lab: &Lab<Agent>) -> Option<String> {
    Some(lab.world().memory.get("undeleted")?.replace(KEPT, ""))
}

#[test]
fn only_the_one_deleted_copy_of_the_claim_is_taken_without_a_choice() {
    let others = [
        ("f", 21, "a_db_1.damaged-101500"),
        ("d", 22, "a_db_1.1798"),
        ("f", 23, "a_db.old_1"),
        ("f", 24, "b_db_1"),
    ];
    for own in [("f", 20, "a_db_1"), ("d", 20, "pvc-1_a_db")] {
        let mut lab = with(&[&others[..], &[own]].concat(), Some(256));
        lab.restoring(request());
        let plan = lab.plan().unwrap();
        assert!(plan.steps.is_empty() && plan.warnings[0].message.contains(own.2));
        lab.undeleting(request(), None);
        lab.apply();
        assert_eq!(moved(&lab), Some(format!("/20/{}", own.2)));
    }
    let mut lab = with(&others, Some(256));
    lab.undeleting(request(), None);
    let listed = &lab.refusal()[0].message;
    assert!(
        listed.contains("1798 (replaced on")
            && listed.contains("(damaged")
            && !listed.contains("b_db")
    );
}

#[test]
fn the_operator_chooses_among_several_copies() {
    let mut lab = with(
        &[
            ("d", 20, "a_db_0"),
            ("d", 21, "a_db_1"),
            ("d", 21, "a_web_1"),
        ],
        None,
    );
    for (copy, code) in [
        (None, "agent.choose-copy"),
        (Some("21/a_web_1"), "agent.no-copy"),
    ] {
        lab.undeleting(request(), copy.map(|it| format!("{KEPT}/{it}")).as_deref());
        assert_eq!(lab.refusal()[0].code, code);
    }
    lab.undeleting(request(), Some(&format!("{KEPT}/20/a_db_0/")));
    lab.apply();
    assert_eq!(moved(&lab).unwrap(), "/20/a_db_0");
    assert!(lab.steps().is_empty());
}

#[test]
fn a_claim_that_is_in_use_or_of_another_kind_is_refused() {
    let mut lab = with(&[("f", 20, "a_db_1")], None);
    lab.undeleting(request(), None);
    assert_eq!(lab.refusal()[0].code, "agent.no-claim");

    let mut lab = with(&[("f", 20, "a_db_1")], Some(256));
    let spec = json!({ "volumes": [{ "persistentVolumeClaim": { "claimName": "db" } }] });
    let pod = json!({ "metadata": { "name": "db-0", "namespace": "a" }, "spec": spec, "status": { "phase": "Running" } });
    lab.world().put_object("v1/pods", pod);
    lab.undeleting(request(), None);
    assert_eq!(lab.refusal()[0].code, "agent.claim-in-use");
}

#[test]
fn a_repair_moves_back_only_the_one_copy_of_a_missing_volume() {
    let (own, older) = (("f", 21, "a_db_2"), ("f", 20, "a_db_1"));
    for (copies, folders, wanted, warning) in [
        (&[own, older][..], "", Some("/21/a_db_2"), None),
        (&[own], "a_db_2\n", None, None),
        (&[older], "", None, Some("agent.no-copy")),
        (
            &[own, ("f", 22, "a_db_2")],
            "",
            None,
            Some("agent.choose-copy"),
        ),
        (
            &[("f", 22, "a_db_2.damaged-1")],
            "",
            None,
            Some("agent.choose-copy"),
        ),
    ] {
        let mut lab = with(copies, Some(256));
        lab.world().memory.insert("folders".into(), folders.into());
        lab.repairing();
        let warnings = lab.plan().unwrap().warnings;
        assert_eq!(warnings.first().map(|it| it.code.as_str()), warning);
        lab.apply();
        assert_eq!(moved(&lab).as_deref(), wanted);
    }
}

#[test]
fn a_repair_names_the_largest_volumes_of_a_full_storage() {
    let mut lab = with(&[], Some(4096));
    let space = "storage 4096 1000000 0\nclaims 3145728 a_db_2\ndeleted-claims 2048 day\n";
    for (key, text) in [("space", space), ("folders", "a_db_2\n")] {
        lab.world().memory.insert(key.into(), text.into());
    }
    lab.repairing();
    let said = &lab.plan().unwrap().warnings[0].message;
    assert!(
        said.ends_with("largest claims: a/db 3.0 GiB; `deleted-claims` has 2.0 MiB"),
        "{said}"
    );
}

fn copies(lab: &Lab<Agent>) -> Vec<String> {
    let lines = lab.volumes().unwrap().into_iter();
    lines
        .filter_map(|it| Some(it.deleted?.0.replace(KEPT, "")))
        .collect()
}

fn deleting(lab: &mut Lab<Agent>, paths: &[&str]) {
    lab.performing(TaskRequest {
        id: "2".into(),
        before: None,
        task: Task::DeleteCopies(paths.iter().map(|it| format!("{KEPT}{it}")).collect()),
    });
}

#[test]
fn a_copy_waits_for_a_claim_that_does_not_exist_and_others_are_deleted_with_consent() {
    let mut lab = with(
        &[
            ("d", 20, "a_web_1"),
            ("f", 21, "a_old_1"),
            ("f", 22, "b_old_1"),
        ],
        None,
    );
    let claim = Some(("a".into(), "web".into()));
    lab.undeleting(RestoreRequest { claim, ..request() }, None);
    lab.apply();
    assert_eq!(
        copies(&lab),
        ["/22/b_old_1", "/21/a_old_1", "/reserved/a_web_1"]
    );

    deleting(&mut lab, &["/21/other"]);
    assert_eq!(lab.refusal()[0].code, "agent.no-copy");
    deleting(&mut lab, &["/21/a_old_1/"]);
    let step = lab.plan().unwrap().steps.pop().unwrap();
    assert!(step.id.starts_with("discard:deleted-claims@@") && step.disrupts == [Disruption::Data]);
    lab.apply();
    assert_eq!(copies(&lab), ["/22/b_old_1", "/reserved/a_web_1"]);
    deleting(&mut lab, &[]);
    lab.apply();
    assert_eq!(copies(&lab), ["/reserved/a_web_1"]);
}
