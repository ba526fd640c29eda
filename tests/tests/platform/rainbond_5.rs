//! The cluster of Rainbond's guide: Rainbond 5 on eight nodes. Its installer is a stand-in.

use std::time::Duration;

use anyhow::Result;
use arcus_lab::World;
use arcus_tests::{Checkout, Scenes, ha, stage};

use crate::commands::{drills, interruptions, read_only};

const APPLY: Duration = Duration::from_secs(480);

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn is_built_despite_interruptions() -> Result<()> {
    let world = ha(|options| options.knob("init-waits", "yes\n"))?;
    let operator = drills::with_short_timeouts(&world)?;
    build(&world, &operator)?;
    world.stop()
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long drills"]
fn survives_drills() -> Result<()> {
    let world = ha(|options| options)?;
    let operator = drills::with_short_timeouts(&world)?;
    let mut scenes = Scenes::default();
    read_only::on_bare_nodes(&world, &operator, &mut scenes)?;
    stage("build the cluster", || operator.converged(&[], APPLY))?;
    read_only::on_a_cluster(&world, &operator, &mut scenes)?;
    drills::measure_and_restore(&world, &operator, &mut scenes)?;
    scenes.end();
    world.stop()
}

/// Ends with a cluster that passes `verify`.
fn build(world: &World, operator: &Checkout<'_>) -> Result<()> {
    interruptions::next_apply_continues(world, &operator.text()?)?;
    stage("return to the settings of the example", || {
        let apply = ["apply", "--yes", "--accept", "outage"];
        operator.run(&apply, APPLY)?.code(0).map(drop)
    })
}
