//! The files of a migration keep the text that the releases wrote, so that their migrations can be finished.

use crate::common::*;

/// Each release, its recorded node, and the source of its new storage.
const RELEASES: [(u8, &str, &str); 4] = [
    (2, "one", "10.94.0.13:/new"),
    (3, "m1", "10.94.0.22:/new"),
    (4, "one", "10.94.0.13:/new"),
    (5, "one", "10.94.0.13:/new"),
];
const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/fixtures");

/// A file of the migration, as a release wrote it. The fixture has one file on each line.
fn stored(files: &str, path: &str) -> String {
    let (_, rest) = files.split_once(&format!("\"{path}\": \"")).unwrap();
    rest.split('"').next().unwrap().replace("\\n", "\n")
}

#[test]
fn the_phase_and_target_of_a_release_are_understood() {
    for (release, node, source) in RELEASES {
        let path = format!("{FIXTURES}/release-{release}/migration/nodes/{node}.json");
        let files = std::fs::read_to_string(path).unwrap();
        let mut fixture = nas();
        let [new, old] = &mut fixture.given.offers.storage[..] else {
            panic!("two storages")
        };
        new.1.source = source.into();
        old.0 = "existing".into();
        let lab = moved(fixture);
        // Both are compared exactly, so today's plugin must write the same.
        for path in [
            "/var/lib/arcus-migration/phase",
            "/var/lib/arcus-migration/target",
        ] {
            assert_eq!(
                lab.world().text("manage01", path),
                Some(stored(&files, path))
            );
        }
        // Each line of the list of units has the form that the release wrote.
        let units = "/var/lib/arcus-migration/units";
        let today = lab.world().text("manage01", units).unwrap();
        assert!(
            today
                .lines()
                .all(|line| stored(&files, units).contains(line)),
            "{today}"
        );
        assert!(lab.confirming().converge().unwrap().is_done());
    }
}
