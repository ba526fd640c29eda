//! Migration, rollback and confirmation, each interrupted at every step.

use crate::common::*;
use arcus_migrate_storage::Migrate;
use arcus_sdk::contract::actions::Disruption;
use arcus_sdk::contract::facts::{FileUser, JobFact};
use arcus_sdk::fake::{Fixture, Lab, Trouble, World};

pub fn refused(lab: &Lab<Migrate>) -> Vec<String> {
    let problems = lab.refusal().into_iter();
    problems.map(|problem| problem.code).collect()
}

/// The first part of `arcus migrate status`.
fn status(lab: &Lab<Migrate>) -> String {
    lab.verify()
        .unwrap()
        .checks
        .into_iter()
        .find(|check| check.id == "phase")
        .unwrap()
        .detail
}

/// Stops a run after some steps. Returns `false` if it had finished before.
pub fn interrupt(lab: &mut Lab<Migrate>, steps: usize) -> bool {
    lab.crash_after(Some(steps));
    let end = lab.converge();
    lab.crash_after(None);
    lab.world().pass(2);
    match end {
        Err(Trouble::Crashed) => true,
        Ok(report) => {
            assert!(report.is_done(), "{:#?}", report.left());
            false
        }
        Err(trouble) => panic!("after {steps} steps: {trouble}"),
    }
}

pub fn back(mut lab: Lab<Migrate>, when: &str) -> Lab<Migrate> {
    let mut tries = 0;
    lab = lab.rolling_back();
    loop {
        let report = lab
            .converge()
            .unwrap_or_else(|trouble| panic!("{when}, back: {trouble}"));
        if report.is_done() {
            return lab;
        }
        tries += 1;
        assert!(tries < 3, "{when}, back: {:#?}", report.left());
    }
}

fn from_every_step(fixture: fn() -> Fixture) {
    for steps in 0.. {
        let when = format!("cut after {steps} steps");
        let mut lab = Lab::<Migrate>::new(fixture());
        let more = interrupt(&mut lab, steps);
        assert_safe(&lab, &when);
        // Then roll back, also with an interruption.
        let forward_end = lab.world().clone();
        let home = back(lab, &when);
        assert_home(&home, &when);
        for cut_again in [1, 4, 9, 17] {
            let mut lab = Lab::<Migrate>::new(fixture());
            *lab.world() = forward_end.clone();
            lab = lab.rolling_back();
            interrupt(&mut lab, cut_again);
            assert_safe(&lab, &format!("{when}, rollback after {cut_again}"));
            assert_home(
                &back(lab, &when),
                &format!("{when}, rollback interrupted after {cut_again}"),
            );
        }
        if !more {
            assert!(steps > 30, "only {steps} steps");
            return;
        }
    }
}

#[test]
fn interrupted_migration_from_a_node_can_continue_and_roll_back() {
    from_every_step(served);
}

#[test]
fn interrupted_migration_from_a_nas_can_continue_and_roll_back() {
    from_every_step(nas);
}

#[test]
fn all_files_are_copied_and_other_exports_stay() {
    let lab = moved(served());
    assert_moved(&lab, "moved");
    let world = lab.world();
    assert_eq!(
        world.text("compute01", "/grdata/tenant/b").as_deref(),
        Some("two")
    );
    assert_eq!(
        world
            .text("manage01", "/grdata/services/storage/health.check")
            .as_deref(),
        Some("token")
    );
    let exports = world.text("manage01", "/etc/exports").unwrap();
    assert!(
        exports.contains("/opt/rainbond/etc/tools *(rw,sync)")
            && exports.contains("/opt/rainbond/.init *(rw,sync)"),
        "{exports}"
    );
    assert!(
        exports.contains("/grdata 127.0.0.1(ro)") && !exports.contains("/grdata *"),
        "{exports}"
    );
}

