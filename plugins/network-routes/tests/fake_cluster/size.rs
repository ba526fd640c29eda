//! The cost of a large cluster.

use crate::common::{fixture, workers};
use arcus_network_routes::Routes;
use arcus_sdk::fake::Lab;
use std::cell::Cell;
use std::rc::Rc;

fn probes_per_node(count: usize) -> usize {
    let (mut world, probes) = (workers(count), Rc::new(Cell::new(0)));
    for n in 1..=count {
        let memory = &mut world.machine(&format!("w{n}")).memory;
        memory.insert("pods".into(), format!("10.244.{n}.2\n"));
    }
    let counter = probes.clone();
    world.on_probe(move |_, _, _| {
        counter.set(counter.get() + 1);
        None
    });
    let lab = Lab::<Routes>::new(fixture(world));
    lab.plan().unwrap();
    lab.verify().unwrap();
    assert_eq!(lab.health().unwrap().len(), count);
    probes.get() / count
}

#[test]
fn a_node_gets_no_more_probes_and_pings_beyond_13_nodes() {
    let (few, many) = (probes_per_node(13), probes_per_node(20));
    assert!(few > 40 && many == few, "{few}, {many}");
}
