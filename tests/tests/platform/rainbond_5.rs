//! The cluster of Rainbond's guide: Rainbond 5 on eight nodes. Its installer is a stand-in.

use std::time::Duration;

use anyhow::Result;
use arcus_lab::World;
use arcus_tests::{Checkout, Scenes, ha, stage};

use crate::commands::{drills, interruptions, read_only};
use crate::machines::outside;

const APPLY: Duration = Duration::from_secs(480);

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn is_built_despite_interruptions() -> Result<()> {
    let world = ha(|options| options.knob("init-waits", "yes\n"))?;
    let operator = drills::with_short_timeouts(&world)?;
    build(&world, &operator)?;
    stage("other machines reach only the public ports", || {
        is_closed(&world, &operator)
    })?;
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

/// The file has no section `machines`.
fn is_closed(world: &World, operator: &Checkout<'_>) -> Result<()> {
    let manager = world.node("manage01")?;
    let (address, closed) = (manager.address(), [2379, 2380, 3306, 6060, 2049]);
    // These nodes have no NFS server, so a stand-in listens at its port.
    manager.sh("systemd-run --quiet --unit nfs-port busybox httpd -f -p 2049")?;
    outside::expect(world, address, &[22, 80, 443, 6443, 7070, 8443], true)?;
    outside::expect(world, address, &closed, false)?;
    outside::expect(world, world.node("storage01")?.address(), &[24007], false)?;
    outside::is_verified(operator)?;

    // As on a cluster of an earlier release.
    manager.sh("systemctl stop arcus-close-storage && rm /var/lib/arcus-machines/cluster")?;
    outside::expect(world, address, &closed, true)?;
    let trusted = format!(
        "\nmachines: {{ trusted: [{}] }}\n",
        world.operator_address()?
    );
    operator.write(&(operator.text()? + &trusted))?;
    let apply = ["apply", "--yes", "--only", "machines", "--accept", "outage"];
    (operator.run(&apply[..4], APPLY)?.code(2)?).says("port 6060 of manage01")?;
    operator.run(&apply, APPLY)?.code(0)?;
    outside::expect(world, address, &[6060], true)?;
    outside::expect(world, address, &[2049], false)
}
