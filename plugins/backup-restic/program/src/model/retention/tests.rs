//! Which snapshots go with the backups that have expired.

use super::{Policy, expired, unused};
use crate::model::DAY;
use crate::model::catalog::Catalog;
use crate::model::snapshot::Tagged;

fn seconds(date: &str) -> i64 {
    let time = format!("{date}T00:00Z").parse::<jiff::Timestamp>();
    time.unwrap().as_second()
}

/// Each line of the table is `[expired,]stays|goes DATE ID TAG...`. Today is 2026-06-01.
fn check(table: &str) {
    let rows = Vec::from_iter(
        table
            .lines()
            .map(|it| Vec::from_iter(it.split_whitespace())),
    );
    let tagged = rows.iter().map(|it| Tagged {
        id: it[2].into(),
        time: seconds(it[1]),
        tags: it[3..].iter().map(ToString::to_string).collect(),
    });
    let catalog = Catalog::new(tagged.collect(), seconds("2026-06-01"));
    let expired = rows
        .iter()
        .filter(|it| it[0].starts_with("expired"))
        .map(|it| it[2])
        .collect();
    let unused = unused(&catalog, &expired, false);
    for row in &rows {
        assert_eq!(
            unused.iter().any(|it| it.id == row[2]),
            row[0].ends_with("goes"),
            "{row:?}"
        );
    }
}

#[test]
fn a_snapshot_stays_while_a_list_names_it_or_for_a_week() {
    check(
        "expired,goes  2026-01-01 whole--1 volumes
         expired,stays 2026-01-02 whole--2 volumes
         goes          2026-02-01 web----1 volume path=claims/web
         stays         2026-02-01 db-----1 volume path=claims/db
         expired,goes  2026-02-01 list---1 volume-list full=1 web----1 db-----1
         goes          2026-05-24 half---1 volume path=claims/db
         stays         2026-05-26 half---2 volume path=claims/db
         stays         2026-05-31 list---2 volume-list full=2 db-----1 whole--2=claims/old lacks=claims/new
         stays         2026-05-31 others-1 by-hand",
    );
}

#[test]
fn the_last_unmarked_backup_stays_with_its_dump_but_without_other_volumes() {
    check(
        "goes          2026-01-01 db-----1 volume path=claims/db
         goes          2026-01-01 dump---1 volume path=dump/a/one run=1 of=claims/db
         expired,goes  2026-01-01 list---1 volume-list full=1 db-----1 dump---1
         stays         2026-01-02 db-----2 volume path=claims/db
         stays         2026-01-02 dump---2 volume path=dump/a/two run=2 of=claims/db
         goes          2026-01-02 web----2 volume path=claims/web
         expired,stays 2026-01-02 list---2 volume-list full=2 db-----2 db-----2:-:hook:1:- dump---2 web----2
         goes          2026-01-03 db-----3 volume path=claims/db
         expired,goes  2026-01-03 list---3 volume-list full=3 db-----3 db-----3:unproven:hook:1:-
         stays         2026-05-31 db-----4 volume path=claims/db
         stays         2026-05-31 list---4 volume-list full=4 db-----4 db-----4:no-hook:hook:1:-
         stays         2027-01-01 db-----5 volume path=claims/db
         stays         2027-01-01 list---5 volume-list full=5 db-----5",
    );
}

#[test]
fn an_unmarked_backup_goes_after_a_newer_one_or_with_its_volume() {
    check(
        "goes         2026-01-01 db-----1 volume path=claims/db
         goes         2026-01-01 gone---1 volume path=claims/gone
         expired,goes 2026-01-01 list---1 volume-list full=1 db-----1 gone---1 deleted1
         goes         2026-01-02 gone---2 volume path=claims/gone
         expired,goes 2026-01-02 list---2 volume-list full=2 gone---2 gone---2:changed:-:1:-
         stays        2026-05-20 db-----3 volume path=claims/db
         stays        2026-05-20 list---3 volume-list full=3 db-----3 db-----3:changed:-:1:-
         stays        2026-05-21 db-----4 volume path=claims/db
         stays        2026-05-21 list---4 volume-list full=4 db-----4 db-----4:-:-:1:-",
    );
}

#[test]
fn a_backup_of_release_3_can_be_the_last_unmarked_one() {
    check(
        "expired,goes  2026-01-01 whole--1 volumes
         expired,stays 2026-01-02 whole--2 volumes
         stays         2026-05-20 db-----3 volume path=claims/db
         stays         2026-05-20 list---3 volume-list full=3 db-----3 db-----3:changed:-:1:-",
    );
}

#[test]
fn the_progress_of_a_run_stays_until_the_next_list() {
    check(
        "stays 2026-05-01 db-----1 volume path=claims/db
         goes  2026-05-01 part---1 volume-progress full=1 db-----1
         stays 2026-05-02 list---1 volume-list full=1 db-----1
         stays 2026-05-03 db-----2 volume path=claims/db
         stays 2026-05-03 part---2 volume-progress full=2 db-----2",
    );
}

#[test]
fn the_files_of_a_node_stay_while_a_backup_of_kubernetes_needs_them() {
    check(
        "goes         2026-01-01 files--1 files node=k1
         stays        2026-01-01 files--2 files node=k2
         expired,goes 2026-01-02 etcd---1 kubernetes
         stays        2026-01-03 files--3 files node=k1
         stays        2026-05-20 etcd---2 kubernetes
         goes         2026-05-21 files--4 files node=k1
         stays        2026-05-22 files--5 files node=k1",
    );
}

#[test]
fn weeks_and_months_keep_their_last_backup_and_a_wrong_date_takes_no_place() {
    let today = seconds("2026-01-14");
    let times = (-100..=0).chain([400]).map(|days| today + days * DAY);
    let tagged = times.map(|time| Tagged {
        id: crate::model::date(time)[..10].into(),
        time,
        tags: vec!["kubernetes".into()],
    });
    let catalog = Catalog::new(tagged.collect(), today);
    let policy = Policy {
        days: 2,
        at_least: 1,
        weeks: 3,
        months: 3,
    };
    let expired = expired(&catalog, policy);
    let ids = catalog.snapshots.iter().map(|it| it.id.as_str());
    assert_eq!(
        Vec::from_iter(ids.filter(|it| !expired.contains(it))).join(" "),
        "2025-11-30 2025-12-31 2026-01-04 2026-01-11 2026-01-13 2026-01-14 2027-02-18"
    );
}
