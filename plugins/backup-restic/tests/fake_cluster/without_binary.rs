//! Arcus has no binary for the nodes, as after `cargo install` on a Mac.

use crate::plans::{PROGRAM, applied, bare, with, world};
use arcus_backup_restic::Restic;
use arcus_sdk::fake::{Fixture, Lab};

const ARTIFACT: &str = "`--artifact agent-amd64=agents/agent-amd64`";

fn on_a_mac(fixture: Fixture) -> Lab<Restic> {
    Lab::new(fixture.given(|it| it.artifacts.clear()))
}

fn has_script(lab: &Lab<Restic>, node: &str) -> Option<bool> {
    Some(lab.world().text(node, PROGRAM)?.starts_with("#!/bin/sh"))
}

#[test]
fn a_new_cluster_gets_the_script_and_a_warning_until_the_binary_is_given() {
    let mut lab = on_a_mac(bare());
    lab.apply();
    assert_eq!(has_script(&lab, "k1"), Some(true));
    let old = lab.world().clone();
    *lab.world() = applied().world().clone();
    lab.advice(
        "program@k1",
        "can lose the dump of a stopped pod",
        |world| *world = old,
    )
    .by_hand(&format!("`arcus apply` with {ARTIFACT}"), |lab| {
        lab.fixture().given.artifacts.push("agent-amd64".into())
    })
    .follow();
    assert_eq!(has_script(&lab, "k1"), Some(false));
}

#[test]
fn the_script_never_replaces_the_binary_and_never_joins_it() {
    let mut lab = on_a_mac(bare());
    *lab.world() = applied().world().clone();
    lab.apply();
    assert_eq!(
        (has_script(&lab, "k1"), lab.bad_checks()),
        (Some(false), vec![])
    );

    *lab.world().machine("k1") = world().at("k1").clone();
    let refused = lab.refusal().remove(0);
    assert_eq!(refused.code, "backup.no-program");
    assert!(refused.help.unwrap().contains(ARTIFACT));
    for node in ["k2", "w1", "w2"] {
        lab.world().machine(node).reachable = false;
    }
    lab.converge().unwrap();
    assert_eq!(has_script(&lab, "k1"), None);
}

#[test]
fn a_setting_that_the_script_lacks_is_refused() {
    let lab = on_a_mac(with(r#"{"repository": "sftp:nas:/a", "sftp-port": 23}"#));
    assert!(
        lab.refusal()[0]
            .message
            .ends_with("does not know `sftp-port`")
    );
}
