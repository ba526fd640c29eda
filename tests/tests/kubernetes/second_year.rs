//! What operators meet long after the installation, on `examples/kubernetes`.

use std::time::Duration;

use anyhow::Result;
use arcus_lab::{NodeSpec, World, nodes_of};
use arcus_tests::{Checkout, Scenes, bare};

use super::access;
use crate::commands::health;
use crate::machines::updates;
use crate::network::causes;
use crate::storage::{growth, promises};

const LIMIT: Duration = Duration::from_secs(900);

#[test]
#[ignore = "needs root and time: cargo xtask test --long updates"]
fn updates_stop_no_application() -> Result<()> {
    on_a_new_cluster(Vec::new(), updates::scenes)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long growth"]
fn new_storage_nodes_get_data_and_keep_the_fence() -> Result<()> {
    on_a_new_cluster(growth::kubernetes::machines(), |world, checkout, scenes| {
        growth::kubernetes::scenes(world, checkout, scenes);
        Ok(())
    })
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long operators"]
fn several_operators_learn_the_cause_of_each_fault() -> Result<()> {
    on_a_new_cluster(Vec::new(), |world, checkout, scenes| {
        health::scenes(world, checkout, scenes);
        causes::scenes(world, checkout, scenes);
        access::scenes(world, checkout, scenes);
        Ok(())
    })
}

fn on_a_new_cluster(
    others: Vec<NodeSpec>,
    play: fn(&World, &Checkout<'_>, &mut Scenes) -> Result<()>,
) -> Result<()> {
    let file = promises::example();
    let world = bare(&[nodes_of(&file)?, others].concat(), |options| options)?;
    let checkout = Checkout::new(&world, &file)?;
    let mut scenes = Scenes::default();
    scenes.require("build the cluster", || checkout.applied(&[], LIMIT));
    play(&world, &checkout, &mut scenes)?;
    scenes.end();
    world.stop()
}