#[test]
fn rollback_copies_changes_back_and_a_new_start_copies_again() {
    let lab = moved(served());
    lab.world()
        .write("compute01", "/grdata/tenant/new", "since");
    lab.world().remove("compute01", "/grdata/tenant/a");
    let lab = back(lab, "after the thaw");
    assert_home(&lab, "after the thaw");
    assert_eq!(
        lab.world()
            .text("manage01", "/grdata/tenant/new")
            .as_deref(),
        Some("since")
    );
    assert_eq!(lab.world().text("manage01", "/grdata/tenant/a"), None);
    // A new migration must not skip anything because of the first one.
    lab.world()
        .write("manage01", "/grdata/tenant/later", "later");
    let mut again = Lab::<Migrate>::new(served());
    *again.world() = lab.world().clone();
    again.apply();
    assert_moved(&again, "again");
    assert_eq!(
        again
            .world()
            .text("compute01", "/grdata/tenant/later")
            .as_deref(),
        Some("later")
    );
}

#[test]
fn rollback_first_copies_changes_while_users_run() {
    let lab = moved(nas());
    lab.world()
        .write("compute01", "/grdata/tenant/new", "since");
    let there = lab.world().clone();
    let cut_at = |steps: usize| {
        let mut lab = Lab::<Migrate>::new(nas());
        *lab.world() = there.clone();
        lab = lab.rolling_back();
        assert!(
            interrupt(&mut lab, steps),
            "the rollback ended after {steps} steps without a live copy"
        );
        lab
    };
    let copied = |lab: &Lab<Migrate>| {
        lab.world()
            .text("manage01", "/var/lib/arcus-migration/back-live")
            .is_some()
    };
    let lab = (0..).map(cut_at).find(copied).unwrap();
    assert_moved(&lab, "copied back so far");
    assert_eq!(
        lab.world()
            .text("manage01", "/mnt/arcus-migration/back/tenant/new")
            .as_deref(),
        Some("since")
    );
    assert!(
        status(&lab).contains("glusterfs is in use"),
        "{}",
        status(&lab)
    );
    // A change after the live copy is copied during the freeze.
    lab.world()
        .write("compute01", "/grdata/tenant/newer", "later");
    let stopped = lab.world().clone();
    let home = back(lab, "copied back so far");
    assert_home(&home, "copied back so far");
    assert_eq!(
        home.world()
            .text("compute01", "/grdata/tenant/newer")
            .as_deref(),
        Some("later")
    );
    // The operator can also confirm the migration instead.
    let lab = Lab::<Migrate>::new(nas());
    *lab.world() = stopped;
    let mut lab = lab.confirming();
    lab.apply();
    assert_moved(&lab, "confirmed after all");
    let world = lab.world();
    assert!(
        !world
            .at("manage01")
            .files
            .keys()
            .any(|path| path.starts_with("/var/lib/arcus-migration/")),
        "{:?}",
        world.at("manage01").files.keys()
    );
    assert!(
        !world
            .at("manage01")
            .mounts
            .iter()
            .any(|mounted| mounted.target.starts_with("/mnt/"))
    );
}

/// The risks of the step that marks the new storage as the migration's target.
fn claim(lab: &Lab<Migrate>) -> Vec<Disruption> {
    let steps = lab
        .plan()
        .unwrap_or_else(|trouble| panic!("{trouble}"))
        .steps;
    steps
        .into_iter()
        .find(|step| step.id == "claim:data")
        .expect("no claim step")
        .disrupts
}

#[test]
fn other_data_on_the_new_storage_needs_consent() {
    let mut lab = Lab::<Migrate>::new(served());
    // Before the first mount, nobody knows the content. The run then finds the files and stops before it copies.
    let mut elsewhere = client(VOLUME);
    elsewhere.target = "/mnt/theirs".into();
    lab.world().machine("compute01").mounts.push(elsewhere);
    lab.world()
        .write("compute01", "/mnt/theirs/photos/one", "theirs");
    assert_eq!(claim(&lab), []);
    match lab.converge() {
        Err(Trouble::Failed { step, why }) => assert!(
            step == "empty:manage01"
                && why.contains(
                    "data (storage01:/data) already has one entry, which the copy would delete"
                ),
            "{step}: {why}"
        ),
        other => panic!("{other:?}"),
    }
    assert_eq!(
        lab.world()
            .text("compute01", "/mnt/theirs/photos/one")
            .as_deref(),
        Some("theirs")
    );
    assert!(status(&lab).contains("not begun"), "{}", status(&lab));
    // Now the plan shows the data loss. It needs `--accept data-loss:data`.
    assert_eq!(claim(&lab), [Disruption::Data]);
    // Without the files, there is no data loss.
    let theirs = lab.world().clone();
    lab.world().remove("compute01", "/mnt/theirs/photos/one");
    assert_eq!(claim(&lab), []);
    lab.apply();
    assert_moved(&lab, "once it was empty");
    let mut lab = Lab::<Migrate>::new(served());
    *lab.world() = theirs;
    lab.apply();
    assert_moved(&lab, "given up");
    assert_eq!(
        lab.world().text("compute01", "/mnt/theirs/photos/one"),
        None
    );
}

