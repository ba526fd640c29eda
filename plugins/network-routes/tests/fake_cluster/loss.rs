//! Packet loss is reported on the node that has it.

use crate::common::{fixture, workers};
use arcus_network_routes::Routes;
use arcus_sdk::fake::Lab;

fn says(count: usize, bad: &[&str], percent: u32) -> Vec<String> {
    let mut world = workers(count);
    for node in bad {
        (world.machine(node).memory).insert("loses".into(), percent.to_string());
    }
    let checks = Lab::<Routes>::new(fixture(world)).verify().unwrap().checks;
    let own = checks.into_iter().filter(|it| it.id == "packet-loss");
    own.map(|it| it.detail).collect()
}

#[test]
fn only_the_nodes_that_lose_packets_are_named() {
    let one = "w2 loses about 10 % of its packets, measured with w1, w3";
    assert_eq!(says(3, &["w2"], 10), [one]);
    let two = says(8, &["w2", "w4"], 10);
    assert_eq!(Vec::from_iter(two.iter().map(|it| &it[..2])), ["w2", "w4"]);

    let mut lab = Lab::<Routes>::new(fixture(workers(3)));
    lab.advice("packet-loss@w2", one, |world| {
        (world.machine("w2").memory).insert("loses".into(), "10".into());
    })
    .by_hand("check its cable", |lab| {
        lab.world().machine("w2").memory.remove("loses");
    })
    .follow();
}

#[test]
fn of_two_nodes_either_can_be_the_cause() {
    assert!(says(2, &["w2"], 10)[0].contains("between w1 and w2"));
}

#[test]
fn one_lost_packet_and_a_node_without_icmp_get_no_warning() {
    assert_eq!(says(3, &["w2"], 1), ["below 3 % on 6 paths"]);
    assert_eq!(says(3, &["w2"], 100), ["below 3 % on 2 paths"]);
}
