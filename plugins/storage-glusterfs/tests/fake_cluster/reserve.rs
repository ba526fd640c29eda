//! The reserve: an apply keeps it while there is room, and a repair releases it in halves.

use crate::common::{HA, converged, fixture, put_volume, sharded, volume_of};
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::fake::Lab;
use arcus_storage_glusterfs::Gluster;

/// Of 500.
fn leave_gib(lab: &Lab<Gluster>, free: f64) {
    let mut world = lab.world();
    let mut mounts = world.machine("storage02").mounts.iter_mut();
    mounts.find(|it| it.target == "/data").unwrap().free_bytes = (free * f64::from(1 << 30)) as u64;
}

fn reserve(lab: &Lab<Gluster>, volume: &str) -> Option<String> {
    let mut options = volume_of(&lab.world(), "storage01", volume)?
        .options
        .into_iter();
    Some(options.find(|it| it.0 == "storage.reserve")?.1)
}

fn set_by_hand(lab: &Lab<Gluster>, value: Option<&str>) {
    let mut volume = volume_of(&lab.world(), "storage01", "data").unwrap();
    volume.options.retain(|it| it.0 != "storage.reserve");
    volume
        .options
        .extend(value.map(|it| ("storage.reserve".into(), it.into())));
    put_volume(&mut lab.world(), "storage01", "data", &volume);
}

fn outcome(lab: &Lab<Gluster>, check: &str) -> Option<Outcome> {
    Some(
        lab.bad_checks()
            .into_iter()
            .find(|it| it.0 == check)?
            .1
            .outcome,
    )
}

#[test]
fn each_repair_releases_half_and_an_apply_restores_it_only_with_room() {
    let mut lab = Lab::<Gluster>::new(sharded().given(|given| given.fast_failover = false));
    lab.apply();
    for free in [20.0, 10.0, 5.0, 2.5] {
        leave_gib(&lab, free);
        assert_eq!(outcome(&lab, "space@storage02"), Some(Outcome::Failed));
        assert!(
            lab.health()
                .unwrap()
                .iter()
                .any(|it| it.detail.contains("is full"))
        );
        assert_eq!(lab.plan().unwrap().warnings[0].code, "gluster.full");
        lab.repairing();
        assert_eq!(
            lab.apply().performed(),
            ["release:data", "disks-release:data-disks"]
        );
        let half = (free * f64::from(1 << 29)).to_string();
        assert_eq!(reserve(&lab, "data-disks"), Some(half));
        lab.planning();
        assert!(lab.apply().performed().is_empty());
        assert_eq!(outcome(&lab, "space@storage02"), Some(Outcome::Warned));
        assert_eq!(outcome(&lab, "reserve"), Some(Outcome::Warned));
    }
    leave_gib(&lab, 1.25);
    lab.repairing();
    let plan = lab.plan().unwrap();
    assert!(plan.steps.is_empty() && format!("{:?}", plan.warnings).contains("used up"));
    leave_gib(&lab, 60.0);
    lab.planning();
    assert_eq!(
        lab.apply().performed(),
        ["reserve:data", "disks-reserve:data-disks"]
    );
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
}

#[test]
fn a_volume_of_release_5_gets_no_reserve_that_could_stop_it() {
    let mut lab = converged();
    set_by_hand(&lab, None);
    leave_gib(&lab, 15.0);
    assert!(lab.apply().performed().is_empty());
    assert_eq!(outcome(&lab, "space@storage02"), Some(Outcome::Warned));
    lab.world().machine("storage02").reachable = false;
    drop(lab.converge());
    assert_eq!(reserve(&lab, "data"), None);
    lab.world().machine("storage02").reachable = true;
    // GlusterFS itself keeps one percent.
    leave_gib(&lab, 5.0);
    lab.repairing();
    assert_eq!(lab.apply().performed(), ["release:data"]);
}

#[test]
fn a_pool_from_before_the_option_is_not_asked_for_it() {
    let mut lab = converged();
    set_by_hand(&lab, None);
    for node in ["storage01", "storage02"] {
        let (path, mut world) = ("/var/lib/glusterd/glusterd.info", lab.world());
        let info = world.text(node, path).unwrap().replace("=100000", "=31202");
        world.write(node, path, info);
    }
    assert!(lab.apply().performed().is_empty() && lab.bad_checks().is_empty());
}

#[test]
fn the_operators_own_reserve_stays() {
    let mut lab = converged();
    set_by_hand(&lab, Some("2"));
    assert!(lab.apply().performed().is_empty() && lab.bad_checks().is_empty());

    let own = HA.replace('}', r#", "options": {"storage.reserve": 10}}"#);
    let mut lab = Lab::<Gluster>::new(fixture(3, &own));
    lab.apply();
    assert_eq!(reserve(&lab, "data").unwrap(), "10");
    leave_gib(&lab, 49.0);
    lab.repairing();
    let plan = lab.plan().unwrap();
    assert!(plan.steps.is_empty() && format!("{:?}", plan.warnings).contains("in `options`"));
}
