//! What operators meet long after the installation, on `examples/kubernetes`.

use std::time::Duration;

use anyhow::Result;
use arcus_lab::nodes_of;
use arcus_tests::{Checkout, Scenes, bare};

use super::{access, new_cluster};
use crate::commands::health;
use crate::machines::updates;
use crate::network::causes;
use crate::storage::{growth, promises};

const LIMIT: Duration = Duration::from_secs(900);

#[test]
#[ignore = "needs root and time: cargo xtask test --long second-year"]
fn a_cluster_is_examined_updated_and_grown() -> Result<()> {
    let file = promises::example();
    let nodes = [nodes_of(&file)?, growth::kubernetes::machines()].concat();
    let world = bare(&nodes, |options| options)?;
    let checkout = Checkout::new(&world, &file)?;
    let mut scenes = Scenes::default();
    scenes.require("build the cluster", || checkout.converged(&[], LIMIT));
    new_cluster::details(&world, &checkout, &mut scenes)?;
    health::scenes(&world, &checkout, &mut scenes);
    causes::scenes(&world, &checkout, &mut scenes);
    access::scenes(&world, &checkout, &mut scenes);
    scenes.require("the faults have ended", || checkout.verified(LIMIT));
    updates::scenes(&world, &checkout, &mut scenes)?;
    scenes.require("the nodes are back", || checkout.verified(LIMIT));
    // Last, because the other scenes expect three nodes.
    growth::kubernetes::scenes(&world, &checkout, &mut scenes);
    scenes.end();
    world.stop()
}
