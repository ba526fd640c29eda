//! Tests which drills a cluster gets.

use crate::common::{with, world};
use arcus_platform_rainbond::Rainbond;
use arcus_sdk::contract::checks::Fault;
use arcus_sdk::fake::Lab;

/// Three control planes, and the database on the first.
fn lab(fast_failover: bool) -> Lab<Rainbond> {
    let mut world = world();
    world.nodes[2].roles.push("control-plane".into());
    let database = arcus_kubernetes::fake::pod("rbd-system", "rbd-db-0", "k1");
    world.put_object("v1/pods", database);
    let mut lab = Lab::<Rainbond>::new(with("{}", world).given(|given| {
        given.fast_failover = fast_failover;
        given
            .offers
            .kubernetes
            .as_mut()
            .unwrap()
            .nodes
            .push("w1".into());
    }));
    lab.apply();
    lab
}

/// What the drill with a power loss of the database's node measures.
fn monitors(lab: &Lab<Rainbond>) -> Vec<String> {
    let drills = lab.drills().unwrap_or_else(|trouble| panic!("{trouble}"));
    let drill = drills
        .iter()
        .find(|it| it.id == "rainbond-database-power")
        .unwrap();
    assert_eq!(drill.fault, Fault::Power("k1".into()));
    assert!(drill.monitors.iter().all(|it| it.observer == "k2"));
    drill.monitors.iter().map(|it| it.id.clone()).collect()
}

#[test]
fn a_drill_logs_in_only_if_arcus_has_the_password() {
    let mut lab = lab(true);
    assert_eq!(monitors(&lab), ["login", "push-and-pull", "application"]);
    lab.world()
        .remove("k1", "/var/lib/arcus-rainbond/admin-created");
    assert_eq!(monitors(&lab)[0], "console");
    lab.fixture().config = r#"{"admin": {"password": "given"}}"#.into();
    assert_eq!(monitors(&lab)[0], "login");
}

#[test]
fn there_is_no_drill_without_the_short_timeouts() {
    assert_eq!(lab(false).drills().unwrap(), []);
}