#[test]
fn own_files_of_the_volume_and_earlier_copies_do_not_count() {
    let lab = Lab::<Migrate>::new(served());
    let mut elsewhere = client(VOLUME);
    elsewhere.target = "/mnt/theirs".into();
    lab.world().machine("compute01").mounts.push(elsewhere);
    lab.world().write(
        "compute01",
        "/mnt/theirs/.trashcan/internal_op/x",
        "its own",
    );
    let mut lab = lab;
    lab.apply();
    assert_moved(&lab, "with a folder of its own");
    let lab = back(lab, "back");
    let mut again = Lab::<Migrate>::new(served());
    *again.world() = lab.world().clone();
    assert_eq!(claim(&again), []);
    again.apply();
    assert_moved(&again, "again");
    // The marker of another volume does not count.
    let mut lab = Lab::<Migrate>::new(served());
    *lab.world() = again.world().clone();
    lab = back(lab, "back again");
    lab.world().write(
        "manage01",
        "/var/lib/arcus-migration/target",
        "storage02:/data holds what a migration copies there\n",
    );
    let mut again = Lab::<Migrate>::new(served());
    *again.world() = lab.world().clone();
    assert!(
        matches!(again.converge(), Err(Trouble::Failed { step, .. }) if step == "empty:manage01")
    );
}

#[test]
fn second_phase_of_a_plan_is_checked_when_its_turn_comes() {
    let group = |lab: &Lab<Migrate>, id: &str| {
        lab.plan()
            .unwrap()
            .steps
            .into_iter()
            .find(|step| step.id == id)
            .expect("no such step")
            .group
    };
    let lab = Lab::<Migrate>::new(served());
    assert!(group(&lab, "thawed:manage01").is_some());
    // Before the freeze and before the switch, a new plan reads the state of all nodes.
    assert!(
        group(&lab, "freezing:manage01").is_none() && group(&lab, "switching:manage01").is_none()
    );
    let lab = moved(served()).rolling_back();
    assert!(
        group(&lab, "reversing:manage01").is_none() && group(&lab, "returning:manage01").is_some()
    );
}

#[test]
fn open_file_stops_the_freeze_and_is_reported() {
    let mut lab = Lab::<Migrate>::new(served());
    let holder = FileUser {
        pid: 77,
        command: "backup".into(),
        unit: Some("cron.service".into()),
        writing: true,
    };
    lab.world()
        .machine("compute01")
        .open_files
        .insert("/grdata".into(), vec![holder]);
    match lab.converge() {
        Err(Trouble::Failed { step, why }) => assert!(
            step == "quiet:compute01" && why.contains("backup of cron.service (pid 77, writing)"),
            "{step}: {why}"
        ),
        other => panic!("{other:?}"),
    }
    let verified = lab.verify().unwrap();
    let phase = verified
        .checks
        .iter()
        .find(|check| check.id == "phase")
        .unwrap();
    assert!(
        phase.detail.contains("phase 3 of 7, freeze")
            && phase.detail.contains("compute01: still in use by backup"),
        "{}",
        phase.detail
    );
    assert!(
        phase.detail.contains("0 of 3 nodes use glusterfs") && phase.detail.contains("rollback"),
        "{}",
        phase.detail
    );
    let stuck = lab.world().clone();
    Lab::<Migrate>::new(served())
        .advice("phase", "freeze", |world| *world = stuck)
        .by_hand("`arcus migrate rollback`", |followed| {
            let home = back(lab, "a writer");
            assert_home(&home, "a writer");
            *followed.world() = home.world().clone();
        })
        .follow();
}

