//! `shards: true`: the second volume, for the agent's disks.

use crate::common::{self, bad, note, put_volume, sharded, volume_of};
use arcus_sdk::fake::{Fixture, Lab, World};
use arcus_sdk::{DISK_DIRECTORY, prelude::*};
use arcus_storage_glusterfs::Gluster;

const ON: &str = r#""shards": true"#;
const OFF: &str = r#""shards": false"#;

arcus_sdk::properties!(Gluster, sharded);

fn applied(fixture: Fixture) -> Lab<Gluster> {
    let mut lab = Lab::new(fixture);
    lab.apply();
    lab
}

fn edit(lab: &mut Lab<Gluster>, old: &str, new: &str) {
    let config = &mut lab.fixture().config;
    assert!(config.contains(old));
    *config = config.replace(old, new);
}

/// A running cluster whose file has just got the setting.
fn upgrading() -> Lab<Gluster> {
    let mut lab = Lab::new(sharded());
    edit(&mut lab, ON, OFF);
    lab.apply();
    edit(&mut lab, OFF, ON);
    lab
}

fn option(lab: &Lab<Gluster>, volume: &str, name: &str) -> Option<String> {
    let options = volume_of(&lab.world(), "storage01", volume)?.options;
    options.into_iter().find(|it| it.0 == name).map(|it| it.1)
}

fn set_by_hand(lab: &Lab<Gluster>, name: &str, option: &str, value: Option<&str>) {
    let mut volume = volume_of(&lab.world(), "storage01", name).unwrap();
    volume.options.retain(|it| it.0 != option);
    volume
        .options
        .extend(value.map(|it| (option.into(), it.into())));
    put_volume(&mut lab.world(), "storage01", name, &volume);
}

fn codes(lab: &Lab<Gluster>) -> Vec<String> {
    lab.refusal().into_iter().map(|it| it.code).collect()
}

#[test]
fn the_place_is_offered_only_with_the_disks_of_the_agent() {
    let mut lab = Lab::<Gluster>::new(sharded());
    assert_eq!(
        lab.disks_offer().unwrap().unwrap().source,
        "10.99.0.31:/data-disks"
    );
    let trips = lab.round_trips();
    lab.fixture().given.offers.agent = None;
    assert_eq!(lab.disks_offer().unwrap(), None);
    assert!(!lab.steps().iter().any(|it| it.id.starts_with("disks-")));
    assert_eq!(lab.round_trips(), trips);
}

