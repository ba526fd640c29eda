//! One cluster of Rainbond 5 on eight nodes, for all scenes that need it in CI. Its installer is a stand-in.

use std::time::Duration;

use anyhow::Result;
use arcus_tests::{Scenes, ha, stage};

use crate::{drills, interruptions, read_only};

const APPLY: Duration = Duration::from_secs(480);

#[test]
fn survives_interruptions_and_drills() -> Result<()> {
    let world = ha(|options| options.knob("init-waits", "yes\n"))?;
    let operator = drills::with_short_timeouts(&world)?;
    let mut scenes = Scenes::default();
    read_only::on_bare_nodes(&world, &operator, &mut scenes)?;
    interruptions::next_apply_continues(&world, &operator.text()?)?;
    stage("return to the settings of the example", || {
        let apply = ["apply", "--yes", "--accept", "outage"];
        operator.run(&apply, APPLY)?.code(0).map(drop)
    })?;
    read_only::on_a_cluster(&world, &operator, &mut scenes)?;
    drills::measure_and_restore(&world, &operator, &mut scenes)?;
    scenes.end();
    world.stop()
}