#[test]
fn another_start_restores_the_users_and_the_mount_after_the_switch() {
    let stop: fn(&mut World) = |world| {
        let units = world.machine("compute01").units.values_mut();
        units.for_each(|it| it.active = false);
    };
    let unmount: fn(&mut World) =
        |world| (world.machine("compute01").mounts).retain(|it| it.target != "/grdata");
    for (name, says, damage) in [
        ("users@compute01", "not running", stop),
        ("where@compute01", "does not use", unmount),
    ] {
        moved(served())
            .advice(name, says, damage)
            .by_hand("`arcus migrate start`", |lab| drop(lab.apply()))
            .follow();
    }
}

#[test]
fn refused_clients_do_not_block_the_switch() {
    let mut lab = Lab::<Migrate>::new(served());
    let frozen = (0..60).find(|_| {
        interrupt(&mut lab, 1);
        lab.world()
            .at("manage01")
            .mounts
            .iter()
            .any(|mounted| mounted.live && mounted.target == "/grdata")
    });
    assert!(frozen.is_some(), "the directory was never sealed");
    asked_for(&mut lab.world(), "manage01");
    let report = lab.converge().unwrap();
    let at = |id: &str| {
        report
            .performed()
            .iter()
            .position(|step| *step == id)
            .unwrap_or_else(|| panic!("{id} did not run: {:?}", report.performed()))
    };
    assert!(at("let-go:manage01") < at("switch:manage01"));
    assert_moved(&lab, "with a refused client");
    // Without a refused client, there is no such step.
    let mut quiet = Lab::<Migrate>::new(served());
    assert!(
        !quiet
            .converge()
            .unwrap()
            .performed()
            .iter()
            .any(|step| step.starts_with("let-go"))
    );
    // A rollback also releases the new storage.
    asked_for(&mut lab.world(), "manage01");
    let mut lab = lab.rolling_back();
    let report = lab.converge().unwrap();
    assert!(
        report.is_done() && report.performed().contains(&"let-go:manage01"),
        "{:?}",
        report.performed()
    );
    assert_home(&lab, "with a refused client");
    // Once the directory is exported again, the list contains only clients. The rollback does not wait for them.
    let mut lab = moved(served()).rolling_back();
    let uncovered = (0..60).find(|_| {
        interrupt(&mut lab, 1);
        lab.world().at("manage01").memory["exported"].contains("/grdata *")
    });
    assert!(
        uncovered.is_some(),
        "the directory was never exported again"
    );
    asked_for(&mut lab.world(), "manage01");
    let report = lab.converge().unwrap();
    assert!(
        report.is_done()
            && !report
                .performed()
                .iter()
                .any(|step| step.starts_with("let-go")),
        "{:?}",
        report.performed()
    );
    assert_home(&lab, "exported again");
}

#[test]
fn too_small_storage_is_reported_before_users_stop() {
    let mut lab = Lab::<Migrate>::new(served());
    // Run until the new storage is mounted, but before the copy.
    let staged = (0..20).find(|_| {
        interrupt(&mut lab, 1);
        lab.world()
            .at("manage01")
            .mounts
            .iter()
            .any(|mounted| mounted.live && mounted.target == "/mnt/arcus-migration/new")
    });
    assert!(staged.is_some(), "the new storage was never mounted");
    let room = |lab: &Lab<Migrate>, bytes| {
        lab.world()
            .machine("manage01")
            .mounts
            .iter_mut()
            .filter(|mounted| mounted.target.ends_with("/new"))
            .for_each(|mounted| mounted.free_bytes = bytes)
    };
    room(&lab, 3);
    match lab.converge() {
        Err(Trouble::Failed { step, why }) => assert!(
            step == "copy-live:manage01" && why.contains("too small"),
            "{step}: {why}"
        ),
        other => panic!("{other:?}"),
    }
    let words = status(&lab);
    assert!(words.contains("phase 2 of 7, live copy; nfs is in use; the last attempt failed: /mnt/arcus-migration/new is too small"), "{words}");
    assert!(
        words.contains("`arcus migrate start` continues")
            && words.contains("`arcus migrate rollback`"),
        "{words}"
    );
    assert!(
        lab.world().at("compute01").units["node.service"].active,
        "a user was stopped too early"
    );
    // With more space, the migration continues, and the error disappears.
    room(&lab, 90 << 30);
    lab.apply();
    assert_moved(&lab, "with more room");
    assert!(!status(&lab).contains("last attempt"), "{}", status(&lab));
}

