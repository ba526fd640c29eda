//! A real Kubernetes on ten bare machines, each with one task. An application stays up while a machine of each role
//! fails.

use std::time::Duration;

use anyhow::Result;
use arcus_lab::nodes_of;
use arcus_tests::{Checkout, bare, root};

/// Longest time for an apply, on a busy machine.
const APPLY: Duration = Duration::from_secs(900);
/// Longest time for all drills.
const DRILLS: Duration = Duration::from_secs(1800);

#[test]
#[ignore = "needs root and time: cargo xtask test --long nodes"]
fn ten_machines_lose_one_of_each_role() -> Result<()> {
    let file = root().join("examples/kubernetes-large/cluster.yaml");
    let world = bare(&nodes_of(&file)?, |options| options)?;
    let checkout = Checkout::new(&world, &file)?;
    checkout.converged(&[], APPLY)?;
    let drills = [
        "app-gateway-isolate",
        "app-control-plane-isolate",
        "app-storage-isolate",
        "app-worker-isolate",
    ];
    checkout.drill_app(&[], &drills, DRILLS)?;
    let words = ["drill", "control-plane", "--accept", "outage", "--yes"];
    eprint!("{}", checkout.run(&words, DRILLS)?.code(0)?.stdout);
    world.stop()
}
