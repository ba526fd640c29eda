//! `arcus reset --delete-data` deletes only bricks. The lab suite `storage::repair` runs its script.

use crate::common::{self, HA, converged};
use arcus_sdk::fake::Lab;
use arcus_storage_glusterfs::Gluster;

fn resetting(brick: &str) -> Lab<Gluster> {
    let mut fixture = common::fixture(3, &HA.replace("/data/brick", brick));
    fixture.world = converged().world().clone();
    fixture.world.write("storage01", "/data/photos/cat.jpg", "");
    let mut lab = Lab::<Gluster>::new(fixture);
    lab.resetting(true);
    lab
}

#[test]
fn the_plan_shows_each_path() {
    let title = resetting("/data/brick").step("delete:data@storage01").title;
    assert!(
        title.ends_with(": /data/brick and /var/lib/glusterd"),
        "{title}"
    );
}

#[test]
fn a_directory_that_is_no_brick_of_the_volume_is_refused() {
    let replaced = resetting("/data/brick");
    replaced
        .world()
        .machine("storage01")
        .memory
        .insert("other-id".into(), "ffff".into());
    for lab in [
        resetting("/data/photos"),
        resetting("/data/missing"),
        replaced,
    ] {
        let refusal = lab.refusal().remove(0);
        assert_eq!(refusal.code, "gluster.not-deleted");
        assert!(
            refusal
                .message
                .ends_with("on storage01 is not one of its bricks"),
            "{refusal:?}"
        );
    }
}