/// `status` shows the last line of a failed copy.
#[test]
fn write_during_the_comparison_is_reported() {
    let mut lab = Lab::<Migrate>::new(served());
    let frozen = (0..60).find(|_| {
        interrupt(&mut lab, 1);
        lab.world()
            .text("manage01", "/var/lib/arcus-migration/phase")
            .is_some_and(|line| line.starts_with("phase 3 of 7"))
    });
    assert!(frozen.is_some(), "the freeze never began");
    let said = "copying\n/grdata was written to while it was compared: somebody still uses it who was not stopped";
    let job = JobFact {
        running: false,
        status: Some(1),
        started_s: 100,
        tail: said.as_bytes().to_vec(),
    };
    lab.world()
        .machine("manage01")
        .jobs
        .insert("copy-final:manage01".into(), job);
    let words = status(&lab);
    assert!(words.contains("phase 3 of 7, freeze; users are stopped; the last attempt failed: /grdata was written to while it was compared"), "{words}");
    assert!(
        words.contains(
            "`arcus migrate start` continues; `arcus migrate rollback` returns immediately"
        ),
        "{words}"
    );
    let before = lab.world().clone();
    lab.apply();
    assert_moved(&lab, "after the last write");
    let again = Lab::<Migrate>::new(served());
    *again.world() = before;
    assert_home(&back(again, "after a write"), "after a write");
}

#[test]
fn unreachable_node_stops_the_migration_unless_excluded() {
    let mut lab = Lab::<Migrate>::new(served());
    lab.world().machine("compute01").reachable = false;
    let report = lab.converge().unwrap();
    assert!(
        !report.is_done()
            && !report
                .performed()
                .iter()
                .any(|step| step.starts_with("hold")),
        "{:?}",
        report.performed()
    );
    assert_eq!(
        source(&lab.world(), "manage02").as_deref(),
        Some(NFS),
        "users must not be stopped yet"
    );
    // The node goes down during the freeze.
    lab.world().machine("compute01").reachable = true;
    let frozen = (0..60).find(|_| {
        interrupt(&mut lab, 1);
        lab.world().at("manage02").units["node.service"].blocked
    });
    assert!(frozen.is_some(), "the freeze never began");
    lab.world().machine("compute01").reachable = false;
    let report = lab.converge().unwrap();
    assert!(!report.is_done());
    assert_eq!(
        source(&lab.world(), "manage02").as_deref(),
        None,
        "frozen, but not switched"
    );
    assert!(
        !report
            .performed()
            .iter()
            .any(|step| step.starts_with("copy-final") || step.starts_with("switch")),
        "{:?}",
        report.performed()
    );
    let words = status(&lab);
    assert!(
        words.contains("phase 3 of 7, freeze; users are stopped")
            && words.contains("compute01 does not answer"),
        "{words}"
    );
    assert!(
        words.contains("`arcus migrate start` continues")
            && words.contains("`exclude`")
            && words.contains("`arcus migrate rollback`"),
        "{words}"
    );
    // The excluded node cannot write when it returns, because the server refuses all clients.
    lab.fixture().config = r#"{"exclude": ["compute01"]}"#.into();
    lab.apply();
    assert_eq!(source(&lab.world(), "manage02").as_deref(), Some(VOLUME));
    assert!(lab.world().at("manage01").memory["exported"].contains("/grdata 127.0.0.1(ro)"));
    // The node returns and takes part again.
    lab.world().machine("compute01").reachable = true;
    lab.fixture().config = "{}".into();
    lab.apply();
    assert_moved(&lab, "with the returned node");

    let mut from_nas = nas();
    from_nas.config = r#"{"exclude": ["compute01"]}"#.into();
    assert_eq!(refused(&Lab::new(from_nas)), ["migrate.cannot-fence"]);
}

