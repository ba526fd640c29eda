//! Compares the catalog and the expiry with those of release 5, whose programs of awk read the simulated histories.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use super::world::World;
use super::{scenario, seeds};
use crate::model::catalog::Catalog;
use crate::model::retention::{self, Policy};
use crate::model::{DAY, date, report};

fn awk_program(name: &str) -> &'static str {
    let (_, rest) = include_str!("../../../src/compat/arcus-backup.sh")
        .split_once(&format!("{name}_program='"))
        .unwrap();
    rest.split('\'').next().unwrap()
}

#[test]
fn release_5_reads_the_same_backups_and_deletes_the_same_snapshots() {
    for seed in seeds(60).step_by(10) {
        let cell = World::new(seed);
        cell.borrow_mut().settings.policy = Policy {
            days: 30,
            at_least: 3,
        };
        super::must_pass(&cell, seed, scenario::history(&cell));
        let world = cell.into_inner();
        for days in [-20, -3, 0, 10] {
            compare(
                &world,
                &Catalog::new(world.tagged(), world.time + days * DAY),
            );
        }
    }
}

fn compare(world: &World, catalog: &Catalog) {
    let folder = tempfile::tempdir().unwrap();
    let path = |name| folder.path().join(name);
    let awk = |name, files: &[&str]| {
        let mut command = Command::new("awk");
        command.args([
            "-v",
            &format!("limit={}", catalog.limit()),
            awk_program(name),
        ]);
        let output = command
            .args(files)
            .current_dir(folder.path())
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let rows = (world.tagged().into_iter()).map(|it| {
        format!(
            "{} {} {} {}\n",
            it.time,
            date(it.time),
            it.id,
            it.tags.join(" ")
        )
    });
    fs::write(path("snapshots"), String::from_iter(rows)).unwrap();
    fs::write(path("members.new"), "").unwrap();
    // For release 5, the dump of a pod that does not run is behind, and can be the oldest.
    let shared = |text: String| {
        let waits = |id: &str| {
            catalog.backup(id).is_some_and(|it| {
                !it.list.waiting.is_empty() || it.list.members.iter().any(|it| it.path.is_empty())
            })
        };
        let is_shared = |line: &&str| match line.split(' ').collect::<Vec<_>>()[..] {
            ["size" | "mark" | "partial" | "waiting", ..] => false,
            ["behind" | "oldest", id, ..] => !waits(id),
            _ => true,
        };
        BTreeSet::from_iter(text.lines().filter(is_shared).map(String::from))
    };
    assert_eq!(
        shared(report::text(catalog)),
        shared(awk("catalog", &["snapshots"; 2]))
    );

    let expired = retention::expired(
        catalog,
        Policy {
            days: 2,
            at_least: 2,
        },
    );
    fs::write(
        path("expired"),
        String::from_iter(expired.iter().map(|it| format!("{it}\n"))),
    )
    .unwrap();
    fs::rename(path("members.new"), path("members")).unwrap();
    let unused = BTreeSet::from_iter(
        retention::unused(catalog, &expired, false)
            .iter()
            .map(|it| &*it.id),
    );
    assert_eq!(
        unused,
        awk("unused", &["expired", "members", "snapshots"])
            .lines()
            .collect()
    );
}
