//! Tests that the catalog of backups that a release left on a node opens whole.

use crate::status::{Kind, Status, last};
use arcus_sdk::prelude::*;
use std::process::Command;

const RELEASES: [u8; 3] = [3, 4, 5];

fn folder(release: u8) -> String {
    let own = env!("CARGO_MANIFEST_DIR");
    format!("{own}/../../tests/fixtures/release-{release}/backup")
}

/// Runs the real query `status` in the stored folder.
fn status(release: u8) -> Status {
    let script = include_str!("../queries/status.sh").replace("/var/lib/", "\"$0\"/");
    // A time after all recordings, whatever the clock of this machine says.
    let script = script.replace("$(date +%s)", "4000000000");
    let ran = Command::new("sh")
        .args(["-c", &script, &folder(release)])
        .output();
    Status::of(&Output {
        status: 0,
        stdout: ran.unwrap().stdout,
        stderr: Vec::new(),
        truncated: false,
    })
}

#[test]
fn the_catalog_of_a_release_lists_all_its_backups() {
    for release in RELEASES {
        let status = status(release);
        assert!(status.is_connected() && !status.is_restoring());
        assert_eq!(status.error(), None);
        let catalog =
            std::fs::read_to_string(folder(release) + "/arcus-backup/notes/catalog").unwrap();
        for kind in Kind::ALL {
            let stored = Vec::from_iter(catalog.lines().filter(|it| it.starts_with(kind.word())));
            let backups = status.backups(kind);
            assert_eq!((stored.len(), backups.len()), (2, 2));
            for (line, backup) in stored.iter().zip(backups) {
                let words = Vec::from_iter(line.splitn(4, ' '));
                assert_eq!([backup.id, backup.time], [words[1], words[3]]);
            }
            let last = last([&status], kind).unwrap();
            assert!(last.age_s.is_some() && last.behind.is_none());
        }
    }
}
