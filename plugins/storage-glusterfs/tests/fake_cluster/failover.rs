//! `failover: fast`: the fence, the options of the volume, and the watchdog.

use crate::common::{self, bad, converged, note, volume_of};
use arcus_sdk::fake::{Fixture, Lab, World};
use arcus_storage_glusterfs::Gluster;

fn fast() -> Fixture {
    common::fixture(
        3,
        &common::HA.replace('}', r#", "options": {"cluster.post-op-delay-secs": 0}}"#),
    )
    .given(|given| given.fast_failover = true)
}

arcus_sdk::properties!(Gluster, fast);

#[test]
fn each_set_with_a_quorum_is_fenced_by_two_of_its_nodes() {
    let groups = |count, config| {
        let lab = Lab::<Gluster>::new(common::fixture(count, config));
        let groups = lab
            .fence_offer()
            .unwrap()
            .into_iter()
            .flat_map(|it| it.groups);
        Vec::from_iter(groups.map(|it| format!("{} of {}", it.needed, it.nodes.join(" "))))
    };
    assert_eq!(
        groups(6, "{}"),
        [
            "2 of storage01 storage02 storage03",
            "2 of storage04 storage05 storage06"
        ]
    );
    assert!(groups(2, r#"{"accept-split-brain-risk": true}"#).is_empty());
}

#[test]
fn a_running_volume_gets_the_options_and_keeps_the_quorum_of_its_clients() {
    let mut fixture = fast();
    fixture.world = converged().world().clone();
    let mut lab = Lab::<Gluster>::new(fixture);
    lab.apply();
    let options = volume_of(&lab.world(), "storage01", "data")
        .unwrap()
        .options;
    for (name, value) in [
        ("client.tcp-user-timeout", "5"),
        ("cluster.quorum-type", "auto"),
        ("cluster.server-quorum-type", "none"),
    ] {
        assert!(
            options.contains(&(name.into(), value.into())),
            "{options:?}"
        );
    }
}

#[test]
fn verify_names_a_brick_that_clients_cannot_find_or_that_no_fence_closes() {
    let mut lab = Lab::<Gluster>::new(fast());
    lab.apply();
    let port = |port| move |world: &mut World| note(world, "storage02", "port", port);
    for wrong in ["N/A", "30000"] {
        port(wrong)(&mut lab.world());
        assert_eq!(bad(&lab), ["bricks"]);
    }
    port("54008")(&mut lab.world());
    lab.advice("bricks", "runs without a port", port("N/A"))
        .follow();
    lab.advice("bricks", "has port 30000", port("30000"))
        .by_hand("correct `base-port`", |lab| port("54008")(&mut lab.world()))
        .by_hand(
            "`gluster volume reset-brick data 10.99.0.32:/data/brick start`",
            |lab| {
                note(&mut lab.world(), "storage02", "brick-dead", "");
            },
        )
        .follow();
}

#[test]
fn verify_warns_of_a_volume_that_can_lose_its_last_write() {
    let fixture = || common::ha().given(|given| given.fast_failover = true);
    let mut installed = Lab::<Gluster>::new(fixture());
    installed.apply();
    assert_eq!(bad(&installed), ["last-write"]);
    let mut lab = Lab::<Gluster>::new(fixture());
    lab.advice("last-write", "can lose", |world| {
        *world = installed.world().clone()
    })
    .by_hand("add `options: { cluster.post-op-delay-secs: 0 }`", |lab| {
        lab.fixture().config = fast().config
    })
    .follow();
    assert_eq!(bad(&lab), [""; 0]);
}
