//! The SDK's plugin properties, for each volume layout.

use crate::common;
use arcus_sdk::fake::Fixture;
use arcus_storage_glusterfs::Gluster;

mod two_copies_and_an_arbiter {
    use super::*;
    arcus_sdk::properties!(Gluster, common::ha);
}

mod three_copies {
    use super::*;
    fn bare() -> Fixture {
        common::fixture(3, "{}")
    }
    arcus_sdk::properties!(Gluster, bare);
}

mod two_copies {
    use super::*;
    fn bare() -> Fixture {
        common::fixture(
            2,
            r#"{"accept-split-brain-risk": true, "brick": "/data/deep/er/brick"}"#,
        )
    }
    arcus_sdk::properties!(Gluster, bare);
}

mod two_sets_on_the_system_disk {
    use super::*;
    fn bare() -> Fixture {
        common::fixture(
            5,
            r#"{"arbiter": "storage01", "brick": "/srv/brick", "accept-brick-on-root": true, "options": {"performance.cache-size": "64MB", "cluster.lookup-optimize": true}}"#,
        )
    }
    arcus_sdk::properties!(Gluster, bare);
}

#[test]
fn every_edit_is_applied_or_refused() {
    let edits = [
        ("/volume", r#""other""#),
        ("/brick", r#""/data/second""#),
        ("/arbiter", r#""storage01""#),
        ("/arbiter", "null"),
        (
            "/sets",
            r#"[{"nodes": ["storage03", "storage02", "storage01"]}]"#,
        ),
        ("/disk/storage03", r#""/dev/vdc""#),
        ("/accept-split-brain-risk", "true"),
        ("/accept-brick-on-root", "true"),
        ("/own-repository", "true"),
        ("/tls", "true"),
        ("/shards", "true"),
        ("/ping-timeout", "7"),
        ("/options/performance.cache-size", r#""64MB""#),
        ("/options/cluster.heal-timeout", "10"),
    ];
    arcus_sdk::fake::every_edit_is_applied_or_refused::<Gluster>(
        || common::with_agent(common::with_disk()),
        &edits,
        // The key and the options of TLS stay when it is switched off.
        &[
            "user.arcus.",
            "ssl.",
            "client.ssl",
            "server.ssl",
            "/etc/ssl/arcus-gluster",
            // Another `disk` looks like a disk that has got another name. That is a warning.
            "/dev/vd",
        ],
    );
}

#[test]
fn only_options_that_arcus_set_are_reset() {
    let mut lab = arcus_sdk::fake::Lab::<Gluster>::new(
        common::ha().given(|given| given.fast_failover = true),
    );
    lab.apply();
    let mut volume = common::volume_of(&lab.world(), "storage01", "data").unwrap();
    volume
        .options
        .push(("performance.cache-size".into(), "1GB".into()));
    common::put_volume(&mut lab.world(), "storage01", "data", &volume);
    lab.fixture().given.fast_failover = false;
    assert!(
        lab.apply()
            .performed()
            .contains(&"reset:client.tcp-user-timeout")
    );
    let options = common::volume_of(&lab.world(), "storage01", "data")
        .unwrap()
        .options;
    assert!(
        options
            .iter()
            .any(|(name, _)| name == "performance.cache-size")
    );
    assert!(lab.bad_checks().is_empty());
}

#[test]
fn a_disk_that_has_another_name_after_a_boot_stays_in_use() {
    let mut lab = arcus_sdk::fake::Lab::<Gluster>::new(common::with_disk());
    lab.apply();
    for other in [None, Some("system")] {
        {
            let mut world = lab.world();
            let labels = &mut world.machine("storage03").memory;
            if let Some(ours) = labels.remove("/dev/vdb") {
                labels.insert("/dev/vdc".into(), ours);
            }
            labels.extend(other.map(|it| ("/dev/vdb".into(), it.into())));
        }
        let before = lab.world().machine("storage03").memory.clone();
        lab.apply();
        assert_eq!(lab.world().machine("storage03").memory, before);
        let warning =
            "the disk of the brick on storage03 is /dev/vdc now, so Arcus leaves /dev/vdb alone";
        assert!(
            lab.plan()
                .unwrap()
                .warnings
                .iter()
                .any(|it| it.message == warning)
        );
    }
}

#[test]
fn a_new_disk_never_hides_files() {
    let mut fixture = common::with_disk();
    fixture.world.directory("storage03", "/data/brick");
    let refused = arcus_sdk::fake::Lab::<Gluster>::new(fixture).refusal();
    assert!(
        refused[0].message.contains("would hide the files in /data"),
        "{refused:?}"
    );
}