#[test]
fn each_brick_has_one_beside_it() {
    for mut fixture in [
        common::with_disk(),
        common::fixture(6, r#"{"brick": "/data/deep/er/brick"}"#),
        common::fixture(2, r#"{"accept-split-brain-risk": true}"#),
        common::fixture(
            5,
            r#"{"arbiter": "storage01", "brick": "/srv/arcus", "accept-brick-on-root": true}"#,
        ),
    ] {
        fixture.config.insert_str(1, &format!("{ON}, "));
        let lab = applied(common::with_agent(fixture));
        let [first, second] =
            ["data", "data-disks"].map(|it| volume_of(&lab.world(), "storage01", it).unwrap());
        let beside = first.bricks.iter().map(|it| format!("{it}-shards"));
        assert_eq!(
            (second.shape, second.bricks),
            (first.shape, beside.collect())
        );
    }
}

const CTIME: &str = "performance.ctime-invalidation";

#[test]
fn a_running_cluster_gets_a_sharded_closed_and_fenced_volume_and_keeps_the_first() {
    let mut lab = upgrading();
    lab.hurry("storage01");
    let report = lab.apply();
    let done = report.performed();
    let is_harmless = |id: &&str| {
        [
            "disks-",
            "fence-program",
            "clone-program",
            "ctime",
            "watchdog",
            "oom",
        ]
        .iter()
        .any(|it| id.starts_with(it))
    };
    assert!(
        done.iter().all(is_harmless) && done.contains(&"watchdog:storage02"),
        "{done:?}"
    );
    let place = |id| done.iter().position(|it| *it == id).unwrap();
    for id in [
        "disks-options:data-disks",
        "disks-allow:data-disks",
        "fence-program:storage03",
    ] {
        assert!(place(id) < place("disks-start:data-disks"), "{done:?}");
    }
    let first = volume_of(&lab.world(), "storage01", "data").unwrap();
    for (name, value) in first.options {
        // Disks are read without that cache.
        let value = (name != CTIME).then_some(value);
        assert_eq!(option(&lab, "data-disks", &name), value);
    }
    assert_eq!(option(&lab, "data", CTIME).unwrap(), "on");
    assert_eq!(option(&lab, "data-disks", "features.shard").unwrap(), "on");
    assert_eq!(option(&lab, "data", "features.shard"), None);
    let fence = lab
        .world()
        .text("storage02", "/usr/local/sbin/arcus-storage-fence");
    assert!(fence.unwrap().contains("volumes='data data-disks'"));
}

#[test]
fn no_brick_is_created_away_from_the_disk_of_the_first() {
    let mut unmounted = upgrading();
    edit(
        &mut unmounted,
        ON,
        r#""shards": true, "accept-brick-on-root": true"#,
    );
    unmounted
        .world()
        .remove("storage02", "/data/brick/.glusterfs/health_check");
    unmounted
        .world()
        .machine("storage02")
        .directories
        .retain(|it, _| !it.starts_with("/data/"));
    unmounted
        .world()
        .machine("storage02")
        .mounts
        .retain(|it| it.target != "/data");
    assert_eq!(codes(&unmounted), ["gluster.shards-place"]);

    let by_hand = upgrading();
    by_hand
        .world()
        .machine("storage02")
        .mounts
        .last_mut()
        .unwrap()
        .target = "/data/brick".into();
    assert_eq!(codes(&by_hand), ["gluster.shards-place"]);

    let occupied = upgrading();
    occupied
        .world()
        .write("storage02", "/data/brick-shards/notes", "");
    assert_eq!(codes(&occupied), ["gluster.brick-not-empty"]);
}

#[test]
fn a_file_that_loses_the_volume_is_refused() {
    let (mut no_shards, mut no_agent) = (applied(sharded()), applied(sharded()));
    edit(&mut no_shards, ON, OFF);
    no_agent.fixture().given.offers.agent = None;
    for mut lab in [no_shards, no_agent] {
        assert_eq!(codes(&lab), ["gluster.shards-stay"]);
        assert_eq!(bad(&lab), ["disks-volume"]);
        lab.resetting(true);
        assert_eq!(codes(&lab), ["gluster.shards-stay"]);
    }
}

#[test]
fn a_volume_of_others_with_that_name_is_left_alone() {
    let mut lab = upgrading();
    let mut other = volume_of(&lab.world(), "storage01", "data").unwrap();
    other.bricks.iter_mut().for_each(|it| it.push('2'));
    put_volume(&mut lab.world(), "storage01", "data-disks", &other);
    assert_eq!(codes(&lab), ["gluster.volume-differs"]);
    edit(&mut lab, ON, OFF);
    assert!(lab.apply().performed().is_empty());
}

#[test]
fn sharding_is_never_turned_off() {
    let mut lab = applied(sharded());
    set_by_hand(&lab, "data-disks", "features.shard", Some("off"));
    assert_eq!(bad(&lab), ["disks-options"]);
    edit(&mut lab, "cluster.post-op-delay-secs", "features.shard");
    assert_eq!(codes(&lab), ["gluster.shards-off"]);

    // Nor on a first volume that the operator has sharded.
    let mut lab = applied(common::fixture(
        3,
        r#"{"options": {"features.shard": true}}"#,
    ));
    edit(&mut lab, "true", "false");
    assert_eq!(codes(&lab), ["gluster.shards-off"]);
    lab.fixture().config = "{}".into();
    assert!(lab.apply().performed().is_empty());
}

#[test]
fn no_option_of_the_cluster_file_hides_old_shards() {
    const NAME: &str = "cluster.lookup-optimize";
    let mut lab = Lab::new(sharded());
    let start = r#""options": {"#;
    edit(&mut lab, start, &format!(r#"{start}"{NAME}": "on", "#));
    lab.apply();
    assert_eq!(option(&lab, "data", NAME).unwrap(), "on");
    assert_eq!(option(&lab, "data-disks", NAME).unwrap(), "off");
}

#[test]
fn options_and_tls_change_on_both_volumes() {
    let mut lab = applied(sharded());
    edit(&mut lab, ON, r#""shards": true, "tls": true"#);
    lab.fixture().given.fast_failover = false;
    assert_eq!(
        lab.step("disks-tls-stop:data-disks").disrupts,
        [Disruption::Outage]
    );
    assert!(
        lab.apply()
            .performed()
            .contains(&"disks-tls-unmount:compute01")
    );
    assert_eq!(lab.world().memory["disks-server.ssl"], "on");
    assert_eq!(option(&lab, "data-disks", "client.tcp-user-timeout"), None);
    assert_eq!(bad(&lab), [""; 0]);
}

#[test]
fn a_protection_by_hand_that_the_disks_would_lack_is_named() {
    let lab = upgrading();
    assert_eq!(lab.plan().unwrap().warnings, []);
    set_by_hand(&lab, "data", "server.ssl", Some("on"));
    assert_eq!(lab.plan().unwrap().warnings[0].code, "gluster.disks-open");
}

#[test]
fn faults_of_the_second_volume_are_named_and_its_bricks_restart() {
    let mut lab = applied(sharded());
    let files = "/.shard/0a-1b.7\n";
    (lab.world().memory).insert("disks-split-brain files".into(), files.into());
    for (name, step) in [
        ("disks-heal", "`gluster volume heal data-disks`"),
        ("disks-split-brain", "stop the pod of the disk"),
    ] {
        lab.advice(name, "", |world| {
            drop(world.memory.insert(name.into(), "2".into()))
        })
        .by_hand(step, |lab| {
            assert_eq!(bad(lab), [name]);
            lab.world().memory.remove(name);
        })
        .follow();
    }
    let lose_port = |world: &mut World| note(world, "storage02", "disks-port", "N/A");
    lab.advice("disks-bricks", "without a port", lose_port)
        .follow();
    lose_port(&mut lab.world());
    assert_eq!(bad(&lab), ["disks-bricks"]);
    assert_eq!(
        lab.apply().performed(),
        ["disks-stop-brick:storage02-1", "disks-brick:storage02"]
    );
}

#[test]
fn the_stopped_volume_starts_while_a_node_is_down() {
    let mut lab = applied(sharded());
    let mut volume = volume_of(&lab.world(), "storage01", "data-disks").unwrap();
    volume.status = "Stopped".into();
    put_volume(&mut lab.world(), "storage01", "data-disks", &volume);
    lab.world().machine("storage02").reachable = false;
    assert_eq!(
        lab.converge().unwrap().performed(),
        ["disks-start:data-disks"]
    );
}

#[test]
fn drills_and_reboots_wait_for_shards() {
    let mut lab = applied(sharded());
    lab.world().memory.insert("disks-heal".into(), "2".into());
    let drill = lab.drills().unwrap().remove(0);
    assert_eq!(drill.monitors[1].check, write(DISK_DIRECTORY));
    assert_eq!(lab.missing(&drill.after_restore), ["2 files need healing"]);
    for mode in [Lab::before_reboot, Lab::after_reboot] {
        mode(&mut lab, "storage02");
        assert_eq!(
            lab.missing(&[lab.step("disks-healed:storage02")]),
            ["2 files need healing"]
        );
    }
}

#[test]
fn a_node_that_leaves_gives_up_both_volumes() {
    let mut lab = applied(sharded());
    lab.removing("storage01");
    let after = lab.step("stop:storage01").after;
    assert!(after.contains(&"disks-healed:storage01".into()));
    lab.removing("compute01");
    lab.apply();
    assert!(
        lab.world()
            .at("compute01")
            .mounts
            .iter()
            .all(|it| it.fstype != "glusterfs")
    );
}

#[test]
fn a_migration_gets_both_volumes_and_no_mount() {
    let lab =
        applied(sharded().given(|it| it.requirements.shared.as_mut().unwrap().attach = false));
    assert_eq!(
        lab.step("disks-start:data-disks").provides,
        [milestone::STORAGE_READY]
    );
    assert!(!lab.steps().iter().any(|it| it.id.contains("mount")));
}

#[test]
fn a_reset_covers_the_volumes_that_exist() {
    let title = |lab: &mut Lab<Gluster>| {
        lab.resetting(true);
        lab.step("delete:data@storage01").title
    };
    assert!(title(&mut upgrading()).ends_with(": /data/brick and /var/lib/glusterd"));
    let mut lab = applied(sharded());
    assert!(
        title(&mut lab)
            .contains("data-disks with all their files: /data/brick, /data/brick-shards")
    );
    lab.resetting(false);
    assert_eq!(
        lab.step("unfence:storage01").goal.unwrap().requests.len(),
        2
    );
}

#[test]
fn the_apply_after_a_reset_finds_or_adds_the_volume() {
    for (mut lab, is_new) in [(applied(sharded()), false), (upgrading(), true)] {
        for machine in lab.world().machines.values_mut() {
            machine.packages.retain(|it, _| !it.starts_with("gluster"));
            machine.units.remove("glusterd.service");
            machine.mounts.retain(|it| it.fstype != "glusterfs");
        }
        assert_eq!(
            lab.apply().performed().contains(&"disks-create:data-disks"),
            is_new
        );
        assert_eq!(bad(&lab), [""; 0]);
    }
}
