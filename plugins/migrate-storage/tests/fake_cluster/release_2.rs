//! The files of a migration keep the text that release 2 wrote, so that its migrations can be finished.

use crate::common::*;

const FILES: &str = include_str!("../../../../tests/fixtures/release-2/migration/nodes/one.json");

/// A file of the migration, as release 2 wrote it. The fixture has one file on each line.
fn stored(path: &str) -> String {
    let (_, rest) = FILES.split_once(&format!("\"{path}\": \"")).unwrap();
    rest.split('"').next().unwrap().replace("\\n", "\n")
}

#[test]
fn the_phase_and_target_of_release_2_are_understood() {
    let mut fixture = nas();
    let [new, old] = &mut fixture.given.offers.storage[..] else {
        panic!("two storages")
    };
    new.1.source = "10.94.0.13:/new".into();
    old.0 = "existing".into();
    let lab = moved(fixture);
    // Both are compared exactly, so today's plugin must write the same.
    for path in [
        "/var/lib/arcus-migration/phase",
        "/var/lib/arcus-migration/target",
    ] {
        assert_eq!(lab.world().text("manage01", path), Some(stored(path)));
    }
    // Each line of the list of units has the form that release 2 wrote.
    let units = "/var/lib/arcus-migration/units";
    let today = lab.world().text("manage01", units).unwrap();
    assert!(
        today.lines().all(|line| stored(units).contains(line)),
        "{today}"
    );
    assert!(lab.confirming().converge().unwrap().is_done());
}
