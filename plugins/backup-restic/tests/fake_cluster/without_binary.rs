//! Arcus has no binary for the nodes, as after `cargo install` on a Mac.

use crate::plans::{PROGRAM, applied, bare};
use arcus_backup_restic::Restic;
use arcus_sdk::fake::{Fixture, Lab};

const ARTIFACT: &str = "`--artifact agent-amd64=agents/agent-amd64`";

fn on_a_mac(fixture: Fixture) -> Lab<Restic> {
    Lab::new(fixture.given(|it| it.artifacts.clear()))
}

#[test]
fn only_nodes_that_have_the_program_need_no_binary() {
    let mut lab = on_a_mac(bare());
    let refused = lab.refusal().remove(0);
    assert_eq!(refused.code, "backup.no-program");
    assert!(refused.help.unwrap().contains(ARTIFACT));

    *lab.world() = applied().world().clone();
    lab.apply();
    assert_eq!(lab.bad_checks(), []);
    lab.world().write("k1", PROGRAM, "#!/bin/sh");
    assert_eq!(lab.refusal()[0].code, "backup.no-program");
}