#[test]
fn unreachable_manager_blocks_the_plan() {
    let lab = Lab::<Migrate>::new(served());
    lab.world().machine("manage02").reachable = false;
    assert_eq!(refused(&lab), ["migrate.phase-unknown"]);
}

#[test]
fn confirmation_removes_all_traces_and_the_rollback() {
    let lab = moved(served());
    let mut lab = lab.confirming();
    lab.apply();
    assert_moved(&lab, "confirmed");
    for node in MEMBERS {
        let world = lab.world();
        let left: Vec<&String> = world
            .at(node)
            .files
            .keys()
            .filter(|path| path.starts_with("/var/lib/arcus-migration/"))
            .collect();
        assert!(left.is_empty(), "{node}: {left:?}");
        assert!(
            !world
                .at(node)
                .mounts
                .iter()
                .any(|mounted| mounted.target.starts_with("/mnt/")),
            "{node}"
        );
    }
    assert_eq!(
        lab.world()
            .at("manage01")
            .files
            .get("/grdata/tenant/a")
            .map(|file| file.content.clone()),
        Some(b"one".to_vec()),
        "the old data is kept"
    );
    let lab = lab.rolling_back();
    assert_eq!(refused(&lab), ["migrate.confirmed"]);
    let mut forward = Lab::<Migrate>::new(served());
    *forward.world() = lab.world().clone();
    let report = forward.converge().unwrap();
    assert!(
        report.is_done() && report.performed().is_empty(),
        "nothing is left to do: {:?}",
        report.performed()
    );
}

#[test]
fn early_confirmation_is_refused() {
    let mut lab = Lab::<Migrate>::new(served());
    interrupt(&mut lab, 12);
    assert_eq!(refused(&lab.confirming())[0], "migrate.not-there");
    assert_eq!(
        refused(&Lab::<Migrate>::new(served()).confirming())[0],
        "migrate.not-there"
    );
}

#[test]
fn second_migration_is_refused() {
    let mut lab = Lab::<Migrate>::new(served());
    interrupt(&mut lab, 12);
    lab.fixture().given.offers.storage[0].0 = "moosefs".into();
    assert!(refused(&lab).iter().all(|code| code == "migrate.another"));
    // The same during a rollback.
    lab.fixture().given.offers.storage[0].0 = "glusterfs".into();
    let mut lab = lab.rolling_back();
    interrupt(&mut lab, 3);
    let forward = Lab::<Migrate>::new(served());
    *forward.world() = lab.world().clone();
    assert_eq!(refused(&forward), ["migrate.returning"]);
}

#[test]
fn unsupported_exports_and_mounts_are_refused() {
    for (exports, code) in [
        ("", "migrate.exports"),
        ("/grdata a(rw)\n/grdata b(rw)\n", "migrate.exports"),
        ("/grdata a(rw) \\\n b(rw)\n", "migrate.exports"),
    ] {
        let lab = Lab::<Migrate>::new(served());
        lab.world().write("manage01", "/etc/exports", exports);
        assert_eq!(refused(&lab), [code], "{exports:?}");
    }
    let lab = Lab::<Migrate>::new(served());
    let below = arcus_sdk::contract::facts::Mounted {
        target: "/grdata/services".into(),
        source: "/dev/vdb1".into(),
        fstype: "xfs".into(),
        ..client("")
    };
    lab.world().machine("manage01").mounts.push(below);
    assert_eq!(refused(&lab), ["migrate.nested-mount"]);
    let lab = Lab::<Migrate>::new(served());
    lab.world().machine("compute01").mounts.pop();
    lab.world()
        .machine("compute01")
        .mounts
        .push(client("10.99.0.77:/other"));
    assert_eq!(refused(&lab), ["migrate.foreign-mount"]);
}
